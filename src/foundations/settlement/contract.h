/* Talks to the smart contract that pays providers on an EVM chain: builds the calldata of its
   transactions, and queries the state of a claim. Calldata is returned as a "0x..." string, which
   the caller frees with gm_mem_free. See docs/reference/settlement.md. */
#ifndef GM_SETTLEMENT_CONTRACT_H
#define GM_SETTLEMENT_CONTRACT_H

#include "foundations/settlement/claim_files.h"

/* Returns the calldata with which the operator proposes a day's Merkle root, or NULL if the tree is
   for Solana or memory runs out. */
char *gm_contract_root_proposal_calldata(const struct gm_payout_tree *tree,
                                         uint64_t day) GM_MUST_USE;
/* Returns the calldata that pays out a claim, which anybody may send, or NULL if memory runs
   out. */
char *gm_contract_claim_data(const struct gm_settlement_claim *file) GM_MUST_USE;

/* Asks a JSON-RPC server how much the address has `claimed` so far. *data is the calldata that
   claims the rest, or NULL if nothing is due. Returns GM_USAGE if the server is on another chain,
   GM_BUSY if the file's Merkle root is proposed but not yet in force, and GM_STALE if the contract
   uses another root. */
enum gm_status gm_contract_claim_query(const char *url, const struct gm_settlement_claim *file,
                                       struct gm_payout_amount *claimed, char **data,
                                       struct gm_error *err) GM_MUST_USE;

#endif
