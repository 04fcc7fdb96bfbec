/* What several proofs of capacity of one key prove together. Their rates do not simply add up: one
   device can work for several leases one after the other, or by turns, and each of them alone shows
   nothing of it. What adds up is work: all that lies between a nonce and a receipt was done in that
   time, by however many devices. So the rate that counts is the greatest of any such stretch. No
   slower machine can have done it, and a machine of that rate can. Pure. */
#ifndef GM_PROOF_CAPACITY_TOGETHER_H
#define GM_PROOF_CAPACITY_TOGETHER_H

#include "foundations/trust/token/token_receipt.h"

enum gm_capacity_use {
    GM_CAPACITY_APART,    /* not within the stretch that proves most */
    GM_CAPACITY_REPEATED, /* of a lease that an earlier one is of */
    GM_CAPACITY_COUNTS,
};

struct gm_capacity_part {
    struct gm_receipt_token receipt; /* of a valid proof: when it was, and by whose clock */
    uint64_t flops_per_s;            /* what it proves alone */
    enum gm_capacity_use use;
    double counted_flops_per_s; /* its part of what all that count prove; 0 unless it counts */
};

/* Fills in the last two fields of each. Only receipts of one broker's clock are compared: others
   are apart. */
void gm_capacity_together(struct gm_capacity_part *parts, uint32_t count);

#endif
