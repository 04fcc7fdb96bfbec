/* The payout token: a worker's signed statement of where its pay is to go. The transparency log has
   it as it is. */
#ifndef GM_TRUST_TOKEN_PAYOUT_H
#define GM_TRUST_TOKEN_PAYOUT_H

#include "trust/chain.h"
#include "trust/key.h"
#include "trust/token/token.h"

struct gm_payout_token {
    struct gm_hash audience;     /* thumbprint of the broker */
    uint64_t issued_s;           /* Unix time, by the worker's clock */
    struct gm_key_public worker; /* who signs */
    uint64_t chain;
    uint8_t address[GM_CHAIN_ADDRESS_MAX];
};

/* Signs and appends the token to `out`; the worker is `key`, whatever the struct says. */
enum gm_status gm_payout_token_sign(const struct gm_payout_token *payout, const struct gm_key *key,
                                    struct gm_buf *out, struct gm_error *err) GM_MUST_USE;
/* Valid, that is strictly encoded, with an address that may be a wallet's, and signed by `worker`;
   GM_INVALID or GM_UNTRUSTED otherwise. */
enum gm_status gm_payout_token_open(struct gm_payout_token *payout, struct gm_bytes token,
                                    struct gm_error *err) GM_MUST_USE;

#endif
