/* Fused CUDA kernels (backends/cuda/fuse/fuse.h) must give the same outputs, hashes and
   intermediate values as the CPU. */
#include <stdio.h>
#include <stdlib.h>

#include "../common/shapes.h"
#include "../common/subject.h"
#include "backends/cuda/device.h"
#include "foundations/base/mem.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "kernels/num/broadcast.h"
#include "kit.h"
#include "small_models.h"
#include "training/conformance/draw.h"
#include "training/conformance/resnet/resnet.h"

static struct gm_plan *plan_of(const struct gm_program *program, enum gm_trace trace,
                               uint64_t device_bytes)
{
    struct gm_plan *plan;
    cr_assert_eq(
        gm_plan_nearest(program, trace, (struct gm_plan_limits){device_bytes, 0, 0}, &plan, NULL),
        GM_OK);
    plan->spare_bytes = device_bytes / 8;
    return plan;
}

/* Only a fused program launches these kernels. */
static uint64_t fused_launch_count(void)
{
    return cuda_counter("gm_k_tensor_norm") + cuda_counter("gm_k_tensor_norm_codes") +
           cuda_counter("gm_k_tensor_map_sums");
}

/* Compares the GPU with the CPU without hashing, with hashing, and with intermediate values read
   out, each under the plain and the smallest memory plan. Frees the program. */
static void expect_same_bits(struct gm_device *device, struct gm_program *program,
                             enum gm_profile profile, uint32_t classes)
{
    struct gm_device *processor = processor_open();
    gm_program_profile_set(program, profile);
    for (int i = 0; i < 6; i++) {
        const enum gm_trace trace = i < 2 ? GM_TRACE_NONE : GM_TRACE_ROOTS;
        const uint64_t limit = i % 2 == 0 ? UINT64_MAX : 0, before = fused_launch_count();
        const struct subject subject = {.program = program,
                                        .profile = profile,
                                        .classes = classes,
                                        .iterations = 1,
                                        .tapped = i >= 4};
        const struct gm_hash want =
            subject_run(processor, &subject, plan_of(program, trace, limit));
        const struct gm_hash got = subject_run(device, &subject, plan_of(program, trace, limit));
        cr_assert(gm_hash_equal(&got, &want), "case %d", i);
        cr_assert_gt(fused_launch_count(), before, "case %d was not fused", i);
    }
    gm_program_free(program);
    processor->ops->close(processor);
}

static struct gm_device *card_open(const char *capability)
{
    setenv("GM_FAKE_CUDA_CAPABILITY", capability, 1);
    struct gm_device *device = cuda_open(NULL);
    gm_cuda_device_of(device)->tuning.compute_units =
        1; /* With one multiprocessor, even small matmuls use large tiles. */
    return device;
}

/* Some of the runs must launch `kernel`. A GPU without bf16 runs the profile int8/1, unless the
   program has int8/2. */
static void expect_gpu_matches_cpu(const char *capability, enum gm_kernel preferred,
                                   const char *kernel, struct gm_program *program)
{
    struct gm_device *device = card_open(capability);
    const enum gm_profile profile = program->profile == GM_PROFILE_INT8_2  ? GM_PROFILE_INT8_2
                                    : gm_profile_is_tensor(device->native) ? device->native
                                                                           : GM_PROFILE_INT8;
    device->tuning->preferred = preferred;
    expect_same_bits(device, program, profile, SMALL_CLASSES);
    cr_assert_gt(cuda_counter(kernel), 0);
    device->ops->close(device);
}

static void expect_resnet_matches_cpu(const char *capability, enum gm_profile profile)
{
    struct gm_device *device = card_open(capability);
    struct gm_program *program;
    cr_assert_eq(gm_resnet_program(2, &program, NULL), GM_OK);
    expect_same_bits(device, program, profile, GM_RESNET_CLASSES);
    cr_assert_gt(cuda_counter("gm_k_window_depthwise"), 0);
    device->ops->close(device);
}

Test(cuda_fuse, a_resnet_in_bf16)
{
    expect_resnet_matches_cpu("89", GM_PROFILE_TENSOR24);
}

Test(cuda_fuse, a_resnet_in_f32)
{
    expect_resnet_matches_cpu("75", GM_PROFILE_EXACT);
}

Test(cuda_fuse, a_gpt2_in_f32)
{
    struct gm_device *device = card_open("89");
    expect_same_bits(device, shape_program(&(struct shape){SMALL_GPT2, 1, 9, 0, 0}),
                     GM_PROFILE_EXACT, SMALL_CLASSES);
    device->ops->close(device);
}

Test(cuda_fuse, a_whole_gpt2)
{
    expect_gpu_matches_cpu("89", 0, "gm_k_tensor_map",
                           shape_program(&(struct shape){SMALL_GPT2, 2, 21, 0, 0}));
}

Test(cuda_fuse, an_adapter_on_bf16)
{
    expect_gpu_matches_cpu("89", 0, "gm_k_tensor_map",
                           shape_program(&(struct shape){SMALL_LLAMA, 1, 37, 4, GM_DTYPE_BF16}));
}

Test(cuda_fuse, preferences_with_an_adapter_on_nf4)
{
    expect_gpu_matches_cpu("120", 0, "gm_k_tensor_map",
                           shape_dpo_program(&(struct shape){SMALL_LLAMA, 1, 9, 4, GM_DTYPE_NF4}));
}

Test(cuda_fuse, an_adapter_by_warpgroups)
{
    expect_gpu_matches_cpu("90", GM_KERNEL_tensor_matmul_warpgroups, "gm_k_tensor_map",
                           shape_program(&(struct shape){SMALL_GPT2, 1, 21, 2, GM_DTYPE_BF16}));
}

Test(cuda_fuse, nf4_is_turned_for_warpgroups)
{
    expect_gpu_matches_cpu("90", GM_KERNEL_tensor_matmul_warpgroups, "gm_k_tensor_weights_turned",
                           shape_program(&(struct shape){SMALL_LLAMA, 1, 9, 4, GM_DTYPE_NF4}));
}

Test(cuda_fuse, int8_with_an_adapter_on_nf4)
{
    expect_gpu_matches_cpu(
        "75", 0, "gm_k_tensor_map_hashes_codes",
        shape_program(&(struct shape){SMALL_WIDE_LLAMA, 1, 37, 4, GM_DTYPE_NF4}));
    cr_assert_gt(cuda_counter("gm_k_tensor_map_codes"), 0);
    cr_assert_gt(cuda_counter("gm_k_tensor_thin"), 0);
}

Test(cuda_fuse, int8_with_biases_padding_and_a_rank_beyond_a_stage)
{
    expect_gpu_matches_cpu("75", 0, "gm_k_tensor_thin",
                           shape_program(&(struct shape){SMALL_GPT2, 2, 21, 37, GM_DTYPE_BF16}));
}

Test(cuda_fuse, int8_with_preferences)
{
    expect_gpu_matches_cpu("75", 0, "gm_k_tensor_norm_grad_codes",
                           shape_dpo_program(&(struct shape){SMALL_LLAMA, 1, 9, 4, GM_DTYPE_BF16}));
}

Test(cuda_fuse, int8_with_all_weights_trained)
{
    struct gm_program *program = shape_program(&(struct shape){SMALL_WIDE_LLAMA, 1, 37, 0, 0});
    program->profile = GM_PROFILE_INT8_2;
    expect_gpu_matches_cpu("75", 0, "gm_k_tensor_int8_128", program);
}

Test(cuda_fuse, int8_beside_quantized_weights_in_f32)
{
    struct gm_program *program =
        shape_program(&(struct shape){SMALL_WIDE_LLAMA, 1, 37, 4, GM_DTYPE_NF4});
    program->profile = GM_PROFILE_INT8_2;
    for (uint32_t i = 0; i < program->input_count; i++)
        program->inputs[i].f32_forward = strstr(program->inputs[i].name, ".mlp.") != NULL;
    expect_gpu_matches_cpu("75", 0, "gm_k_widen", program);
}

/* ---- shapes that the small models lack ---- */

static gm_value matrix_add(struct gm_builder *b, const char *name, uint64_t rows, uint64_t cols)
{
    const uint64_t dims[2] = {rows, cols};
    return gm_builder_input(
        b, GM_SOURCE_TENSOR, name,
        gm_tensor_desc_make(GM_DTYPE_F32, rows == 0 ? 1 : 2, dims + (rows == 0)));
}

static gm_value node_add(struct gm_builder *b, enum gm_op op, uint32_t count, const gm_value *in)
{
    const uint64_t attrs[3] = {op == GM_OP_RMSNORM ? gm_attr_from_f32(1e-5f) : 0};
    return gm_builder_node(b, op, count, in, attrs, 0, NULL);
}

/* Builds a layer: a matmul over k terms with an addition, a norm, its gradient with an addition, a
   concatenation with its column sums, and two chained matmuls. The results of all nodes with the
   operation `committed` are hashed. */
static struct gm_program *layer_program(uint64_t rows, uint64_t k, uint64_t cols,
                                        enum gm_op committed)
{
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program;
    struct gm_error err = {0};
    const gm_value a = matrix_add(b, "a", rows, k), up = matrix_add(b, "up", k, cols);
    const gm_value rest = matrix_add(b, "rest", rows, cols), w = matrix_add(b, "w", 0, cols);
    const gm_value down = matrix_add(b, "down", 2 * cols, cols),
                   last = matrix_add(b, "last", cols, 3);
    const gm_value product = node_add(b, GM_OP_MATMUL, 2, (gm_value[]){a, up});
    const gm_value y = node_add(b, GM_OP_RMSNORM, 2, (gm_value[]){rest, w});
    const gm_value x = node_add(b, GM_OP_ADD, 2, (gm_value[]){product, rest});
    const gm_value dx = node_add(b, GM_OP_RMSNORM_GRAD_X, 4, (gm_value[]){rest, w, y + 1, x});
    const gm_value sum = node_add(b, GM_OP_ADD, 2, (gm_value[]){x, dx});
    const gm_value gate = node_add(b, GM_OP_SILU, 1, &sum);
    const gm_value join = node_add(b, GM_OP_CONCAT_COLS, 2, (gm_value[]){gate, sum});
    const gm_value narrow = node_add(b, GM_OP_MATMUL, 2, (gm_value[]){join, down});
    const gm_value gated = node_add(b, GM_OP_MUL, 2, (gm_value[]){gate, y});
    gm_builder_output(b, "join", node_add(b, GM_OP_SUM_ROWS, 1, &join));
    gm_builder_output(b, "gate", node_add(b, GM_OP_SUM_ROWS, 1, &gate));
    gm_builder_output(b, "y", node_add(b, GM_OP_MATMUL, 2, (gm_value[]){y, last}));
    gm_builder_output(b, "mul", node_add(b, GM_OP_MATMUL, 2, (gm_value[]){gated, last}));
    gm_builder_output(b, "narrow", node_add(b, GM_OP_MATMUL, 2, (gm_value[]){narrow, last}));
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    for (uint32_t n = 0; n < program->node_count; n++)
        program->nodes[n].commit = program->nodes[n].op == committed;
    return program;
}

Test(cuda_fuse, sums_and_hashes_of_more_than_a_segment_of_rows)
{
    expect_gpu_matches_cpu("89", 0, "gm_k_tensor_map_sums",
                           layer_program(1029, 5, 96, GM_OP_MATMUL));
}

Test(cuda_fuse, large_tiles_with_edges_in_the_middle_of_chunks)
{
    expect_gpu_matches_cpu("89", 0, "gm_k_tensor_chunks_tree",
                           layer_program(203, 5, 101, GM_OP_MATMUL));
}

Test(cuda_fuse, hashes_of_a_product_of_more_than_a_segment)
{
    expect_gpu_matches_cpu("89", 0, "gm_k_tensor_chunks_tree",
                           layer_program(70, 1030, 66, GM_OP_MATMUL));
}

Test(cuda_fuse, sums_that_have_moved_are_still_hashed_and_tapped)
{
    expect_gpu_matches_cpu("89", 0, "gm_k_tensor_norm_grad", layer_program(37, 40, 32, GM_OP_ADD));
}

Test(cuda_fuse, elementwise_results_are_hashed_as_they_are_made)
{
    expect_gpu_matches_cpu("89", 0, "gm_k_tensor_map_hashes",
                           layer_program(203, 5, 352, GM_OP_MUL));
}

Test(cuda_fuse, warpgroups_write_copies_and_leave_hashes)
{
    expect_gpu_matches_cpu("90", GM_KERNEL_tensor_matmul_warpgroups, "gm_k_hash_chunks_tree",
                           layer_program(37, 40, 64, GM_OP_MATMUL));
}

/* ---- random elementwise operations ---- */

enum { MIX_ROWS = 6, MIX_NODES = 24 };

/* Adds an operation that broadcasts a new input, in any of the ways that the shapes allow. */
static gm_value broadcast_add(struct gm_builder *b, struct gm_draw *draw, gm_value x, uint64_t cols)
{
    static const uint64_t ways[][3] = {{6, 1, 1}, {3, 1, 2}, {1, 1, 6}, {2, 3, 3}, {1, 1, 2}};
    static const enum gm_op ops[] = {GM_OP_COMBINE, GM_OP_COMBINE, GM_OP_COMPARE, GM_OP_REPEAT};
    const uint64_t *way = ways[gm_draw_range(draw, 0, 4)], narrow = gm_draw_range(draw, 0, 2) == 0;
    const enum gm_op op = ops[gm_draw_range(draw, 0, 3)];
    const uint64_t how = gm_draw_range(draw, 0, op == GM_OP_COMBINE ? GM_COMBINE_KEEP : 15);
    const uint64_t attrs[] = {way[0], way[1], narrow, how};
    char name[16];
    (void)snprintf(name, sizeof name, "v%u", gm_draw_u32(draw));
    const gm_value v = matrix_add(b, name, way[2], narrow ? 1 : cols);
    return op == GM_OP_REPEAT
               ? gm_builder_node(b, op, 1, &v, attrs, 2, (uint64_t[]){MIX_ROWS, cols})
               : gm_builder_node(b, op, 2, (gm_value[]){x, v}, attrs, 0, NULL);
}

/* Each operation reads recent values, so chains and branches of all kinds arise. Some values have
   their columns summed, some feed a matmul, and some are hashed. */
static struct gm_program *mixed_program(uint64_t seed)
{
    static const enum gm_op ops[] = {GM_OP_RELU, GM_OP_SILU, GM_OP_ADD,      GM_OP_SUB,
                                     GM_OP_MUL,  GM_OP_MUL,  GM_OP_RELU_GRAD};
    const uint64_t cols = (uint64_t[]){64, 7, 128}[seed % 3];
    struct gm_draw draw = {.seed = seed};
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program;
    struct gm_error err = {0};
    gm_value values[MIX_NODES] = {matrix_add(b, "a", MIX_ROWS, cols),
                                  matrix_add(b, "b", MIX_ROWS, cols)};
    const gm_value weights = matrix_add(b, "w", cols, 3);
    for (uint32_t n = 2; n < MIX_NODES; n++) {
        const gm_value in[2] = {values[n - gm_draw_range(&draw, 1, 2)],
                                values[n - gm_draw_range(&draw, 1, gm_u64_min(n, 6))]};
        const uint64_t kind = gm_draw_range(&draw, 0, 10), use = gm_draw_range(&draw, 0, 5);
        char name[16];
        (void)snprintf(name, sizeof name, "y%u", n);
        values[n] = kind < 7 ? node_add(b, ops[kind], kind < 2 ? 1 : 2, in)
                             : broadcast_add(b, &draw, in[0], cols);
        if (use == 0 || n == MIX_NODES - 1)
            gm_builder_output(b, name,
                              node_add(b, GM_OP_MATMUL, 2, (gm_value[]){values[n], weights}));
        else if (use < 3)
            gm_builder_output(b, name, node_add(b, GM_OP_SUM_ROWS, 1, &values[n]));
    }
    /* This sum is always fused, which shows that the program was. */
    const gm_value last = node_add(b, GM_OP_RELU, 1, &values[MIX_NODES - 1]);
    gm_builder_output(b, "last", node_add(b, GM_OP_SUM_ROWS, 1, &last));
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    for (uint32_t n = 0; n < program->node_count; n++)
        program->nodes[n].commit = gm_draw_range(&draw, 0, 5) == 0;
    return program;
}

Test(cuda_fuse, random_elementwise_operations)
{
    struct gm_device *device = card_open("89");
    for (uint64_t seed = 0; seed < gm_trials(200, 6, 2); seed++)
        expect_same_bits(device, mixed_program(seed),
                         seed % 2 == 0 ? GM_PROFILE_EXACT : GM_PROFILE_TENSOR24, 0);
    device->ops->close(device);
}
