#include "backends/cpu/fuse.h"

/* Whether one of the first `count` operands of a node lies where `by` writes. */
static bool is_overwritten(const struct gm_plan *plan, const struct gm_node *node, uint32_t count,
                           const struct gm_node *by)
{
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t j = 0; j < gm_op_find(by->op)->output_count; j++)
            if (gm_fusion_overlap(plan, node->inputs[i], by->output_first + j))
                return true;
    return false;
}

/* How often nodes from `first` on read a value. */
static uint32_t read_count(const struct gm_program *program, uint32_t first, gm_value value)
{
    uint32_t count = 0;
    for (uint32_t n = first; n < program->node_count; n++)
        for (uint32_t i = 0; i < program->nodes[n].input_count; i++)
            count += program->nodes[n].inputs[i] == value;
    return count;
}

bool gm_cpu_fuses_next(const struct gm_plan *plan, const struct gm_cpu_ops *ops, uint32_t n)
{
    const struct gm_program *program = plan->program;
    const struct gm_node *node = &program->nodes[n], *next = node + 1;
    const gm_value part = node->output_first;
    const bool hashed = gm_fusion_is_observed(plan, node, 0);
    const uint32_t then = gm_cpu_call_then(&(struct gm_cpu_call){.ops = ops, .node = node});
    if (hashed || n + 1 == program->node_count || then == 0 || next->op != then)
        return false;
    const uint32_t others = next->input_count - 1;
    return next->inputs[others] == part && read_count(program, n + 1, part) == 1 &&
           plan->values[part].place == GM_PLACE_ARENA &&
           !is_overwritten(plan, node, node->input_count, next) &&
           !is_overwritten(plan, next, others, next);
}

/* The product that is summed with what `part` computes, or `part`. */
static uint32_t product_of(const struct gm_program *program, uint32_t part)
{
    for (uint32_t n = 0; n < part; n++)
        if (program->nodes[n].output_first == program->nodes[part + 1].inputs[0])
            return program->nodes[n].op == GM_OP_MATMUL ? n : part;
    return part;
}

struct gm_cpu_sum gm_cpu_sum_find(const struct gm_plan *plan, const struct gm_cpu_ops *ops)
{
    const struct gm_program *program = plan->program;
    for (uint32_t part = 0; part < program->node_count; part++) {
        if (program->nodes[part].op != GM_OP_EMBEDDING_GRAD || !gm_cpu_fuses_next(plan, ops, part))
            continue;
        const uint32_t product = product_of(program, part);
        const gm_value total = program->nodes[part + 1].output_first;
        if (product == part || plan->values[total].place != GM_PLACE_OUTPUT)
            continue;
        const gm_value term = program->nodes[product].output_first;
        return (struct gm_cpu_sum){.exists = true,
                                   .product = product,
                                   .part = part,
                                   .term = term,
                                   .total = total,
                                   .in_place = plan->trace != GM_TRACE_KEPT &&
                                               plan->values[term].place == GM_PLACE_ARENA &&
                                               read_count(program, part + 2, term) == 0};
    }
    return (struct gm_cpu_sum){.exists = false};
}

/* The engine keeps the totals of a long product where the result will be. */
static bool takes_addend(const struct gm_plan *plan, const struct gm_node *product)
{
    const struct gm_tensor_desc *a = &plan->program->values[product->inputs[0]];
    const uint64_t k = product->attrs[0] != 0 ? gm_tensor_rows(a) : gm_tensor_cols(a);
    return k <= GM_GEMM_SEGMENT ||
           !gm_fusion_overlap(plan, gm_fusion_addend(product), product[1].output_first);
}

enum gm_status gm_cpu_fusions_find(const struct gm_plan *plan, const struct gm_cpu_ops *ops,
                                   struct gm_fusion *out)
{
    GM_TRY(gm_fusions_find(plan, out));
    for (uint32_t n = 0; n < plan->program->node_count; n++)
        if (ops->fast == NULL ||
            (out[n].kind == GM_FUSION_PRODUCT_SUM && !takes_addend(plan, &plan->program->nodes[n])))
            out[n] = (struct gm_fusion){GM_FUSION_NONE, 1, 0};
    return GM_OK;
}
