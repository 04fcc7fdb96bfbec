/* Checks that the segment engine gives the same bits as `train`, however a job is split into
   segments, and keeps its state through audits and failures. */
#include <pthread.h>

#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"
#include "kit.h"
#include "training/executor/state.h"
#include "verification/segment/engine/state.h"

enum { NAN_BITS = 0x7fc00000 };

static void expect_step_matches_local(const struct kit_worker *worker, uint32_t step)
{
    const struct kit_job *job = worker->job;
    const struct gm_step_commit *commit = gm_held_step_commitment(worker->held[step]);
    const struct gm_hash state = gm_state_root(job->states[step + 1], job->recipe->state_count);
    cr_assert(gm_hash_equal(&commit->state, &state), "step %u", step);
    cr_assert_eq(commit->loss, job->losses[step]);
    cr_assert_eq(commit->validation[0], step == 0 ? job->validations[0] : GM_STEP_NO_LOSS);
    cr_assert_eq(commit->validation[1], job->validations[step + 1]);
}

static void expect_attested(const struct kit_worker *worker, uint32_t step)
{
    const struct gm_step_commit *commit = gm_held_step_commitment(worker->held[step]);
    cr_assert_eq(commit->task_count, gm_segment_task_count(worker->job->recipe, step));
    for (uint32_t i = 0; i < commit->task_count; i++) {
        const struct gm_bytes token = gm_held_step_attestation(worker->held[step], i);
        const struct gm_hash hash = gm_token_hash(token);
        const struct gm_task_id id = gm_segment_task(worker->job->recipe, step, i);
        struct gm_attestation attestation;
        MUST(gm_attestation_open(&attestation, token, &kit_err));
        cr_assert(gm_hash_equal(&hash, &commit->attestations[i]));
        cr_assert(gm_hash_equal(&attestation.work.program,
                                gm_graph_program_name(worker->job->recipe, id)));
    }
}

static void segment_splits_check(struct kit_shape shape)
{
    struct kit_job job;
    struct kit_worker whole, cut;
    kit_job_open(&job, shape);
    kit_worker_open(&whole, &job, 1, GM_LIE_NONE);
    kit_segment_run(&whole, 0, KIT_STEPS);
    kit_worker_open(&cut, &job, 2, GM_LIE_NONE);
    kit_segment_run(&cut, 4, 2);
    kit_segment_run(&cut, 0, 1);
    kit_segment_run(&cut, 1, 3);
    for (uint32_t step = 0; step < KIT_STEPS; step++) {
        expect_step_matches_local(&whole, step);
        expect_step_matches_local(&cut, step);
        expect_attested(&cut, step);
        cr_assert(gm_hash_equal(&gm_held_step_commitment(whole.held[step])->trace,
                                &gm_held_step_commitment(cut.held[step])->trace));
    }
    kit_worker_close(&cut);
    kit_worker_close(&whole);
    kit_job_close(&job);
}

Test(engine, one_shard_gives_the_bits_of_train)
{
    segment_splits_check((struct kit_shape){.shards = 1, .eval_every = 4});
}

Test(engine, trees_of_shards_give_the_bits_of_train)
{
    segment_splits_check((struct kit_shape){.shards = 3});
    segment_splits_check((struct kit_shape){.shards = 9, .eval_every = 1});
    segment_splits_check((struct kit_shape){.shards = 18});
}

Test(engine, evaluations_of_several_tasks_give_the_bits_of_train)
{
    segment_splits_check((struct kit_shape){.shards = 2, .eval_every = 1, .version_3 = true});
}

Test(engine, an_adapter_gives_the_bits_of_train)
{
    segment_splits_check((struct kit_shape){.shards = 1, .adapter = true});
    segment_splits_check((struct kit_shape){.shards = 10, .eval_every = 2, .adapter = true});
}

/* Some of this base model's tensors have the same size as the adapter's, so they compete for the
   same cached buffers. */
Test(engine, audits_take_no_more_memory_and_nothing_is_fetched_twice)
{
    for (int shards = 1; shards < 20; shards += 9) {
        struct kit_job job;
        struct kit_worker worker;
        kit_job_open(&job, (struct kit_shape){.shards = shards, .eval_every = 2, .adapter = true});
        kit_worker_open(&worker, &job, 1, GM_LIE_NONE);
        kit_segment_begin(&worker, (struct gm_segment){.count = KIT_STEPS, .audit_ppm = GM_PPM},
                          NULL);
        MUST(kit_step(&worker));
        const uint64_t fetched = worker.fetched;
        MUST(kit_step(&worker));
        MUST(kit_step(&worker));
        const uint64_t bytes = worker.executor->tensors.bytes_max;
        for (uint32_t step = 3; step < KIT_STEPS; step++) {
            cr_assert_eq(kit_audit(&worker, step - 2, step).outcome, GM_AUDIT_RIGHT);
            cr_assert_eq(kit_audit(&worker, step - 1, step).outcome, GM_AUDIT_RIGHT);
            MUST(kit_step(&worker));
            expect_step_matches_local(&worker, step);
        }
        cr_assert_eq(worker.fetched, fetched, "%d shards", shards);
        cr_assert_eq(worker.executor->tensors.bytes_max, bytes, "%d shards", shards);
        cr_assert_le(worker.executor->tensors.bytes, bytes);
        kit_worker_close(&worker);
        kit_job_close(&job);
    }
}

/* A thread function that returns NULL if every blob of the state's copy has its expected hash. */
static void *blobs_check(void *context)
{
    struct gm_state_copy *copy = context;
    bool right = true;
    for (uint32_t i = 0; i < gm_state_copy_count(copy); i++) {
        const uint64_t size_bytes = gm_state_copy_blob_bytes(copy, i);
        struct gm_blake3 hasher;
        uint8_t piece[700];
        gm_blake3_init(&hasher);
        for (uint64_t at = 0; at < size_bytes; at += sizeof piece) {
            const size_t n = size_bytes - at < sizeof piece ? size_bytes - at : sizeof piece;
            gm_state_copy_read(copy, i, at, piece, n);
            gm_blake3_update(&hasher, piece, n);
        }
        const struct gm_hash root = gm_blake3_final(&hasher);
        right = right && gm_hash_equal(&root, &gm_state_copy_roots(copy)[i]);
    }
    gm_state_copy_free(copy);
    return right ? NULL : &kit_err;
}

Test(engine, the_last_state_is_uploaded_while_the_next_segment_starts_from_it)
{
    struct kit_job job;
    struct kit_worker first, second;
    struct gm_state_copy *copy;
    pthread_t thread;
    void *wrong;
    kit_job_open(&job, (struct kit_shape){.shards = 2});
    kit_worker_open(&first, &job, 1, GM_LIE_NONE);
    kit_worker_open(&second, &job, 1, GM_LIE_NONE);
    kit_segment_run(&first, 0, 3);
    MUST(gm_engine_state_copy(first.engine, &copy, &kit_err));
    cr_assert_eq(pthread_create(&thread, NULL, blobs_check, gm_state_copy_ref(copy)), 0);
    kit_worker_close(&first);
    kit_segment_begin(&second, (struct gm_segment){.first = 3, .count = 1, .audit_ppm = GM_PPM},
                      copy);
    gm_state_copy_free(copy);
    MUST(kit_step(&second));
    expect_step_matches_local(&second, 3);
    cr_assert_eq(second.fetched, 0);
    kit_worker_close(&second);
    cr_assert(pthread_join(thread, &wrong) == 0 && wrong == NULL);
    kit_job_close(&job);
}

Test(engine, only_steps_that_can_be_queried_hold_their_input)
{
    struct kit_job job;
    struct kit_worker worker;
    struct kit_query q;
    kit_job_open(&job, (struct kit_shape){.shards = 1});
    kit_worker_open(&worker, &job, 1, GM_LIE_NONE);
    kit_segment_begin(&worker, (struct gm_segment){.purpose = GM_SEGMENT_DISPUTE, .count = 2},
                      NULL);
    for (uint32_t step = 0; step < 2; step++) {
        MUST(kit_step(&worker));
        cr_assert_eq(gm_held_step_size_bytes(worker.held[step]) >
                         gm_composed_state_bytes(&job.composed),
                     step == 1);
        kit_query_init(&q, &worker, step, GM_QUERY_TRACE);
        cr_assert_eq(kit_evidence_make(&q), step == 1 ? GM_OK : GM_INVALID);
        kit_query_fini(&q);
    }
    kit_worker_close(&worker);
    kit_job_close(&job);
}

Test(engine, an_audit_catches_up_from_an_earlier_copy_of_the_state)
{
    struct kit_job job;
    struct kit_worker worker;
    kit_job_open(&job, (struct kit_shape){.shards = 3, .eval_every = 2, .adapter = true});
    kit_worker_open(&worker, &job, 1, GM_LIE_NONE);
    worker.copy_every = 4;
    kit_segment_begin(&worker, (struct gm_segment){.count = KIT_STEPS, .audit_ppm = GM_PPM}, NULL);
    for (uint32_t step = 0; step + 1 < KIT_STEPS; step++)
        MUST(kit_step(&worker));
    const uint64_t bytes = worker.executor->tensors.bytes_max;
    for (uint32_t step = 0; step + 1 < KIT_STEPS; step++) {
        cr_assert_eq(worker.held[step]->input, worker.held[step / 4 * 4]->input);
        cr_assert_eq(kit_audit(&worker, step, step).outcome, GM_AUDIT_RIGHT);
    }
    MUST(kit_step(&worker));
    expect_step_matches_local(&worker, KIT_STEPS - 1);
    cr_assert_eq(kit_audit(&worker, KIT_STEPS - 1, 0).outcome, GM_AUDIT_RIGHT);
    cr_assert_eq(worker.executor->tensors.bytes_max, bytes);
    kit_worker_close(&worker);
    kit_job_close(&job);
}

/* ---- failures ---- */

static struct {
    struct kit_worker *worker;
    uint32_t runs; /* The number of task runs left until the one that fails. */
    bool diverges; /* That run gives NaN, instead of being cancelled. */
} mishap;

static bool failure_hook_instead(struct gm_executor *executor, const struct gm_task *task,
                                 struct gm_task_result *out)
{
    (void)executor, (void)task, (void)out;
    return false;
}

static enum gm_status failure_hook_before(struct gm_run *run, struct gm_error *err)
{
    (void)run, (void)err;
    return GM_OK;
}

static enum gm_status failure_hook_after(struct gm_run *run, struct gm_task_result *out,
                                         struct gm_error *err)
{
    (void)run;
    if (--mishap.runs != 0)
        return GM_OK;
    out->diverged = out->has_place = mishap.diverges;
    if (mishap.diverges)
        return GM_OK;
    atomic_store(&mishap.worker->stop, true);
    return out->records == NULL ? gm_error_set(err, GM_CANCELLED, "stopped") : GM_OK;
}

static void failure_schedule(struct kit_worker *worker, uint32_t runs, bool diverges)
{
    static const struct gm_run_hooks hooks = {failure_hook_instead, failure_hook_before,
                                              failure_hook_after};
    mishap.worker = worker;
    mishap.runs = runs;
    mishap.diverges = diverges;
    atomic_store(&worker->stop, false);
    gm_executor_set_hooks(worker->executor, runs == 0 ? NULL : &hooks, 0);
}

Test(engine, a_failure_in_any_task_leaves_the_state)
{
    struct kit_job job;
    struct kit_worker worker;
    struct kit_query q;
    kit_job_open(&job, (struct kit_shape){.shards = 10, .eval_every = 1});
    kit_worker_open(&worker, &job, 1, GM_LIE_NONE);
    kit_segment_begin(&worker, (struct gm_segment){.count = 3, .audit_ppm = GM_PPM}, NULL);
    MUST(kit_step(&worker));
    const uint32_t count = gm_segment_task_count(job.recipe, 1);
    for (uint32_t task = 1; task <= count; task++) {
        failure_schedule(&worker, task, false);
        cr_assert_eq(kit_step(&worker), GM_CANCELLED);
        failure_schedule(&worker, task, true);
        /* NaN in the last task, the evaluation, does not fail the step. */
        cr_assert_eq(kit_step(&worker), task < count ? GM_DIVERGED : GM_OK);
        cr_assert_eq(gm_engine_segment_head(worker.engine)->count, task < count ? 1 : 2);
    }
    expect_step_matches_local(&worker, 1);
    enum gm_status status = GM_CANCELLED;
    for (uint32_t run = 1; status == GM_CANCELLED; run++) {
        failure_schedule(&worker, run, false);
        kit_audit_init(&q, &worker, 1, 1);
        status = kit_evidence_make(&q);
        cr_assert_not(q.faulty);
        kit_query_fini(&q);
    }
    cr_assert_eq(status, GM_OK);
    failure_schedule(&worker, 0, false);
    MUST(kit_step(&worker));
    expect_step_matches_local(&worker, 2);
    kit_worker_close(&worker);
    kit_job_close(&job);
}

Test(engine, nan_in_the_state_diverges)
{
    struct kit_job job;
    struct kit_worker worker;
    kit_job_open(&job, (struct kit_shape){.shards = 2, .eval_every = 1});
    kit_state_tensor_fill(&job, 0, 0, NAN_BITS);
    kit_worker_open(&worker, &job, 1, GM_LIE_NONE);
    kit_segment_begin(&worker, (struct gm_segment){.count = 1}, NULL);
    cr_assert_eq(kit_step(&worker), GM_DIVERGED);
    cr_assert_not_null(strstr(kit_err.text, "gradient"), "%s", kit_err.text);
    kit_worker_close(&worker);
    kit_job_close(&job);
}

Test(engine, an_untraced_segment_gives_the_same_states_and_traces_only_a_disputed_step)
{
    struct kit_job job;
    struct kit_worker traced, twin;
    kit_job_open(&job, (struct kit_shape){.shards = 3, .eval_every = 2});
    kit_worker_open(&traced, &job, 1, GM_LIE_NONE);
    kit_worker_open(&twin, &job, 2, GM_LIE_NONE);
    kit_segment_run(&traced, 0, 3);
    for (enum gm_segment_purpose why = GM_SEGMENT_TRAIN; why <= GM_SEGMENT_DISPUTE; why++) {
        kit_segment_begin(&twin, (struct gm_segment){.purpose = why, .count = 3, .untraced = true},
                          NULL);
        for (uint32_t step = 0; step < 3; step++) {
            struct gm_attestation said;
            const bool disputed = why == GM_SEGMENT_DISPUTE && step == 2;
            MUST(kit_step(&twin));
            expect_step_matches_local(&twin, step);
            MUST(
                gm_attestation_open(&said, gm_held_step_attestation(twin.held[step], 1), &kit_err));
            cr_assert_eq(said.work.has_trace, disputed);
            cr_assert_eq(gm_hash_equal(&gm_held_step_commitment(traced.held[step])->trace,
                                       &gm_held_step_commitment(twin.held[step])->trace),
                         disputed);
        }
    }
    kit_worker_close(&twin);
    kit_worker_close(&traced);
    kit_job_close(&job);
}
