#include "foundations/trust/token/token_challenge.h"

#include "foundations/trust/token/token_claims.h"

const char *gm_challenge_kind_name(enum gm_challenge_kind kind)
{
    static const char *const names[] = {"?", "tiles", "full set", "operation", "elements", "chunk"};
    return kind >= GM_CHALLENGE_TILES && kind <= GM_CHALLENGE_CHUNK ? names[kind] : "?";
}

enum gm_status gm_challenge_token_sign(const struct gm_challenge_token *challenge,
                                       const struct gm_key *key, struct gm_buf *out,
                                       struct gm_error *err)
{
    struct gm_buf payload;
    gm_buf_init(&payload, GM_TOKEN_BYTES_MAX);
    gm_cbor_put_map(&payload, 5);
    gm_claim_put_thumbprint(&payload, GM_CLAIM_SUB, &challenge->worker);
    gm_claim_put_u64(&payload, GM_CLAIM_IAT, challenge->issued_s);
    gm_claim_put_profile(&payload, GM_TOKEN_CHALLENGE);
    gm_cbor_put_i64(&payload, GM_CLAIM_SIGNER);
    gm_claim_put_cose_key(&payload, &key->public_key);
    gm_cbor_put_i64(&payload, GM_CLAIM_CHALLENGE);
    const bool named = challenge->kind == GM_CHALLENGE_CHUNK;
    gm_cbor_put_map(&payload, 6u + (challenge->draw > GM_CHALLENGE_BY_COST) + (named ? 3 : 0));
    gm_claim_put_hash(&payload, 1, &challenge->attestation);
    gm_claim_put_id(&payload, 2, challenge->lease);
    gm_cbor_put_u64(&payload, 3);
    gm_cbor_put_bytes(&payload, challenge->nonce, sizeof challenge->nonce);
    gm_claim_put_u64(&payload, 4, challenge->samples);
    gm_claim_put_u64(&payload, 5, (uint64_t)challenge->kind);
    gm_claim_put_u64(&payload, 6, challenge->deadline_unix_ms);
    if (challenge->draw > GM_CHALLENGE_BY_COST)
        gm_claim_put_u64(&payload, 7, (uint64_t)challenge->draw);
    if (named) {
        gm_claim_put_u64(&payload, 8, challenge->node);
        gm_claim_put_u64(&payload, 9, challenge->output);
        gm_claim_put_u64(&payload, 10, challenge->chunk);
    }
    return gm_token_sign(GM_TOKEN_CHALLENGE, key, &payload, out, err);
}

/* The first draw is not written, as stored tokens lack it. */
static enum gm_status read_draw(struct gm_cbor_reader *r, enum gm_challenge_draw *out)
{
    uint64_t draw = 0;
    *out = GM_CHALLENGE_BY_COST;
    if (!gm_cbor_map_try_key(r, 7))
        return GM_OK;
    GM_TRY(gm_cbor_read_u64_max(r, "draw", GM_CHALLENGE_NEWEST, &draw));
    if (draw == GM_CHALLENGE_BOUNDED)
        return gm_error_set(r->err, GM_INVALID, "draw: there is no draw %d", (int)draw);
    if (draw <= GM_CHALLENGE_BY_COST)
        return gm_error_set(r->err, GM_INVALID, "draw: %d is said by leaving it out", (int)draw);
    *out = (enum gm_challenge_draw)draw;
    return GM_OK;
}

static enum gm_status read_chunk(struct gm_cbor_reader *r, struct gm_challenge_token *challenge)
{
    uint64_t node, output;
    GM_TRY(gm_cbor_map_key(r, 8, "operation"));
    GM_TRY(gm_cbor_read_u64_max(r, "operation", UINT32_MAX, &node));
    GM_TRY(gm_cbor_map_key(r, 9, "output"));
    GM_TRY(gm_cbor_read_u64_max(r, "output", UINT32_MAX, &output));
    challenge->node = (uint32_t)node;
    challenge->output = (uint32_t)output;
    return gm_claim_u64(r, 10, "chunk", &challenge->chunk);
}

static enum gm_status read_body(struct gm_cbor_reader *r, struct gm_challenge_token *challenge)
{
    uint64_t kind = 0;
    GM_TRY(gm_cbor_map_key(r, GM_CLAIM_CHALLENGE, "challenge"));
    GM_TRY(gm_cbor_map_begin(r, "challenge", NULL));
    GM_TRY(gm_claim_hash(r, 1, "attestation", &challenge->attestation));
    GM_TRY(gm_claim_id(r, 2, "lease id", challenge->lease));
    GM_TRY(gm_cbor_map_key(r, 3, "nonce"));
    GM_TRY(gm_cbor_read_exact(r, "nonce", challenge->nonce, sizeof challenge->nonce));
    GM_TRY(gm_claim_u64(r, 4, "samples", &challenge->samples));
    GM_TRY(gm_cbor_map_key(r, 5, "kind"));
    GM_TRY(gm_cbor_read_u64_max(r, "kind", GM_CHALLENGE_CHUNK, &kind));
    if (kind < GM_CHALLENGE_TILES)
        return gm_error_set(r->err, GM_INVALID, "kind: 0 is none");
    challenge->kind = (enum gm_challenge_kind)kind;
    GM_TRY(gm_claim_u64(r, 6, "deadline", &challenge->deadline_unix_ms));
    GM_TRY(read_draw(r, &challenge->draw));
    if (challenge->kind == GM_CHALLENGE_CHUNK)
        GM_TRY(read_chunk(r, challenge));
    return gm_cbor_end(r);
}

enum gm_status gm_challenge_token_open(struct gm_challenge_token *challenge, struct gm_bytes token,
                                       struct gm_error *err)
{
    struct gm_cose cose;
    struct gm_cbor_reader reader;
    *challenge = (struct gm_challenge_token){0};
    GM_TRY(gm_token_begin(GM_TOKEN_CHALLENGE, token, &cose, &reader, err));
    GM_TRY(gm_cbor_map_begin(&reader, "challenge token", NULL));
    GM_TRY(gm_claim_thumbprint(&reader, GM_CLAIM_SUB, "sub", &challenge->worker));
    GM_TRY(gm_claim_u64(&reader, GM_CLAIM_IAT, "iat", &challenge->issued_s));
    GM_TRY(gm_claim_profile(&reader, GM_TOKEN_CHALLENGE));
    GM_TRY(gm_cbor_map_key(&reader, GM_CLAIM_SIGNER, "signer"));
    GM_TRY(gm_claim_cose_key(&reader, "signer", &challenge->broker));
    GM_TRY(read_body(&reader, challenge));
    GM_TRY(gm_cbor_end(&reader));
    return gm_token_finish(&cose, &reader, &challenge->broker, err);
}
