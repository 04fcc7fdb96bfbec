#include "foundations/tlog/assent.h"

static bool has_signed(const struct gm_key_public *key, const struct gm_terms *next,
                       const struct gm_terms_token *signed_by, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (gm_key_public_equal(&signed_by[i].broker, key) &&
            gm_terms_equal(&signed_by[i].terms, next))
            return true;
    }
    return false;
}

uint64_t gm_tlog_approvals_missing(const struct gm_terms *held, const struct gm_terms *next,
                                   const struct gm_terms_token *signed_by, size_t count)
{
    uint64_t there = 0;
    for (size_t i = 0; i < held->operator_count; i++)
        there += has_signed(&held->operators[i], next, signed_by, count);
    return there < held->needed ? held->needed - there : 0;
}

enum gm_status gm_tlog_terms_approval_add(struct gm_tlog_assent *assent, struct gm_bytes token,
                                          struct gm_error *err)
{
    struct gm_terms_token said;
    GM_TRY(gm_terms_token_open(&said, token, err));
    if (said.from_s == 0) {
        /* An honest broker logs at most one approval per operator before an announcement. */
        if (assent->count == GM_TERMS_OPERATORS_MAX)
            return gm_error_set(err, GM_UNTRUSTED, "terms: more signatures than operators");
        assent->signed_by[assent->count++] = said;
        return GM_OK;
    }
    const uint64_t lacking =
        gm_tlog_approvals_missing(&assent->held, &said.terms, assent->signed_by, assent->count);
    if (lacking > 0)
        return gm_error_set(err, GM_UNTRUSTED,
                            "terms: %llu of the operators who had to sign them did not",
                            (unsigned long long)lacking);
    if (!assent->has_broker)
        assent->broker = said.broker;
    assent->has_broker = true;
    assent->held = said.terms;
    assent->count = 0;
    return GM_OK;
}
