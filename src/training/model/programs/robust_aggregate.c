#include "training/model/programs/robust_aggregate.h"

#include "foundations/base/mem.h"

enum { JOIN_MAX = 8 };

static gm_value unary_node_add(struct gm_builder *builder, enum gm_op op, gm_value x, uint64_t attr)
{
    return gm_builder_node(builder, op, 1, &x, &attr, 0, NULL);
}

static gm_value binary_node_add(struct gm_builder *builder, enum gm_op op, gm_value a, gm_value b)
{
    return gm_builder_node(builder, op, 2, (gm_value[]){a, b}, NULL, 0, NULL);
}

static gm_value constant_vector(struct gm_builder *builder, float value, uint64_t count)
{
    const uint64_t attr = gm_attr_from_f32(value);
    return gm_builder_node(builder, GM_OP_FILL, 0, NULL, &attr, 1, &count);
}

/* Concatenates up to eight values per node, repeatedly, until one is left. */
gm_value gm_columns_join(struct gm_builder *builder, gm_value *values, uint32_t count)
{
    while (count > 1) {
        uint32_t joined = 0;
        for (uint32_t i = 0; i < count; i += JOIN_MAX) {
            const uint32_t part = count - i < JOIN_MAX ? count - i : JOIN_MAX;
            const gm_value *first = &values[i];
            values[joined++] =
                part == 1 ? *first
                          : gm_builder_node(builder, GM_OP_CONCAT_COLS, part, first, NULL, 0, NULL);
        }
        count = joined;
    }
    return values[0];
}

static gm_value site_result_value(const struct gm_site_results *results, uint32_t site,
                                  uint32_t index)
{
    return results->first + site * (2 + results->param_count) + index;
}

gm_value gm_aggregate_weights(struct gm_builder *builder, const struct gm_site_results *results)
{
    gm_value weights[GM_AGGREGATE_SITES_MAX];
    for (uint32_t i = 0; i < results->count; i++)
        weights[i] =
            unary_node_add(builder, GM_OP_RECIPROCAL_COUNT, site_result_value(results, i, 1), 0);
    return gm_columns_join(builder, weights, results->count);
}

gm_value gm_aggregate_middle(struct gm_builder *builder, const struct gm_site_results *results,
                             uint32_t index, gm_value weights, uint32_t percent)
{
    const gm_value first = site_result_value(results, 0, 2 + index);
    const struct gm_tensor_desc *found = gm_builder_desc(builder, first);
    const struct gm_tensor_desc desc = found == NULL ? (struct gm_tensor_desc){0} : *found;
    const uint64_t column[2] = {gm_tensor_count(&desc), 1}, attr = percent;
    gm_value columns[GM_AGGREGATE_SITES_MAX];
    for (uint32_t i = 0; i < results->count; i++) {
        const gm_value sum = site_result_value(results, i, 2 + index);
        columns[i] = gm_builder_node(builder, GM_OP_RESHAPE, 1, &sum, NULL, 2, column);
    }
    const gm_value both[2] = {gm_columns_join(builder, columns, results->count), weights};
    const gm_value middle = gm_builder_node(builder, GM_OP_MIDDLE, 2, both, &attr, 0, NULL);
    return gm_builder_node(builder, GM_OP_RESHAPE, 1, &middle, NULL, desc.rank, desc.dims);
}

static gm_value mean_loss(struct gm_builder *builder, const struct gm_model *model,
                          const gm_value *params, gm_value x, gm_value y)
{
    const gm_value logits = gm_model_forward(model, builder, params, x);
    const enum gm_op op = model->loss == GM_LOSS_MSE ? GM_OP_MSE : GM_OP_CROSS_ENTROPY;
    const gm_value loss = binary_node_add(builder, op, logits, y);
    if (loss == GM_VALUE_NONE)
        return loss;
    return binary_node_add(builder, GM_OP_MUL, loss,
                           unary_node_add(builder, GM_OP_RECIPROCAL_COUNT, loss + 1, 0));
}

/* Clamps x to [-GM_JUDGE_MOST, GM_JUDGE_MOST] by taking the median of the three. NaN sorts last,
   and so gives the upper bound. */
static gm_value loss_change_clamp(struct gm_builder *builder, gm_value x)
{
    const gm_value three[3] = {x, constant_vector(builder, -GM_JUDGE_MOST, 1),
                               constant_vector(builder, GM_JUDGE_MOST, 1)};
    const uint64_t median = 50;
    const gm_value both[2] = {gm_builder_node(builder, GM_OP_CONCAT_COLS, 3, three, NULL, 0, NULL),
                              constant_vector(builder, 1, 3)};
    return gm_builder_node(builder, GM_OP_MIDDLE, 2, both, &median, 0, NULL);
}

gm_value gm_aggregate_judge(struct gm_builder *builder, const struct gm_model *model,
                            const gm_value *params, const struct gm_site_results *results,
                            uint64_t people, gm_value x, gm_value y)
{
    gm_value harm[GM_AGGREGATE_SITES_MAX];
    gm_value *moved = gm_mem_new(model->param_count, sizeof *moved);
    if (moved == NULL) {
        gm_builder_fail(builder, GM_NO_MEMORY, "not enough memory to build a program");
        return GM_VALUE_NONE;
    }
    const gm_value before = mean_loss(builder, model, params, x, y);
    for (uint32_t i = 0; i < results->count; i++) {
        for (uint32_t p = 0; p < model->param_count; p++) {
            const gm_value own =
                unary_node_add(builder, GM_OP_SCALE, site_result_value(results, i, 2 + p),
                               gm_attr_from_f32(1.0f / (float)people));
            moved[p] = binary_node_add(builder, GM_OP_SUB, params[p], own);
        }
        const gm_value after = mean_loss(builder, model, moved, x, y);
        harm[i] = loss_change_clamp(builder, binary_node_add(builder, GM_OP_SUB, after, before));
    }
    gm_mem_free(moved);
    const gm_value all = gm_columns_join(builder, harm, results->count);
    return unary_node_add(builder, GM_OP_SCALE, all, gm_attr_from_f32(-1.0f));
}
