/* Tests DiLoCo's replicas and evaluations in the segment engine: their exact results, their audit
   evidence, and what they download. */
#include "foundations/base/os/clock.h"
#include "gm_test.h"
#include "kit.h"
#include "training/trainer/step.h"
#include "verification/segment/manifest.h"

enum { INNER = 3 };

static struct kit_job job;
static struct kit_worker worker;

static void fixture_open(bool adapter, int shards, enum gm_lie lie)
{
    kit_job_open(
        &job, (struct kit_shape){
                  .shards = shards, .eval_every = INNER, .adapter = adapter, .inner_steps = INNER});
    kit_worker_open(&worker, &job, 1, lie);
}

static void fixture_close(void)
{
    kit_worker_close(&worker);
    kit_job_close(&job);
}

static uint32_t replica_first_step(uint32_t round, uint32_t replica)
{
    const struct gm_task_id id = {GM_TASK_GRADIENT, round, 0, replica};
    return gm_diloco_run_of(&job.recipe->diloco, id).first;
}

static uint32_t evaluation_step(uint32_t round)
{
    const struct gm_task_id id = {GM_TASK_EVALUATE, round, 0, 0};
    return gm_diloco_run_of(&job.recipe->diloco, id).first;
}

/* ---- bit-exact results ---- */

static void result_check(uint32_t round, uint32_t replica)
{
    struct kit_worker trainer;
    struct gm_task_result expected;
    struct gm_state_copy *result;
    kit_worker_open(&trainer, &job, 2, GM_LIE_NONE);
    const struct gm_step step = {.recipe = &job.composed.recipe,
                                 .programs = &job.composed.programs,
                                 .executor = trainer.executor,
                                 .number = round,
                                 .state = job.states[round]};
    MUST(gm_step_gradient(&step, replica, &expected, &kit_err));
    MUST(gm_engine_state_copy(worker.engine, &result, &kit_err));
    cr_assert_eq(gm_state_copy_count(result), GM_REPLICA_OUTPUTS);
    cr_assert_eq(gm_engine_root_count(worker.engine), GM_REPLICA_OUTPUTS);
    for (uint32_t i = 0; i < GM_REPLICA_OUTPUTS; i++) {
        cr_assert(gm_hash_equal(&gm_state_copy_roots(result)[i], &expected.outputs[i].root));
        cr_assert(
            gm_hash_equal(&gm_engine_state_roots(worker.engine)[i], &expected.outputs[i].root));
    }
    gm_state_copy_free(result);
    gm_task_result_drop(trainer.executor, &expected);
    kit_worker_close(&trainer);
}

Test(diloco, a_replica_and_an_evaluation_give_what_train_gives)
{
    for (int adapter = 0; adapter < 2; adapter++) {
        fixture_open(adapter, 4, GM_LIE_NONE);
        for (uint32_t round = 0; round < 2; round++) {
            kit_segment_run(&worker, replica_first_step(round, round), INNER);
            result_check(round, round);
            kit_segment_run(&worker, evaluation_step(round), 1);
            const struct gm_step_commit *commit =
                gm_held_step_commitment(worker.held[evaluation_step(round)]);
            cr_assert_eq(commit->validation[0], job.validations[round]);
            cr_assert(commit->loss == 0 && commit->validation[1] == GM_STEP_NO_LOSS);
            cr_assert(gm_hash_equal(&commit->state, &worker.before[evaluation_step(round)]));
        }
        fixture_close();
    }
}

Test(diloco, audits_and_interruptions_between_the_steps_change_nothing)
{
    fixture_open(true, 4, GM_LIE_NONE);
    const uint32_t first = replica_first_step(2, 1);
    kit_segment_begin(
        &worker, (struct gm_segment){.first = first, .count = INNER, .audit_ppm = GM_PPM}, NULL);
    for (uint32_t i = 0; i < INNER; i++) {
        atomic_store(&worker.stop, true);
        cr_assert_eq(kit_step(&worker), GM_CANCELLED);
        atomic_store(&worker.stop, false);
        MUST(kit_step(&worker));
        cr_assert_eq(kit_audit(&worker, first + i, i).outcome, GM_AUDIT_RIGHT);
    }
    result_check(2, 1);
    fixture_close();
}

Test(diloco, a_segment_must_lie_at_the_beginning_of_one_run)
{
    fixture_open(true, 2, GM_LIE_NONE);
    const struct gm_segment wrong[] = {{.first = 1, .count = 1},
                                       {.first = 0, .count = INNER + 1},
                                       {.first = evaluation_step(0), .count = 2},
                                       {.first = evaluation_step(KIT_STEPS), .count = 2}};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_eq(kit_segment_try_begin(&worker, wrong[i], NULL), GM_INVALID, "%zu", i);
    cr_assert_eq(worker.fetched, 0);
    fixture_close();
}

/* ---- evidence ---- */

/* Audits one task of the step, with a tile of each of its values. */
static struct gm_evidence_result task_audit(uint32_t step, uint32_t task)
{
    struct kit_query q;
    kit_query_init(&q, &worker, step, GM_QUERY_AUDIT);
    kit_challenge(&q, task,
                  (struct gm_challenge_token){.kind = GM_CHALLENGE_FULL_SET, .samples = 1});
    MUST(kit_evidence_make(&q));
    MUST(kit_evidence_check(&q, gm_buf_view(&q.evidence)));
    kit_query_fini(&q);
    return q.result;
}

static void honest_steps_audit(uint32_t first, uint32_t count)
{
    kit_segment_run(&worker, first, count);
    for (uint32_t step = first; step < first + count; step++) {
        const uint32_t tasks = gm_segment_task_count(job.recipe, step);
        for (uint32_t i = 0; i < tasks + 2; i++) {
            const struct gm_evidence_result result =
                i < tasks ? task_audit(step, i) : kit_audit(&worker, step, step + i);
            cr_assert_eq(result.outcome, GM_AUDIT_RIGHT, "%s", result.text);
            cr_assert(result.tile_count > 0 && (i < tasks || !result.idle), "step %u", step);
        }
    }
}

Test(diloco, every_task_of_every_step_has_evidence)
{
    fixture_open(true, 4, GM_LIE_NONE);
    honest_steps_audit(replica_first_step(0, 1), INNER);
    honest_steps_audit(evaluation_step(0), 1);
    honest_steps_audit(evaluation_step(KIT_STEPS), 1);
    fixture_close();
}

Test(diloco, an_evaluation_of_several_tasks_gives_the_loss_of_train_and_has_evidence)
{
    kit_job_open(&job,
                 (struct kit_shape){
                     .shards = 2, .eval_every = INNER, .inner_steps = INNER, .version_3 = true});
    kit_worker_open(&worker, &job, 1, GM_LIE_NONE);
    const uint32_t step = evaluation_step(1);
    cr_assert_eq(gm_segment_task_count(job.recipe, step), 4);
    honest_steps_audit(step, 1);
    cr_assert_eq(gm_held_step_commitment(worker.held[step])->validation[0], job.validations[1]);
    fixture_close();
}

Test(diloco, a_replica_of_one_step_has_evidence)
{
    kit_job_open(&job, (struct kit_shape){.shards = 2, .inner_steps = 1});
    kit_worker_open(&worker, &job, 1, GM_LIE_NONE);
    honest_steps_audit(replica_first_step(1, 1), 1);
    result_check(1, 1);
    fixture_close();
}

Test(diloco, an_audit_finds_every_lie)
{
    static const struct {
        enum gm_lie lie;
        /* Task 0 is the gradient, 1 the update, and 2 the packing of the replica's result. */
        uint32_t step, task;
        bool proven;
    } lies[] = {
        {GM_LIE_POISON, 2, 2, true}, {GM_LIE_UPDATE, 1, 1, true},   {GM_LIE_SCALED, 0, 0, true},
        {GM_LIE_ZERO, 0, 0, true},   {GM_LIE_RANDOM, 0, 0, true},   {GM_LIE_TRUNCATED, 0, 0, true},
        {GM_LIE_LOW, 0, 0, true},    {GM_LIE_SKIP, 0, 0, true},     {GM_LIE_MOMENTS, 0, 0, false},
        {GM_LIE_STEPS, 1, 0, false}, {GM_LIE_GARBAGE, 0, 0, false}, {GM_LIE_ANSWER, 0, 0, false}};
    fixture_open(false, 2, GM_LIE_NONE);
    const uint32_t first = replica_first_step(1, 0);
    for (size_t i = 0; i < sizeof lies / sizeof *lies; i++) {
        kit_worker_close(&worker);
        kit_worker_open(&worker, &job, 1, lies[i].lie);
        kit_segment_run(&worker, first, lies[i].lie == GM_LIE_STEPS ? INNER : lies[i].step + 1);
        const struct gm_evidence_result result = task_audit(first + lies[i].step, lies[i].task);
        cr_assert(lies[i].proven ? result.outcome == GM_AUDIT_WRONG
                                 : result.outcome != GM_AUDIT_RIGHT,
                  "%s: %s", gm_lie_name(lies[i].lie), result.text);
        if (lies[i].lie == GM_LIE_MOMENTS)
            cr_assert_not_null(strstr(result.text, "began with another state"));
    }
    fixture_close();
}

/* Reusing a stale gradient needs two consecutive tasks with the same program, hence four shards. */
Test(diloco, a_gradient_that_is_given_twice_is_found)
{
    fixture_open(false, 4, GM_LIE_STALE);
    kit_segment_run(&worker, 0, 1);
    cr_assert_neq(task_audit(0, 1).outcome, GM_AUDIT_RIGHT);
    fixture_close();
}

Test(diloco, a_replica_that_begins_with_other_weights_is_refused)
{
    fixture_open(false, 2, GM_LIE_NONE);
    const uint32_t first = replica_first_step(1, 0);
    const struct gm_hash leased = gm_state_root(job.states[1], job.recipe->param_count);
    kit_state_tensor_fill(&job, 1, 0, 0x3c000000);
    kit_segment_run(&worker, first, 1);
    worker.before[first] = leased;
    const struct gm_evidence_result result = kit_audit(&worker, first, 0);
    cr_assert_eq(result.outcome, GM_AUDIT_UNANSWERED);
    cr_assert_not_null(strstr(result.text, "began with another state"), "%s", result.text);
    fixture_close();
}

/* ---- downloads ---- */

static uint64_t outputs_bytes(enum gm_diloco_program which, uint32_t first)
{
    const struct gm_program *program = job.programs.diloco[which];
    uint64_t bytes = 0;
    for (uint32_t i = first; i < program->output_count; i++) {
        struct gm_tile_layout layout;
        MUST(gm_tensor_layout(&program->values[program->outputs[i].value], &layout, &kit_err));
        bytes += layout.blob_bytes;
    }
    return bytes;
}

#define WEIGHTS_BYTES outputs_bytes(GM_DILOCO_APPLY, 0)
#define UPDATE_BYTES  outputs_bytes(GM_DILOCO_PACK, GM_REPLICA_UPDATE)

/* Returns the bytes that the worker downloads to begin a segment at step `first` with an empty
   device. */
static uint64_t download_bytes(uint32_t first, enum gm_segment_purpose purpose)
{
    kit_device_clear(&worker);
    worker.fetched_bytes = 0;
    kit_segment_begin(&worker, (struct gm_segment){.purpose = purpose, .first = first, .count = 1},
                      NULL);
    cr_assert_arr_eq(gm_engine_state_roots(worker.engine), worker.segment.state,
                     job.recipe->param_count * sizeof(struct gm_hash));
    return worker.fetched_bytes;
}

static uint64_t train_download_bytes(uint32_t round)
{
    return download_bytes(replica_first_step(round, 0), GM_SEGMENT_TRAIN);
}

static uint64_t replay_download_bytes(uint32_t round)
{
    return download_bytes(replica_first_step(round, 1), GM_SEGMENT_REPLAY);
}

Test(diloco, a_worker_that_has_missed_few_rounds_fetches_only_their_updates)
{
    fixture_open(false, 2, GM_LIE_NONE);
    cr_assert_lt(UPDATE_BYTES * 7, WEIGHTS_BYTES);
    for (uint32_t behind = 0; behind <= 5; behind++) {
        (void)gm_kept_weights_trim(&worker.weights, NULL, 0);
        cr_assert_eq(train_download_bytes(1), WEIGHTS_BYTES);
        cr_assert_eq(download_bytes(evaluation_step(1 + behind), GM_SEGMENT_TRAIN),
                     behind <= GM_DILOCO_UPDATES_KEPT ? behind * UPDATE_BYTES : WEIGHTS_BYTES,
                     "%u rounds behind", behind);
    }
    fixture_close();
}

Test(diloco, replays_of_older_rounds_do_not_cost_the_newest_weights)
{
    fixture_open(false, 2, GM_LIE_NONE);
    cr_assert_eq(train_download_bytes(3), WEIGHTS_BYTES);
    cr_assert_eq(train_download_bytes(4), UPDATE_BYTES);
    cr_assert_eq(replay_download_bytes(3), 0);
    cr_assert_eq(replay_download_bytes(1), WEIGHTS_BYTES);
    cr_assert_eq(replay_download_bytes(2), UPDATE_BYTES);
    cr_assert_eq(train_download_bytes(4), 0);
    cr_assert_eq(train_download_bytes(5), UPDATE_BYTES);
    cr_assert_eq(replay_download_bytes(4), 0);
    /* The job is now rolled back, so the newest cached weights are of no further use. */
    cr_assert_eq(train_download_bytes(1), WEIGHTS_BYTES);
    cr_assert_eq(train_download_bytes(2), UPDATE_BYTES);
    cr_assert_eq(replay_download_bytes(1), 0);
    fixture_close();
}

Test(diloco, what_the_updates_do_not_give_is_fetched)
{
    fixture_open(false, 2, GM_LIE_NONE);
    const uint32_t newest = job.composed.recipe.state_count - GM_DILOCO_UPDATES_KEPT;
    cr_assert_eq(train_download_bytes(1), WEIGHTS_BYTES);
    kit_state_tensor_fill(&job, 2, 0, 0x3c000000);
    worker.fetched = 0;
    cr_assert_gt(train_download_bytes(2), UPDATE_BYTES);
    cr_assert_eq(worker.fetched, 2, "the update, and the tensor that differs");
    /* Corrupt the update's hash, so that it cannot be fetched. */
    job.states[3][newest].bytes[0] ^= 1;
    cr_assert_eq(train_download_bytes(3), WEIGHTS_BYTES);
    MUST(kit_step(&worker));
    fixture_close();
}

Test(diloco, weights_give_way_to_other_work_and_to_time)
{
    const uint64_t hour_ns = GM_KEPT_WEIGHTS_S * UINT64_C(1000000000);
    fixture_open(false, 2, GM_LIE_NONE);
    cr_assert_eq(train_download_bytes(1) + train_download_bytes(2), WEIGHTS_BYTES + UPDATE_BYTES);
    const uint64_t both_bytes = gm_kept_weights_trim(&worker.weights, NULL, UINT64_MAX);
    cr_assert_eq(gm_kept_weights_trim(&worker.weights, &job.composed.recipe_name, 0), 0);
    cr_assert_eq(gm_kept_weights_trim(&worker.weights, NULL, both_bytes - 1), both_bytes / 2);
    cr_assert_eq(train_download_bytes(2), 0);
    const uint64_t now_ns = gm_clock_monotonic_ns();
    gm_kept_weights_touch(&worker.weights, &job.composed.recipe_name, now_ns + hour_ns);
    gm_kept_weights_expire(&worker.weights, now_ns + 2 * hour_ns);
    cr_assert_eq(gm_kept_weights_trim(&worker.weights, NULL, UINT64_MAX), both_bytes / 2);
    gm_kept_weights_expire(&worker.weights, now_ns + 2 * hour_ns + 1);
    cr_assert_eq(train_download_bytes(2), WEIGHTS_BYTES);
    fixture_close();
}
