/* Tests how a worker totals its accepted work from its signed results and verdicts, and the pay
   formula. */
#include <stdio.h>

#include "features/lending/tally.h"
#include "foundations/base/os/dir.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_verdict.h"
#include "gm_folder.h"
#include "gm_test.h"
#include "training/job/cost.h"

static struct gm_key key; /* It signs as both the worker and the broker. */
static struct gm_buf tokens;

static void fixture_open(void)
{
    gm_key_from_seed(&key, (const uint8_t[GM_KEY_SIZE]){1});
    gm_buf_init(&tokens, 1 << 24);
}

/* Sums the tokens so far, as the receipts of a worker's folder. */
static struct gm_tally_work work_sum(void)
{
    struct gm_folder folder = gm_folder_new();
    char root[GM_PATH_MAX];
    cr_assert_eq(gm_dir_create(gm_folder_path(&folder, "receipts"), 0700, NULL), GM_OK);
    gm_folder_write(&folder, "receipts/1.cborseq", tokens.data, tokens.size_bytes);
    (void)snprintf(root, sizeof root, "%s", gm_folder_path(&folder, "."));
    const struct gm_tally_work work = gm_tally_receipts_sum(root, &key.public_key, &key.public_key);
    gm_folder_free(&folder);
    return work;
}

/* Job 0 is a benchmark. */
static void lease_add(uint8_t id, uint8_t job)
{
    const struct gm_lease_token lease = {.worker = gm_key_thumbprint(&key.public_key),
                                         .job = {job},
                                         .lease = {id},
                                         .iterations = 1,
                                         .profile = "exact-f32/1"};
    cr_assert_eq(gm_lease_token_sign(&lease, &key, &tokens, NULL), GM_OK);
}

static void attestation_add(uint8_t id, uint64_t flops)
{
    const struct gm_attestation said = {
        .software = "gradmill",
        .version = "0.1.0",
        .work = {.lease = {id}, .profile = "exact-f32/1", .flops = flops},
        .time = {.root_ns = 10, .device_busy_ns = 10}};
    cr_assert_eq(gm_attestation_sign(&said, &key, &tokens, NULL), GM_OK);
}

static void verdict_add(uint8_t id, enum gm_finding finding)
{
    const bool audited = finding == GM_FINDING_AUDITED || finding == GM_FINDING_FRAUD;
    const struct gm_verdict_token said = {.lease = {id},
                                          .finding = finding,
                                          .has_challenge = audited || finding == GM_FINDING_SILENT,
                                          .has_answer = audited};
    cr_assert_eq(gm_verdict_token_sign(&said, &key, &tokens, NULL), GM_OK);
}

Test(earnings, only_accepted_tasks_count)
{
    fixture_open();
    for (uint8_t id = 1; id <= (uint8_t)GM_FINDING_SILENT; id++) {
        lease_add(id, 1);
        attestation_add(id, GM_COST_UNIT);
    }
    cr_assert_eq(work_sum().operations, 0);
    for (uint8_t id = GM_FINDING_SILENT; id > 0; id--)
        verdict_add(id, (enum gm_finding)id);
    const struct gm_tally_work sum = work_sum();
    cr_assert(sum.accepted == 3 && sum.operations == 3 * GM_COST_UNIT && sum.busy_ns == 30);
    gm_buf_fini(&tokens);
}

Test(earnings, a_damaged_or_repeated_verdict_does_not_count)
{
    fixture_open();
    lease_add(1, 1);
    attestation_add(1, GM_COST_UNIT);
    verdict_add(1, GM_FINDING_ACCEPTED);
    tokens.data[tokens.size_bytes - 1] ^= 1;
    cr_assert_eq(work_sum().accepted, 0);
    verdict_add(1, GM_FINDING_ACCEPTED);
    verdict_add(1, GM_FINDING_ACCEPTED);
    const struct gm_tally_work sum = work_sum();
    cr_assert(sum.accepted == 1 && sum.operations == GM_COST_UNIT && sum.busy_ns == 10);
    gm_buf_fini(&tokens);
}

Test(earnings, only_leases_of_jobs_count_however_long_the_file_is)
{
    fixture_open();
    lease_add(1, 1);
    attestation_add(1, GM_COST_UNIT);
    lease_add(2, 0);
    attestation_add(2, GM_COST_UNIT);
    verdict_add(2, GM_FINDING_ACCEPTED);
    while (tokens.size_bytes < 600 << 10)
        verdict_add(3, GM_FINDING_ACCEPTED);
    verdict_add(1, GM_FINDING_ACCEPTED);
    const struct gm_tally_work sum = work_sum();
    cr_assert(sum.accepted == 1 && sum.operations == GM_COST_UNIT);
    gm_buf_fini(&tokens);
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
