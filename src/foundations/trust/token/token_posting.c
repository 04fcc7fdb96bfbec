#include "foundations/trust/token/token_posting.h"

#include "foundations/trust/token/token_claims.h"

const char *gm_posting_kind_name(enum gm_posting_kind kind)
{
    static const char *const names[] = {"?",     "credit",  "debit",   "budget", "pay",
                                        "house", "release", "forfeit", "refund", "settle",
                                        "bond",  "amends",  "burn"};
    return kind >= GM_POSTING_CREDIT && kind <= GM_POSTING_BURN ? names[kind] : names[0];
}

enum gm_status gm_posting_token_sign(const struct gm_posting_token *posting,
                                     const struct gm_key *key, struct gm_buf *out,
                                     struct gm_error *err)
{
    struct gm_buf payload;
    gm_buf_init(&payload, GM_TOKEN_BYTES_MAX);
    gm_cbor_put_map(&payload, 5);
    gm_claim_put_u64(&payload, GM_CLAIM_IAT, posting->issued_s);
    gm_cbor_put_u64(&payload, GM_CLAIM_NONCE);
    gm_cbor_put_bytes(&payload, posting->nonce, sizeof posting->nonce);
    gm_claim_put_profile(&payload, GM_TOKEN_POSTING);
    gm_cbor_put_i64(&payload, GM_CLAIM_SIGNER);
    gm_claim_put_cose_key(&payload, &key->public_key);
    gm_cbor_put_i64(&payload, GM_CLAIM_POSTING);
    gm_cbor_put_map(&payload, 9);
    gm_claim_put_u64(&payload, 1, posting->number);
    gm_claim_put_u64(&payload, 2, (uint64_t)posting->kind);
    gm_cbor_put_u64(&payload, 3);
    gm_cbor_put_array(&payload, posting->move_count);
    for (uint32_t i = 0; i < posting->move_count; i++) {
        const struct gm_posting_move *move = &posting->moves[i];
        gm_cbor_put_array(&payload, 3);
        gm_account_put(&payload, &move->from);
        gm_account_put(&payload, &move->to);
        gm_cbor_put_u64(&payload, move->nano);
    }
    gm_claim_put_id(&payload, 4, posting->job);
    gm_claim_put_id(&payload, 5, posting->lease);
    gm_claim_put_hash(&payload, 6, &posting->verdict);
    gm_claim_put_u64(&payload, 7, posting->flops);
    gm_claim_put_u64(&payload, 8, posting->price);
    gm_claim_put_text(&payload, 9, posting->note);
    return gm_token_sign(GM_TOKEN_POSTING, key, &payload, out, err);
}

static enum gm_status read_moves(struct gm_cbor_reader *r, struct gm_posting_token *posting)
{
    uint64_t count;
    GM_TRY(gm_cbor_map_key(r, 3, "moves"));
    GM_TRY(gm_cbor_array_begin(r, "moves", &count));
    if (count == 0 || count > GM_POSTING_MOVES_MAX)
        return gm_error_set(r->err, GM_INVALID, "moves: %llu, expected 1 to %d",
                            (unsigned long long)count, GM_POSTING_MOVES_MAX);
    posting->move_count = (uint32_t)count;
    for (uint32_t i = 0; i < posting->move_count; i++) {
        GM_TRY(gm_cbor_array_begin(r, "move", NULL));
        GM_TRY(gm_account_read(r, "from", &posting->moves[i].from));
        GM_TRY(gm_account_read(r, "to", &posting->moves[i].to));
        GM_TRY(gm_cbor_read_u64_max(r, "amount", INT64_MAX, &posting->moves[i].nano));
        GM_TRY(gm_cbor_end(r));
    }
    return gm_cbor_end(r);
}

static enum gm_status read_body(struct gm_cbor_reader *r, struct gm_posting_token *posting)
{
    uint64_t kind;
    GM_TRY(gm_cbor_map_key(r, GM_CLAIM_POSTING, "posting"));
    GM_TRY(gm_cbor_map_begin(r, "posting", NULL));
    GM_TRY(gm_claim_u64(r, 1, "number", &posting->number));
    GM_TRY(gm_claim_u64(r, 2, "kind", &kind));
    if (kind < GM_POSTING_CREDIT || kind > GM_POSTING_BURN)
        return gm_error_set(r->err, GM_INVALID, "kind: %llu, expected %d to %d",
                            (unsigned long long)kind, GM_POSTING_CREDIT, GM_POSTING_BURN);
    posting->kind = (enum gm_posting_kind)kind;
    GM_TRY(read_moves(r, posting));
    GM_TRY(gm_claim_id(r, 4, "job", posting->job));
    GM_TRY(gm_claim_id(r, 5, "lease id", posting->lease));
    GM_TRY(gm_claim_hash(r, 6, "verdict", &posting->verdict));
    GM_TRY(gm_claim_u64(r, 7, "operations", &posting->flops));
    GM_TRY(gm_claim_u64(r, 8, "price", &posting->price));
    GM_TRY(gm_claim_text(r, 9, "note", posting->note, sizeof posting->note));
    return gm_cbor_end(r);
}

enum gm_status gm_posting_token_open(struct gm_posting_token *posting, struct gm_bytes token,
                                     struct gm_error *err)
{
    struct gm_cose cose;
    struct gm_cbor_reader reader;
    *posting = (struct gm_posting_token){0};
    GM_TRY(gm_token_begin(GM_TOKEN_POSTING, token, &cose, &reader, err));
    GM_TRY(gm_cbor_map_begin(&reader, "posting token", NULL));
    GM_TRY(gm_claim_u64(&reader, GM_CLAIM_IAT, "iat", &posting->issued_s));
    GM_TRY(gm_cbor_map_key(&reader, GM_CLAIM_NONCE, "eat_nonce"));
    GM_TRY(gm_cbor_read_exact(&reader, "eat_nonce", posting->nonce, sizeof posting->nonce));
    GM_TRY(gm_claim_profile(&reader, GM_TOKEN_POSTING));
    GM_TRY(gm_cbor_map_key(&reader, GM_CLAIM_SIGNER, "signer"));
    GM_TRY(gm_claim_cose_key(&reader, "signer", &posting->broker));
    GM_TRY(read_body(&reader, posting));
    GM_TRY(gm_cbor_end(&reader));
    return gm_token_finish(&cose, &reader, &posting->broker, err);
}
