#include "backends/common/fusion.h"

#include <math.h>

#include "foundations/base/mem.h"

static uint64_t size_bytes(const struct gm_plan *plan, gm_value value)
{
    return gm_tensor_size_bytes(&plan->program->values[value]);
}

bool gm_fusion_overlap(const struct gm_plan *plan, gm_value a, gm_value b)
{
    const uint64_t x = plan->values[a].offset_bytes, y = plan->values[b].offset_bytes;
    return gm_plan_is_in_arena(plan, a) && gm_plan_is_in_arena(plan, b) &&
           x < y + size_bytes(plan, b) && y < x + size_bytes(plan, a);
}

/* Whether two values are either disjoint or occupy exactly the same bytes. */
static bool are_disjoint_or_coincident(const struct gm_plan *plan, gm_value a, gm_value b)
{
    return !gm_fusion_overlap(plan, a, b) ||
           (plan->values[a].offset_bytes == plan->values[b].offset_bytes &&
            size_bytes(plan, a) == size_bytes(plan, b));
}

/* The origin is checked too, because a row range of a committed tensor has no commit bit itself. */
bool gm_fusion_is_observed(const struct gm_plan *plan, const struct gm_node *node, uint32_t output)
{
    return plan->trace != GM_TRACE_NONE &&
           ((node->commit >> output & 1) != 0 ||
            plan->values[node->output_first + output].origin != GM_VALUE_NONE);
}

/* ---- fusing a matmul with an addition ---- */

gm_value gm_fusion_addend(const struct gm_node *product)
{
    const gm_value *terms = product[1].inputs;
    return terms[0] == product->output_first ? terms[1] : terms[0];
}

/* Whether node n is a matmul that can be fused with the addition after it. reads[v] counts the uses
   of value v as an operand. */
static bool is_matmul_then_add(const struct gm_plan *plan, const uint32_t *reads, uint32_t n)
{
    enum { BATCHED = 2 };
    const struct gm_node *node = &plan->program->nodes[n], *add = node + 1;
    const gm_value product = node->output_first;
    if (n + 1 == plan->program->node_count || node->op != GM_OP_MATMUL ||
        node->attrs[BATCHED] != 0 || add->op != GM_OP_ADD)
        return false;
    if ((add->inputs[0] != product && add->inputs[1] != product) || reads[product] != 1 ||
        gm_fusion_is_observed(plan, node, 0) || !gm_plan_is_in_arena(plan, product) ||
        !gm_plan_is_in_arena(plan, add->output_first))
        return false;
    for (uint32_t i = 0; i < node->input_count; i++)
        if (gm_fusion_overlap(plan, node->inputs[i], add->output_first))
            return false;
    return are_disjoint_or_coincident(plan, gm_fusion_addend(node), add->output_first);
}

/* ---- fusing chains of elementwise operations ---- */

bool gm_fusion_broadcasts(enum gm_op op)
{
    return op == GM_OP_ADD_ROW || op == GM_OP_REPEAT || op == GM_OP_COMBINE || op == GM_OP_COMPARE;
}

const struct gm_tensor_desc *gm_fusion_shape(const struct gm_node *node,
                                             const struct gm_tensor_desc *values)
{
    return &values[node->op == GM_OP_SUM_ROWS ? node->inputs[0] : node->output_first];
}

/* A chain stores every NaN with the same bits, which a fill does not. */
static bool is_elementwise(const struct gm_node *node)
{
    const enum gm_op op = node->op;
    return gm_fusion_broadcasts(op) || (op >= GM_OP_ADD && op <= GM_OP_SCALE) ||
           (op >= GM_OP_RELU && op <= GM_OP_SILU_GRAD) ||
           (op == GM_OP_FILL && !isnan(gm_attr_to_f32(node->attrs[0])));
}

/* Whether `node` can be fused after `earlier` without overwriting data that is still needed: other
   elements of the earlier node's operands and output, or an output that is hashed or tapped. */
static bool keeps_earlier_intact(const struct gm_plan *plan, const struct gm_node *node,
                                 const struct gm_node *earlier)
{
    const gm_value written = node->output_first;
    const bool is_stored_last = node->op == GM_OP_SUM_ROWS;
    for (uint32_t i = 0; i < earlier->input_count && !is_stored_last; i++)
        if (!are_disjoint_or_coincident(plan, written, earlier->inputs[i]))
            return false;
    if (gm_fusion_is_observed(plan, earlier, 0) || earlier->op == GM_OP_SUM_ROWS)
        return !gm_fusion_overlap(plan, written, earlier->output_first);
    return is_stored_last || are_disjoint_or_coincident(plan, written, earlier->output_first);
}

static uint32_t read_count(const struct gm_node *first, const struct gm_node *end, gm_value value)
{
    uint32_t count = 0;
    for (const struct gm_node *reader = first; reader < end; reader++)
        for (uint32_t i = 0; i < reader->input_count; i++)
            count += reader->inputs[i] == value;
    return count;
}

/* Whether `node` may be appended to the fused group of nodes [first, node). */
static bool can_join_group(const struct gm_plan *plan, const struct gm_node *first,
                           const struct gm_node *node)
{
    const bool sums = node->op == GM_OP_SUM_ROWS;
    if (!sums && !(is_elementwise(node) && gm_plan_is_in_arena(plan, node->output_first)))
        return false;
    const struct gm_tensor_desc *own = gm_fusion_shape(node, plan->program->values);
    const struct gm_tensor_desc *all = gm_fusion_shape(first, plan->program->values);
    if (own->dtype != GM_DTYPE_F32 || gm_tensor_count(own) == 0 ||
        gm_tensor_rows(own) != gm_tensor_rows(all) || gm_tensor_cols(own) != gm_tensor_cols(all) ||
        (sums && gm_tensor_rows(own) < GM_FUSION_SUM_ROWS_MIN))
        return false;
    uint32_t sum_count = sums;
    for (const struct gm_node *member = first; member < node; member++) {
        const bool is_sum = member->op == GM_OP_SUM_ROWS;
        sum_count += is_sum;
        if ((is_sum && read_count(node, node + 1, member->output_first) > 0) ||
            !keeps_earlier_intact(plan, node, member))
            return false;
    }
    return sum_count <= GM_FUSION_SUMS_MAX;
}

static bool is_read_only_within(const struct gm_plan *plan, const uint32_t *reads,
                                const struct gm_node *node, const struct gm_node *end)
{
    const uint32_t count = read_count(node + 1, end, node->output_first);
    return count > 0 && count == reads[node->output_first] && !gm_fusion_is_observed(plan, node, 0);
}

static struct gm_fusion fusion_at(const struct gm_plan *plan, const uint32_t *reads, uint32_t n)
{
    if (is_matmul_then_add(plan, reads, n))
        return (struct gm_fusion){GM_FUSION_PRODUCT_SUM, 2, 0};
    const struct gm_node *first = &plan->program->nodes[n];
    uint32_t count = 0, unstored = 0;
    while (count < GM_FUSION_NODES_MAX && n + count < plan->program->node_count &&
           can_join_group(plan, first, first + count))
        count++;
    for (uint32_t i = 0; i < count; i++)
        unstored |= (uint32_t)is_read_only_within(plan, reads, first + i, first + count) << i;
    return count > 1 ? (struct gm_fusion){GM_FUSION_CHAIN, count, unstored}
                     : (struct gm_fusion){GM_FUSION_NONE, 1, 0};
}

enum gm_status gm_fusions_find(const struct gm_plan *plan, struct gm_fusion *out)
{
    const struct gm_program *program = plan->program;
    uint32_t *reads = gm_mem_new(program->value_count, sizeof *reads);
    if (reads == NULL)
        return GM_NO_MEMORY;
    for (uint32_t n = 0; n < program->node_count; n++)
        for (uint32_t i = 0; i < program->nodes[n].input_count; i++)
            reads[program->nodes[n].inputs[i]]++;
    for (uint32_t n = 0; n < program->node_count; n++)
        out[n] = fusion_at(plan, reads, n);
    gm_mem_free(reads);
    return GM_OK;
}
