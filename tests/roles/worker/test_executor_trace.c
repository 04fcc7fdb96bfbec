/* What a traced run leaves behind: roots of all that is committed, and the values themselves, from
   where the device keeps them or from running the task again. And what lies do to it. */
#include "gm_test.h"

#include <string.h>

#include "backends/registry.h"
#include "blobs.h"
#include "foundations/tensors/plan.h"
#include "foundations/trust/cbor/record.h"
#include "foundations/trust/merkle/root.h"
#include "training/executor/state.h"
#include "verification/drill/lie.h"

enum { SIDE = 48, LAYERS = 10, ITERATIONS = 3, VALUE_BYTES = SIDE * SIDE * 4 };

struct bench {
    struct blobs blobs;
    struct gm_device *device;
    struct gm_executor *executor;
    struct gm_program *program;
    struct gm_task task;
};

/* Layers of relu(x . w) + x, whose last is the next iteration's x. */
static struct gm_program *program_layers(void)
{
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program = NULL;
    struct gm_tensor_desc desc = shape_f32(SIDE, SIDE);
    gm_value first = gm_builder_input(b, GM_SOURCE_TENSOR, "x", desc);
    gm_value w = gm_builder_input(b, GM_SOURCE_TENSOR, "w", desc);
    gm_value v = gm_builder_input(b, GM_SOURCE_TENSOR, "v", desc);
    gm_value x = first;
    for (int i = 0; i < LAYERS; i++) {
        gm_value y = gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){x, i % 2 == 0 ? w : v},
                                     (uint64_t[]){0, 0, 0}, 0, NULL);
        y = gm_builder_node(b, GM_OP_RELU, 1, &y, NULL, 0, NULL);
        x = gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){x, y}, NULL, 0, NULL);
    }
    gm_value loss = gm_builder_node(b, GM_OP_SUM, 1, &x, NULL, 0, NULL);
    gm_builder_output(b, "loss", loss);
    gm_builder_output(b, "x", x);
    gm_builder_carry(b, 1, 0);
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

static void executor_open(struct bench *bench, uint64_t memory_bytes_max, bool traced)
{
    struct gm_error err = {.status = GM_OK};
    struct gm_device_options options = {.thread_count = 1, .memory_bytes_max = memory_bytes_max};
    cr_assert_eq(gm_device_open("cpu", &options, &bench->device, &err), GM_OK, "%s", err.text);
    struct gm_task_source source = blobs_source(&bench->blobs);
    cr_assert_eq(gm_executor_new(bench->device, &source, traced, &bench->executor, &err), GM_OK);
}

static void executor_close(struct bench *bench)
{
    gm_executor_free(bench->executor);
    bench->device->ops->close(bench->device);
}

static void bench_open(struct bench *bench, uint64_t memory_bytes_max, uint32_t iterations)
{
    blobs_init(&bench->blobs);
    executor_open(bench, memory_bytes_max, true);
    bench->program = program_layers();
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
    executor_close(bench);
    gm_task_fini(&bench->task);
    gm_program_free(bench->program);
    blobs_fini(&bench->blobs);
}

static struct gm_task_result run(struct bench *bench)
{
    struct gm_task_result result;
    struct gm_error err = {.status = GM_OK};
    cr_assert_eq(gm_executor_run(bench->executor, &bench->task, &result, &err), GM_OK, "%s",
                 err.text);
    return result;
}

static gm_value value_of(const struct bench *bench, const struct gm_record *record)
{
    return bench->program->nodes[record->op].output_first + (gm_value)record->output;
}

/* A tap that copies one value. */
struct copy {
    uint64_t iteration;
    gm_value value;
    uint64_t size_bytes;
    uint8_t data[VALUE_BYTES];
};

static bool copy_wants(void *ctx, uint64_t iteration, gm_value value)
{
    const struct copy *copy = ctx;
    return iteration == copy->iteration && value == copy->value;
}

static enum gm_status copy_take(void *ctx, const struct gm_tap_piece *piece, struct gm_error *err)
{
    struct copy *copy = ctx;
    (void)err;
    cr_assert(copy_wants(ctx, piece->iteration, piece->value));
    cr_assert_eq(piece->offset_bytes, copy->size_bytes);
    cr_assert_leq(piece->bytes.size_bytes, VALUE_BYTES - copy->size_bytes);
    memcpy(copy->data + copy->size_bytes, piece->bytes.data, piece->bytes.size_bytes);
    copy->size_bytes += piece->bytes.size_bytes;
    return GM_OK;
}

static enum gm_status value_copy(struct bench *bench, struct copy *copy, struct gm_error *err)
{
    return gm_executor_tap(bench->executor, &(struct gm_tap){copy, copy_wants, copy_take}, err);
}

/* The value that a record is about has the record's root. */
static void value_fits(struct bench *bench, const struct gm_record *record)
{
    struct copy copy = {.iteration = record->iteration, .value = value_of(bench, record)};
    struct gm_error err = {.status = GM_OK};
    struct gm_tile_layout layout;
    cr_assert_eq(gm_tensor_layout(&bench->program->values[copy.value], &layout, NULL), GM_OK);
    cr_assert_eq(value_copy(bench, &copy, &err), GM_OK, "%s", err.text);
    cr_assert_eq(copy.size_bytes, layout.data_bytes);
    struct gm_hash root = gm_tensor_root(&layout, copy.data);
    cr_assert(gm_hash_equal(&root, &record->root), "iteration %d, operation %d",
              (int)record->iteration, (int)record->op);
}

/* What the plan takes in all, with committed values kept or not. */
static uint64_t memory_needed(struct bench *bench, enum gm_trace trace)
{
    struct gm_plan *plan;
    cr_assert_eq(gm_plan_new(bench->program, trace, &plan, NULL), GM_OK);
    uint64_t bytes = plan->arena_bytes + plan->input_bytes + plan->output_bytes +
                     bench->device->ops->overhead_bytes(bench->device, plan, GM_PROFILE_EXACT);
    gm_plan_free(plan);
    return bytes + VALUE_BYTES; /* the carried output has a second buffer */
}

/* ---- records ---- */

Test(executor_trace, a_trace_names_every_committed_value_of_every_iteration)
{
    static struct bench bench;
    struct gm_hash root;
    bench_open(&bench, 0, ITERATIONS);
    struct gm_task_result result = run(&bench);
    cr_assert(result.has_trace);
    cr_assert_ge(result.record_count, ITERATIONS * (LAYERS + 2));
    cr_assert_eq(gm_trace_root(result.records, result.record_count, &root, NULL), GM_OK);
    cr_assert(gm_hash_equal(&root, &result.trace_root));
    for (uint64_t i = 0; i < result.record_count; i++)
        value_fits(&bench, &result.records[i]);
    /* The same outputs as without a trace, where they are hashed afterwards. */
    struct bench plain = bench;
    executor_open(&plain, 0, false);
    struct gm_task_result other = run(&plain);
    cr_assert_not(other.has_trace);
    cr_assert_eq(other.record_count, 0);
    cr_assert(gm_hash_equal(&other.outputs_root, &result.outputs_root));
    cr_assert(gm_hash_equal(&other.inputs_root, &result.inputs_root));
    gm_task_result_drop(plain.executor, &other);
    executor_close(&plain);
    gm_task_result_drop(bench.executor, &result);
    bench_close(&bench);
}

Test(executor_trace, values_are_those_of_the_last_run_alone)
{
    static struct bench bench;
    struct gm_error err;
    struct copy copy = {.value = 3};
    bench_open(&bench, 0, 1);
    cr_assert_eq(value_copy(&bench, &copy, &err), GM_STALE);
    struct gm_task_result first = run(&bench);
    cr_assert(gm_executor_values_kept(bench.executor));
    struct gm_record record = first.records[0];
    gm_task_result_drop(bench.executor, &first);
    value_fits(&bench, &record); /* a result that was dropped is still answered for */
    bench.task.inputs[0].root = tensor_put(&bench.blobs, 9);
    struct gm_task_result second = run(&bench);
    cr_assert_not(gm_hash_equal(&second.records[0].root, &record.root));
    value_fits(&bench, &second.records[0]);
    copy.iteration = 1;
    cr_assert_eq(value_copy(&bench, &copy, &err), GM_OK);
    cr_assert_eq(copy.size_bytes, 0, "there was one iteration");
    gm_task_result_drop(bench.executor, &second);
    bench_close(&bench);
}

/* After a proof of capacity, which fills the memory once a day. */
Test(executor_trace, what_a_run_keeps_can_be_given_up)
{
    static struct bench bench;
    struct gm_buffer *buffer = NULL;
    struct gm_error err;
    bench_open(&bench, 0, 1);
    uint64_t most = memory_needed(&bench, GM_TRACE_KEPT);
    bench_close(&bench);
    bench_open(&bench, most, 1);
    struct gm_task_result result = run(&bench);
    cr_assert(gm_executor_values_kept(bench.executor));
    gm_task_result_drop(bench.executor, &result);
    const struct gm_device_ops *ops = bench.device->ops;
    cr_assert_eq(ops->buffer_new(bench.device, most / 2, &buffer, &err), GM_LIMIT);
    gm_executor_last_drop(bench.executor);
    cr_assert_not(gm_executor_values_kept(bench.executor));
    cr_assert_eq(ops->buffer_new(bench.device, most / 2, &buffer, &err), GM_OK, "%s", err.text);
    ops->buffer_free(buffer);
    result = run(&bench);
    gm_task_result_drop(bench.executor, &result);
    bench_close(&bench);
}

Test(executor_trace, an_output_that_was_there_before_is_read_like_any_other)
{
    static struct bench bench;
    bench_open(&bench, 0, 1);
    struct gm_task_result first = run(&bench);
    struct gm_task_result again = run(&bench); /* the same roots: the buffers are the old ones */
    cr_assert(gm_hash_equal(&first.trace_root, &again.trace_root));
    for (uint64_t i = 0; i < again.record_count; i++)
        value_fits(&bench, &again.records[i]);
    gm_task_result_drop(bench.executor, &first);
    gm_task_result_drop(bench.executor, &again);
    bench_close(&bench);
}

/* ---- little memory ---- */

static struct gm_hash trace_within(struct bench *bench, uint64_t memory_bytes_max)
{
    executor_close(bench);
    executor_open(bench, memory_bytes_max, true);
    struct gm_task_result result = run(bench);
    cr_assert_not(gm_executor_values_kept(bench->executor));
    struct gm_hash root = result.trace_root;
    for (uint64_t i = 0; i < result.record_count; i++)
        value_fits(bench, &result.records[i]);
    gm_task_result_drop(bench->executor, &result);
    return root;
}

Test(executor_trace, a_device_too_small_to_keep_values_runs_the_task_again_for_them)
{
    static struct bench bench;
    bench_open(&bench, 0, 1);
    struct gm_task_result result = run(&bench);
    struct gm_hash kept = result.trace_root;
    gm_task_result_drop(bench.executor, &result);
    uint64_t kept_bytes = memory_needed(&bench, GM_TRACE_KEPT);
    uint64_t roots_bytes = memory_needed(&bench, GM_TRACE_ROOTS);
    cr_assert_gt(kept_bytes, roots_bytes + 4 * VALUE_BYTES);
    struct gm_hash roots = trace_within(&bench, kept_bytes - 1);
    cr_assert(gm_hash_equal(&roots, &kept), "the trace does not depend on the memory");
    roots = trace_within(&bench, roots_bytes); /* room for the run, and not a byte more */
    cr_assert(gm_hash_equal(&roots, &kept));
    bench_close(&bench);
}

/* ---- a second run that fails ---- */

struct mishap {
    struct bench *bench;
    atomic_bool stop;
    bool stops; /* else an input changes, as if the device's memory were faulty */
};

static void mishap_happens(void *ctx, const struct gm_program *program, uint32_t node,
                           uint64_t start_ns, uint64_t end_ns)
{
    struct mishap *mishap = ctx;
    struct gm_buffer *w = mishap->bench->executor->last.inputs[1];
    const float one = 1.0f;
    (void)program, (void)start_ns, (void)end_ns;
    if (node == 3 * LAYERS - 1 && mishap->stops) /* the first iteration has written its x */
        atomic_store(&mishap->stop, true);
    if (node == 0 && !mishap->stops)
        cr_assert_eq(w->device->ops->write(w, 0, &one, sizeof one, NULL), GM_OK);
}

static void outputs_are_lost(bool stops, enum gm_status expected)
{
    static struct bench bench;
    static float x[SIDE * SIDE];
    struct mishap mishap = {.bench = &bench, .stops = stops};
    const struct gm_device_watch watch = {.ctx = &mishap, .operation = mishap_happens};
    struct copy copy = {.value = 3};
    struct gm_error err;
    bench_open(&bench, 0, ITERATIONS);
    struct gm_task_result first = run(&bench);
    const struct gm_task_output *output = &first.outputs[1];
    bench.device->stop = &mishap.stop;
    bench.device->watch = &watch;
    cr_assert_eq(value_copy(&bench, &copy, &err), expected, "%s", err.text);
    cr_assert_eq(bench.device->watch, &watch);
    bench.device->watch = NULL;
    bench.device->stop = NULL;
    cr_assert_eq(gm_executor_get(bench.executor, &output->root, &output->desc, x, &err),
                 GM_NOT_FOUND);
    cr_assert_eq(gm_executor_hold(bench.executor, &output->root, &output->desc), GM_NOT_FOUND);
    cr_assert_eq(value_copy(&bench, &copy, &err), GM_STALE);
    if (stops) { /* computed anew while the spoiled copy is still held */
        struct gm_task_result second = run(&bench);
        cr_assert(gm_hash_equal(&second.trace_root, &first.trace_root));
        gm_task_result_drop(bench.executor, &first);
        first = second;
        value_fits(&bench, &second.records[second.record_count - 2]);
    }
    gm_task_result_drop(bench.executor, &first);
    bench_close(&bench);
}

Test(executor_trace, a_second_run_that_is_stopped_leaves_no_half_written_output)
{
    outputs_are_lost(true, GM_CANCELLED);
}

Test(executor_trace, a_second_run_that_differs_is_found_out)
{
    outputs_are_lost(false, GM_UNTRUSTED);
}

Test(executor_trace, who_is_not_asked_keeps_nothing_until_it_is)
{
    static struct bench bench;
    bench_open(&bench, 0, 1);
    gm_executor_set_keeping(bench.executor, false);
    struct gm_task_result first = run(&bench);
    cr_assert_not(gm_executor_values_kept(bench.executor));
    for (uint64_t i = 0; i < first.record_count; i += 7)
        value_fits(&bench, &first.records[i]);
    gm_executor_set_keeping(bench.executor, true);
    struct gm_task_result second = run(&bench);
    cr_assert(gm_executor_values_kept(bench.executor));
    cr_assert(gm_hash_equal(&first.trace_root, &second.trace_root));
    gm_task_result_drop(bench.executor, &first);
    gm_task_result_drop(bench.executor, &second);
    bench_close(&bench);
}

/* ---- drills ---- */

static bool same_outputs(const struct gm_task_result *a, const struct gm_task_result *b)
{
    return gm_hash_equal(&a->outputs_root, &b->outputs_root);
}

/* Whoever lies, lies consistently: roots name what is there, and the trace has the outputs' roots.
 */
static void lie_holds_together(struct bench *bench, const struct gm_task_result *lie)
{
    struct gm_hash root;
    cr_assert_eq(gm_trace_root(lie->records, lie->record_count, &root, NULL), GM_OK);
    cr_assert(gm_hash_equal(&root, &lie->trace_root));
    for (uint64_t i = 0; i < lie->record_count; i++)
        value_fits(bench, &lie->records[i]);
}

static void lies_hold_together(bool keeping)
{
    static struct bench bench;
    bench_open(&bench, 0, 1);
    gm_executor_set_keeping(bench.executor, keeping);
    struct gm_task_result honest = run(&bench);
    for (int lie = GM_LIE_NONE + 1; lie < GM_LIE_SEGMENT_FIRST; lie++) {
        gm_lie_set(bench.executor, (enum gm_lie)lie);
        if (lie == GM_LIE_STALE)
            bench.task.seed++; /* another task of the same program: its result is the old one */
        struct gm_task_result told = run(&bench);
        const char *name = gm_lie_name((enum gm_lie)lie);
        switch (lie) {
        case GM_LIE_SILENT: /* told by the runner, not by the result */
        case GM_LIE_DELIVERED:
        case GM_LIE_ANSWER:
            cr_assert(gm_hash_equal(&told.trace_root, &honest.trace_root), "%s", name);
            break;
        case GM_LIE_DIVERGED:
            cr_assert(told.diverged && same_outputs(&told, &honest), "%s", name);
            break;
        case GM_LIE_GARBAGE:
            cr_assert(same_outputs(&told, &honest), "%s", name);
            cr_assert_not(gm_hash_equal(&told.trace_root, &honest.trace_root), "%s", name);
            break;
        case GM_LIE_STALE: /* the run before it was a lie of its own */
            lie_holds_together(&bench, &told);
            break;
        default:
            cr_assert_not(same_outputs(&told, &honest), "%s", name);
            cr_assert_not(gm_hash_equal(&told.trace_root, &honest.trace_root), "%s", name);
            lie_holds_together(&bench, &told);
        }
        gm_task_result_drop(bench.executor, &told);
    }
    gm_lie_set(bench.executor, GM_LIE_NONE);
    struct gm_task_result again = run(&bench);
    cr_assert(gm_hash_equal(&again.trace_root, &honest.trace_root));
    gm_task_result_drop(bench.executor, &again);
    gm_task_result_drop(bench.executor, &honest);
    bench_close(&bench);
}

Test(executor_trace, every_lie_is_one_and_holds_together)
{
    lies_hold_together(true);
    lies_hold_together(false);
}

Test(executor_trace, drills_have_names)
{
    enum gm_lie lie;
    for (int i = 0; i < GM_LIE_COUNT; i++) {
        const char *name = gm_lie_name((enum gm_lie)i);
        cr_assert_eq(gm_lie_find(name, strlen(name), &lie), GM_OK);
        cr_assert_eq((int)lie, i);
        cr_assert_gt(strlen(gm_lie_text(lie)), 0);
    }
    cr_assert_eq(gm_lie_find("honest", 6, &lie), GM_NOT_FOUND);
}
