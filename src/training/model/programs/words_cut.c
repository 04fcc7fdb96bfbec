#include "training/model/programs/words_cut.h"

#include "foundations/base/mem.h"

gm_value gm_words_cut(struct gm_builder *builder, gm_value words, uint64_t start, uint64_t count,
                      uint64_t width, uint64_t kept)
{
    enum { PARTS = 8 };
    const uint64_t each = (count + PARTS - 1) / PARTS;
    gm_value parts[PARTS];
    uint32_t part_count = 0;
    if (count == 1)
        return gm_builder_node(builder, GM_OP_SLICE_COLS, 1, &words, (uint64_t[]){start, kept}, 0,
                               NULL);
    for (uint64_t at = 0; at < count; at += each)
        parts[part_count++] = gm_words_cut(builder, words, start + at * width,
                                           gm_u64_min(each, count - at), width, kept);
    return gm_builder_node(builder, GM_OP_CONCAT_COLS, part_count, parts, NULL, 0, NULL);
}
