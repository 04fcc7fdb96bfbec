/* A worker's earnings, from its tokens, and the pay formula that it shares with the broker. */
#include <string.h>

#include "gm_test.h"
#include "job/cost.h"
#include "trust/attestation.h"
#include "trust/token_lease.h"
#include "trust/token_verdict.h"
#include "worker/server/earnings.h"

static struct gm_earnings earnings;
static struct gm_key key;
static struct gm_buf token;

static void begin(void)
{
    gm_earnings_init(&earnings);
    gm_key_from_seed(&key, (const uint8_t[GM_KEY_SIZE]){1});
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
}

static void keep(enum gm_status signing)
{
    cr_assert_eq(signing, GM_OK);
    gm_earnings_add(&earnings, gm_buf_view(&token));
    token.size_bytes = 0;
}

static void lease(uint8_t id, uint64_t price)
{
    const struct gm_lease_token said = {
        .lease = {id}, .iterations = 1, .profile = "exact-f32/1", .price = price};
    keep(gm_lease_token_sign(&said, &key, &token, NULL));
}

static void result(uint8_t id, uint64_t flops)
{
    const struct gm_attestation said = {
        .software = "gradmill",
        .version = "0.1.0",
        .work = {.lease = {id}, .profile = "exact-f32/1", .flops = flops},
        .time = {.root_ns = 10, .device_busy_ns = 10}};
    keep(gm_attestation_sign(&said, &key, &token, NULL));
}

static enum gm_status verdict(uint8_t id, enum gm_finding finding)
{
    const bool audited = finding == GM_FINDING_AUDITED || finding == GM_FINDING_FRAUD;
    const struct gm_verdict_token said = {.lease = {id},
                                          .finding = finding,
                                          .has_challenge = audited || finding == GM_FINDING_SILENT,
                                          .has_answer = audited};
    return gm_verdict_token_sign(&said, &key, &token, NULL);
}

Test(earnings, accepted_tasks_are_paid_at_the_prices_of_their_own_leases)
{
    begin();
    for (uint8_t id = 1; id <= (uint8_t)GM_FINDING_SILENT; id++) {
        lease(id, UINT64_C(1) << id);
        result(id, GM_COST_UNIT);
    }
    cr_assert_eq(gm_earnings_sum(&earnings).nano, 0);
    for (uint8_t id = GM_FINDING_SILENT; id > 0; id--)
        keep(verdict(id, (enum gm_finding)id));
    const struct gm_earnings_sum sum = gm_earnings_sum(&earnings);
    cr_assert(sum.accepted == 3 && sum.operations == 3 * GM_COST_UNIT && sum.busy_ns == 30);
    cr_assert_eq(sum.nano,
                 1 << GM_FINDING_ACCEPTED | 1 << GM_FINDING_REPLAYED | 1 << GM_FINDING_AUDITED);
    gm_buf_fini(&token);
}

Test(earnings, a_damaged_or_repeated_verdict_pays_nothing)
{
    begin();
    lease(1, 49);
    result(1, GM_COST_UNIT);
    cr_assert_eq(verdict(1, GM_FINDING_ACCEPTED), GM_OK);
    token.data[token.size_bytes - 1] ^= 1;
    keep(GM_OK);
    cr_assert_eq(gm_earnings_sum(&earnings).accepted, 0);
    keep(verdict(1, GM_FINDING_ACCEPTED));
    keep(verdict(1, GM_FINDING_ACCEPTED));
    const struct gm_earnings_sum sum = gm_earnings_sum(&earnings);
    cr_assert(sum.nano == 49 && sum.operations == GM_COST_UNIT && sum.busy_ns == 10);
    gm_buf_fini(&token);
}

Test(earnings, pay_is_exact_and_a_result_without_its_lease_is_unpaid_work)
{
    begin();
    lease(1, GM_COST_UNIT);
    result(1, (UINT64_C(1) << 53) + 1); /* which no double holds */
    result(2, 5);
    keep(verdict(1, GM_FINDING_ACCEPTED));
    keep(verdict(2, GM_FINDING_ACCEPTED));
    const struct gm_earnings_sum sum = gm_earnings_sum(&earnings);
    cr_assert(sum.nano == (UINT64_C(1) << 53) + 1 && sum.operations == sum.nano + 5);
    cr_assert_eq(sum.earlier, 0);
    keep(verdict(3, GM_FINDING_ACCEPTED)); /* fetched after a restart */
    cr_assert_eq(gm_earnings_sum(&earnings).earlier, 1);
    gm_buf_fini(&token);
}

Test(pay, carries_fractions_and_saturates)
{
    uint64_t rest = 0;
    cr_assert_eq(gm_cost_nano(GM_COST_UNIT / 3, 2, &rest), 0);
    cr_assert_eq(gm_cost_nano(GM_COST_UNIT / 3, 2, &rest), 1);
    cr_assert_eq(gm_cost_nano(GM_COST_UNIT / 3, 2, &rest), 1);
    cr_assert_eq(rest, 0);
    cr_assert_eq(gm_cost_nano(UINT64_MAX, UINT64_MAX, &rest), INT64_MAX / 2);
}
