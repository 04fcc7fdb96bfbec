/* Claim files: what a settlement writes for the contract's operator and for those who are paid.

     DIR/DAY/CHAIN-CONTRACT/tree.json       the whole tree, as the chain's own tools read it
     DIR/DAY/CHAIN-CONTRACT/ADDRESS.json    what one address may claim, and its proof */
#ifndef GM_SETTLEMENT_CLAIM_FILES_H
#define GM_SETTLEMENT_CLAIM_FILES_H

#include "foundations/settlement/payout_tree.h"

/* Writes one contract's claim files under `dir`. *folder is the path of their folder, which the
   caller frees with gm_mem_free, or NULL after a failure. */
enum gm_status gm_settlement_write(const char *dir, uint64_t day, const struct gm_payout_tree *tree,
                                   char **folder, struct gm_error *err) GM_MUST_USE;

/* The contents of one claim file, ADDRESS.json. */
struct gm_settlement_claim {
    struct gm_chain_contract contract;
    uint8_t address[GM_CHAIN_ADDRESS_MAX];
    /* The payout in the token's smallest unit: cumulative on EVM chains, one day's on Solana. */
    struct gm_payout_amount amount;
    struct gm_hash root;
    size_t proof_count;
    struct gm_hash proof[GM_PAYOUT_PROOF_MAX];
};
/* Reads a claim file. Returns GM_INVALID if the file is not a claim, or if its Merkle proof does
   not lead to its root. */
enum gm_status gm_settlement_read(const char *path, struct gm_settlement_claim *out,
                                  struct gm_error *err) GM_MUST_USE;

#endif
