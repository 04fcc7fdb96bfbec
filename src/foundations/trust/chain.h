/* The blockchains on which credits can be paid out, and addresses on them. An EVM chain is
   identified by its chain id (EIP-155), and its addresses have 20 bytes. Solana's have 32. */
#ifndef GM_TRUST_CHAIN_H
#define GM_TRUST_CHAIN_H

#include "foundations/base/bytes.h"

#define GM_CHAIN_SOLANA UINT64_C(0) /* no EVM chain has this id */
enum {
    GM_CHAIN_ADDRESS_MAX = 32,
    GM_CHAIN_ADDRESS_CHARS = 45,
    GM_CHAIN_CHARS = 21,
    GM_CHAIN_CONTRACT_CHARS = GM_CHAIN_CHARS + 2 * GM_CHAIN_ADDRESS_CHARS + 21,
};

/* A smart contract through which a broker pays out. */
struct gm_chain_contract {
    uint64_t chain;
    uint64_t decimals;                     /* the token's decimals; one token is worth one credit */
    uint8_t address[GM_CHAIN_ADDRESS_MAX]; /* the contract's address; on Solana, the token's mint */
    uint8_t token[GM_CHAIN_ADDRESS_MAX];   /* an EVM token's address; zeros if it is not named */
};

/* Parses a chain's name: an EVM chain id such as "8453", or "solana". */
enum gm_status gm_chain_parse(const char *text, uint64_t *out, struct gm_error *err) GM_MUST_USE;
char *gm_chain_text(char out[GM_CHAIN_CHARS], uint64_t chain);

size_t gm_chain_address_bytes(uint64_t chain);
/* Returns the most decimals that a token's amounts have room for: 18, or 9 on Solana. */
uint64_t gm_chain_decimals_max(uint64_t chain);
/* Returns whether somebody can hold the address's private key. On Solana, some addresses are not
   valid public keys. */
bool gm_chain_address_is_wallet(uint64_t chain, const uint8_t *address);
/* Parses an address, and pads `out` with zeros. On an EVM chain it is 0x and 40 hex digits, and
   mixed case must be EIP-55's checksum. On Solana it is base58. Returns GM_INVALID with the
   reason. */
enum gm_status gm_chain_address_parse(uint64_t chain, const char *text,
                                      uint8_t out[static GM_CHAIN_ADDRESS_MAX],
                                      struct gm_error *err) GM_MUST_USE;
char *gm_chain_address_text(char out[GM_CHAIN_ADDRESS_CHARS], uint64_t chain,
                            const uint8_t *address);

bool gm_chain_contract_names_token(const struct gm_chain_contract *contract);
/* Parses a contract written as "8453:0x...:6:0x...": the chain, the address, the token's decimals
   and, only on an EVM chain and optionally, the token's address. */
enum gm_status gm_chain_contract_parse(const char *text, struct gm_chain_contract *out,
                                       struct gm_error *err) GM_MUST_USE;
char *gm_chain_contract_text(char out[GM_CHAIN_CONTRACT_CHARS],
                             const struct gm_chain_contract *contract);

#endif
