/* Tests audits of a segment's steps. Honest evidence must pass, forgeries must give fraud proofs,
   and nothing else may convict a worker. */
#include "foundations/base/mem.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "kit.h"
#include "verification/segment/reply.h"

static struct kit_job job;
static struct kit_worker worker;

static void fixture_open(struct kit_shape shape, enum gm_lie lie, uint32_t steps)
{
    kit_job_open(&job, shape);
    kit_worker_open(&worker, &job, 1, lie);
    kit_segment_run(&worker, 0, steps);
}

static void fixture_close(void)
{
    kit_worker_close(&worker);
    kit_job_close(&job);
}

static void honest_worker_audit(struct kit_shape shape)
{
    fixture_open(shape, GM_LIE_NONE, KIT_STEPS);
    for (uint32_t seed = 0; seed < gm_trials(60, 12, KIT_STEPS); seed++) {
        const struct gm_evidence_result result = kit_audit(&worker, seed % KIT_STEPS, seed);
        cr_assert_eq(result.outcome, GM_AUDIT_RIGHT, "%s", result.text);
        cr_assert_ge(result.tile_count, KIT_SAMPLES);
        cr_assert_not(result.idle, "seed %u", seed);
    }
    fixture_close();
}

Test(evidence, honest_training_is_right)
{
    honest_worker_audit((struct kit_shape){.shards = 1, .eval_every = 1});
    honest_worker_audit((struct kit_shape){.shards = 10});
}

/* In steps with this many tokens, most audits challenge one gradient task and rerun nothing
   else. */
Test(evidence, honest_large_steps_are_right)
{
    honest_worker_audit((struct kit_shape){.shards = 64, .seq = 64});
}

Test(evidence, an_honest_adapter_is_right)
{
    honest_worker_audit((struct kit_shape){.shards = 10, .eval_every = 2, .adapter = true});
}

/* Sets up an audit that challenges one task with a tile of each of its values. */
static void all_values_audit_init(struct kit_query *q, uint32_t step, uint32_t task)
{
    kit_query_init(q, &worker, step, GM_QUERY_AUDIT);
    kit_challenge(q, task,
                  (struct gm_challenge_token){.kind = GM_CHALLENGE_FULL_SET, .samples = 1});
}

static enum gm_audit_outcome outcome_of(struct kit_query *q)
{
    MUST(kit_evidence_make(q));
    MUST(kit_evidence_check(q, gm_buf_view(&q->evidence)));
    kit_query_fini(q);
    return q->result.outcome;
}

Test(evidence, every_value_of_every_task_can_be_opened)
{
    struct kit_query q;
    fixture_open((struct kit_shape){.shards = 10, .eval_every = 1}, GM_LIE_NONE, 1);
    for (uint32_t task = 0; task < gm_segment_task_count(job.recipe, 0); task++) {
        all_values_audit_init(&q, 0, task);
        cr_assert_eq(outcome_of(&q), GM_AUDIT_RIGHT, "%s", q.result.text);
    }
    fixture_close();
}

Test(evidence, every_task_of_an_evaluation_can_be_opened)
{
    struct kit_query q;
    fixture_open((struct kit_shape){.shards = 2, .eval_every = 1, .version_3 = true}, GM_LIE_NONE,
                 1);
    cr_assert_eq(gm_segment_task_count(job.recipe, 0), 4 + 2 + 1 + 4);
    for (uint32_t task = 0; task < gm_segment_task_count(job.recipe, 0); task++) {
        all_values_audit_init(&q, 0, task);
        cr_assert_eq(outcome_of(&q), GM_AUDIT_RIGHT, "%s", q.result.text);
    }
    fixture_close();
}

/* ---- invalid evidence, which counts as no answer and not as fraud ---- */

static void expect_unanswered(struct kit_query *q, struct gm_bytes evidence, const char *words)
{
    MUST(kit_evidence_check(q, evidence));
    cr_assert_eq(q->result.outcome, GM_AUDIT_UNANSWERED, "%s", q->result.text);
    cr_assert_not_null(strstr(q->result.text, words), "%s", q->result.text);
}

Test(evidence, any_changed_byte_is_no_answer)
{
    struct kit_query q;
    fixture_open((struct kit_shape){.shards = 2, .eval_every = 1}, GM_LIE_NONE, 1);
    kit_audit_init(&q, &worker, 0, 1);
    MUST(kit_evidence_make(&q));
    const size_t size_bytes = q.evidence.size_bytes;
    for (size_t at = 0; at < size_bytes;
         at += at < 8 ? 1 : size_bytes / (gm_trials_few() ? 100 : 500)) {
        q.evidence.data[at] ^= (uint8_t)(1 << at % 8);
        expect_unanswered(&q, gm_buf_view(&q.evidence), "");
        q.evidence.data[at] ^= (uint8_t)(1 << at % 8);
        expect_unanswered(&q, (struct gm_bytes){q.evidence.data, at}, "");
    }
    gm_buf_append(&q.evidence, "", 1);
    expect_unanswered(&q, gm_buf_view(&q.evidence), "");
    kit_query_fini(&q);
    fixture_close();
}

Test(evidence, it_must_fit_the_commit)
{
    struct kit_query q;
    fixture_open((struct kit_shape){.shards = 2, .eval_every = 1}, GM_LIE_NONE, 2);
    kit_audit_init(&q, &worker, 1, 1);
    MUST(kit_evidence_make(&q));
    const struct {
        void *field;
        const char *words;
    } changes[] = {{&q.asked.before, "began with another state"},
                   {&q.asked.commit.trace, "not those of the committed step"},
                   {&q.asked.commit.state, "not the update's"},
                   {&q.asked.commit.loss, "loss"},
                   {&q.asked.commit.validation[0], "loss"},
                   {&q.asked.commit.validation[1], "loss"},
                   {&q.asked.worker, "another key"}};
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        *(uint8_t *)changes[i].field ^= 1;
        expect_unanswered(&q, gm_buf_view(&q.evidence), changes[i].words);
        *(uint8_t *)changes[i].field ^= 1;
    }
    kit_query_fini(&q);
    fixture_close();
}

/* The parsed evidence for a query with one challenge. */
struct pieces {
    struct gm_manifest manifest;
    struct gm_reply_part part;
};

static struct pieces evidence_parse(const struct kit_query *q)
{
    struct gm_cbor_reader reader;
    struct pieces pieces;
    gm_cbor_reader_init(&reader, gm_buf_view(&q->evidence), &kit_err);
    MUST(gm_manifest_read(&reader, &q->asked, &pieces.manifest));
    MUST(gm_reply_part_decode(&reader, UINT16_MAX, &pieces.part));
    return pieces;
}

static void expect_pieces_fail(struct kit_query *q, const struct pieces *pieces, const char *words)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_SEGMENT_EVIDENCE_MAX);
    gm_manifest_encode(&pieces->manifest, 1, &bytes);
    gm_reply_part_encode(&pieces->part, &bytes);
    expect_unanswered(q, gm_buf_view(&bytes), words);
    gm_buf_fini(&bytes);
}

Test(evidence, nothing_may_be_left_out)
{
    struct kit_query q;
    fixture_open((struct kit_shape){.shards = 1}, GM_LIE_NONE, 1);
    all_values_audit_init(&q, 0, 1);
    MUST(kit_evidence_make(&q));
    struct pieces pieces = evidence_parse(&q), less = pieces;
    less.part.inputs.count--;
    expect_pieces_fail(&q, &less, "lacks bytes");
    less.part = (struct gm_reply_part){.attestation = pieces.part.attestation};
    /* Leave out the answer, as if the challenge had exceeded the limits. */
    expect_pieces_fail(&q, &less, "");
    gm_fraud_blobs_fini(&pieces.part.inputs);
    kit_query_fini(&q);
    fixture_close();
}

/* The worker computes every task correctly, but commits to the mean of different results. */
Test(evidence, a_validation_loss_must_come_from_the_results_of_all_tasks)
{
    struct kit_query q;
    uint8_t results[sizeof(struct gm_evaluation_part) * 2 * 4];
    fixture_open((struct kit_shape){.shards = 2, .eval_every = 1, .version_3 = true}, GM_LIE_NONE,
                 1);
    all_values_audit_init(&q, 0, 4);
    MUST(kit_evidence_make(&q));
    struct pieces honest = evidence_parse(&q);
    cr_assert_eq(gm_manifest_evaluations_bytes(job.recipe), sizeof results);
    for (size_t at = 0; at < sizeof results; at += sizeof(uint32_t)) {
        struct pieces pieces = honest;
        memcpy(results, honest.manifest.evaluations, sizeof results);
        results[at + 2] ^= 1;
        pieces.manifest.evaluations = results;
        const struct gm_step_commit commit = gm_manifest_commitment_make(&pieces.manifest);
        memcpy(q.asked.commit.validation, commit.validation, sizeof commit.validation);
        expect_pieces_fail(&q, &pieces, "a committed loss");
    }
    gm_fraud_blobs_fini(&honest.part.inputs);
    kit_query_fini(&q);
    fixture_close();
}

/* Each task is computed and signed correctly, but the commit passes different tensors between
   them. */
Test(evidence, tasks_must_be_wired_as_committed)
{
    struct kit_query q;
    fixture_open((struct kit_shape){.shards = 1}, GM_LIE_NONE, 1);
    const size_t count = gm_manifest_task_root_index(job.recipe, 0, 2);
    struct gm_hash *roots = gm_mem_new(count, sizeof *roots);
    cr_assert_not_null(roots);
    for (uint32_t task = 0; task < 2; task++) {
        all_values_audit_init(&q, 0, task);
        MUST(kit_evidence_make(&q));
        struct pieces pieces = evidence_parse(&q);
        memcpy(roots, pieces.manifest.roots, count * sizeof *roots);
        roots[gm_manifest_task_root_index(job.recipe, 0, 0) + 3].bytes[0] ^=
            1; /* Corrupt an output hash of the first gradient task. */
        pieces.manifest.roots = roots;
        q.asked.commit.trace = gm_manifest_commitment_make(&pieces.manifest).trace;
        expect_pieces_fail(&q, &pieces, task == 0 ? "contradicts" : "another task");
        gm_fraud_blobs_fini(&pieces.part.inputs);
        kit_query_fini(&q);
    }
    gm_mem_free(roots);
    fixture_close();
}

static enum gm_status broken_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    (void)ctx, (void)root, (void)offset_bytes, (void)out, (void)size_bytes;
    return gm_error_set(err, GM_IO, "the disk is broken");
}

Test(evidence, the_brokers_trouble_is_not_the_workers)
{
    const struct gm_audit_known known = {NULL, broken_read};
    struct kit_query q;
    fixture_open((struct kit_shape){.shards = 1}, GM_LIE_NONE, 1);
    all_values_audit_init(&q, 0, 0);
    MUST(kit_evidence_make(&q));
    cr_assert_eq(
        gm_evidence_check(&q.asked, gm_buf_view(&q.evidence), &known, &q.result, &q.proof, NULL),
        GM_IO);
    q.asked.query.challenges[0].task = 2;
    cr_assert_eq(kit_evidence_check(&q, gm_buf_view(&q.evidence)), GM_INVALID);
    cr_assert_eq(kit_evidence_make(&q), GM_INVALID);
    kit_query_fini(&q);
    fixture_close();
}

Test(evidence, a_challenge_beyond_the_limits_does_not_hide_the_others)
{
    struct gm_challenge_token challenge = {.kind = GM_CHALLENGE_TILES};
    struct kit_query q;
    fixture_open((struct kit_shape){.shards = 1}, GM_LIE_UPDATE, 2);
    for (uint32_t step = 0; step < 2; step++) {
        kit_query_init(&q, &worker, step, GM_QUERY_AUDIT);
        challenge.samples = GM_AUDIT_SAMPLES_MAX + 1;
        kit_challenge(&q, 0, challenge);
        challenge.samples = 100;
        kit_challenge(&q, 1, challenge);
        MUST(kit_evidence_make(&q));
        cr_assert_eq(kit_evidence_check(&q, gm_buf_view(&q.evidence)),
                     step == 0 ? GM_LIMIT : GM_OK);
        cr_assert(step == 0 || q.result.outcome == GM_AUDIT_WRONG);
        kit_query_fini(&q);
    }
    fixture_close();
}

/* ---- forgeries ---- */

Test(evidence, a_sliding_window_is_right_and_a_lie_under_it_is_proven)
{
    const struct kit_shape shape = {.shards = 1, .adapter = true, .window = 5};
    struct kit_query q;
    for (int lies = 0; lies < 2; lies++) {
        fixture_open(shape, lies ? GM_LIE_DEEP : GM_LIE_NONE, 2);
        all_values_audit_init(&q, 1, 0);
        cr_assert_eq(outcome_of(&q), lies ? GM_AUDIT_WRONG : GM_AUDIT_RIGHT, "%s", q.result.text);
        fixture_close();
    }
}

Test(evidence, lies_about_every_task_give_fraud_proofs)
{
    static const enum gm_lie lies[] = {GM_LIE_SCALED,    GM_LIE_ZERO, GM_LIE_RANDOM,
                                       GM_LIE_TRUNCATED, GM_LIE_DEEP, GM_LIE_LOW};
    struct kit_query q;
    kit_job_open(&job, (struct kit_shape){.shards = 10, .adapter = true});
    for (size_t i = 0; i < sizeof lies / sizeof *lies; i++) {
        kit_worker_open(&worker, &job, 1, lies[i]);
        kit_segment_run(&worker, 2, 1);
        all_values_audit_init(&q, 2, 3);
        cr_assert_eq(outcome_of(&q), GM_AUDIT_WRONG, "%s: %s", gm_lie_name(lies[i]), q.result.text);
        for (uint32_t task = 10; lies[i] == GM_LIE_SCALED && task < 13; task++) {
            all_values_audit_init(&q, 2, task);
            cr_assert_eq(outcome_of(&q), GM_AUDIT_WRONG, "task %u: %s", task, q.result.text);
        }
        kit_worker_close(&worker);
    }
    kit_job_close(&job);
}

Test(evidence, a_forged_update_is_proven_in_its_step_alone)
{
    fixture_open((struct kit_shape){.shards = 3}, GM_LIE_UPDATE, 3);
    for (uint32_t step = 0; step < 3; step++)
        cr_assert_eq(kit_audit(&worker, step, 1).outcome,
                     step == 1 ? GM_AUDIT_WRONG : GM_AUDIT_RIGHT);
    fixture_close();
}

Test(evidence, a_skipped_step_has_no_answer)
{
    struct kit_query q;
    fixture_open((struct kit_shape){.shards = 2, .eval_every = 1}, GM_LIE_STEPS, 4);
    for (uint32_t step = 0; step < 4; step++)
        cr_assert_eq(kit_audit(&worker, step, 1).outcome,
                     step % 2 == 1 ? GM_AUDIT_UNANSWERED : GM_AUDIT_RIGHT);
    worker.lie = GM_LIE_LEAVE;
    kit_segment_run(&worker, 0, 2);
    kit_audit_init(&q, &worker, 1, 1);
    cr_assert(kit_evidence_make(&q) == GM_UNAVAILABLE && !q.faulty);
    kit_query_fini(&q);
    fixture_close();
}

Test(evidence, made_up_roots_and_spoiled_answers_are_no_answer)
{
    static const enum gm_lie lies[] = {GM_LIE_GARBAGE, GM_LIE_ANSWER};
    for (size_t i = 0; i < sizeof lies / sizeof *lies; i++) {
        fixture_open((struct kit_shape){.shards = 1}, lies[i], 1);
        cr_assert_eq(kit_audit(&worker, 0, 1).outcome, GM_AUDIT_UNANSWERED);
        fixture_close();
    }
}

/* The cheating is injected below the engine, which therefore takes it for a fault of the device. */
Test(evidence, a_faulty_device_gives_itself_up)
{
    struct kit_query q;
    fixture_open((struct kit_shape){.shards = 1}, GM_LIE_NONE, 1);
    gm_lie_set(worker.executor, GM_LIE_SCALED);
    for (int always = 0; always < 2; always++) {
        all_values_audit_init(&q, 0, 0);
        cr_assert(kit_evidence_make(&q) == GM_UNTRUSTED && q.faulty && q.evidence.size_bytes == 0);
        cr_assert_not_null(strstr(kit_err.text, always ? "the operation gives" : "two runs"), "%s",
                           kit_err.text);
        kit_query_fini(&q);
        kit_segment_run(&worker, 0, 1);
    }
    fixture_close();
}
