/* EVM contract calls: Solidity ABI encoding, and views that are read over JSON-RPC. */
#ifndef GM_SETTLEMENT_EVM_H
#define GM_SETTLEMENT_EVM_H

#include "foundations/base/bytes.h"
#include "foundations/settlement/payout_tree.h"
#include "foundations/trust/hash.h"

enum { GM_EVM_WORD_BYTES = 32 };

/* Begins a call by appending the selector of a signature like
   "claim(address,uint256,bytes32[])". */
void gm_evm_put_function(struct gm_buf *out, const char *signature);
void gm_evm_put_number(struct gm_buf *out, struct gm_payout_amount number);
void gm_evm_put_address(struct gm_buf *out, const uint8_t *address);
void gm_evm_put_hash(struct gm_buf *out, const struct gm_hash *hash);
/* Returns the bytes as a "0x..." hex string (free it with gm_mem_free), or NULL without memory. */
char *gm_evm_hex_encode(struct gm_bytes bytes) GM_MUST_USE;

/* Calls a contract's view function over JSON-RPC (eth_call). The result is one 32-byte word. */
enum gm_status gm_evm_view_call(const char *url, const uint8_t *contract, struct gm_bytes call,
                                struct gm_hash *word, struct gm_error *err) GM_MUST_USE;
/* Asks a JSON-RPC server for the id of its chain (eth_chainId). */
enum gm_status gm_evm_chain_id_fetch(const char *url, uint64_t *out,
                                     struct gm_error *err) GM_MUST_USE;
/* Converts an ABI word to a number. Returns false if it does not fit in 128 bits. */
bool gm_evm_number_decode(const struct gm_hash *word, struct gm_payout_amount *out) GM_MUST_USE;

#endif
