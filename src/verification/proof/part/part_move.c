/* Moving elements: the wanted region comes from where it was. */
#include "verification/proof/part/part.h"

void gm_part_copy(struct gm_part *part)
{
    gm_part_take(part, 0, part->wanted);
}

/* The input is read as a matrix of the output's width. */
void gm_part_reshape(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t dims[2] = {w->row_count, w->col_count};
    gm_part_shape(part, 0, 2, dims);
    gm_part_operand(part, 0, *w, 0, 0)->view_cols = gm_tensor_cols(&part->outputs[0]);
    part->small.dim_count = 2;
    part->small.dims[0] = dims[0];
    part->small.dims[1] = dims[1];
}

void gm_part_slice_cols(struct gm_part *part)
{
    enum { START, COUNT };
    struct gm_region region = part->wanted;
    region.col_first += part->node->attrs[START];
    gm_part_take(part, 0, region);
    part->small.attrs[START] = 0;
    part->small.attrs[COUNT] = region.col_count;
}

/* Only inputs that have some of the wanted columns take part, each with those. */
void gm_part_concat_cols(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    uint64_t end = w->col_first + w->col_count;
    uint64_t first = 0; /* column of the output where the input begins */
    uint32_t taken = 0;
    for (uint32_t i = 0; i < part->node->input_count; i++) {
        uint64_t cols = gm_tensor_cols(part->inputs[i]);
        uint64_t from = w->col_first > first ? w->col_first - first : 0;
        uint64_t to = end < first + cols ? end - first : cols;
        if (end > first && from < to) {
            struct gm_region region = {w->row_first, w->row_count, from, to - from};
            gm_part_operand(part, i, region, 0, 0)->to = taken;
            if (part->inputs[i]->rank == 1)
                gm_part_shape(part, taken++, 1, &region.col_count);
            else
                gm_part_shape(part, taken++, 2, (uint64_t[]){w->row_count, to - from});
        }
        first += cols;
    }
    part->small.input_count = taken;
}
