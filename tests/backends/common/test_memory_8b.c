/* Tests the memory planner on an adapter for Llama 3.1 8B, and on the largest allowed program. No
   tensor is computed. */
#include "foundations/base/mem.h"
#include "foundations/tensors/plan.h"
#include "gm_test.h"
#include "shapes.h"

static const uint64_t GB = 1000000000;

struct fit {
    uint64_t device_bytes, host_bytes;
    double recomputed; /* the fraction of the task's operations that run twice */
};

static struct fit memory_needs_plan(const struct gm_program *program, uint64_t device_bytes,
                                    uint64_t host_bytes)
{
    struct gm_plan *plan;
    const struct gm_plan_limits limits = {device_bytes, host_bytes, 0};
    cr_assert_eq(gm_plan_nearest(program, GM_TRACE_ROOTS, limits, &plan, NULL), GM_OK);
    const struct fit fit = {gm_plan_device_bytes(plan), plan->host_bytes,
                            (double)plan->recompute_flops / (double)gm_program_flops(program)};
    gm_plan_free(plan);
    return fit;
}

Test(memory_8b, it_fits_the_cards_that_people_rent_out)
{
    const struct {
        enum gm_dtype base;
        uint64_t tokens, device_bytes, host_bytes;
    } cases[] = {
        {GM_DTYPE_BF16, 2048, 19 * GB, 0},      {GM_DTYPE_BF16, 8192, 24 * GB, 0},
        {GM_DTYPE_NF4, 2048, 17 * GB / 2, 0},   {GM_DTYPE_NF4, 8192, 29 * GB / 2, 0},
        {GM_DTYPE_BF16, 2048, 4 * GB, 32 * GB}, {GM_DTYPE_BF16, 8192, 7 * GB, 32 * GB},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_program *program =
            shape_program(&(struct shape){shape_llama_8b, 1, cases[i].tokens, 16, cases[i].base});
        const struct fit fit =
            memory_needs_plan(program, cases[i].device_bytes, cases[i].host_bytes);
        cr_assert_leq(fit.device_bytes, cases[i].device_bytes, "case %zu", i);
        cr_assert_leq(fit.recomputed, 0.3501, "case %zu", i);
        gm_program_free(program);
    }
}

Test(memory_8b, norms_after_the_branches_leave_checkpoints_too)
{
    static const char gemma_12b[] =
        "{\"model_type\":\"gemma3_text\",\"hidden_size\":3840,\"intermediate_size\":15360,"
        "\"num_hidden_layers\":48,\"num_attention_heads\":16,\"num_key_value_heads\":8,"
        "\"sliding_window\":1024}";
    struct gm_program *program =
        shape_program(&(struct shape){gemma_12b, 1, 2048, 16, GM_DTYPE_NF4});
    cr_assert_leq(memory_needs_plan(program, 15 * GB, 0).device_bytes, 15 * GB);
    gm_program_free(program);
}

Test(memory_8b, a_preference_pair_takes_no_more_than_a_sample_of_its_tokens)
{
    struct gm_program *program =
        shape_dpo_program(&(struct shape){shape_llama_8b, 1, 1024, 16, GM_DTYPE_NF4});
    const struct fit fit = memory_needs_plan(program, 17 * GB / 2, 0);
    cr_assert_leq(fit.device_bytes, 17 * GB / 2);
    cr_assert_leq(fit.recomputed, 0.3501);
    gm_program_free(program);
}

Test(memory_8b, more_memory_means_less_recomputation_and_none_when_all_fits)
{
    struct gm_program *program =
        shape_program(&(struct shape){shape_llama_8b, 1, 2048, 16, GM_DTYPE_BF16});
    struct fit before = {.recomputed = 1};
    for (uint64_t limit = 20 * GB; limit <= 40 * GB; limit += 4 * GB) {
        const struct fit fit = memory_needs_plan(program, limit, 64 * GB);
        cr_assert(fit.device_bytes <= limit && fit.host_bytes == 0);
        cr_assert_lt(fit.recomputed, before.recomputed);
        cr_assert(fit.recomputed == 0 || fit.device_bytes > limit - GB, "it drops too much");
        before = fit;
    }
    cr_assert_eq(before.recomputed, 0);
    gm_program_free(program);
}

/* In this program, every value of a chain is read again much later, and once more after the memory
   peak. A planner with quadratic time would take minutes. */
Test(memory_8b, the_largest_program_of_long_lives_is_planned)
{
    enum { LINKS = GM_PROGRAM_NODES_MAX / 3 - 1 };
    struct gm_builder *b = gm_builder_new();
    gm_value *links = gm_mem_new(LINKS + 1, sizeof *links);
    struct gm_program *program;
    links[0] = gm_builder_input(b, GM_SOURCE_TENSOR, "x",
                                gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){64, 64}));
    for (uint32_t i = 1; i <= LINKS; i++)
        links[i] = gm_builder_node(b, GM_OP_RELU, 1, &links[i - 1], NULL, 0, NULL);
    gm_value y = links[LINKS];
    for (uint32_t i = 1; i <= LINKS; i++)
        y = gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){y, links[i]}, NULL, 0, NULL);
    const gm_value peak =
        gm_builder_node(b, GM_OP_CONCAT_COLS, 4, (gm_value[]){y, y, y, y}, NULL, 0, NULL);
    gm_builder_output(b, "sum", gm_builder_node(b, GM_OP_SUM, 1, &peak, NULL, 0, NULL));
    for (uint32_t i = LINKS; i > 0; i--)
        y = gm_builder_node(b, GM_OP_MUL, 2, (gm_value[]){y, links[i]}, NULL, 0, NULL);
    gm_builder_output(b, "y", y);
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    cr_assert_leq(memory_needs_plan(program, 0, 0).device_bytes,
                  memory_needs_plan(program, UINT64_MAX, 0).device_bytes);
    gm_mem_free(links);
    gm_program_free(program);
}
