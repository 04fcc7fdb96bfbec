/* Tests how a worker totals its accepted work from its signed results and verdicts, and the pay
   formula. */
#include <string.h>

#include "gm_test.h"
#include "job/cost.h"
#include "trust/token/attestation.h"
#include "trust/token/token_verdict.h"
#include "worker/server/earnings.h"

static struct gm_earnings earnings;
static struct gm_key key;
static struct gm_buf token;

static void fixture_open(void)
{
    gm_earnings_init(&earnings);
    gm_key_from_seed(&key, (const uint8_t[GM_KEY_SIZE]){1});
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
}

static void token_add(enum gm_status signing)
{
    cr_assert_eq(signing, GM_OK);
    gm_earnings_add(&earnings, gm_buf_view(&token));
    token.size_bytes = 0;
}

static void attestation_add(uint8_t id, uint64_t flops)
{
    const struct gm_attestation said = {
        .software = "gradmill",
        .version = "0.1.0",
        .work = {.lease = {id}, .profile = "exact-f32/1", .flops = flops},
        .time = {.root_ns = 10, .device_busy_ns = 10}};
    token_add(gm_attestation_sign(&said, &key, &token, NULL));
}

static enum gm_status verdict_sign(uint8_t id, enum gm_finding finding)
{
    const bool audited = finding == GM_FINDING_AUDITED || finding == GM_FINDING_FRAUD;
    const struct gm_verdict_token said = {.lease = {id},
                                          .finding = finding,
                                          .has_challenge = audited || finding == GM_FINDING_SILENT,
                                          .has_answer = audited};
    return gm_verdict_token_sign(&said, &key, &token, NULL);
}

Test(earnings, only_accepted_tasks_count)
{
    fixture_open();
    for (uint8_t id = 1; id <= (uint8_t)GM_FINDING_SILENT; id++)
        attestation_add(id, GM_COST_UNIT);
    cr_assert_eq(gm_earnings_sum(&earnings).operations, 0);
    for (uint8_t id = GM_FINDING_SILENT; id > 0; id--)
        token_add(verdict_sign(id, (enum gm_finding)id));
    const struct gm_earnings_sum sum = gm_earnings_sum(&earnings);
    cr_assert(sum.accepted == 3 && sum.operations == 3 * GM_COST_UNIT && sum.busy_ns == 30);
    gm_buf_fini(&token);
}

Test(earnings, a_damaged_or_repeated_verdict_does_not_count)
{
    fixture_open();
    attestation_add(1, GM_COST_UNIT);
    cr_assert_eq(verdict_sign(1, GM_FINDING_ACCEPTED), GM_OK);
    token.data[token.size_bytes - 1] ^= 1;
    token_add(GM_OK);
    cr_assert_eq(gm_earnings_sum(&earnings).accepted, 0);
    token_add(verdict_sign(1, GM_FINDING_ACCEPTED));
    token_add(verdict_sign(1, GM_FINDING_ACCEPTED));
    const struct gm_earnings_sum sum = gm_earnings_sum(&earnings);
    cr_assert(sum.accepted == 1 && sum.operations == GM_COST_UNIT && sum.busy_ns == 10);
    gm_buf_fini(&token);
}

Test(earnings, a_verdict_without_its_result_is_of_an_earlier_run)
{
    fixture_open();
    /* This verdict was fetched after a restart, so its result is unknown. */
    token_add(verdict_sign(3, GM_FINDING_ACCEPTED));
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
