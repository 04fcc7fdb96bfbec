/* The payout token is a worker's signed statement of the blockchain address that its pay should go
   to. The transparency log contains the whole token. */
#ifndef GM_TRUST_TOKEN_PAYOUT_H
#define GM_TRUST_TOKEN_PAYOUT_H

#include "foundations/trust/chain.h"
#include "foundations/trust/key.h"
#include "foundations/trust/token/token.h"

struct gm_payout_token {
    struct gm_hash audience;     /* the hash of the broker's public key */
    uint64_t issued_s;           /* Unix time, by the worker's clock */
    struct gm_key_public worker; /* the signer */
    uint64_t chain;
    uint8_t address[GM_CHAIN_ADDRESS_MAX];
};

/* Signs the token with `key`, and appends it to `out`. `payout->worker` is ignored. */
enum gm_status gm_payout_token_sign(const struct gm_payout_token *payout, const struct gm_key *key,
                                    struct gm_buf *out, struct gm_error *err) GM_MUST_USE;
/* Decodes a token, and checks that it is strictly encoded, has an address that can be a wallet's,
   and is signed by `worker`. Otherwise it returns GM_INVALID or GM_UNTRUSTED. */
enum gm_status gm_payout_token_open(struct gm_payout_token *payout, struct gm_bytes token,
                                    struct gm_error *err) GM_MUST_USE;

#endif
