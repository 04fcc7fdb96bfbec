#include "training/model/programs/tree_sum.h"

/* As deep as the logarithm of n. */
gm_value gm_tree_sum(struct gm_builder *builder, const gm_value *values, uint32_t n)
{
    if (n == 1)
        return values[0];
    uint32_t half = 1;
    while (half * 2 < n)
        half *= 2;
    gm_value sides[2] = {gm_tree_sum(builder, values, half),
                         gm_tree_sum(builder, values + half, n - half)};
    return gm_builder_node(builder, GM_OP_ADD, 2, sides, NULL, 0, NULL);
}
