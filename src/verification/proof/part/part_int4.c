/* These rules recompute a region of pack_int4 or unpack_int4 for an audit, from only the
   quantization groups that hold it. */
#include "kernels/num/int4.h"
#include "verification/proof/part/part.h"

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

/* Returns the number of rows in a band, which is read from one contiguous run of packed words. A
   band is a single row, unless the wanted rows are complete, or outnumber the operands that a rule
   may have. */
static uint64_t band_rows(const struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    if (w->col_count == gm_tensor_cols(&part->outputs[0]))
        return w->row_count;
    return (w->row_count + GM_PART_OPERANDS_MAX - 1) / GM_PART_OPERANDS_MAX;
}

/* Returns the flat index of the first wanted element in row `row` of the wanted region. */
static uint64_t wanted_row_start_index(const struct gm_part *part, uint64_t row)
{
    const struct gm_region *w = &part->wanted;
    return (w->row_first + row) * gm_tensor_cols(&part->outputs[0]) + w->col_first;
}

/* Operand i holds the packed words of the i-th band of rows, starting at the beginning of a
   quantization group. */
static void compute_unpack(const struct gm_part *part, void *const *slots, void *out)
{
    const uint64_t rows = band_rows(part);
    float *y = out;
    for (uint64_t row = 0; row < part->wanted.row_count; row++) {
        const uint32_t *words = (const uint32_t *)slots[0] + part->operands[row / rows].at_col;
        const uint64_t band = wanted_row_start_index(part, row - row % rows);
        const uint64_t first = wanted_row_start_index(part, row) - band + band % GM_INT4_GROUP;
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
        const uint64_t first =
            wanted_row_start_index(part, row) / GM_INT4_GROUP * GM_INT4_GROUP_WORDS;
        const uint64_t count =
            gm_int4_words(wanted_row_start_index(part, last) + w->col_count) - first;
        gm_part_operand(part, 0, gm_part_cols(1, part->node->attrs[START] + first, count), 0,
                        taken);
        taken += count;
    }
    gm_part_shape(part, 0, 1, &taken);
    part->flops = gm_region_count(w);
    part->compute = compute_unpack;
}
