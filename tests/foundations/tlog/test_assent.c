#include "gm_test.h"

#include "foundations/tlog/assent.h"

/* Adds terms with this price, signed by key number `who`. They require `needed` of the operators 1,
   2 and 3 to agree to the next terms, either none or two. */
static enum gm_status terms_add(struct gm_tlog_assent *assent, int who, uint64_t price,
                                uint64_t from_s, uint64_t needed)
{
    struct gm_terms_token terms = {.issued_s = 5, .from_s = from_s, .terms = {.price = price}};
    struct gm_key keys[5];
    struct gm_buf token;
    for (uint8_t i = 0; i < 5; i++)
        gm_key_from_seed(&keys[i], (const uint8_t[GM_KEY_SIZE]){i + 1});
    terms.terms.needed = needed;
    terms.terms.operator_count = needed > 0 ? 3 : 0;
    for (int i = 0; i < 3 && needed > 0; i++)
        terms.terms.operators[i] = keys[i + 1].public_key;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_terms_token_sign(&terms, &keys[who], &token, NULL), GM_OK);
    const enum gm_status status = gm_tlog_terms_approval_add(assent, gm_buf_view(&token), NULL);
    gm_buf_fini(&token);
    return status;
}

Test(log_assent, asks_as_many_operators_as_the_terms_before_say)
{
    struct gm_tlog_assent assent = {.count = 0};
    cr_assert_eq(terms_add(&assent, 0, 1, 10, 0), GM_OK);
    /* The previous terms required no operator's assent. */
    cr_assert_eq(terms_add(&assent, 0, 2, 20, 2), GM_OK);
    cr_assert_eq(terms_add(&assent, 1, 3, 0, 2), GM_OK);
    cr_assert_eq(terms_add(&assent, 1, 3, 0, 2),
                 GM_OK); /* A repeated signature counts only once. */
    struct gm_tlog_assent one = assent;
    cr_assert_eq(terms_add(&one, 0, 3, 30, 2), GM_UNTRUSTED);
    cr_assert_eq(terms_add(&assent, 4, 3, 0, 2),
                 GM_OK); /* Key 4 is no operator, so it does not count. */
    struct gm_tlog_assent stranger = assent;
    cr_assert_eq(terms_add(&stranger, 0, 3, 30, 2), GM_UNTRUSTED);
    cr_assert_eq(terms_add(&assent, 3, 3, 0, 2), GM_OK);
    struct gm_tlog_assent other = assent;
    /* This price differs from the one signed. */
    cr_assert_eq(terms_add(&other, 0, 4, 30, 2), GM_UNTRUSTED);
    struct gm_tlog_assent nobody = assent;
    /* Dropping the operators also differs from what they signed. */
    cr_assert_eq(terms_add(&nobody, 0, 3, 30, 0), GM_UNTRUSTED);
    cr_assert_eq(terms_add(&assent, 0, 3, 30, 2), GM_OK);
    /* The signatures are valid for one change only. */
    cr_assert_eq(terms_add(&assent, 0, 3, 40, 2), GM_UNTRUSTED);
}
