/* Tests the scheduling rules, with the task sizes of a LoRA job on an 8B model. */
#include "gm_test.h"

#include <math.h>

#include "verification/rules/audit.h"
#include "verification/rules/fit.h"
#include "verification/rules/length.h"
#include "verification/rules/mode.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

static const struct gm_recipe recipe = {.step_count = 3000,
                                        .shard_count = 4,
                                        .fanin = 8,
                                        .update_fanin = 4,
                                        .checkpoint_every = 1,
                                        .replay_ppm = 50000};

static const struct gm_job_sizes sizes = {
    .memory = {[GM_TASK_GRADIENT] = {20 * GIB, 17 * GIB, 3 * GIB, 15 * GIB, GIB},
               [GM_TASK_UPDATE] = {4 * GIB, 4 * GIB, 4 * GIB, 0, 0}},
    .upload_bytes = {[GM_TASK_GRADIENT] = 160 * MIB},
    .flops = {[GM_TASK_GRADIENT] = UINT64_C(66000000000000)},
    .cost = {.step_flops = UINT64_C(264000000000000)},
    .state_bytes = 480 * MIB,
    .frozen_bytes = 15 * GIB,
    .waiting = {{3}}};

Test(fit, the_base_stays_on_the_device_beside_an_update)
{
    struct gm_fit_offer card = {19 * GIB, 0, 1440 * MIB, 80e12};
    cr_assert_eq(gm_fit_device_bytes(&sizes), card.memory_bytes);
    cr_assert(gm_fit_offer_can_run_segment(&sizes, &card));
    card.memory_bytes--;
    cr_assert(!gm_fit_offer_can_run_segment(&sizes, &card) &&
              gm_fit_offer_can_run_task(&sizes, GM_TASK_GRADIENT, &card));
    card.memory_bytes = 4 * GIB;
    card.host_bytes = 15 * GIB;
    cr_assert(gm_fit_offer_can_run_segment(&sizes, &card), "unless it is in host memory");
    struct gm_job_sizes fed = sizes;
    fed.memory[GM_TASK_EVALUATE] = (struct gm_task_memory){40 * GIB, 30 * GIB, GIB, GIB, 1};
    cr_assert(gm_fit_offer_can_run_segment(&fed, &card));
    fed.cost.fed.decode_flops = 1;
    cr_assert(!gm_fit_offer_can_run_segment(&fed, &card), "from where nothing is decoded");
}

Test(sizes, results_wait_for_the_rest_of_their_reduction)
{
    struct gm_recipe wide = recipe;
    cr_assert_eq(gm_job_waiting_results_max(&wide).beside[0], 3);
    wide.shard_count = 19; /* reduced in groups of 8, 8 and 3 */
    const struct gm_results_waiting waiting = gm_job_waiting_results_max(&wide);
    cr_assert(waiting.beside[0] == 1 + 7 && waiting.beside[8] == 1 && waiting.beside[3] == 2);
}

Test(fit, a_trusted_worker_backs_up_a_shard_that_is_late_by_two_measures)
{
    cr_assert(gm_fit_backup_after_ms(1000, 120000) == 30000);
    cr_assert(gm_fit_backup_after_ms(10000, 120000) == 80000);
}

Test(fit, a_segment_needs_room_for_its_states_and_some_speed)
{
    cr_assert(!gm_fit_offer_can_run_segment(
        &sizes, &(struct gm_fit_offer){24 * GIB, 0, 1439 * MIB, 80e12}));
    cr_assert(
        !gm_fit_offer_can_run_segment(&sizes, &(struct gm_fit_offer){24 * GIB, 0, 8 * GIB, 100e9}));
    cr_assert(
        gm_fit_offer_can_run_segment(&sizes, &(struct gm_fit_offer){24 * GIB, 0, 8 * GIB, 0}));
}

/* Returns whether a job runs in shards or segments, given four untrusted GPUs and a trusted one
   with this speed. */
static enum gm_mode mode_of(double upload_ms, double trusted_flops_per_s,
                            struct gm_mode_facts facts)
{
    struct gm_mode_capacity capacity = {0};
    struct gm_mode_device device = {
        .fits_shards = true, .fits_segments = true, .flops_per_s = 80e12, .upload_ms = upload_ms};
    for (int i = 0; i < 4; i++)
        gm_mode_capacity_add(&capacity, &sizes, &device);
    device = (struct gm_mode_device){.trusted = true,
                                     .fits_shards = true,
                                     .fits_the_rest = true,
                                     .flops_per_s = trusted_flops_per_s};
    gm_mode_capacity_add(&capacity, &sizes, &device);
    facts.recipe = &recipe;
    facts.sizes = &sizes;
    facts.capacity = &capacity;
    facts.lease_ms = GM_MODE_LEASE_MS_DEFAULT;
    return gm_mode_choose(&facts);
}

Test(mode, bandwidth_and_the_trusted_worker_decide)
{
    const struct gm_mode_facts fresh = {0};
    cr_assert_eq(mode_of(100, 80e12, fresh), GM_MODE_SHARDS_FAST_ENOUGH);
    cr_assert_eq(mode_of(20000, 80e12, fresh), GM_MODE_SEGMENTS_FASTER);
    cr_assert_eq(mode_of(100, 100e9, fresh), GM_MODE_SEGMENTS_NO_REPLAYS);
    cr_assert_eq(mode_of(20000, 80e12, (struct gm_mode_facts){.step = 2999}),
                 GM_MODE_SHARDS_FAST_ENOUGH);
    cr_assert_eq(mode_of(20000, 80e12, (struct gm_mode_facts){.diverging = true}),
                 GM_MODE_SHARDS_DIVERGING);
    cr_assert_eq(mode_of(20000, 80e12, (struct gm_mode_facts){.policy = GM_SEGMENTS_NEVER}),
                 GM_MODE_SHARDS_FORCED);
    cr_assert_eq(mode_of(100, 80e12, (struct gm_mode_facts){.policy = GM_SEGMENTS_ALWAYS}),
                 GM_MODE_SEGMENTS_FORCED);
}

Test(mode, a_job_does_not_flap_between_the_modes)
{
    cr_assert_eq(mode_of(2000, 80e12, (struct gm_mode_facts){0}), GM_MODE_SHARDS_FAST_ENOUGH);
    cr_assert_eq(mode_of(2000, 80e12, (struct gm_mode_facts){.in_segments = true}),
                 GM_MODE_SEGMENTS_FASTER);
}

Test(length, a_segment_outlasts_its_upload_and_the_last_step_stands_alone)
{
    struct gm_length_facts facts = {&recipe, 600000, 3000, 1000, 0, 2999, UINT64_MAX};
    cr_assert_eq(gm_length_segment_steps(&facts), 200);
    facts.upload_ms = 90000;
    cr_assert_eq(gm_length_segment_steps(&facts), 300);
    facts.upload_ms = 900000;
    cr_assert_eq(gm_length_segment_steps(&facts), 600, "three times the operator's time at most");
    facts.first = 2299;
    cr_assert_eq(gm_length_segment_steps(&facts), 700, "no short remainder");
    facts.steps_max = gm_audit_segment_steps_max(1);
    cr_assert_eq(gm_length_segment_steps(&facts), GM_AUDIT_PROBATION - 1);
    cr_assert_eq(gm_length_segment_end_step_max(&recipe, 0, 3000, false), 2999);
    cr_assert_eq(gm_length_segment_end_step_max(&recipe, 2999, 3000, false), 3000);
}

Test(audit, the_expected_count_is_that_of_the_draws)
{
    const struct gm_segment segment = {.count = 500, .audit_ppm = gm_audit_rate_ppm(3300, 25000)};
    double sum = 0;
    for (uint32_t step = 0; step < segment.count; step++)
        sum += (double)gm_segment_audit_ppm(&segment, &recipe, sizes.cost, step) / GM_PPM;
    cr_assert_lt(fabs(gm_audit_expected_count(segment.count, segment.audit_ppm) - sum), 0.001);
    cr_assert_eq(segment.audit_ppm, 5000);
    cr_assert_eq(gm_audit_rate_ppm(1, 25000), 2000);
}
