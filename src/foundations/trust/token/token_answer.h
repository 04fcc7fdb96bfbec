/* The answer: a worker's signed word that these bytes are its answer to a challenge. It is given
   before the bytes travel, so that what they prove, they prove against the worker's own key. */
#ifndef GM_TRUST_TOKEN_ANSWER_H
#define GM_TRUST_TOKEN_ANSWER_H

#include "foundations/trust/key.h"
#include "foundations/trust/token/token.h"

struct gm_answer_token {
    struct gm_hash audience;     /* thumbprint of the broker */
    uint64_t issued_s;           /* Unix time, by the worker's clock */
    struct gm_key_public worker; /* who signs */
    struct gm_hash challenge;    /* gm_token_hash of it */
    uint8_t lease[GM_TOKEN_ID_BYTES];
    struct gm_hash root; /* BLAKE3 of the answer's bytes */
    uint64_t size_bytes; /* of them */
};

/* Signs and appends the token to `out`; the worker is `key`, whatever the struct says. */
enum gm_status gm_answer_token_sign(const struct gm_answer_token *answer, const struct gm_key *key,
                                    struct gm_buf *out, struct gm_error *err) GM_MUST_USE;
/* Valid, that is strictly encoded and signed by `worker`; GM_INVALID or GM_UNTRUSTED otherwise. */
enum gm_status gm_answer_token_open(struct gm_answer_token *answer, struct gm_bytes token,
                                    struct gm_error *err) GM_MUST_USE;

#endif
