/* Answers to challenges from what an executor left: the same bytes whether the device kept the
   values or ran the task again, right when the work is right, and wrong in the eyes of whoever
   checks them when it was not. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "backends/registry.h"
#include "blobs.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/plan.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "verification/drill/lie.h"
#include "verification/proof/audit/audit.h"

enum { SIDE = 64, LAYERS = 6, SAMPLES = 8 };

/* A worker's device and its answer, beside what the broker has. */
struct bench {
    struct blobs blobs;
    struct gm_key broker, worker;
    struct gm_device *device;
    struct gm_executor *executor;
    struct gm_task task;
    struct gm_task_result result;
    struct gm_attestation attestation;
    struct gm_buf attestation_token;
    struct gm_challenge_token challenge;
    struct gm_buf challenge_token;
    struct gm_buf answer;
};

static struct gm_program *program_layers(void)
{
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program = NULL;
    struct gm_tensor_desc desc = shape_f32(SIDE, SIDE);
    gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", desc);
    gm_value w = gm_builder_input(b, GM_SOURCE_TENSOR, "w", desc);
    gm_value v = gm_builder_input(b, GM_SOURCE_TENSOR, "v", desc);
    for (int i = 0; i < LAYERS; i++) {
        gm_value y = gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){x, i % 2 == 0 ? w : v},
                                     (uint64_t[]){0, 0, 0}, 0, NULL);
        y = gm_builder_node(b, GM_OP_RELU, 1, &y, NULL, 0, NULL);
        x = gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){x, y}, NULL, 0, NULL);
    }
    gm_value back =
        gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){x, x}, (uint64_t[]){1, 0, 0}, 0, NULL);
    gm_builder_output(b, "x", x);
    gm_builder_output(b, "back", back);
    gm_builder_carry(b, 0, 0);
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    return program;
}

static struct gm_hash tensor_put(struct blobs *blobs, uint32_t seed)
{
    static float data[SIDE * SIDE];
    struct gm_tensor_desc desc = shape_f32(SIDE, SIDE);
    for (size_t i = 0; i < SIDE * SIDE; i++) {
        seed = seed * 1664525u + 1013904223u;
        data[i] = (float)(int32_t)seed * 0x1p-34f;
    }
    return blobs_put_tensor(blobs, &desc, data);
}

static void bench_open(struct bench *bench, uint64_t memory_bytes_max, uint32_t iterations)
{
    struct gm_error err = {.status = GM_OK};
    struct gm_device_options options = {.thread_count = 1, .memory_bytes_max = memory_bytes_max};
    memset(bench, 0, sizeof *bench);
    blobs_init(&bench->blobs);
    gm_key_from_seed(&bench->broker, (const uint8_t[GM_KEY_SIZE]){1});
    gm_key_from_seed(&bench->worker, (const uint8_t[GM_KEY_SIZE]){2});
    gm_buf_init(&bench->attestation_token, GM_TOKEN_BYTES_MAX);
    gm_buf_init(&bench->challenge_token, GM_TOKEN_BYTES_MAX);
    gm_buf_init(&bench->answer, GM_AUDIT_ANSWER_MAX);
    cr_assert_eq(gm_device_open("cpu", &options, &bench->device, &err), GM_OK, "%s", err.text);
    struct gm_task_source source = blobs_source(&bench->blobs);
    cr_assert_eq(gm_executor_new(bench->device, &source, true, &bench->executor, &err), GM_OK);
    cr_assert_eq(gm_task_init(&bench->task, 3), GM_OK);
    bench->task.program = blobs_put_program(&bench->blobs, program_layers());
    bench->task.iterations = iterations;
    for (uint32_t i = 0; i < 3; i++) {
        bench->task.inputs[i].kind = GM_TASK_INPUT_TENSOR;
        bench->task.inputs[i].root = tensor_put(&bench->blobs, i + 1);
    }
}

static void bench_close(struct bench *bench)
{
    gm_task_result_drop(bench->executor, &bench->result);
    gm_executor_free(bench->executor);
    bench->device->ops->close(bench->device);
    gm_buf_fini(&bench->attestation_token);
    gm_buf_fini(&bench->challenge_token);
    gm_buf_fini(&bench->answer);
    gm_task_fini(&bench->task);
    blobs_fini(&bench->blobs);
}

/* ---- the two sides ---- */

static void attest(struct bench *bench)
{
    const struct gm_task_result *result = &bench->result;
    struct gm_attestation *said = &bench->attestation;
    struct gm_hash task;
    cr_assert_eq(gm_task_hash(&bench->task, &task), GM_OK);
    *said = (struct gm_attestation){
        .audience = gm_key_thumbprint(&bench->broker.public_key),
        .issued_s = 1700000000,
        .work = {.task = task,
                 .program = bench->task.program,
                 .inputs_root = result->inputs_root,
                 .outputs_root = result->outputs_root,
                 .has_trace = true,
                 .trace_root = result->trace_root,
                 .record_count = result->record_count,
                 .profile = "exact-f32/1",
                 .flops = result->flops,
                 .status = result->diverged ? GM_WORK_DIVERGED : GM_WORK_DONE,
                 .has_place = result->has_place,
                 .bad_iteration = result->place.iteration,
                 .bad_op = result->place.op,
                 .bad_output = result->place.output,
                 .bad_tile = result->place.tile},
    };
    memset(said->work.lease, 5, sizeof said->work.lease);
    (void)snprintf(said->software, sizeof said->software, "gradmill");
    (void)snprintf(said->version, sizeof said->version, "0.1.0");
    bench->attestation_token.size_bytes = 0;
    cr_assert_eq(gm_attestation_sign(said, &bench->worker, &bench->attestation_token, NULL), GM_OK);
    cr_assert_eq(gm_attestation_open(said, gm_buf_view(&bench->attestation_token), NULL), GM_OK);
}

static void challenge(struct bench *bench, enum gm_challenge_kind kind, uint8_t draw)
{
    struct gm_challenge_token *asks = &bench->challenge;
    *asks = (struct gm_challenge_token){
        .worker = gm_key_thumbprint(&bench->worker.public_key),
        .issued_s = 1700000001,
        .attestation = gm_token_hash(gm_buf_view(&bench->attestation_token)),
        .samples = SAMPLES,
        .kind = kind,
        .deadline_unix_ms = 1700000100000,
    };
    memset(asks->lease, 5, sizeof asks->lease);
    memset(asks->nonce, draw, sizeof asks->nonce);
    bench->challenge_token.size_bytes = 0;
    cr_assert_eq(gm_challenge_token_sign(asks, &bench->broker, &bench->challenge_token, NULL),
                 GM_OK);
    cr_assert_eq(gm_challenge_token_open(asks, gm_buf_view(&bench->challenge_token), NULL), GM_OK);
}

static struct gm_audit_case case_of(const struct bench *bench)
{
    return (struct gm_audit_case){
        .program = gm_executor_last_program(bench->executor),
        .task = &bench->task,
        .attestation = &bench->attestation,
        .attestation_token = gm_buf_view(&bench->attestation_token),
        .challenge = &bench->challenge,
        .challenge_token = gm_buf_view(&bench->challenge_token),
    };
}

static enum gm_status values_tap(void *ctx, const struct gm_tap *tap, struct gm_error *err)
{
    const struct bench *bench = ctx;
    return gm_executor_tap(bench->executor, tap, err);
}

static enum gm_status known_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                 void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct bench *bench = ctx;
    return gm_executor_known_read(bench->executor, root, offset_bytes, out, size_bytes, err);
}

/* The broker has the blobs themselves. */
static enum gm_status broker_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct bench *bench = ctx;
    const struct gm_buf *blob = blobs_find(&bench->blobs, root);
    if (blob == NULL || offset_bytes > blob->size_bytes ||
        size_bytes > blob->size_bytes - offset_bytes)
        return gm_error_set(err, GM_NOT_FOUND, "not among the blobs");
    memcpy(out, blob->data + offset_bytes, size_bytes);
    return GM_OK;
}

static void answer(struct bench *bench)
{
    struct gm_error err = {.status = GM_OK};
    struct gm_audit_case audit = case_of(bench);
    struct gm_audit_values values = {bench, values_tap};
    struct gm_audit_known known = {bench, known_read};
    uint64_t size_bytes;
    cr_assert_eq(gm_audit_answer_size(&audit, &size_bytes, &err), GM_OK, "%s", err.text);
    bench->answer.size_bytes = 0;
    cr_assert_eq(gm_audit_answer_make(&audit, bench->result.records, bench->result.record_count,
                                      &values, &known, &bench->answer, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(bench->answer.size_bytes, size_bytes);
}

static enum gm_audit_outcome checked(struct bench *bench)
{
    struct gm_error err = {.status = GM_OK};
    struct gm_audit_case audit = case_of(bench);
    struct gm_audit_known known = {bench, broker_read};
    struct gm_audit_result found;
    cr_assert_eq(gm_audit_check(&audit, gm_buf_view(&bench->answer), &known, &found, &err), GM_OK,
                 "%s", err.text);
    if (found.outcome == GM_AUDIT_RIGHT)
        cr_assert_gt(found.tile_count, 0);
    return found.outcome;
}

static void work(struct bench *bench)
{
    struct gm_error err = {.status = GM_OK};
    gm_task_result_drop(bench->executor, &bench->result);
    cr_assert_eq(gm_executor_run(bench->executor, &bench->task, &bench->result, &err), GM_OK, "%s",
                 err.text);
    attest(bench);
}

/* ---- honest work ---- */

Test(executor_answer, kept_values_and_a_second_run_give_the_same_answer)
{
    static struct bench roomy;
    static struct bench tight;
    struct gm_plan *plan;
    bench_open(&roomy, 0, 2);
    work(&roomy);
    challenge(&roomy, GM_CHALLENGE_FULL_SET, 7);
    answer(&roomy);
    cr_assert_eq(checked(&roomy), GM_AUDIT_RIGHT);
    const struct gm_program *program = gm_executor_last_program(roomy.executor);
    cr_assert_eq(gm_plan_new(program, GM_TRACE_ROOTS, &plan, NULL), GM_OK);
    uint64_t bytes = plan->arena_bytes + plan->input_bytes + plan->output_bytes +
                     roomy.device->ops->overhead_bytes(roomy.device, plan, GM_PROFILE_EXACT);
    gm_plan_free(plan);
    bench_open(&tight, bytes + (uint64_t)SIDE * SIDE * 4, 2);
    work(&tight);
    cr_assert_not(gm_executor_values_kept(tight.executor));
    cr_assert(gm_hash_equal(&tight.result.trace_root, &roomy.result.trace_root));
    challenge(&tight, GM_CHALLENGE_FULL_SET, 7);
    answer(&tight);
    cr_assert(gm_bytes_equal(gm_buf_view(&tight.answer), gm_buf_view(&roomy.answer)));
    cr_assert_eq(checked(&tight), GM_AUDIT_RIGHT);
    bench_close(&tight);
    bench_close(&roomy);
}

Test(executor_answer, what_the_task_names_is_read_from_the_device_as_the_broker_has_it)
{
    static struct bench bench;
    static uint8_t here[SIDE * SIDE * 4];
    static uint8_t there[SIDE * SIDE * 4];
    struct gm_error err;
    bench_open(&bench, 0, 1);
    work(&bench);
    for (uint32_t i = 0; i < 3; i++) {
        const struct gm_hash *root = &bench.task.inputs[i].root;
        for (uint64_t at = 0; at < sizeof here; at += 2048 + 256) {
            uint64_t size = sizeof here - at < 3000 ? sizeof here - at : 3000;
            cr_assert_eq(known_read(&bench, root, at, here, size, &err), GM_OK);
            cr_assert_eq(broker_read(&bench, root, at, there, size, &err), GM_OK);
            cr_assert_arr_eq(here, there, size);
        }
    }
    struct gm_hash other = gm_blake3("other", 5);
    cr_assert_eq(known_read(&bench, &other, 0, here, 16, &err), GM_NOT_FOUND);
    bench_close(&bench);
}

Test(executor_answer, a_result_that_diverged_shows_where)
{
    static struct bench bench;
    static float data[SIDE * SIDE];
    struct gm_tensor_desc desc = shape_f32(SIDE, SIDE);
    bench_open(&bench, 0, 2);
    data[20 * SIDE + 40] = 3e38f; /* doubles to infinity in the third layer or so */
    data[40 * SIDE + 20] = 3e38f;
    bench.task.inputs[0].root = blobs_put_tensor(&bench.blobs, &desc, data);
    work(&bench);
    cr_assert(bench.result.diverged && bench.result.has_place);
    cr_assert_eq(bench.result.place.iteration, 1, "values of the last iteration alone are kept");
    challenge(&bench, GM_CHALLENGE_TILES, 3);
    answer(&bench);
    cr_assert_eq(checked(&bench), GM_AUDIT_RIGHT);
    bench.task.iterations = 1;
    work(&bench);
    cr_assert(bench.result.diverged && bench.result.has_place);
    cr_assert_lt(bench.result.place.op, 3 * LAYERS, "the first of all, not just of the outputs");
    challenge(&bench, GM_CHALLENGE_TILES, 3);
    answer(&bench);
    cr_assert_eq(checked(&bench), GM_AUDIT_RIGHT);
    /* Without kept values it is the first bad output. */
    gm_executor_set_keeping(bench.executor, false);
    work(&bench);
    cr_assert(bench.result.diverged && bench.result.has_place);
    cr_assert_eq(bench.result.place.op, 3 * LAYERS - 1);
    challenge(&bench, GM_CHALLENGE_TILES, 3);
    answer(&bench);
    cr_assert_eq(checked(&bench), GM_AUDIT_RIGHT);
    gm_executor_set_keeping(bench.executor, true);
    work(&bench);
    /* Another tile than the first bad one may be sound: then the statement is wrong. */
    bench.result.place.tile = 0;
    attest(&bench);
    challenge(&bench, GM_CHALLENGE_TILES, 3);
    answer(&bench);
    cr_assert_eq(checked(&bench), GM_AUDIT_WRONG);
    bench_close(&bench);
}

/* ---- lies ---- */

/* Of so many audits of 8 tiles, each with a draw of its own. */
static uint32_t caught(struct bench *bench, uint32_t audits, enum gm_audit_outcome as)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < audits; i++) {
        challenge(bench, GM_CHALLENGE_TILES, (uint8_t)(i + 1));
        answer(bench);
        count += checked(bench) == as;
    }
    return count;
}

static void lies_are_caught(bool keeping)
{
    static struct bench bench;
    bench_open(&bench, 0, 1);
    gm_executor_set_keeping(bench.executor, keeping);
    for (int lie = GM_LIE_NONE; lie < GM_LIE_SEGMENT_FIRST; lie++) {
        const char *name = gm_lie_name((enum gm_lie)lie);
        gm_lie_set(bench.executor, (enum gm_lie)lie);
        if (lie == GM_LIE_STALE) { /* the truth about another task */
            gm_lie_set(bench.executor, GM_LIE_NONE);
            bench.task.inputs[0].root = tensor_put(&bench.blobs, 77);
            work(&bench);
            bench.task.inputs[0].root = tensor_put(&bench.blobs, 78);
            gm_lie_set(bench.executor, GM_LIE_STALE);
        }
        work(&bench);
        switch (lie) {
        case GM_LIE_NONE:
        case GM_LIE_SILENT: /* told by the runner, not by the result */
        case GM_LIE_DELIVERED:
        case GM_LIE_ANSWER:
            cr_assert_eq(caught(&bench, 8, GM_AUDIT_RIGHT), 8, "%s", name);
            break;
        case GM_LIE_DIVERGED: /* it must show where */
            cr_assert_eq(caught(&bench, 8, GM_AUDIT_WRONG), 8, "%s", name);
            break;
        case GM_LIE_GARBAGE:
            cr_assert_eq(caught(&bench, 8, GM_AUDIT_UNANSWERED), 8, "%s", name);
            break;
        case GM_LIE_SELECTIVE:
        case GM_LIE_ELEMENT: /* one of 16 tiles of one of 7 operations: 1 in 14 audits */
            cr_assert_gt(caught(&bench, 64, GM_AUDIT_WRONG), 0, "%s", name);
            break;
        case GM_LIE_ZERO: /* x is one cheap sum, and what is made of it is zero in truth */
            challenge(&bench, GM_CHALLENGE_FULL_SET, 1);
            answer(&bench);
            cr_assert_eq(checked(&bench), GM_AUDIT_WRONG, "%s", name);
            break;
        default:
            cr_assert_gt(caught(&bench, 64, GM_AUDIT_WRONG), 32, "%s", name);
        }
    }
    bench_close(&bench);
}

Test(executor_answer, wide_lies_are_proven_wrong_and_lazy_ones_give_no_valid_answer)
{
    lies_are_caught(true);
}

Test(executor_answer, lies_are_caught_in_answers_from_a_second_run)
{
    lies_are_caught(false);
}
