/* Checks the calculated memory traffic, launches and memory use of whole gradient steps under
   tensor24/2 or int8/1, on a GPU with 128 multiprocessors. No kernel runs. The printed lines are
   those in bench/results/gpu.md. */
#include <stdio.h>
#include <string.h>

#include "../common/shapes.h"
#include "backends/common/selftest/selftest.h"
#include "backends/cuda/fuse/fuse.h"
#include "foundations/tensors/profile.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "traffic.h"

static const char GPT2[] = "{\"model_type\":\"gpt2\",\"vocab_size\":50257,\"n_positions\":1024,"
                           "\"n_embd\":768,\"n_head\":12,\"n_layer\":12}";
static const char LLAMA_1B[] =
    "{\"model_type\":\"llama\",\"vocab_size\":128256,\"max_position_embeddings\":131072,"
    "\"hidden_size\":2048,\"intermediate_size\":8192,\"num_hidden_layers\":16,"
    "\"num_attention_heads\":32,\"num_key_value_heads\":8,\"tie_word_embeddings\":true}";

static const char QWEN3_8B[] =
    "{\"model_type\":\"qwen3\",\"vocab_size\":151936,\"max_position_embeddings\":40960,"
    "\"hidden_size\":4096,\"intermediate_size\":12288,\"num_hidden_layers\":36,\"head_dim\":128,"
    "\"num_attention_heads\":32,\"num_key_value_heads\":8,\"tie_word_embeddings\":false}";
static const char QWEN3_5_9B[] =
    "{\"model_type\":\"qwen3_5_text\",\"vocab_size\":248320,\"max_position_embeddings\":262144,"
    "\"hidden_size\":4096,\"intermediate_size\":12288,\"num_hidden_layers\":32,\"head_dim\":256,"
    "\"num_attention_heads\":16,\"num_key_value_heads\":4,\"linear_num_key_heads\":16,"
    "\"linear_num_value_heads\":32,\"tie_word_embeddings\":false}";
static const char QWEN3_30B[] =
    "{\"model_type\":\"qwen3_moe\",\"vocab_size\":151936,\"max_position_embeddings\":40960,"
    "\"hidden_size\":2048,\"intermediate_size\":6144,\"num_hidden_layers\":48,\"head_dim\":128,"
    "\"num_attention_heads\":32,\"num_key_value_heads\":4,\"num_experts\":128,"
    "\"num_experts_per_tok\":8,\"moe_intermediate_size\":768,\"norm_topk_prob\":true}";
static const char GEMMA4_E4B[] =
    "{\"model_type\":\"gemma4_text\",\"hidden_size\":2560,\"intermediate_size\":10240,"
    "\"num_hidden_layers\":42,\"num_attention_heads\":8,\"num_key_value_heads\":2,"
    "\"num_kv_shared_layers\":18,\"final_logit_softcapping\":30}";

static const struct shape GPT2_WHOLE = {GPT2, 16, 1024, 0, 0};
static const struct shape LLAMA_1B_LORA = {LLAMA_1B, 4, 2048, 16, GM_DTYPE_BF16};
static const struct shape LLAMA_QLORA = {shape_llama_8b, 1, 2048, 16, GM_DTYPE_NF4};
static const struct shape LLAMA_LONG = {shape_llama_8b, 1, 8192, 16, GM_DTYPE_NF4};
static const struct shape QWEN3_QLORA = {QWEN3_8B, 1, 2048, 16, GM_DTYPE_NF4};
static const struct shape QWEN3_5_QLORA = {QWEN3_5_9B, 1, 2048, 16, GM_DTYPE_NF4};
static const struct shape QWEN3_30B_QLORA = {QWEN3_30B, 1, 2048, 16, GM_DTYPE_NF4};
static const struct shape GEMMA4_QLORA = {GEMMA4_E4B, 1, 2048, 16, GM_DTYPE_NF4};

static const struct {
    const char *name;
    const struct shape *shape;
    enum gm_trace trace;
    uint64_t card_gb;                       /* the GPU's memory; the plan may use all but 1 GB */
    uint64_t moved_mb, launches, memory_mb; /* upper bounds that the test enforces */
    bool int8;
} STEPS[] = {
    {"GPT-2 124M", &GPT2_WHOLE, GM_TRACE_NONE, 80, 86489, 807, 12437, false},
    {"GPT-2 124M", &GPT2_WHOLE, GM_TRACE_ROOTS, 80, 92113, 1250, 12467, false},
    {"Llama 1B", &LLAMA_1B_LORA, GM_TRACE_NONE, 80, 230179, 2535, 22907, false},
    {"Llama 1B", &LLAMA_1B_LORA, GM_TRACE_ROOTS, 80, 240562, 3884, 22911, false},
    {"Llama 8B", &LLAMA_QLORA, GM_TRACE_NONE, 24, 295455, 5695, 12781, false},
    {"Llama 8B", &LLAMA_QLORA, GM_TRACE_ROOTS, 24, 307163, 7312, 12855, false},
    {"Llama 8B", &LLAMA_QLORA, GM_TRACE_ROOTS, 16, 333815, 7523, 8086, false},
    {"Llama 8B", &LLAMA_QLORA, GM_TRACE_ROOTS, 12, 360920, 7740, 4140, false},
    /* This step's kernels can be fused only because its memory is planned a second time. */
    {"Llama 8B, 8,192 tokens", &LLAMA_LONG, GM_TRACE_ROOTS, 16, 1251096, 9786, 6984, false},
    {"Qwen3 8B", &QWEN3_QLORA, GM_TRACE_ROOTS, 24, 360620, 9332, 13972, false},
    {"Qwen3 8B", &QWEN3_QLORA, GM_TRACE_ROOTS, 16, 393806, 9632, 8068, false},
    {"Qwen3 8B", &QWEN3_QLORA, GM_TRACE_ROOTS, 12, 422001, 9952, 4251, false},
    {"Qwen3.5 9B", &QWEN3_5_QLORA, GM_TRACE_ROOTS, 24, 464246, 11241, 14581, false},
    {"Qwen3.5 9B", &QWEN3_5_QLORA, GM_TRACE_ROOTS, 16, 514632, 11644, 6162, false},
    {"Qwen3.5 9B", &QWEN3_5_QLORA, GM_TRACE_ROOTS, 12, 550350, 12077, 2667, false},
    {"Qwen3 30B-A3B", &QWEN3_30B_QLORA, GM_TRACE_ROOTS, 24, 390296, 11007, 4775, false},
    {"Gemma 4 E4B", &GEMMA4_QLORA, GM_TRACE_ROOTS, 16, 448046, 15131, 5432, false},
    {"Llama 8B, int8", &LLAMA_QLORA, GM_TRACE_ROOTS, 24, 292182, 6582, 13071, true},
    {"Llama 8B, int8", &LLAMA_QLORA, GM_TRACE_ROOTS, 16, 314839, 6796, 8608, true},
    {"Llama 8B, int8", &LLAMA_QLORA, GM_TRACE_ROOTS, 12, 332869, 6943, 4598, true},
    {"Qwen3 8B, int8", &QWEN3_QLORA, GM_TRACE_ROOTS, 12, 390279, 8787, 4240, true},
    {"Qwen3.5 9B, int8", &QWEN3_5_QLORA, GM_TRACE_ROOTS, 12, 510964, 10821, 2658, true},
};

Test(cuda_traffic, steps_fit_are_fused_and_move_no_more_than_was_recorded)
{
    enum { MB = 1000 * 1000 };
    const struct gm_tuning tuning = traffic_tuning(GM_PROFILE_TENSOR24);
    for (size_t i = 0; i < sizeof STEPS / sizeof *STEPS; i += gm_trials(1, 1, 7)) {
        const uint64_t limit_bytes = (STEPS[i].card_gb - 1) * 1000 * MB;
        uint64_t needed_bytes;
        struct gm_program *program = shape_program(STEPS[i].shape);
        struct gm_plan *plan = traffic_plan(
            program, STEPS[i].int8 ? GM_PROFILE_INT8 : GM_PROFILE_TENSOR24, STEPS[i].trace,
            (struct gm_plan_limits){.device_bytes = limit_bytes}, &needed_bytes);
        const struct traffic t = traffic_of(plan, &tuning, &(struct traffic_options){0});
        (void)fprintf(stderr, "%s%s, %u GB: %u MB moved, %u launches, %u MB of memory\n",
                      STEPS[i].name, STEPS[i].trace == GM_TRACE_NONE ? "" : ", traced",
                      (unsigned)STEPS[i].card_gb, (unsigned)(t.bytes / MB), (unsigned)t.launches,
                      (unsigned)(t.memory_bytes / MB));
        cr_expect(t.fused);
        cr_expect_leq(needed_bytes, limit_bytes, "%s needs %u MB", STEPS[i].name,
                      (unsigned)(needed_bytes / MB));
        cr_expect_leq(t.bytes / MB, STEPS[i].moved_mb);
        cr_expect_leq(t.launches, STEPS[i].launches);
        cr_expect_leq(t.memory_bytes / MB, STEPS[i].memory_mb);
        gm_plan_free(plan);
        gm_program_free(program);
    }
}

/* ---- counts that were worked out by hand ---- */

static struct traffic_launch by_kernel[GM_KERNEL_ALL_COUNT];

static void launch_record(const struct traffic_launch *launch)
{
    struct traffic_launch *sum = &by_kernel[launch->step->kernel];
    sum->bytes += launch->bytes;
    sum->flops += launch->flops;
    sum->launches += launch->launches;
}

/* Counts a program of one operation on two inputs. `dims` is the shape of a weight's gradient. */
static void operation_count(enum gm_profile profile, enum gm_op op, const uint64_t *attrs,
                            const uint64_t a[4], const uint64_t b[4], const uint64_t *dims)
{
    const struct gm_tuning tuning = traffic_tuning(profile);
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program;
    struct gm_plan *plan;
    gm_value in[2];
    for (int i = 0; i < 2; i++)
        in[i] = gm_builder_input(builder, GM_SOURCE_TENSOR, i == 0 ? "a" : "b",
                                 gm_tensor_desc_make(GM_DTYPE_F32, 4, i == 0 ? a : b));
    gm_builder_output(builder, "y",
                      gm_builder_node(builder, op, 2, in, attrs, dims != NULL ? 4 : 0, dims));
    cr_assert_eq(gm_builder_finish(builder, &program, NULL), GM_OK);
    gm_program_profile_set(program, profile);
    cr_assert_eq(gm_plan_new(program, GM_TRACE_NONE, &plan, NULL), GM_OK);
    memset(by_kernel, 0, sizeof by_kernel);
    (void)traffic_of(plan, &tuning, &(struct traffic_options){.each = launch_record});
    gm_plan_free(plan);
    gm_program_free(program);
}

static void expect_counts(enum gm_kernel kernel, uint64_t launches, uint64_t bytes, uint64_t flops)
{
    cr_expect_eq(by_kernel[kernel].launches, launches, "%s", gm_kernel_name(kernel));
    cr_expect_eq(by_kernel[kernel].bytes, bytes, "%s", gm_kernel_name(kernel));
    cr_expect_eq(by_kernel[kernel].flops, flops, "%s", gm_kernel_name(kernel));
}

/* These convolve 16 channels to 24 with a window of 3 x 3, so a result has 144 terms, which bf16
   pads to 160. Two images of 8 x 8 have 128 positions. */
static const uint64_t SAME[] = {1, 1, 1, 1, 1, 1, 1}, WEIGHTS[] = {24, 16, 3, 3};
enum { X = 128 * 16, W = 24 * 144, Y = 128 * 24, TILE = 128 * 64 };

Test(cuda_traffic, a_convolution_counts_its_tensors_and_whole_tiles)
{
    const uint64_t x[] = {2, 8, 8, 16};
    operation_count(GM_PROFILE_EXACT, GM_OP_CONV, SAME, x, WEIGHTS, NULL);
    expect_counts(GM_KERNEL_window_tiles, 1, 4 * (X + W + Y), 2 * TILE * 144);
    expect_counts(GM_KERNEL_permute_tiles, 1, 4 * (W + W), 0);
    operation_count(GM_PROFILE_TENSOR24, GM_OP_CONV, SAME, x, WEIGHTS, NULL);
    expect_counts(GM_KERNEL_tensor_window_tiles, 1, 4 * (X + W + Y), 2 * TILE * 160);
    operation_count(GM_PROFILE_TENSOR24, GM_OP_CONV, (uint64_t[]){1, 1, 1, 1, 1, 1, 16}, x,
                    (uint64_t[]){16, 1, 3, 3}, NULL);
    expect_counts(GM_KERNEL_window_depthwise, 1, 4 * (X + 16 * 9 + X), 2 * X * 9);
}

/* Nine times the images have 1,152 positions, which are two segments. 144 rows are two tiles. */
Test(cuda_traffic, the_gradient_of_weights_counts_the_chains_of_its_segments)
{
    operation_count(GM_PROFILE_EXACT, GM_OP_CONV_GRAD_W, SAME, (uint64_t[]){18, 8, 8, 16},
                    (uint64_t[]){18, 8, 8, 24}, WEIGHTS);
    expect_counts(GM_KERNEL_window_tiles, 1, 4 * (9 * X + 9 * Y + 2 * W), 2 * 2 * TILE * 1152);
    expect_counts(GM_KERNEL_total_segments, 1, 4 * (2 * W + W), 0);
}

Test(cuda_traffic, the_channels_first_count_their_products_and_what_is_unfolded)
{
    const uint64_t x[] = {2, 16, 8, 8};
    operation_count(GM_PROFILE_EXACT, GM_OP_CONV2D, SAME, x, WEIGHTS, NULL);
    expect_counts(GM_KERNEL_conv_64, 1, 4 * (X + W + Y), 2 * Y * 144);
    operation_count(GM_PROFILE_TENSOR24, GM_OP_CONV2D, SAME, x, WEIGHTS, NULL);
    expect_counts(GM_KERNEL_tensor_windows, 1, 4 * X + 2 * 128 * 160, 0);
}

Test(cuda_traffic, a_grid_of_more_than_65535_rows_counts_as_several_launches)
{
    operation_count(GM_PROFILE_EXACT, GM_OP_COMBINE, (uint64_t[]){1 << 17, 1, 0, 0},
                    (uint64_t[]){2, 256, 256, 3}, (uint64_t[]){1, 1, 1, 3}, NULL);
    expect_counts(GM_KERNEL_combine, 3, 4 * (2 * (3 << 17) + 3), 0);
}

/* ---- the start-up test ---- */

enum { MAP_BRANCH_W = 21 }; /* the tensor of the second branch of gm_k_tensor_map_sums */
enum { ANY_ARGS = 0, PRODUCT_ADDEND = 3, PRODUCT_COPY = 5, ATTENTION_COPY = 6 };

/* Returns whether some step launches `kernel` with a tensor as argument number `arg`, or with any
   arguments for ANY_ARGS. */
static bool is_launched(const struct gm_steps *steps, enum gm_kernel kernel, uint32_t arg)
{
    for (uint32_t s = 0; s < steps->count; s++) {
        const struct gm_step *step = &steps->steps[s];
        if (step->kernel == kernel &&
            (arg == ANY_ARGS || steps->args[step->arg_first + arg].kind == GM_STEP_VALUE))
            return true;
    }
    return false;
}

static void tensor_steps_check(const struct gm_steps *steps, const struct gm_cuda_fused *fused,
                               enum gm_warpgroups warpgroups)
{
    if (warpgroups == GM_WARPGROUPS_ALWAYS) {
        cr_assert(is_launched(steps, GM_KERNEL_tensor_matmul_warpgroups, PRODUCT_COPY));
    } else {
        cr_assert(is_launched(steps, GM_KERNEL_tensor_matmul_128, PRODUCT_COPY));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_matmul_64, PRODUCT_COPY));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_attention, ATTENTION_COPY));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_attention_128, ATTENTION_COPY));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_attention_256, ATTENTION_COPY));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_attention_512, ATTENTION_COPY));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_experts, ANY_ARGS));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_window_tiles, ANY_ARGS));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_chunks_tree, ANY_ARGS));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_map_hashes, ANY_ARGS));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_matmul_128, PRODUCT_ADDEND));
        cr_assert_gt(fused->late_count, 0);
        cr_assert(is_launched(steps, GM_KERNEL_tensor_norm, ANY_ARGS));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_norm_grad, ANY_ARGS));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_map, ANY_ARGS));
        cr_assert(is_launched(steps, GM_KERNEL_tensor_map_sums, ANY_ARGS));
    }
}

static void int8_steps_check(const struct gm_steps *steps, uint32_t units)
{
    static const enum gm_kernel kernels[] = {GM_KERNEL_tensor_int8_128,
                                             GM_KERNEL_tensor_int8_64,
                                             GM_KERNEL_tensor_thin,
                                             GM_KERNEL_tensor_chunks_tree,
                                             GM_KERNEL_tensor_map,
                                             GM_KERNEL_tensor_map_sums,
                                             GM_KERNEL_tensor_map_hashes,
                                             GM_KERNEL_tensor_map_codes,
                                             GM_KERNEL_tensor_map_hashes_codes,
                                             GM_KERNEL_tensor_norm,
                                             GM_KERNEL_tensor_norm_grad,
                                             GM_KERNEL_tensor_norm_codes,
                                             GM_KERNEL_tensor_norm_grad_codes};
    for (size_t i = 0; i < sizeof kernels / sizeof *kernels; i++)
        cr_assert(is_launched(steps, kernels[i], ANY_ARGS), "%s on %u multiprocessors",
                  gm_kernel_name(kernels[i]), units);
    cr_assert(is_launched(steps, GM_KERNEL_tensor_thin, PRODUCT_ADDEND));
    cr_assert(is_launched(steps, GM_KERNEL_tensor_int8_64, PRODUCT_ADDEND));
}

static void start_up_check(enum gm_profile profile, uint32_t units, enum gm_warpgroups warpgroups)
{
    const struct gm_tuning tuning = {.kind = GM_TUNING_GPU,
                                     .compute_units = units,
                                     .tensor = gm_profile_tc(GM_PROFILE_TENSOR24),
                                     .warpgroups = warpgroups,
                                     .int8 = GM_INT8_MMA};
    struct gm_program *program;
    struct gm_plan *plan;
    struct gm_steps steps;
    struct gm_cuda_fused fused;
    cr_assert_eq(gm_selftest_program(profile, units, &program, NULL), GM_OK);
    cr_assert_eq(gm_plan_nearest(program, GM_TRACE_ROOTS, (struct gm_plan_limits){UINT64_MAX, 0, 0},
                                 &plan, NULL),
                 GM_OK);
    plan->spare_bytes = UINT64_MAX / 8; /* gm_exec_new sets the same value. */
    cr_assert_eq(gm_steps_init(&steps, plan, &tuning, false, NULL), GM_OK);
    cr_assert_eq(gm_cuda_fuse(&steps, &tuning, false, &fused, NULL), GM_OK);
    cr_assert_not_null(fused.offsets, "%u multiprocessors", units);
    cr_assert(is_launched(&steps, GM_KERNEL_tensor_map_sums, MAP_BRANCH_W));
    if (profile == GM_PROFILE_INT8)
        int8_steps_check(&steps, units);
    else
        tensor_steps_check(&steps, &fused, warpgroups);
    gm_cuda_fused_fini(&fused);
    gm_steps_fini(&steps);
    gm_plan_free(plan);
    gm_program_free(program);
}

/* A kernel that the start-up test missed would run for the first time in a paid task. */
Test(cuda_traffic, the_start_up_test_runs_the_fused_kernels_on_cards_of_every_size)
{
    for (uint32_t units = 2; units <= 200; units += 6) {
        start_up_check(GM_PROFILE_TENSOR24, units, GM_WARPGROUPS_NEVER);
        start_up_check(GM_PROFILE_TENSOR24, units, GM_WARPGROUPS_ALWAYS);
        start_up_check(GM_PROFILE_INT8, units, GM_WARPGROUPS_NEVER);
    }
}
