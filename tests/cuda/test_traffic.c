/* Bytes, launches and memory of whole gradient steps under tensor24/2 on 128 multiprocessors.
   Nothing runs. The lines that it prints are those of bench/results/gpu-traffic.md. */
#include <stdio.h>

#include "../backend/shapes.h"
#include "backend/selftest.h"
#include "backends/cuda/fuse.h"
#include "core/profile.h"
#include "gm_test.h"
#include "traffic.h"

static const char GPT2[] = "{\"model_type\":\"gpt2\",\"vocab_size\":50257,\"n_positions\":1024,"
                           "\"n_embd\":768,\"n_head\":12,\"n_layer\":12}";
static const char LLAMA_1B[] =
    "{\"model_type\":\"llama\",\"vocab_size\":128256,\"max_position_embeddings\":131072,"
    "\"hidden_size\":2048,\"intermediate_size\":8192,\"num_hidden_layers\":16,"
    "\"num_attention_heads\":32,\"num_key_value_heads\":8,\"tie_word_embeddings\":true}";

static const struct {
    const char *name;
    struct shape shape;
    enum gm_trace trace;
    uint64_t device_gb; /* that the plan has to fit, or come nearest to; 0: any */
    uint64_t moved_mb, launches, memory_mb; /* at most */
} STEPS[] = {
    {"GPT-2 124M", {GPT2, 16, 1024, 0, 0}, GM_TRACE_NONE, 0, 86489, 807, 12437},
    {"GPT-2 124M", {GPT2, 16, 1024, 0, 0}, GM_TRACE_ROOTS, 0, 94576, 1540, 12466},
    {"Llama 1B", {LLAMA_1B, 4, 2048, 16, GM_DTYPE_BF16}, GM_TRACE_NONE, 0, 235547, 2599, 22907},
    {"Llama 1B", {LLAMA_1B, 4, 2048, 16, GM_DTYPE_BF16}, GM_TRACE_ROOTS, 0, 312490, 5091, 22907},
    {"Llama 8B, NF4",
     {shape_llama_8b, 1, 2048, 16, GM_DTYPE_NF4},
     GM_TRACE_NONE,
     23,
     300824,
     5823,
     12781},
    {"Llama 8B, NF4",
     {shape_llama_8b, 1, 2048, 16, GM_DTYPE_NF4},
     GM_TRACE_ROOTS,
     23,
     372785,
     10021,
     12789},
    {"Llama 8B, NF4",
     {shape_llama_8b, 1, 2048, 16, GM_DTYPE_NF4},
     GM_TRACE_ROOTS,
     11,
     419496,
     10419,
     4090},
    {"Llama 8B, NF4",
     {shape_llama_8b, 1, 2048, 16, GM_DTYPE_NF4},
     GM_TRACE_ROOTS,
     1,
     450614,
     11029,
     1954},
};

Test(cuda_traffic, steps_move_no_more_than_was_recorded)
{
    enum { MB = 1000 * 1000 };
    const struct gm_tuning tuning = {
        .kind = GM_TUNING_GPU, .compute_units = 128, .tensor = gm_profile_tc(GM_PROFILE_TENSOR24)};
    for (size_t i = 0; i < sizeof STEPS / sizeof *STEPS; i++) {
        const uint64_t limit =
            STEPS[i].device_gb == 0 ? UINT64_MAX : STEPS[i].device_gb * 1000 * MB;
        struct gm_program *program = shape_program(&STEPS[i].shape);
        struct gm_plan *plan;
        gm_program_profile_set(program, GM_PROFILE_TENSOR24);
        cr_assert_eq(gm_plan_nearest(program, STEPS[i].trace, (struct gm_plan_limits){limit, 0},
                                     &plan, NULL),
                     GM_OK);
        const struct traffic t = traffic_of(plan, &tuning);
        (void)fprintf(stderr, "%s%s: %u MB moved, %u launches, %u MB of memory\n", STEPS[i].name,
                      STEPS[i].trace == GM_TRACE_NONE ? "" : ", traced", (unsigned)(t.bytes / MB),
                      (unsigned)t.launches, (unsigned)(t.memory_bytes / MB));
        cr_assert_leq(t.bytes / MB, STEPS[i].moved_mb);
        cr_assert_leq(t.launches, STEPS[i].launches);
        cr_assert_leq(t.memory_bytes / MB, STEPS[i].memory_mb);
        gm_plan_free(plan);
        gm_program_free(program);
    }
}

enum { ANY_ARGS = 0, PRODUCT_COPY = 5, ATTENTION_COPY = 6 };

/* Whether a step runs this kernel, and has a value as argument `arg`. */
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

static void start_up_check(uint32_t units, enum gm_warpgroups warpgroups)
{
    const struct gm_tuning tuning = {.kind = GM_TUNING_GPU,
                                     .compute_units = units,
                                     .tensor = gm_profile_tc(GM_PROFILE_TENSOR24),
                                     .warpgroups = warpgroups};
    struct gm_program *program;
    struct gm_plan *plan;
    struct gm_steps steps;
    struct gm_cuda_fused fused;
    cr_assert_eq(gm_selftest_tensor_program(GM_PROFILE_TENSOR24, units, &program, NULL), GM_OK);
    cr_assert_eq(gm_plan_nearest(program, GM_TRACE_ROOTS, (struct gm_plan_limits){UINT64_MAX, 0},
                                 &plan, NULL),
                 GM_OK);
    cr_assert_eq(gm_steps_init(&steps, plan, &tuning, false, NULL), GM_OK);
    cr_assert_eq(gm_cuda_fuse(&steps, &fused, NULL), GM_OK);
    cr_assert_not_null(fused.offsets, "%u multiprocessors", units);
    if (warpgroups == GM_WARPGROUPS_ALWAYS) {
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_matmul_warpgroups, PRODUCT_COPY));
    } else {
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_matmul_128, PRODUCT_COPY));
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_matmul_64, PRODUCT_COPY));
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_attention, ATTENTION_COPY));
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_attention_128, ATTENTION_COPY));
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_attention_256, ATTENTION_COPY));
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_chunks_tree, ANY_ARGS));
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_norm, ANY_ARGS));
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_norm_grad, ANY_ARGS));
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_map, ANY_ARGS));
        cr_assert(is_launched(&steps, GM_KERNEL_tensor_map_sums, ANY_ARGS));
    }
    gm_cuda_fused_fini(&fused);
    gm_steps_fini(&steps);
    gm_plan_free(plan);
    gm_program_free(program);
}

/* A kernel that it left out would first run in a paid task. */
Test(cuda_traffic, the_start_up_test_runs_the_fused_kernels_on_cards_of_every_size)
{
    for (uint32_t units = 2; units <= 200; units += 6) {
        start_up_check(units, GM_WARPGROUPS_NEVER);
        start_up_check(units, GM_WARPGROUPS_ALWAYS);
    }
}
