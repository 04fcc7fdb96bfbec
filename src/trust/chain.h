/* Where credits can be paid out: chains, and addresses on them. Of an EVM chain the number is its
   chain id (EIP-155), and addresses have 20 bytes; on Solana they have 32. */
#ifndef GM_TRUST_CHAIN_H
#define GM_TRUST_CHAIN_H

#include "base/bytes.h"

#define GM_CHAIN_SOLANA UINT64_C(0) /* no EVM chain has this id */
enum {
    GM_CHAIN_ADDRESS_MAX = 32,
    GM_CHAIN_ADDRESS_CHARS = 45,
    GM_CHAIN_CHARS = 21,
    GM_CHAIN_CONTRACT_CHARS = GM_CHAIN_CHARS + GM_CHAIN_ADDRESS_CHARS + 21,
};

/* A smart contract through which a broker pays out. */
struct gm_chain_contract {
    uint64_t chain;
    uint64_t decimals;                     /* of the token, of which one is a credit's worth */
    uint8_t address[GM_CHAIN_ADDRESS_MAX]; /* on Solana the token's mint */
};

/* "8453", "solana" */
enum gm_status gm_chain_parse(const char *text, uint64_t *out, struct gm_error *err) GM_MUST_USE;
char *gm_chain_text(char out[GM_CHAIN_CHARS], uint64_t chain);

size_t gm_chain_address_bytes(uint64_t chain);
/* That its amounts have room for: 18, and 9 on Solana. */
uint64_t gm_chain_decimals_max(uint64_t chain);
/* Somebody may have the key to it: on Solana not everything that looks like an address is one. */
bool gm_chain_address_is_wallet(uint64_t chain, const uint8_t *address);
/* 0x and 40 hex digits, whose letters in both cases must be EIP-55's checksum; of Solana base58.
   The bytes behind the address are 0. GM_INVALID says what is wrong with it. */
enum gm_status gm_chain_address_parse(uint64_t chain, const char *text,
                                      uint8_t out[static GM_CHAIN_ADDRESS_MAX],
                                      struct gm_error *err) GM_MUST_USE;
char *gm_chain_address_text(char out[GM_CHAIN_ADDRESS_CHARS], uint64_t chain,
                            const uint8_t *address);

/* "8453:0x...:6": chain, contract, and the token's decimals. */
enum gm_status gm_chain_contract_parse(const char *text, struct gm_chain_contract *out,
                                       struct gm_error *err) GM_MUST_USE;
char *gm_chain_contract_text(char out[GM_CHAIN_CONTRACT_CHARS],
                             const struct gm_chain_contract *contract);

#endif
