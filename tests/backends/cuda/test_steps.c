/* Training on a CUDA device: once it runs, every task is the replay of a graph, and no memory is
   taken or given back. */
#include "gm_test.h"

#include <math.h>

#include "bench_job.h"
#include "kit.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"
#include "training/conformance/trace_run.h"
#include "training/trainer/local/local_job.h"

Test(cuda_steps, training_becomes_the_replay_of_graphs)
{
    enum { SHARDS = 9, RECORDED = 7, STEPS = 9, TASKS = SHARDS + 2 };
    struct bench_job job;
    struct gm_local *local;
    struct gm_error err = {.status = GM_OK};
    bench_job_open(&job, SHARDS);
    struct gm_device *device = cuda_open(NULL);
    cr_assert_eq(gm_local_new(&job.composed, device, &local, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_local_start(local, &err), GM_OK, "%s", err.text);
    for (int step = 0; step < STEPS; step++) {
        uint64_t captures = cuda_counter("captures");
        uint64_t graphs = cuda_counter("graphs");
        uint64_t allocations = cuda_counter("allocations");
        cr_assert_eq(gm_local_step(local, &err), GM_OK, "%s", err.text);
        if (step < RECORDED)
            continue;
        cr_assert_eq(cuda_counter("graphs"), graphs + TASKS, "step %d", step);
        cr_assert_eq(cuda_counter("captures"), captures, "step %d", step);
        cr_assert_eq(cuda_counter("allocations"), allocations, "step %d", step);
    }
    gm_local_free(local);
    device->ops->close(device);
    bench_job_close(&job);
}

enum { TENSORS = 90, UPDATE_INPUTS = TENSORS + 1, LONGEST = 9000 };

/* Like an update, but every tenth AdamW reads the one before it, so it may not join its batch. */
static struct gm_program *update_make(void)
{
    struct gm_builder *b = gm_builder_new();
    const uint64_t one = 1, attrs[] = {gm_attr_from_f32(0.9f), gm_attr_from_f32(0.99f),
                                       gm_attr_from_f32(1e-8f), gm_attr_from_f32(0.1f)};
    gm_value x[TENSORS], squares[TENSORS], sums[TENSORS], last = GM_VALUE_NONE;
    char name[16];
    for (int i = 0; i < TENSORS; i++) {
        const uint64_t count = LONGEST / (1 + (uint64_t)i / 2 * 7);
        (void)snprintf(name, sizeof name, "x%d", i);
        x[i] = gm_builder_input(b, GM_SOURCE_TENSOR, name,
                                gm_tensor_desc_make(GM_DTYPE_F32, 1, &count));
    }
    const gm_value step =
        gm_builder_input(b, GM_SOURCE_STEP, "step", gm_tensor_desc_make(GM_DTYPE_U32, 1, &one));
    for (int i = 0; i < TENSORS; i++)
        squares[i] = gm_builder_node(b, GM_OP_MUL, 2, (gm_value[]){x[i], x[i]}, NULL, 0, NULL);
    for (int i = 0; i < TENSORS; i++)
        sums[i] = gm_builder_node(b, GM_OP_SUM_SQUARES, 1, &x[i], NULL, 0, NULL);
    for (int i = 0; i < TENSORS; i++) {
        const gm_value in[] = {i % 10 == 9 ? last : x[i], x[i], x[i], squares[i], sums[i], step};
        last = gm_builder_node(b, GM_OP_ADAMW, 6, in, attrs, 0, NULL);
        for (gm_value j = 0; j < 3; j++) {
            (void)snprintf(name, sizeof name, "y%d.%u", i, j);
            gm_builder_output(b, name, last + j);
        }
    }
    struct gm_program *program;
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    return program;
}

Test(cuda_steps, an_update_of_many_tensors_takes_few_launches_and_keeps_its_bits)
{
    static float values[LONGEST + TENSORS];
    struct gm_program *program = update_make();
    struct gm_device *device = cuda_open(NULL), *reference = reference_open();
    struct gm_tensor inputs[UPDATE_INPUTS] = {};
    struct gm_trace_found got, wanted;
    for (int i = 0; i < LONGEST + TENSORS; i++)
        values[i] = sinf((float)i);
    for (int i = 0; i < TENSORS; i++)
        inputs[i] = (struct gm_tensor){.desc = program->inputs[i].desc, .data = values + i};
    const struct gm_trace_case c = {program, inputs, {.step = 3, .iterations = 1}, false};
    cr_assert_eq(gm_trace_want(reference, &c, &wanted, NULL), GM_OK);
    cr_assert_geq(wanted.record_count, 3 * TENSORS);
    cr_assert_eq(gm_trace_run(device, &c, GM_TRACE_ROOTS, &got, NULL), GM_OK);
    cr_assert_eq(got.record_count, wanted.record_count);
    for (uint64_t r = 0; r < got.record_count; r++)
        cr_assert(gm_hash_equal(&got.records[r].root, &wanted.records[r].root), "record %d",
                  (int)r);
    gm_trace_found_fini(&got);
    gm_trace_found_fini(&wanted);

    /* Only the products are launched one by one. The NaN is in the last batch of the scan. */
    struct gm_tensor outputs[3 * TENSORS];
    const uint64_t launches = cuda_counter("launches");
    cr_assert_eq(gm_host_run(device, program, GM_PROFILE_EXACT, &c.args, inputs, outputs, NULL),
                 GM_OK);
    cr_assert_lt(cuda_counter("launches") - launches, TENSORS + 40);
    gm_host_tensors_fini(outputs, 3 * TENSORS);
    static float broken[LONGEST] = {[7] = NAN};
    inputs[TENSORS - 1].data = broken;
    cr_assert_eq(gm_host_run(device, program, GM_PROFILE_EXACT, &c.args, inputs, outputs, NULL),
                 GM_DIVERGED);
    gm_host_tensors_fini(outputs, 3 * TENSORS);
    device->ops->close(device);
    reference->ops->close(reference);
    gm_program_free(program);
}
