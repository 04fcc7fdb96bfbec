/* These rules recompute a region of a mixture-of-experts operation for an audit. They need whole
   rows of the router's logits, but only the weights of the experts that the index tensor
   selects. */
#include "verification/proof/part/part.h"

/* Selects `count` whole rows of input `slot` as an operand. */
static void rows_operand_select(struct gm_part *part, uint32_t slot, uint64_t first, uint64_t count)
{
    gm_part_take(part, slot, gm_part_rows(first, count, gm_tensor_cols(part->inputs[slot])));
}

void gm_part_route(struct gm_part *part)
{
    for (uint32_t slot = 0; slot < part->node->input_count; slot++)
        rows_operand_select(part, slot, part->wanted.row_first, part->wanted.row_count);
    part->at_col = part->wanted.col_first;
}

void gm_part_route_grad(struct gm_part *part)
{
    gm_part_route(part);
}

/* Returns the tokens that the wanted rows belong to, where each token has k rows, one per chosen
   expert. */
static struct gm_region wanted_tokens_find(struct gm_part *part, uint64_t k)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t first = w->row_first / k, end = (w->row_first + w->row_count + k - 1) / k;
    part->at_row = w->row_first - first * k;
    return (struct gm_region){first, end - first, w->col_first, w->col_count};
}

void gm_part_expert_matmul(struct gm_part *part)
{
    enum { A, W, INDEX };
    const struct gm_tensor_desc *w = part->inputs[W], *index = part->inputs[INDEX];
    if (!part->known[W]) {
        gm_part_whole(part);
        return;
    }
    const uint64_t k = gm_tensor_cols(index), rows = w->dims[0] / part->node->attrs[0];
    const uint64_t each = gm_tensor_rows(part->inputs[A]) / gm_tensor_rows(index);
    const struct gm_region t = wanted_tokens_find(part, k);
    const bool by_rows = part->node->attrs[1] != 0;
    rows_operand_select(part, A, t.row_first * each, t.row_count * each);
    rows_operand_select(part, INDEX, t.row_first, t.row_count);
    const struct gm_region columns =
        by_rows ? gm_region_whole(w) : gm_part_cols(w->dims[0], t.col_first, t.col_count);
    struct gm_part_operand *table = gm_part_operand(part, W, columns, 0, 0);
    table->entry = by_rows ? (struct gm_part_entry){rows, t.col_first, t.col_count}
                           : (struct gm_part_entry){rows, 0, rows};
    table->index_slot = INDEX;
    part->small.attrs[0] = t.row_count * k;
    gm_part_shape(part, W, 2,
                  (uint64_t[]){t.row_count * k * table->entry.count, columns.col_count});
}

void gm_part_weighted_sum(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t k = gm_tensor_cols(part->inputs[1]);
    gm_part_take(
        part, 0,
        (struct gm_region){w->row_first * k, w->row_count * k, w->col_first, w->col_count});
    rows_operand_select(part, 1, w->row_first, w->row_count);
}

void gm_part_weighted_sum_grad_x(struct gm_part *part)
{
    const struct gm_region t = wanted_tokens_find(part, gm_tensor_cols(part->inputs[0]));
    rows_operand_select(part, 0, t.row_first, t.row_count);
    gm_part_take(part, 1, t);
}

void gm_part_weighted_sum_grad_w(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t k = gm_tensor_cols(part->outputs);
    rows_operand_select(part, 0, w->row_first * k, w->row_count * k);
    rows_operand_select(part, 1, w->row_first, w->row_count);
    part->at_col = w->col_first;
}
