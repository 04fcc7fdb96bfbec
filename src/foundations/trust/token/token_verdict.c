#include "foundations/trust/token/token_verdict.h"

#include "foundations/trust/token/token_claims.h"

const char *gm_finding_name(enum gm_finding finding)
{
    static const char *const names[] = {"?",    "accepted", "replayed", "rejected",
                                        "void", "audited",  "fraud",    "silent"};
    return finding >= GM_FINDING_ACCEPTED && finding <= GM_FINDING_SILENT ? names[finding] : "?";
}

static enum gm_status check_audit(const struct gm_verdict_token *verdict, struct gm_error *err)
{
    bool needs_answer =
        verdict->finding == GM_FINDING_AUDITED || verdict->finding == GM_FINDING_FRAUD;
    if (!verdict->has_challenge && (verdict->has_answer || verdict->finding == GM_FINDING_SILENT))
        return gm_error_set(err, GM_INVALID, "verdict: there was no challenge to answer");
    if (!verdict->has_answer && (needs_answer || verdict->tile_count > 0 || verdict->recall_ns > 0))
        return gm_error_set(err, GM_INVALID, "verdict: no answer was checked");
    return GM_OK;
}

static void put_hash_or_null(struct gm_buf *buf, int64_t claim, bool has,
                             const struct gm_hash *hash)
{
    if (has) {
        gm_claim_put_hash(buf, claim, hash);
        return;
    }
    gm_cbor_put_i64(buf, claim);
    gm_cbor_put_null(buf);
}

enum gm_status gm_verdict_token_sign(const struct gm_verdict_token *verdict,
                                     const struct gm_key *key, struct gm_buf *out,
                                     struct gm_error *err)
{
    struct gm_buf payload;
    GM_TRY(check_audit(verdict, err));
    gm_buf_init(&payload, GM_TOKEN_BYTES_MAX);
    gm_cbor_put_map(&payload, 5);
    gm_claim_put_thumbprint(&payload, GM_CLAIM_SUB, &verdict->worker);
    gm_claim_put_u64(&payload, GM_CLAIM_IAT, verdict->issued_s);
    gm_claim_put_profile(&payload, GM_TOKEN_VERDICT);
    gm_cbor_put_i64(&payload, GM_CLAIM_VERDICT);
    gm_cbor_put_map(&payload, 8);
    gm_claim_put_hash(&payload, 1, &verdict->attestation);
    gm_claim_put_id(&payload, 2, verdict->lease);
    gm_claim_put_u64(&payload, 3, (uint64_t)verdict->finding);
    gm_claim_put_text(&payload, 4, verdict->reason);
    put_hash_or_null(&payload, 5, verdict->has_challenge, &verdict->challenge);
    put_hash_or_null(&payload, 6, verdict->has_answer, &verdict->answer);
    gm_claim_put_u64(&payload, 7, verdict->tile_count);
    gm_claim_put_u64(&payload, 8, verdict->recall_ns);
    gm_cbor_put_i64(&payload, GM_CLAIM_SIGNER);
    gm_claim_put_cose_key(&payload, &key->public_key);
    return gm_token_sign(GM_TOKEN_VERDICT, key, &payload, out, err);
}

static enum gm_status read_hash_or_null(struct gm_cbor_reader *r, int64_t claim, const char *field,
                                        bool *has, struct gm_hash *out)
{
    GM_TRY(gm_cbor_map_key(r, claim, field));
    *has = gm_cbor_peek(r) == GM_CBOR_BYTES;
    return *has ? gm_cbor_read_exact(r, field, out->bytes, sizeof out->bytes)
                : gm_cbor_read_null(r, field);
}

static enum gm_status read_body(struct gm_cbor_reader *r, struct gm_verdict_token *verdict)
{
    uint64_t finding = 0;
    GM_TRY(gm_cbor_map_key(r, GM_CLAIM_VERDICT, "verdict"));
    GM_TRY(gm_cbor_map_begin(r, "verdict", NULL));
    GM_TRY(gm_claim_hash(r, 1, "attestation", &verdict->attestation));
    GM_TRY(gm_claim_id(r, 2, "lease id", verdict->lease));
    GM_TRY(gm_cbor_map_key(r, 3, "finding"));
    GM_TRY(gm_cbor_read_u64_max(r, "finding", GM_FINDING_SILENT, &finding));
    if (finding < GM_FINDING_ACCEPTED)
        return gm_error_set(r->err, GM_INVALID, "finding: 0 is none");
    verdict->finding = (enum gm_finding)finding;
    GM_TRY(gm_claim_text(r, 4, "reason", verdict->reason, sizeof verdict->reason));
    GM_TRY(read_hash_or_null(r, 5, "challenge", &verdict->has_challenge, &verdict->challenge));
    GM_TRY(read_hash_or_null(r, 6, "answer", &verdict->has_answer, &verdict->answer));
    GM_TRY(gm_claim_u64(r, 7, "tiles", &verdict->tile_count));
    GM_TRY(gm_claim_u64(r, 8, "recall", &verdict->recall_ns));
    GM_TRY(gm_cbor_end(r));
    return check_audit(verdict, r->err);
}

enum gm_status gm_verdict_token_open(struct gm_verdict_token *verdict, struct gm_bytes token,
                                     struct gm_error *err)
{
    struct gm_cose cose;
    struct gm_cbor_reader reader;
    *verdict = (struct gm_verdict_token){0};
    GM_TRY(gm_token_begin(GM_TOKEN_VERDICT, token, &cose, &reader, err));
    GM_TRY(gm_cbor_map_begin(&reader, "verdict token", NULL));
    GM_TRY(gm_claim_thumbprint(&reader, GM_CLAIM_SUB, "sub", &verdict->worker));
    GM_TRY(gm_claim_u64(&reader, GM_CLAIM_IAT, "iat", &verdict->issued_s));
    GM_TRY(gm_claim_profile(&reader, GM_TOKEN_VERDICT));
    GM_TRY(read_body(&reader, verdict));
    GM_TRY(gm_cbor_map_key(&reader, GM_CLAIM_SIGNER, "signer"));
    GM_TRY(gm_claim_cose_key(&reader, "signer", &verdict->broker));
    GM_TRY(gm_cbor_end(&reader));
    return gm_token_finish(&cose, &reader, &verdict->broker, err);
}
