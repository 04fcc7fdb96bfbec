#include "foundations/trust/token/token_payout.h"

#include "foundations/trust/token/token_claims.h"

enum gm_status gm_payout_token_sign(const struct gm_payout_token *payout, const struct gm_key *key,
                                    struct gm_buf *out, struct gm_error *err)
{
    struct gm_buf payload;
    gm_buf_init(&payload, GM_TOKEN_BYTES_MAX);
    gm_cbor_put_map(&payload, 5);
    gm_claim_put_thumbprint(&payload, GM_CLAIM_AUD, &payout->audience);
    gm_claim_put_u64(&payload, GM_CLAIM_IAT, payout->issued_s);
    gm_claim_put_confirmation(&payload, &key->public_key);
    gm_claim_put_profile(&payload, GM_TOKEN_PAYOUT);
    gm_cbor_put_i64(&payload, GM_CLAIM_PAYOUT);
    gm_cbor_put_map(&payload, 2);
    gm_claim_put_u64(&payload, 1, payout->chain);
    gm_cbor_put_u64(&payload, 2);
    gm_cbor_put_bytes(&payload, payout->address, gm_chain_address_bytes(payout->chain));
    return gm_token_sign(GM_TOKEN_PAYOUT, key, &payload, out, err);
}

static enum gm_status read_body(struct gm_cbor_reader *r, struct gm_payout_token *payout)
{
    GM_TRY(gm_cbor_map_key(r, GM_CLAIM_PAYOUT, "payout"));
    GM_TRY(gm_cbor_map_begin(r, "payout", NULL));
    GM_TRY(gm_cbor_map_key(r, 1, "chain"));
    GM_TRY(gm_cbor_read_u64_max(r, "chain", INT64_MAX, &payout->chain));
    GM_TRY(gm_cbor_map_key(r, 2, "address"));
    GM_TRY(
        gm_cbor_read_exact(r, "address", payout->address, gm_chain_address_bytes(payout->chain)));
    if (!gm_chain_address_is_wallet(payout->chain, payout->address))
        return gm_error_set(r->err, GM_INVALID, "address: nobody can have its key");
    return gm_cbor_end(r);
}

enum gm_status gm_payout_token_open(struct gm_payout_token *payout, struct gm_bytes token,
                                    struct gm_error *err)
{
    struct gm_cose cose;
    struct gm_cbor_reader reader;
    *payout = (struct gm_payout_token){0};
    GM_TRY(gm_token_begin(GM_TOKEN_PAYOUT, token, &cose, &reader, err));
    GM_TRY(gm_cbor_map_begin(&reader, "payout token", NULL));
    GM_TRY(gm_claim_thumbprint(&reader, GM_CLAIM_AUD, "aud", &payout->audience));
    GM_TRY(gm_claim_u64(&reader, GM_CLAIM_IAT, "iat", &payout->issued_s));
    GM_TRY(gm_claim_confirmation(&reader, &payout->worker));
    GM_TRY(gm_claim_profile(&reader, GM_TOKEN_PAYOUT));
    GM_TRY(read_body(&reader, payout));
    GM_TRY(gm_cbor_end(&reader));
    return gm_token_finish(&cose, &reader, &payout->worker, err);
}
