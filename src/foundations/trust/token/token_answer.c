#include "foundations/trust/token/token_answer.h"

#include "foundations/trust/token/token_claims.h"

enum gm_status gm_answer_token_sign(const struct gm_answer_token *answer, const struct gm_key *key,
                                    struct gm_buf *out, struct gm_error *err)
{
    struct gm_buf payload;
    gm_buf_init(&payload, GM_TOKEN_BYTES_MAX);
    gm_cbor_put_map(&payload, 5);
    gm_claim_put_thumbprint(&payload, GM_CLAIM_AUD, &answer->audience);
    gm_claim_put_u64(&payload, GM_CLAIM_IAT, answer->issued_s);
    gm_claim_put_confirmation(&payload, &key->public_key);
    gm_claim_put_profile(&payload, GM_TOKEN_ANSWER);
    gm_cbor_put_i64(&payload, GM_CLAIM_ANSWER);
    gm_cbor_put_map(&payload, 4);
    gm_claim_put_hash(&payload, 1, &answer->challenge);
    gm_claim_put_id(&payload, 2, answer->lease);
    gm_claim_put_hash(&payload, 3, &answer->root);
    gm_claim_put_u64(&payload, 4, answer->size_bytes);
    return gm_token_sign(GM_TOKEN_ANSWER, key, &payload, out, err);
}

static enum gm_status read_body(struct gm_cbor_reader *r, struct gm_answer_token *answer)
{
    GM_TRY(gm_cbor_map_key(r, GM_CLAIM_ANSWER, "answer"));
    GM_TRY(gm_cbor_map_begin(r, "answer", NULL));
    GM_TRY(gm_claim_hash(r, 1, "challenge", &answer->challenge));
    GM_TRY(gm_claim_id(r, 2, "lease id", answer->lease));
    GM_TRY(gm_claim_hash(r, 3, "root", &answer->root));
    GM_TRY(gm_claim_u64(r, 4, "size", &answer->size_bytes));
    return gm_cbor_end(r);
}

enum gm_status gm_answer_token_open(struct gm_answer_token *answer, struct gm_bytes token,
                                    struct gm_error *err)
{
    struct gm_cose cose;
    struct gm_cbor_reader reader;
    *answer = (struct gm_answer_token){0};
    GM_TRY(gm_token_begin(GM_TOKEN_ANSWER, token, &cose, &reader, err));
    GM_TRY(gm_cbor_map_begin(&reader, "answer token", NULL));
    GM_TRY(gm_claim_thumbprint(&reader, GM_CLAIM_AUD, "aud", &answer->audience));
    GM_TRY(gm_claim_u64(&reader, GM_CLAIM_IAT, "iat", &answer->issued_s));
    GM_TRY(gm_claim_confirmation(&reader, &answer->worker));
    GM_TRY(gm_claim_profile(&reader, GM_TOKEN_ANSWER));
    GM_TRY(read_body(&reader, answer));
    GM_TRY(gm_cbor_end(&reader));
    return gm_token_finish(&cose, &reader, &answer->worker, err);
}
