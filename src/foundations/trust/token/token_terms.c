#include "foundations/trust/token/token_terms.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/token/token_claims.h"

enum { NEEDED = GM_TERMS_NUMBERS + 3, OPERATORS, CONTRACTS, SHARES };
enum { ALL_PPM = 1000000 };

static_assert(sizeof(struct gm_key_public) == GM_KEY_SIZE, "keys are stored one after the other");

uint64_t gm_terms_rebate_ppm(uint64_t share_ppm, uint64_t burn_ppm)
{
    enum { WHOLE_PPM = 1000000 };
    const uint64_t left_ppm = WHOLE_PPM - gm_u64_min(burn_ppm, WHOLE_PPM);
    return gm_u64_min(share_ppm, gm_u64_min(burn_ppm, left_ppm));
}

bool gm_terms_equal(const struct gm_terms *a, const struct gm_terms *b)
{
    return memcmp(&a->price, &b->price, GM_TERMS_NUMBERS * sizeof a->price) == 0 &&
           strcmp(a->currency, b->currency) == 0 && a->needed == b->needed &&
           a->operator_count == b->operator_count &&
           memcmp(a->operators, b->operators, a->operator_count * sizeof *a->operators) == 0 &&
           a->contract_count == b->contract_count &&
           memcmp(a->contracts, b->contracts, a->contract_count * sizeof *a->contracts) == 0 &&
           a->burn_ppm == b->burn_ppm && a->stake_ppm == b->stake_ppm &&
           a->demand_ppm == b->demand_ppm;
}

static void contracts_put(struct gm_buf *out, const struct gm_terms *terms)
{
    gm_cbor_put_i64(out, CONTRACTS);
    gm_cbor_put_array(out, terms->contract_count);
    for (size_t i = 0; i < terms->contract_count; i++) {
        const struct gm_chain_contract *contract = &terms->contracts[i];
        const bool has_token = gm_chain_contract_names_token(contract);
        gm_cbor_put_array(out, 3 + has_token);
        gm_cbor_put_u64(out, contract->chain);
        gm_cbor_put_u64(out, contract->decimals);
        gm_cbor_put_bytes(out, contract->address, gm_chain_address_bytes(contract->chain));
        if (has_token)
            gm_cbor_put_bytes(out, contract->token, gm_chain_address_bytes(contract->chain));
    }
}

static bool has_fee_shares(const struct gm_terms *terms)
{
    return terms->burn_ppm != 0 || terms->stake_ppm != 0 || terms->demand_ppm != 0;
}

static void shares_put(struct gm_buf *out, const struct gm_terms *terms)
{
    gm_cbor_put_i64(out, SHARES);
    gm_cbor_put_array(out, 3);
    gm_cbor_put_u64(out, terms->burn_ppm);
    gm_cbor_put_u64(out, terms->stake_ppm);
    gm_cbor_put_u64(out, terms->demand_ppm);
}

enum gm_status gm_terms_token_sign(const struct gm_terms_token *terms, const struct gm_key *key,
                                   struct gm_buf *out, struct gm_error *err)
{
    struct gm_buf payload;
    uint64_t numbers[GM_TERMS_NUMBERS];
    memcpy(numbers, &terms->terms, sizeof numbers);
    gm_buf_init(&payload, GM_TOKEN_BYTES_MAX);
    gm_cbor_put_map(&payload, 4);
    gm_claim_put_u64(&payload, GM_CLAIM_IAT, terms->issued_s);
    gm_claim_put_profile(&payload, GM_TOKEN_TERMS);
    gm_cbor_put_i64(&payload, GM_CLAIM_SIGNER);
    gm_claim_put_cose_key(&payload, &key->public_key);
    gm_cbor_put_i64(&payload, GM_CLAIM_TERMS);
    gm_cbor_put_map(&payload, 2 + GM_TERMS_NUMBERS + (terms->terms.operator_count > 0 ? 2 : 0) +
                                  (terms->terms.contract_count > 0) +
                                  has_fee_shares(&terms->terms));
    gm_claim_put_u64(&payload, 1, terms->from_s);
    gm_claim_put_text(&payload, 2, terms->terms.currency);
    for (int i = 0; i < GM_TERMS_NUMBERS; i++)
        gm_claim_put_u64(&payload, i + 3, numbers[i]);
    if (terms->terms.operator_count > 0) {
        gm_claim_put_u64(&payload, NEEDED, terms->terms.needed);
        gm_cbor_put_i64(&payload, OPERATORS);
        gm_cbor_put_bytes(&payload, terms->terms.operators[0].bytes,
                          terms->terms.operator_count * GM_KEY_SIZE);
    }
    if (terms->terms.contract_count > 0)
        contracts_put(&payload, &terms->terms);
    if (has_fee_shares(&terms->terms))
        shares_put(&payload, &terms->terms);
    return gm_token_sign(GM_TOKEN_TERMS, key, &payload, out, err);
}

static enum gm_status operators_read(struct gm_cbor_reader *r, struct gm_terms *terms)
{
    struct gm_bytes keys;
    if (!gm_cbor_map_try_key(r, NEEDED))
        return GM_OK;
    GM_TRY(gm_cbor_read_u64(r, "needed", &terms->needed));
    GM_TRY(gm_cbor_map_key(r, OPERATORS, "operators"));
    GM_TRY(gm_cbor_read_bytes(r, "operators", &keys));
    terms->operator_count = keys.size_bytes / GM_KEY_SIZE;
    if (keys.size_bytes % GM_KEY_SIZE != 0 || terms->operator_count > GM_TERMS_OPERATORS_MAX ||
        terms->needed == 0 || terms->needed > terms->operator_count)
        return gm_error_set(r->err, GM_INVALID, "operators: %llu of %zu",
                            (unsigned long long)terms->needed, terms->operator_count);
    memcpy(terms->operators, keys.data, keys.size_bytes);
    return GM_OK;
}

static enum gm_status contract_read(struct gm_cbor_reader *r, struct gm_chain_contract *contract)
{
    GM_TRY(gm_cbor_array_begin(r, "purse", NULL));
    GM_TRY(gm_cbor_read_u64_max(r, "chain", INT64_MAX, &contract->chain));
    GM_TRY(gm_cbor_read_u64_max(r, "decimals", gm_chain_decimals_max(contract->chain),
                                &contract->decimals));
    GM_TRY(gm_cbor_read_exact(r, "contract", contract->address,
                              gm_chain_address_bytes(contract->chain)));
    if (contract->chain == GM_CHAIN_SOLANA || gm_cbor_items_left(r) == 0)
        return gm_cbor_end(r);
    GM_TRY(
        gm_cbor_read_exact(r, "token", contract->token, gm_chain_address_bytes(contract->chain)));
    if (!gm_chain_contract_names_token(contract))
        return gm_error_set(r->err, GM_INVALID, "token: the address is zero");
    return gm_cbor_end(r);
}

static enum gm_status contracts_read(struct gm_cbor_reader *r, struct gm_terms *terms)
{
    uint64_t count;
    if (!gm_cbor_map_try_key(r, CONTRACTS))
        return GM_OK;
    GM_TRY(gm_cbor_array_begin(r, "purses", &count));
    if (count == 0 || count > GM_TERMS_CONTRACTS_MAX)
        return gm_error_set(r->err, GM_INVALID, "payout contracts: %llu",
                            (unsigned long long)count);
    terms->contract_count = (size_t)count;
    for (size_t i = 0; i < terms->contract_count; i++)
        GM_TRY(contract_read(r, &terms->contracts[i]));
    return gm_cbor_end(r);
}

static enum gm_status shares_read(struct gm_cbor_reader *r, struct gm_terms *terms)
{
    if (!gm_cbor_map_try_key(r, SHARES))
        return GM_OK;
    GM_TRY(gm_cbor_array_begin(r, "shares", NULL));
    GM_TRY(gm_cbor_read_u64_max(r, "burnt", ALL_PPM, &terms->burn_ppm));
    GM_TRY(gm_cbor_read_u64_max(r, "fee to stakes", ALL_PPM, &terms->stake_ppm));
    GM_TRY(gm_cbor_read_u64_max(r, "fee to demand", ALL_PPM, &terms->demand_ppm));
    return gm_cbor_end(r);
}

static enum gm_status read_body(struct gm_cbor_reader *r, struct gm_terms_token *terms)
{
    uint64_t numbers[GM_TERMS_NUMBERS];
    GM_TRY(gm_cbor_map_key(r, GM_CLAIM_TERMS, "terms"));
    GM_TRY(gm_cbor_map_begin(r, "terms", NULL));
    GM_TRY(gm_claim_u64(r, 1, "from", &terms->from_s));
    GM_TRY(gm_claim_text(r, 2, "currency", terms->terms.currency, sizeof terms->terms.currency));
    for (int i = 0; i < GM_TERMS_NUMBERS; i++)
        GM_TRY(gm_claim_u64(r, i + 3, "number", &numbers[i]));
    memcpy(&terms->terms, numbers, sizeof numbers);
    GM_TRY(operators_read(r, &terms->terms));
    GM_TRY(contracts_read(r, &terms->terms));
    GM_TRY(shares_read(r, &terms->terms));
    return gm_cbor_end(r);
}

enum gm_status gm_terms_token_open(struct gm_terms_token *terms, struct gm_bytes token,
                                   struct gm_error *err)
{
    struct gm_cose cose;
    struct gm_cbor_reader reader;
    *terms = (struct gm_terms_token){0};
    GM_TRY(gm_token_begin(GM_TOKEN_TERMS, token, &cose, &reader, err));
    GM_TRY(gm_cbor_map_begin(&reader, "terms token", NULL));
    GM_TRY(gm_claim_u64(&reader, GM_CLAIM_IAT, "iat", &terms->issued_s));
    GM_TRY(gm_claim_profile(&reader, GM_TOKEN_TERMS));
    GM_TRY(gm_cbor_map_key(&reader, GM_CLAIM_SIGNER, "signer"));
    GM_TRY(gm_claim_cose_key(&reader, "signer", &terms->broker));
    GM_TRY(read_body(&reader, terms));
    GM_TRY(gm_cbor_end(&reader));
    return gm_token_finish(&cose, &reader, &terms->broker, err);
}
