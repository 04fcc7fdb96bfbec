/* Tests disputes between two workers whose results for the same steps differ. Three rounds of
   queries must lead to a fraud proof against the cheater, and never against the honest worker. The
   job with 300 rows covers sums that are audited in stages. */
#include "gm_test.h"
#include "gm_trials.h"
#include "kit.h"
#include "training/executor/state.h"
#include "verification/proof/audit/audit_view.h"
#include "verification/segment/manifest.h"

enum { HONEST, LIAR };

static struct kit_job job;
static struct kit_worker workers[2];
static struct kit_query queries[2];

static void both_workers_open(enum gm_lie lie)
{
    kit_worker_open(&workers[HONEST], &job, 1, GM_LIE_NONE);
    kit_worker_open(&workers[LIAR], &job, 2, lie);
}

static void both_workers_run(uint32_t first, uint32_t count)
{
    for (int i = 0; i < 2; i++)
        kit_segment_run(&workers[i], first, count);
}

static void both_workers_close(void)
{
    for (int i = 0; i < 2; i++) {
        kit_query_fini(&queries[i]);
        kit_worker_close(&workers[i]);
    }
}

static void both_sides_query(uint32_t step, enum gm_query_kind kind, struct gm_query_place place)
{
    const struct gm_challenge_token challenge = {.kind = GM_CHALLENGE_CHUNK,
                                                 .node = place.node,
                                                 .output = place.output,
                                                 .chunk = place.chunk};
    for (int i = 0; i < 2; i++) {
        kit_query_fini(&queries[i]);
        kit_query_init(&queries[i], &workers[i], step, kind);
        queries[i].asked.query.place = place;
        if (kind == GM_QUERY_TILE)
            kit_challenge(&queries[i], place.task, challenge);
        MUST(kit_evidence_make(&queries[i]));
    }
}

/* Compares the two workers' evidence, and checks that their order does not matter. */
static struct gm_evidence_difference evidence_compare(void)
{
    struct gm_evidence_difference out[2];
    for (int i = 0; i < 2; i++) {
        const struct gm_evidence_case cases[2] = {queries[i].asked, queries[!i].asked};
        const struct gm_bytes bytes[2] = {gm_buf_view(&queries[i].evidence),
                                          gm_buf_view(&queries[!i].evidence)};
        MUST(gm_evidence_compare(cases, bytes, &out[i], &kit_err));
    }
    cr_assert(out[0].valid[0] == out[1].valid[1] && out[0].valid[1] == out[1].valid[0]);
    cr_assert(out[0].found == out[1].found && out[0].place.chunk == out[1].place.chunk);
    return out[0];
}

static struct gm_query_place dispute_round_run(uint32_t step, enum gm_query_kind kind,
                                               struct gm_query_place place)
{
    both_sides_query(step, kind, place);
    const struct gm_evidence_difference difference = evidence_compare();
    cr_assert(difference.valid[HONEST] && difference.valid[LIAR] && difference.found);
    return difference.place;
}

static struct gm_query_place expect_proof(uint32_t step)
{
    struct gm_query_place place =
        dispute_round_run(step, GM_QUERY_TRACE, (struct gm_query_place){0});
    place = dispute_round_run(step, GM_QUERY_CHUNKS, place);
    both_sides_query(step, GM_QUERY_TILE, place);
    for (int i = 0; i < 2; i++) {
        MUST(kit_evidence_check(&queries[i], gm_buf_view(&queries[i].evidence)));
        cr_assert_eq(queries[i].result.outcome, i == LIAR ? GM_AUDIT_WRONG : GM_AUDIT_RIGHT, "%s",
                     queries[i].result.text);
    }
    return place;
}

static void bit_flips_prove(struct gm_task_id task)
{
    const uint32_t count = gm_graph_program(job.recipe, &job.composed.programs, task)->output_count;
    both_workers_open(KIT_LIE);
    kit_segment_run(&workers[HONEST], 1, 1);
    for (uint32_t output = 0; output<count; output += count> 2 ? gm_trials(1, 7, 23) : 1) {
        kit_bit_flip_set(&workers[LIAR],
                         (struct kit_flip){task, output, (uint64_t)output * 7919 + 4000});
        kit_segment_run(&workers[LIAR], 1, 1);
        cr_assert_eq(expect_proof(1).task, gm_segment_task_index(job.recipe, 1, task));
    }
    both_workers_close();
}

Test(dispute, one_bit_in_any_output_of_a_gradient_or_evaluation_is_proven)
{
    kit_job_open(&job, (struct kit_shape){.shards = 1, .eval_every = 1});
    bit_flips_prove((struct gm_task_id){GM_TASK_GRADIENT, 1, 0, 0});
    bit_flips_prove((struct gm_task_id){GM_TASK_EVALUATE, 2, 0, 0});
    kit_job_close(&job);
}

Test(dispute, one_bit_in_any_task_of_an_evaluation_is_proven)
{
    kit_job_open(&job, (struct kit_shape){.shards = 2, .eval_every = 1, .version_3 = true});
    cr_assert_eq(job.recipe->evaluate_tasks, 4);
    for (uint32_t task = 0; task < 4; task++)
        bit_flips_prove((struct gm_task_id){GM_TASK_EVALUATE, 2, 0, task});
    kit_job_close(&job);
}

Test(dispute, one_bit_in_any_output_of_an_update_is_proven)
{
    kit_job_open(&job, (struct kit_shape){.shards = 2, .adapter = true});
    bit_flips_prove((struct gm_task_id){GM_TASK_UPDATE, 1, 0, 0});
    kit_job_close(&job);
}

Test(dispute, one_bit_in_any_output_of_a_reduction_is_proven)
{
    kit_job_open(&job, (struct kit_shape){.shards = 10, .adapter = true});
    bit_flips_prove((struct gm_task_id){GM_TASK_REDUCE, 1, 1, 1});
    kit_job_close(&job);
}

/* Runs these steps as a dispute's segment, without recording intermediate values. */
static void dispute_segment_run(struct kit_worker *worker, uint32_t first, uint32_t count)
{
    kit_segment_begin(
        worker,
        (struct gm_segment){
            .purpose = GM_SEGMENT_DISPUTE, .first = first, .count = count, .untraced = true},
        NULL);
    for (uint32_t i = 0; i < count; i++)
        MUST(kit_step(worker));
}

Test(dispute, sides_that_have_traced_nothing_before_the_step_can_prove_it)
{
    kit_job_open(&job, (struct kit_shape){.shards = 2});
    both_workers_open(GM_LIE_GRADIENT);
    for (int i = 0; i < 2; i++)
        dispute_segment_run(&workers[i], 0, 2);
    (void)expect_proof(1);
    both_workers_close();
    kit_job_close(&job);
}

Test(dispute, a_step_that_gives_nan_is_traced_and_stands)
{
    kit_job_open(&job, (struct kit_shape){.shards = 2});
    kit_state_tensor_fill(&job, 1, 0, 0x7fc00000);
    both_workers_open(GM_LIE_ZERO);
    for (int i = 0; i < 2; i++)
        dispute_segment_run(&workers[i], 1, 1);
    (void)expect_proof(1);
    both_workers_close();
    kit_job_close(&job);
}

Test(dispute, drills_are_proven)
{
    static const enum gm_lie lies[] = {GM_LIE_GRADIENT, GM_LIE_UPDATE, GM_LIE_DEEP, GM_LIE_LOW,
                                       GM_LIE_SKIP};
    kit_job_open(&job, (struct kit_shape){.shards = 2, .width = 32, .layers = 1, .seq = 300});
    for (size_t i = 0; i < sizeof lies / sizeof *lies; i++) {
        const uint32_t step = lies[i] >= GM_LIE_SEGMENT_FIRST ? 2 : 1;
        both_workers_open(lies[i]);
        both_workers_run(1, step);
        cr_assert(gm_hash_equal(&workers[HONEST].before[step], &workers[LIAR].before[step]));
        cr_assert_eq(expect_proof(step).task, lies[i] == GM_LIE_UPDATE ? 2 : 0);
        both_workers_close();
    }
    kit_job_close(&job);
}

/* Has both workers run a dispute's segment within a DiLoCo replica. Returns its last step, which is
   the first at which their results differ. */
static uint32_t replica_dispute(enum gm_lie lie, uint32_t count)
{
    const struct gm_segment segment = {.purpose = GM_SEGMENT_DISPUTE, .first = 9, .count = count};
    const uint32_t step = segment.first + count - 1;
    both_workers_open(lie);
    for (int i = 0; i < 2; i++) {
        kit_segment_begin(&workers[i], segment, NULL);
        for (uint32_t j = 0; j < count; j++)
            MUST(kit_step(&workers[i]));
    }
    cr_assert(gm_hash_equal(&workers[HONEST].before[step], &workers[LIAR].before[step]));
    return step;
}

Test(dispute, drills_in_replicas_are_proven_or_invalid)
{
    static const struct {
        enum gm_lie lie;
        /* Task 0 is the gradient, 1 the update, and 2 the packing of the replica's result. */
        uint32_t count, task;
    } lies[] = {{GM_LIE_POISON, 3, 2},  {GM_LIE_UPDATE, 2, 1}, {GM_LIE_GRADIENT, 2, 0},
                {GM_LIE_ELEMENT, 1, 0}, {GM_LIE_DEEP, 1, 0},   {GM_LIE_WIRING, 1, 0}};
    kit_job_open(&job, (struct kit_shape){.shards = 2, .inner_steps = 3});
    for (size_t i = 0; i < sizeof lies / sizeof *lies; i++) {
        cr_assert_eq(expect_proof(replica_dispute(lies[i].lie, lies[i].count)).task, lies[i].task);
        both_workers_close();
    }
    for (uint32_t count = 1; count <= 2; count++) {
        both_sides_query(replica_dispute(count == 1 ? GM_LIE_MOMENTS : GM_LIE_STEPS, count),
                         GM_QUERY_TRACE, (struct gm_query_place){0});
        const struct gm_evidence_difference difference = evidence_compare();
        cr_assert(difference.valid[HONEST] && !difference.valid[LIAR]);
        both_workers_close();
    }
    kit_job_close(&job);
}

static void chunks_check(uint32_t task)
{
    const struct gm_program *program =
        gm_graph_program(job.recipe, &job.composed.programs, gm_segment_task(job.recipe, 1, task));
    for (uint32_t node = 0; node < program->node_count; node++) {
        for (uint32_t j = 0; j < gm_op_find(program->nodes[node].op)->output_count; j++) {
            const uint64_t count =
                gm_tensor_layout_of(&program->values[program->nodes[node].output_first + j])
                    .tile_count;
            if (!gm_audit_committed(program, node, j) || node % gm_trials(1, 3, 7) != 0)
                continue;
            kit_query_init(queries, workers, 1, GM_QUERY_TILE);
            kit_challenge(
                queries, task,
                (struct gm_challenge_token){
                    .kind = GM_CHALLENGE_CHUNK, .node = node, .output = j, .chunk = count - 1});
            MUST(kit_evidence_make(queries));
            MUST(kit_evidence_check(queries, gm_buf_view(&queries->evidence)));
            cr_assert_eq(queries->result.outcome, GM_AUDIT_RIGHT, "%s", queries->result.text);
            kit_query_fini(queries);
        }
    }
}

/* These shapes leave padding in the last chunk of nearly every value. */
Test(dispute, an_honest_worker_is_right_in_the_last_chunk_of_every_value)
{
    for (int adapter = 0; adapter < 2; adapter++) {
        kit_job_open(&job,
                     (struct kit_shape){
                         .shards = 1, .adapter = adapter, .width = 20, .layers = 1, .seq = 270});
        kit_worker_open(workers, &job, 1, GM_LIE_NONE);
        kit_segment_run(workers, 1, 1);
        chunks_check(0);
        chunks_check(1);
        kit_worker_close(workers);
        kit_job_close(&job);
    }
}

static void expect_liar_invalid(void)
{
    const struct gm_evidence_difference difference = evidence_compare();
    cr_assert(difference.valid[HONEST] && !difference.valid[LIAR] && !difference.found);
}

static void corrupted_evidence_check(void)
{
    struct gm_buf *bytes = &queries[LIAR].evidence;
    for (size_t at = 0; at < bytes->size_bytes; at += 53) {
        bytes->data[at] ^= 1;
        expect_liar_invalid();
        bytes->data[at] ^= 1;
    }
    bytes->size_bytes--;
    expect_liar_invalid();
}

Test(dispute, changed_evidence_is_not_valid)
{
    kit_job_open(&job, (struct kit_shape){.shards = 1, .adapter = true});
    both_workers_open(GM_LIE_UPDATE);
    both_workers_run(0, 2);
    const struct gm_query_place place =
        dispute_round_run(1, GM_QUERY_TRACE, (struct gm_query_place){0});
    corrupted_evidence_check();
    (void)dispute_round_run(1, GM_QUERY_CHUNKS, place);
    corrupted_evidence_check();
    both_workers_close();
    kit_job_close(&job);
}

Test(dispute, a_commit_must_follow_from_its_records)
{
    struct gm_step_commit *commit = &queries[LIAR].asked.commit;
    struct gm_cbor_reader reader;
    struct gm_manifest manifest;
    kit_job_open(&job, (struct kit_shape){.shards = 1});
    both_workers_open(GM_LIE_NONE);
    both_workers_run(0, 1);
    both_sides_query(0, GM_QUERY_TRACE, (struct gm_query_place){0});
    const struct gm_evidence_difference same = evidence_compare();
    cr_assert(same.valid[HONEST] && same.valid[LIAR] && !same.found);
    commit->loss ^= 1;
    expect_liar_invalid();
    commit->loss ^= 1;
    /* Change the resulting state in both the manifest and the commit, so that they agree. */
    gm_cbor_reader_init(&reader, gm_buf_view(&queries[LIAR].evidence), &kit_err);
    MUST(gm_manifest_read(&reader, &queries[LIAR].asked, &manifest));
    queries[LIAR].evidence.data[gm_manifest_state_after(&manifest)->bytes - reader.input.data] ^= 1;
    *commit = gm_manifest_commitment_make(&manifest);
    expect_liar_invalid();
    both_workers_close();
    kit_job_close(&job);
}

Test(dispute, a_skipped_step_is_not_valid)
{
    kit_job_open(&job, (struct kit_shape){.shards = 1});
    both_workers_open(GM_LIE_STEPS);
    both_workers_run(0, 2);
    both_sides_query(1, GM_QUERY_TRACE, (struct gm_query_place){0});
    expect_liar_invalid();
    both_workers_close();
    kit_job_close(&job);
}

/* ---- which differing value a dispute examines ---- */

static enum gm_op forged_op;

static bool forge_hook_instead(struct gm_executor *executor, const struct gm_task *task,
                               struct gm_task_result *out)
{
    (void)executor, (void)task, (void)out;
    return false;
}

static enum gm_status forge_hook_before(struct gm_run *run, struct gm_error *err)
{
    (void)run, (void)err;
    return GM_OK;
}

static enum gm_status forge_hook_after(struct gm_run *run, struct gm_task_result *out,
                                       struct gm_error *err)
{
    (void)err;
    for (uint64_t i = 0; i < out->record_count; i++)
        out->records[i].root.bytes[0] ^=
            run->program->program->nodes[out->records[i].op].op == forged_op;
    return GM_OK;
}

/* Attention's main output is checked against its softmax statistics as given, so it would be right
   on both sides. The dispute must examine the statistics first. */
Test(dispute, forged_statistics_are_asked_for_before_what_follows_from_them)
{
    static const struct gm_run_hooks hooks = {forge_hook_instead, forge_hook_before,
                                              forge_hook_after};
    kit_job_open(&job, (struct kit_shape){.shards = 1});
    both_workers_open(KIT_LIE);
    forged_op = GM_OP_ATTENTION;
    gm_executor_set_hooks(workers[LIAR].executor, &hooks, 0);
    both_workers_run(0, 1);
    const struct gm_query_place place =
        dispute_round_run(0, GM_QUERY_TRACE, (struct gm_query_place){0});
    cr_assert(job.composed.programs.gradient->nodes[place.node].op == forged_op &&
              place.output == 1);
    both_workers_close();
    kit_job_close(&job);
}
