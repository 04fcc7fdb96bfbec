/* Robust aggregation combines the weighted updates of many federated sites so that a few cannot
   decide the result. These functions build parts of the update program, and are internal to
   src/training/model. */
#ifndef GM_MODEL_ROBUST_AGGREGATE_H
#define GM_MODEL_ROBUST_AGGREGATE_H

#include "training/model/programs/train_programs.h"

/* The results of `count` sites, as consecutive inputs of a program. Each site has a loss, a count,
   and then a gradient sum for each parameter. */
struct gm_site_results {
    gm_value first;
    uint32_t count, param_count;
};

/* Concatenates `count` f32 scalars into a vector. It overwrites the array `values`. */
gm_value gm_columns_join(struct gm_builder *builder, gm_value *values, uint32_t count);

/* Returns each site's weight as f32 (sites), which is 0 for a site that missed the round. */
gm_value gm_aggregate_weights(struct gm_builder *builder, const struct gm_site_results *results);
/* Returns the median or trimmed mean (GM_OP_MIDDLE) of the sites' gradient sums for parameter
   `index`. */
gm_value gm_aggregate_middle(struct gm_builder *builder, const struct gm_site_results *results,
                             uint32_t index, gm_value weights, uint32_t percent);

/* gm_aggregate_judge returns, as f32 (sites), by how much each site's result alone would lower the
   mean loss on x and y. The change is clamped to GM_JUDGE_MOST either way, and NaN counts as the
   worst. */
enum { GM_JUDGE_MOST = 10 };
gm_value gm_aggregate_judge(struct gm_builder *builder, const struct gm_model *model,
                            const gm_value *params, const struct gm_site_results *results,
                            uint64_t people, gm_value x, gm_value y);

#endif
