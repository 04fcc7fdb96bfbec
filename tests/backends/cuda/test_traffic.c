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
    {"Qwen3 8B", &QWEN3_QLORA, GM_TRACE_ROOTS, 16, 390732, 9128, 8169, false},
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

/* These are positions among a kernel's arguments. */
#define FIELD(name) (offsetof(struct gm_epilogue, name) / sizeof(struct gm_launch_arg))
enum {
    ANY_ARGS = 0,
    MAP_BRANCH_W = 21 /* the tensor of the second branch of gm_k_tensor_map_sums */
};

/* Returns whether some step launches `kernel` with argument number `arg` set, or with any arguments
   for ANY_ARGS. */
static bool is_launched(const struct gm_steps *steps, enum gm_kernel kernel, size_t arg)
{
    for (uint32_t s = 0; s < steps->count; s++) {
        const struct gm_step *step = &steps->steps[s];
        if (step->kernel == kernel &&
            (arg == ANY_ARGS || !gm_arg_is_null(steps->args[step->arg_first + arg])))
            return true;
    }
    return false;
}

/* A preferred matmul must show all that its row promises, on more tiles than the card has room for.
 */
static void matmul_steps_check(const struct gm_steps *steps, const struct gm_tuning *tuning)
{
    const enum gm_kernel kernel = tuning->preferred;
    uint64_t tiles = 0;
    for (const struct gm_step *step = steps->steps; step < steps->steps + steps->count; step++)
        tiles = step->kernel == kernel && step->count > tiles ? step->count : tiles;
    cr_assert_gt(tiles, tuning->compute_units);
    cr_assert_eq(is_launched(steps, kernel, FIELD(copy)), gm_kernel_can(kernel, GM_CAN_COPY));
    cr_assert_eq(is_launched(steps, kernel, FIELD(addend)), gm_kernel_can(kernel, GM_CAN_ADD));
    cr_assert_eq(is_launched(steps, kernel, FIELD(hashes)), gm_kernel_can(kernel, GM_CAN_HASH));
}

static void tensor_steps_check(const struct gm_steps *steps, const struct gm_cuda_fused *fused,
                               const struct gm_tuning *tuning)
{
    uint64_t longest = 0;
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_batch; kernel++) {
        const struct gm_kernel_row *row = gm_kernel_row(kernel);
        const bool hashes = gm_kernel_can(tuning->preferred, GM_CAN_HASH);
        if (!(row->profiles & GM_FOR_BF16) || row->role == GM_ROLE_MATMUL || row->only != 0 ||
            (kernel == GM_KERNEL_tensor_chunks_tree && !hashes))
            continue;
        cr_assert(
            is_launched(steps, kernel, row->role == GM_ROLE_ATTENTION ? FIELD(copy) : ANY_ARGS),
            "%s", gm_kernel_name(kernel));
    }
    for (const struct gm_step *step = steps->steps; step < steps->steps + steps->count; step++) {
        const struct gm_attention_args *args = gm_step_fields(steps, step);
        if (step->kernel == GM_KERNEL_tensor_attention_grad_kv_128 &&
            args->heads.number > args->kv_heads.number && args->t_count.number > longest)
            longest = args->t_count.number;
    }
    cr_assert_gt(longest, tuning->compute_units < 8 ? 0 : 4096);
    cr_assert_gt(fused->late_count, 0);
    matmul_steps_check(steps, tuning);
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
    cr_assert(is_launched(steps, GM_KERNEL_tensor_thin, FIELD(addend)));
    cr_assert(is_launched(steps, GM_KERNEL_tensor_int8_64, FIELD(addend)));
}

static void start_up_check(enum gm_profile profile, uint32_t units, enum gm_kernel preferred)
{
    const struct gm_tuning tuning = {.kind = GM_TUNING_GPU,
                                     .compute_units = units,
                                     .tensor = gm_profile_tc(GM_PROFILE_TENSOR24),
                                     .architecture = 90,
                                     .preferred = preferred,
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
    cr_assert_eq(gm_steps_init(&steps, plan, &tuning, NULL), GM_OK);
    cr_assert_eq(gm_cuda_fuse(&steps, &tuning, false, &fused, NULL), GM_OK);
    cr_assert_not_null(fused.offsets, "%u multiprocessors", units);
    cr_assert(is_launched(&steps, GM_KERNEL_tensor_map_sums, MAP_BRANCH_W));
    if (profile == GM_PROFILE_INT8)
        int8_steps_check(&steps, units);
    else
        tensor_steps_check(&steps, &fused, &tuning);
    gm_cuda_fused_fini(&fused);
    gm_steps_fini(&steps);
    gm_plan_free(plan);
    gm_program_free(program);
}

/* A kernel that the start-up test missed would run for the first time in a paid task. */
Test(cuda_traffic, the_start_up_test_runs_the_fused_kernels_on_cards_of_every_size)
{
    for (uint32_t units = 2; units <= 200; units += 6) {
        for (enum gm_kernel kernel = 0; kernel < GM_KERNEL_TENSOR_END; kernel++) {
            if (gm_kernel_row(kernel)->role == GM_ROLE_MATMUL)
                start_up_check(GM_PROFILE_TENSOR24, units, kernel);
        }
        start_up_check(GM_PROFILE_INT8, units, 0);
    }
}

/* Emulating the products once takes nearly all of its time. A compute unit emulates 10^9 FLOP/s,
   and the bus carries what the runs read and write. */
Test(cuda_traffic, the_start_up_test_takes_a_card_at_most_seconds)
{
    for (uint32_t units = 8; units <= 200; units += 24) {
        struct gm_program *program;
        uint64_t bytes = 0;
        cr_assert_eq(gm_selftest_program(GM_PROFILE_TENSOR24, units, &program, NULL), GM_OK);
        for (gm_value v = 0; v < program->value_count; v++)
            bytes += gm_tensor_size_bytes(&program->values[v]);
        cr_assert_lt((double)gm_program_flops(program) / (1e9 * units), 6.0, "%u units", units);
        cr_assert_lt(bytes, 200 << 20);
        gm_program_free(program);
    }
}

Test(cuda_traffic, a_row_of_the_table_stands_below_a_fallback_that_can_take_its_work)
{
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        const struct gm_kernel_row *row = gm_kernel_row(kernel),
                                   *other = gm_kernel_row(row->fallback);
        cr_assert(row->fallback == 0 || (row->fallback < kernel && other->role == row->role &&
                                         other->dims >= row->dims && other->only == 0),
                  "%s", gm_kernel_name(kernel));
    }
}
