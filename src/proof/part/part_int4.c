/* pack_int4 and unpack_int4: the groups that hold the wanted region. */
#include "kernels/num/int4.h"
#include "proof/part/part.h"

void gm_part_pack_int4(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t group_first = w->col_first / GM_INT4_GROUP_WORDS;
    const uint64_t group_last = (w->col_first + w->col_count - 1) / GM_INT4_GROUP_WORDS;
    const uint64_t first = group_first * GM_INT4_GROUP;
    const uint64_t end = (group_last + 1) * GM_INT4_GROUP;
    const uint64_t count = gm_tensor_count(part->inputs[0]);
    gm_part_take_flat(part, 0, first, (end < count ? end : count) - first);
    part->at_col = w->col_first % GM_INT4_GROUP_WORDS;
}

/* The wanted rows are read in bands, each from one run of words. A band is one row unless the rows
   are whole, or more than there are operands. */
static uint64_t band_rows(const struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    if (w->col_count == gm_tensor_cols(&part->outputs[0]))
        return w->row_count;
    return (w->row_count + GM_PART_OPERANDS_MAX - 1) / GM_PART_OPERANDS_MAX;
}

/* The element at which wanted row `row` begins. */
static uint64_t row_begin(const struct gm_part *part, uint64_t row)
{
    const struct gm_region *w = &part->wanted;
    return (w->row_first + row) * gm_tensor_cols(&part->outputs[0]) + w->col_first;
}

/* Operand i holds band i, and begins with a group. */
static void compute_unpack(const struct gm_part *part, void *const *slots, void *out)
{
    const uint64_t rows = band_rows(part);
    float *y = out;
    for (uint64_t row = 0; row < part->wanted.row_count; row++) {
        const uint32_t *words = (const uint32_t *)slots[0] + part->operands[row / rows].at_col;
        const uint64_t band = row_begin(part, row - row % rows);
        const uint64_t first = row_begin(part, row) - band + band % GM_INT4_GROUP;
        for (uint64_t col = 0; col < part->wanted.col_count; col++)
            *y++ = gm_int4_element_at(words, first + col);
    }
}

void gm_part_unpack_int4(struct gm_part *part)
{
    enum { START };
    const struct gm_region *w = &part->wanted;
    const uint64_t rows = band_rows(part);
    uint64_t taken = 0;
    for (uint64_t row = 0; row < w->row_count; row += rows) {
        const uint64_t last = (row + rows < w->row_count ? row + rows : w->row_count) - 1;
        const uint64_t first = row_begin(part, row) / GM_INT4_GROUP * GM_INT4_GROUP_WORDS;
        const uint64_t count = gm_int4_words(row_begin(part, last) + w->col_count) - first;
        gm_part_operand(part, 0, gm_part_cols(1, part->node->attrs[START] + first, count), 0,
                        taken);
        taken += count;
    }
    gm_part_shape(part, 0, 1, &taken);
    part->flops = gm_region_count(w);
    part->compute = compute_unpack;
}
