/* pack_int4 and unpack_int4: the groups that hold the wanted region. */
#include "proof/part.h"

void gm_part_pack_int4(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t group = w->col_first / GM_INT4_GROUP_WORDS;
    const uint64_t first = group * GM_INT4_GROUP;
    const uint64_t end =
        ((w->col_first + w->col_count - 1) / GM_INT4_GROUP_WORDS + 1) * GM_INT4_GROUP;
    const uint64_t count = gm_tensor_count(part->inputs[0]);
    gm_part_take_flat(part, 0, first, (end < count ? end : count) - first);
    part->at_col = w->col_first - group * GM_INT4_GROUP_WORDS;
}

void gm_part_unpack_int4(struct gm_part *part)
{
    gm_part_whole(part);
}
