/* Bytes, launches and memory of whole gradient steps under tensor24/2 on 128 multiprocessors.
   Nothing runs. The lines that it prints are those of bench/results/gpu-traffic.md. */
#include <stdio.h>

#include "../backend/shapes.h"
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
