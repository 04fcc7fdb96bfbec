/* Tests a GPU that is shared: other programs use its memory, or it drives a display. */
#include <stdlib.h>
#include <string.h>

#include "../common/shapes.h"
#include "../common/subject.h"
#include "backends/common/lower/lower_slices.h"
#include "backends/cuda/device.h"
#include "backends/cuda/launch.h"
#include "foundations/tensors/profile.h"
#include "gm_test.h"
#include "kit.h"

Test(cuda_limits, plans_count_on_free_memory_only)
{
    struct gm_device_info info;
    struct gm_buffer *buffer;
    setenv("GM_FAKE_CUDA_MEMORY", "1073741824", 1);
    setenv("GM_FAKE_CUDA_OCCUPIED", "1006632960", 1);
    setenv("GM_FAKE_CUDA_SPILLS", "1", 1);
    struct gm_device *device = cuda_open(NULL);
    device->ops->info(device, &info);
    cr_assert(info.memory_bytes > 48 << 20 && info.memory_bytes < 64 << 20);
    cr_assert_eq(device->ops->buffer_new(device, info.memory_bytes, &buffer, NULL), GM_OK);
    device->ops->buffer_free(buffer);
    device->ops->close(device);
}

/* Builds a matmul that would need 1,536 thread blocks in a single launch. The program outputs the
   sums of its result. */
static struct gm_program *wide_matmul_program(void)
{
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program;
    gm_value x[2];
    for (int i = 0; i < 2; i++)
        x[i] = gm_builder_input(
            b, GM_SOURCE_TENSOR, i == 0 ? "a" : "b",
            gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){256, i == 0 ? 256 : 1536}));
    const gm_value y = gm_builder_node(b, GM_OP_MATMUL, 2, x, (uint64_t[3]){0}, 0, NULL);
    gm_builder_output(b, "sums", gm_builder_node(b, GM_OP_SUM_ROWS, 1, &y, NULL, 0, NULL));
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    return program;
}

Test(cuda_limits, an_emulated_product_is_launched_in_parts_that_a_watchdog_allows)
{
    setenv("GM_FAKE_CUDA_CAPABILITY", "75", 1);
    setenv("GM_FAKE_CUDA_WATCHDOG", "1000", 1);
    struct gm_device *devices[2] = {cuda_open(NULL), processor_open()};
    struct gm_program *program = wide_matmul_program();
    const struct subject subject = {
        .program = program, .profile = GM_PROFILE_TENSOR24, .classes = 1, .iterations = 1};
    struct gm_hash results[2];
    gm_program_profile_set(program, subject.profile);
    gm_cuda_device_of(devices[0])->tuning.compute_units = 1;
    for (int i = 0; i < 2; i++) {
        struct gm_plan *plan;
        cr_assert_eq(gm_plan_new(program, GM_TRACE_NONE, &plan, NULL), GM_OK);
        results[i] = subject_run(devices[i], &subject, plan);
        devices[i]->ops->close(devices[i]);
    }
    cr_assert(gm_hash_equal(&results[0], &results[1]));
    gm_program_free(program);
}

/* Checks that no launch takes half a second, where a compute unit has this rate without tensor
   cores. A display's watchdog kills kernels after two seconds. */
static void expect_short_launches(struct gm_tuning tuning, struct shape shape,
                                  enum gm_profile profile, double unit_flops_per_s)
{
    struct gm_program *program = shape_program(&shape);
    struct gm_plan *plan;
    struct gm_steps steps;
    uint32_t cut_count = 0;
    gm_program_profile_set(program, profile);
    cr_assert_eq(gm_plan_new(program, GM_TRACE_NONE, &plan, NULL), GM_OK);
    cr_assert_eq(gm_steps_init(&steps, plan, &tuning, NULL), GM_OK);
    for (const struct gm_step *step = steps.steps; step < steps.steps + steps.count; step++) {
        const struct gm_node *node = &steps.program->nodes[step->node];
        const struct gm_cuda_launch launch = gm_cuda_launch_of(&tuning, step, NULL);
        const char *name = gm_kernel_name(step->kernel);
        if (gm_kernel_is_tensor(step->kernel) || strstr(name, "totals") != NULL ||
            (strstr(name, "matmul") == NULL && strstr(name, "attention") == NULL))
            continue;
        const uint64_t width = gm_lower_slice_width(&tuning, node, steps.program->values);
        const uint64_t columns = gm_tensor_cols(&steps.program->values[node->output_first]);
        const double part = (double)(launch.part.rows * launch.part.columns) /
                            (double)(launch.rows * launch.columns) *
                            (width != 0 ? (double)width / (double)columns : 1);
        const double seconds = (double)gm_node_flops(steps.program, node) * part /
                               (unit_flops_per_s * tuning.compute_units);
        cr_assert_lt(seconds, 0.5, "%s: %.1f s", name, seconds);
        cut_count += part < 1;
    }
    cr_assert_gt(cut_count, 0);
    gm_steps_fini(&steps);
    gm_plan_free(plan);
    gm_program_free(program);
}

/* This gives a T4 about 2 tokens a second. */
static const double EMULATED_FLOPS_PER_S = 1.5e9;

Test(cuda_limits, no_launch_of_an_emulated_8b_step_takes_half_a_second)
{
    expect_short_launches((struct gm_tuning){.kind = GM_TUNING_GPU, .compute_units = 40},
                          (struct shape){shape_llama_8b, 1, 2048, 16, GM_DTYPE_NF4},
                          GM_PROFILE_TENSOR24, EMULATED_FLOPS_PER_S);
}

/* Tensor cores take no heads of 100 dimensions, which OpenLLaMA 3B has. */
Test(cuda_limits, attention_that_a_native_card_emulates_is_cut_too)
{
    static const char config[] =
        "{\"model_type\":\"llama\",\"max_position_embeddings\":2048,\"vocab_size\":32000,"
        "\"hidden_size\":3200,\"intermediate_size\":8640,\"num_hidden_layers\":2,"
        "\"num_attention_heads\":32}";
    expect_short_launches((struct gm_tuning){.kind = GM_TUNING_GPU,
                                             .compute_units = 28,
                                             .tensor = gm_profile_tc(GM_PROFILE_TENSOR24)},
                          (struct shape){config, 1, 2048, 16, GM_DTYPE_BF16}, GM_PROFILE_TENSOR24,
                          EMULATED_FLOPS_PER_S);
}

/* A tiled matmul's grid has a single row. */
Test(cuda_limits, a_large_matmul_in_f32_is_cut_on_a_small_card)
{
    expect_short_launches((struct gm_tuning){.kind = GM_TUNING_GPU, .compute_units = 6},
                          (struct shape){shape_llama_8b, 4, 2048, 16, GM_DTYPE_NF4},
                          GM_PROFILE_EXACT, 5e10);
}

struct copying {
    struct gm_buffer *state;
    float copy[4];
    uint64_t enqueued, ran; /* kernel counts at the moment when the copy had finished */
};

static void state_copy_to_host(void *ctx)
{
    struct copying *c = ctx;
    cr_assert_eq(c->state->device->ops->read(c->state, 0, c->copy, sizeof c->copy, NULL), GM_OK);
    c->enqueued = cuda_counter("launches") + cuda_counter("graphs");
    c->ran = cuda_counter("kernels");
}

/* In lazy mode, the fake driver runs a kernel only when somebody waits for it. So a kernel that has
   not run when the copy finishes cannot have delayed the copy. */
Test(cuda_limits, a_state_is_copied_while_the_next_step_computes)
{
    setenv("GM_FAKE_CUDA_ORDER", "lazy", 1);
    const float x[4] = {1, 2, 3, 4};
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_device *device = cuda_open(NULL);
    struct gm_program *program = program_add(1, 4);
    struct gm_buffer *first = buffer_of(device, x, 4), *state = buffer_new(device, sizeof x);
    struct gm_buffer *next = buffer_new(device, sizeof x);
    struct copying copying = {.state = state};
    struct gm_exec *exec;
    cr_assert_eq(gm_exec_new(device, program, GM_PROFILE_EXACT, GM_TRACE_NONE, &exec, NULL), GM_OK);
    cr_assert_eq(gm_exec_run(exec, &args, (struct gm_buffer *[]){first, first}, &state, NULL, NULL),
                 GM_OK);
    const uint64_t enqueued = cuda_counter("launches") + cuda_counter("graphs");
    const uint64_t ran = cuda_counter("kernels");

    device->meanwhile = (struct gm_device_task){state_copy_to_host, &copying};
    cr_assert_eq(gm_exec_run(exec, &args, (struct gm_buffer *[]){state, state}, &next, NULL, NULL),
                 GM_OK);
    cr_assert_arr_eq(copying.copy, ((float[]){2, 4, 6, 8}), sizeof x);
    cr_assert(copying.enqueued > enqueued && copying.ran == ran && cuda_counter("kernels") > ran);
    gm_exec_free(exec);
    gm_program_free(program);
    for (int i = 0; i < 3; i++)
        device->ops->buffer_free((struct gm_buffer *[]){first, state, next}[i]);
    device->ops->close(device);
}
