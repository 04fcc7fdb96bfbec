/* What the tokens of one chain of products prove, offline: that the worker of this key did so much
   work between the broker's nonce and the broker's receipt, and held so many bytes of it, as far as
   the broker's word goes that it drew the nonce then, found the tiles right and was told their
   columns in that time. So it is worth what the broker's key is worth
   to the reader. It does not prove which device, how many, or where. Pure. */
#ifndef GM_PROOF_CAPACITY_PROOF_H
#define GM_PROOF_CAPACITY_PROOF_H

#include "verification/proof/capacity/capacity_memory.h"

struct gm_capacity_proof {
    struct gm_capacity_shape shape; /* its profile is not read: the lease names it */
    struct gm_bytes lease, attestation, receipt, verdict;
    struct gm_bytes challenge, answer; /* both empty: the verdict was reached by a replay */
};

struct gm_capacity_proven {
    enum gm_profile profile;
    uint64_t flops_per_s; /* gm_capacity_rate */
    uint64_t flops, elapsed_ns;
    uint64_t tile_count; /* checked; UINT64_MAX: all was computed again */
    uint64_t issued_s;   /* of the verdict, by the broker's clock */
    /* gm_capacity_memory, if the chain was recalled; else 0. It counts for a device that proved a
       rate for which gm_capacity_memory_counts. */
    uint64_t memory_bytes;
    uint64_t recall_ns;
};

/* All tokens must be valid, name one another, and be signed by these two; the task must be the
   chain of this shape from the seed that nonce and keys give. GM_INVALID: a token or the shape is
   none. GM_UNTRUSTED: they do not fit, or another signed them. GM_REFUSED: they fit, and prove
   nothing (no time, not found right, too few tiles, a key that challenges itself). */
enum gm_status gm_capacity_proof_check(const struct gm_capacity_proof *proof,
                                       const struct gm_key_public *worker,
                                       const struct gm_key_public *broker,
                                       struct gm_capacity_proven *out,
                                       struct gm_error *err) GM_MUST_USE;

#endif
