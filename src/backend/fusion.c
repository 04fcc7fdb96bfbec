#include "backend/fusion.h"

#include "base/mem.h"

static uint32_t output_count(const struct gm_node *node)
{
    return gm_op_find(node->op)->output_count;
}

static bool is_in_arena(const struct gm_plan *plan, gm_value value)
{
    const enum gm_place place = plan->values[value].place;
    return place == GM_PLACE_ARENA || place == GM_PLACE_NOWHERE;
}

static uint64_t size_bytes(const struct gm_plan *plan, gm_value value)
{
    return gm_tensor_size_bytes(&plan->program->values[value]);
}

bool gm_fusion_overlap(const struct gm_plan *plan, gm_value a, gm_value b)
{
    const uint64_t x = plan->values[a].offset_bytes, y = plan->values[b].offset_bytes;
    return is_in_arena(plan, a) && is_in_arena(plan, b) && x < y + size_bytes(plan, b) &&
           y < x + size_bytes(plan, a);
}

/* Apart, or element on element. */
static bool are_aligned(const struct gm_plan *plan, gm_value a, gm_value b)
{
    return !gm_fusion_overlap(plan, a, b) ||
           (plan->values[a].offset_bytes == plan->values[b].offset_bytes &&
            size_bytes(plan, a) == size_bytes(plan, b));
}

/* A band of a committed value has an origin, but no commit bit. */
bool gm_fusion_is_observed(const struct gm_plan *plan, const struct gm_node *node, uint32_t output)
{
    return plan->trace != GM_TRACE_NONE &&
           ((node->commit >> output & 1) != 0 ||
            plan->values[node->output_first + output].origin != GM_VALUE_NONE);
}

/* ---- a product and a sum ---- */

gm_value gm_fusion_addend(const struct gm_node *product)
{
    const gm_value *terms = product[1].inputs;
    return terms[0] == product->output_first ? terms[1] : terms[0];
}

/* `reads`: how often each value is an operand. */
static bool is_product_sum(const struct gm_plan *plan, const uint32_t *reads, uint32_t n)
{
    enum { BATCHED = 2 };
    const struct gm_node *node = &plan->program->nodes[n], *add = node + 1;
    const gm_value product = node->output_first;
    if (n + 1 == plan->program->node_count || node->op != GM_OP_MATMUL ||
        node->attrs[BATCHED] != 0 || add->op != GM_OP_ADD)
        return false;
    if ((add->inputs[0] != product && add->inputs[1] != product) || reads[product] != 1 ||
        gm_fusion_is_observed(plan, node, 0) || !is_in_arena(plan, product) ||
        !is_in_arena(plan, add->output_first))
        return false;
    for (uint32_t i = 0; i < node->input_count; i++)
        if (gm_fusion_overlap(plan, node->inputs[i], add->output_first))
            return false;
    return are_aligned(plan, gm_fusion_addend(node), add->output_first);
}

/* ---- rows ---- */

/* Bit i: input i is shared by all rows. NOT_BY_ROWS: the operation joins no group. */
enum { NOT_BY_ROWS = -1 };

static int shared_inputs(enum gm_op op)
{
    switch (op) {
    case GM_OP_ADD:
    case GM_OP_SUB:
    case GM_OP_MUL:
    case GM_OP_SCALE:
    case GM_OP_GELU:
    case GM_OP_GELU_GRAD:
    case GM_OP_GELU_TANH:
    case GM_OP_GELU_TANH_GRAD:
    case GM_OP_SILU:
    case GM_OP_SILU_GRAD:
    case GM_OP_SIGMOID:
    case GM_OP_SIGMOID_GRAD:
        return 0;
    case GM_OP_ADD_ROW:
    case GM_OP_RMSNORM:
    case GM_OP_RMSNORM_GRAD_X:
    case GM_OP_LAYERNORM_GRAD_X:
        return 1 << 1;
    case GM_OP_LAYERNORM:
        return 1 << 1 | 1 << 2;
    default:
        return NOT_BY_ROWS;
    }
}

bool gm_fusion_is_shared(const struct gm_node *node, uint32_t input)
{
    return ((unsigned)shared_inputs(node->op) >> input & 1) != 0;
}

/* Whether `writer` writes nothing that `reader` needs for another row. */
static bool spares_inputs(const struct gm_plan *plan, const struct gm_node *writer,
                          const struct gm_node *reader)
{
    for (uint32_t j = 0; j < output_count(writer); j++) {
        const gm_value written = writer->output_first + j;
        for (uint32_t i = 0; i < reader->input_count; i++)
            if (gm_fusion_is_shared(reader, i) ? gm_fusion_overlap(plan, written, reader->inputs[i])
                                               : !are_aligned(plan, written, reader->inputs[i]))
                return false;
    }
    return true;
}

/* Whether `later` leaves alone what is observed of `earlier`, and other rows of the rest. */
static bool spares_outputs(const struct gm_plan *plan, const struct gm_node *later,
                           const struct gm_node *earlier)
{
    for (uint32_t j = 0; j < output_count(later); j++) {
        const gm_value written = later->output_first + j;
        for (uint32_t i = 0; i < output_count(earlier); i++) {
            const gm_value before = earlier->output_first + i;
            if (gm_fusion_is_observed(plan, earlier, i) ? gm_fusion_overlap(plan, written, before)
                                                        : !are_aligned(plan, written, before))
                return false;
        }
    }
    return true;
}

/* Whether `node` may join the group that reaches from `first` up to it. */
static bool joins_rows(const struct gm_plan *plan, const struct gm_node *first,
                       const struct gm_node *node)
{
    const struct gm_tensor_desc *values = plan->program->values;
    if (shared_inputs(node->op) == NOT_BY_ROWS)
        return false;
    const struct gm_tensor_desc *a = &values[first->inputs[0]], *b = &values[node->inputs[0]];
    if (gm_tensor_rows(a) != gm_tensor_rows(b) || gm_tensor_cols(a) != gm_tensor_cols(b))
        return false;
    for (uint32_t j = 0; j < output_count(node); j++)
        if (!is_in_arena(plan, node->output_first + j))
            return false;
    for (const struct gm_node *member = first; member < node; member++)
        if (!spares_inputs(plan, node, member) || !spares_inputs(plan, member, node) ||
            !spares_outputs(plan, node, member))
            return false;
    return true;
}

static struct gm_fusion fusion_at(const struct gm_plan *plan, const uint32_t *reads, uint32_t n)
{
    if (is_product_sum(plan, reads, n))
        return (struct gm_fusion){GM_FUSION_PRODUCT_SUM, 2};
    const struct gm_node *first = &plan->program->nodes[n];
    uint32_t count = 0;
    while (count < GM_FUSION_NODES_MAX && n + count < plan->program->node_count &&
           joins_rows(plan, first, first + count))
        count++;
    return count > 1 ? (struct gm_fusion){GM_FUSION_ROWS, count}
                     : (struct gm_fusion){GM_FUSION_NONE, 1};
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
