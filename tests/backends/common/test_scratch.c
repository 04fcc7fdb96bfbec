/* Tests how much scratch memory a GPU needs on top of a task's memory plan. No tensor is
   computed. */
#include "backends/common/steps.h"
#include "foundations/tensors/autodiff.h"
#include "gm_test.h"
#include "shapes.h"
#include "training/job/memory.h"

static const uint64_t MB = 1000000;
static const enum gm_profile PROFILES[] = {GM_PROFILE_EXACT, GM_PROFILE_TENSOR24, GM_PROFILE_INT8,
                                           GM_PROFILE_INT8_2};
enum { KINDS = sizeof PROFILES / sizeof *PROFILES };

/* Checks that the plan and its scratch memory fit in `device_bytes`, on a small and a large GPU,
   and under each kind of profile. */
static void plan_fits_expect(const struct shape *shape, uint64_t host_bytes, uint64_t device_bytes)
{
    struct gm_program *program = shape_program(shape);
    for (int i = 0; i < 2 * KINDS; i++) {
        const struct gm_tuning tuning = {.kind = GM_TUNING_GPU,
                                         .compute_units = i < KINDS ? 28 : 128,
                                         .int8 = GM_INT8_MMA,
                                         .tensor = gm_profile_tc(GM_PROFILE_TENSOR24)};
        struct gm_plan *plan = NULL;
        struct gm_steps steps;
        gm_program_profile_set(program, PROFILES[i % KINDS]);
        cr_assert_eq(gm_plan_least(program, GM_TRACE_ROOTS, host_bytes, &plan, NULL), GM_OK);
        cr_assert_eq(gm_steps_init(&steps, plan, &tuning, NULL), GM_OK);
        cr_assert_leq(gm_plan_device_bytes(plan) + steps.scratch_bytes + steps.roots_bytes,
                      device_bytes, "case %d", i);
        cr_assert_eq(steps.transfer_count > 0, host_bytes > 0);
        gm_steps_fini(&steps);
        gm_plan_free(plan);
    }
    gm_program_free(program);
}

Test(scratch, an_8b_adapter_fits_its_cards_with_the_scratch_memory_counted)
{
    struct shape shape = {shape_llama_8b, 1, 2048, 16, GM_DTYPE_NF4};
    plan_fits_expect(&shape, 0, 8500 * MB);
    plan_fits_expect(&shape, 32000 * MB, 4000 * MB);
    shape.base = GM_DTYPE_BF16;
    shape.seq = 8192;
    plan_fits_expect(&shape, 0, 24000 * MB);
    plan_fits_expect(&shape, 32000 * MB, 7000 * MB);
}

#define TIED_LLAMA(sizes)                                                                          \
    "{\"model_type\":\"llama\",\"max_position_embeddings\":8192,\"tie_word_embeddings\":"          \
    "true," sizes "}"
#define SMOL_135M                                                                                  \
    TIED_LLAMA("\"vocab_size\":49152,\"hidden_size\":576,\"intermediate_size\":1536,"              \
               "\"num_hidden_layers\":30,\"num_attention_heads\":9,\"num_key_value_heads\":3")
#define LLAMA_1B                                                                                   \
    TIED_LLAMA("\"vocab_size\":128256,\"hidden_size\":2048,\"intermediate_size\":8192,"            \
               "\"num_hidden_layers\":16,\"num_attention_heads\":32,\"num_key_value_heads\":8")
#define WIDE_270M                                                                                  \
    TIED_LLAMA("\"vocab_size\":262144,\"hidden_size\":640,\"intermediate_size\":2048,"             \
               "\"num_hidden_layers\":18,\"num_attention_heads\":4,\"num_key_value_heads\":1")

/* With few tokens, the weights converted to a wider type are larger than any activation. The broker
   must count them, or a worker would fail again and again at a task that does not fit. */
Test(scratch, a_gpu_can_run_a_task_in_the_memory_that_the_broker_asks_for)
{
    struct gm_tuning tuning = {
        .kind = GM_TUNING_GPU, .compute_units = 128, .tensor = gm_profile_tc(GM_PROFILE_TENSOR24)};
    const struct shape shapes[] = {
        {SMOL_135M, 1, 128, 16, GM_DTYPE_BF16}, {WIDE_270M, 1, 128, 16, GM_DTYPE_NF4},
        {LLAMA_1B, 1, 128, 0, GM_DTYPE_F32},    {LLAMA_1B, 1, 32, 16, GM_DTYPE_NF4},
        {LLAMA_1B, 1, 256, 16, GM_DTYPE_NF4},   {shape_llama_8b, 1, 32, 16, GM_DTYPE_NF4}};
    for (size_t i = 0; i < KINDS * (sizeof shapes / sizeof *shapes); i++) {
        const enum gm_profile profile = PROFILES[i % KINDS];
        struct gm_program *program = shape_program(&shapes[i / KINDS]);
        gm_program_profile_set(program, profile);
        struct gm_task_memory memory;
        cr_assert_eq(gm_task_memory_estimate_plain(program, &memory, NULL), GM_OK);
        cr_assert_eq(gm_task_memory_estimate_least(program, profile, &memory, NULL), GM_OK);
        for (uint64_t third = 0; third <= 3; third++) {
            const uint64_t host_bytes = memory.host_bytes * third / 3;
            struct gm_plan *plan = NULL;
            struct gm_steps steps;
            tuning.architecture = third % 2 == 0 ? 90 : 89;
            cr_assert_eq(gm_plan_least(program, GM_TRACE_ROOTS, host_bytes, &plan, NULL), GM_OK);
            cr_assert_eq(gm_steps_init(&steps, plan, &tuning, NULL), GM_OK);
            cr_expect_leq(gm_plan_device_bytes(plan) + steps.scratch_bytes + steps.roots_bytes,
                          gm_task_memory_needed(&memory, host_bytes), "shape %zu", i);
            gm_steps_fini(&steps);
            gm_plan_free(plan);
        }
        gm_program_free(program);
    }
}

/* Builds one convolution of 3 by 3 pixels, with its gradients. */
static struct gm_program *convolution_program(uint64_t side, uint64_t channels)
{
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program;
    const uint64_t image[] = {8, side, side, channels}, weights[] = {channels, channels, 3, 3};
    const gm_value in[] = {
        gm_builder_input(b, GM_SOURCE_TENSOR, "x", gm_tensor_desc_make(GM_DTYPE_F32, 4, image)),
        gm_builder_input(b, GM_SOURCE_TENSOR, "w", gm_tensor_desc_make(GM_DTYPE_F32, 4, weights))};
    const gm_value y =
        gm_builder_node(b, GM_OP_CONV, 2, in, (uint64_t[]){1, 1, 1, 1, 1, 1, 1}, 0, NULL);
    gm_value gradients[2];
    gm_autodiff(b, gm_builder_node(b, GM_OP_SUM_SQUARES, 1, &y, NULL, 0, NULL), 2, in, gradients);
    gm_builder_output(b, "dx", gradients[0]);
    gm_builder_output(b, "dw", gradients[1]);
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    return program;
}

/* The segments of the weights' gradient, or in int8 its unfolded image, outgrow any activation. */
Test(scratch, the_broker_counts_the_scratch_memory_of_convolutions)
{
    const struct gm_tuning tuning = {.kind = GM_TUNING_GPU,
                                     .compute_units = 128,
                                     .int8 = GM_INT8_MMA,
                                     .tensor = gm_profile_tc(GM_PROFILE_TENSOR24)};
    for (size_t i = 0; i < 2 * KINDS; i++) {
        struct gm_program *program =
            i < KINDS ? convolution_program(112, 64) : convolution_program(56, 512);
        struct gm_task_memory memory;
        struct gm_plan *plan = NULL;
        struct gm_steps steps;
        gm_program_profile_set(program, PROFILES[i % KINDS]);
        cr_assert_eq(gm_task_memory_estimate_plain(program, &memory, NULL), GM_OK);
        cr_assert_eq(gm_task_memory_estimate_least(program, PROFILES[i % KINDS], &memory, NULL),
                     GM_OK);
        cr_assert_eq(gm_plan_least(program, GM_TRACE_ROOTS, 0, &plan, NULL), GM_OK);
        cr_assert_eq(gm_steps_init(&steps, plan, &tuning, NULL), GM_OK);
        cr_expect_leq(gm_plan_device_bytes(plan) + steps.scratch_bytes + steps.roots_bytes,
                      gm_task_memory_needed(&memory, 0), "case %zu", i);
        gm_steps_fini(&steps);
        gm_plan_free(plan);
        gm_program_free(program);
    }
}
