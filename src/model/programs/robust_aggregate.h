/* Robust aggregation: the updates of many sites are combined so that a few cannot decide the
   result, and each gets a weight. Parts of the update program; inside the layer. */
#ifndef GM_MODEL_ROBUST_AGGREGATE_H
#define GM_MODEL_ROBUST_AGGREGATE_H

#include "model/programs/train_programs.h"

/* Results of `count` sites as a program's inputs, one behind the other: loss, count, then a sum for
   each parameter. */
struct gm_site_results {
    gm_value first;
    uint32_t count, param_count;
};

/* f32 (1), (1), ... side by side: (count). `values` is written over. */
gm_value gm_columns_join(struct gm_builder *builder, gm_value *values, uint32_t count);

/* f32 (sites): 0 for who did not come. */
gm_value gm_aggregate_weights(struct gm_builder *builder, const struct gm_site_results *results);
/* The middle of the sites' sums for parameter `index` (GM_OP_MIDDLE). */
gm_value gm_aggregate_middle(struct gm_builder *builder, const struct gm_site_results *results,
                             uint32_t index, gm_value weights, uint32_t percent);

/* f32 (sites): by how much each site's own result lowers the mean loss on x and y, were it alone.
   What is no number, or far off, counts as GM_JUDGE_MOST the wrong way. */
enum { GM_JUDGE_MOST = 10 };
gm_value gm_aggregate_judge(struct gm_builder *builder, const struct gm_model *model,
                            const gm_value *params, const struct gm_site_results *results,
                            uint64_t people, gm_value x, gm_value y);

#endif
