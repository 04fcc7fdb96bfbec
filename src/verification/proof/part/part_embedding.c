/* Tables by index. Which rows an index names is not known before there is data: of a table that is
   a leaf just those rows are read; of any other all rows are computed, in the wanted columns. */
#include "kernels/num/bits.h"
#include "kernels/num/dot.h"
#include "verification/proof/part/part.h"

enum { TABLE, IDS };

void gm_part_embedding(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    struct gm_region columns =
        gm_part_cols(part->inputs[TABLE]->dims[0], w->col_first, w->col_count);
    gm_part_take(part, TABLE, columns);
    gm_part_take_flat(part, IDS, w->row_first, w->row_count);
    if (part->known[TABLE]) {
        part->shapes[TABLE].dims[0] = w->row_count;
        part->operands[0].entry = (struct gm_part_entry){1, 0, 1};
        part->operands[0].index_slot = IDS;
    }
}

enum { GRAD_IDS, GRAD_DY };

/* The wanted rows of the table, from all samples: those of a row's number add up, each at its
   index. The launches would chain the samples of every id first, at samples squared. */
static void compute_grad(const struct gm_part *part, void *const *slots, void *out)
{
    const struct gm_region *w = &part->wanted;
    const uint32_t *ids = slots[GRAD_IDS];
    const float *dy = slots[GRAD_DY];
    uint64_t samples = gm_tensor_count(part->inputs[GRAD_IDS]);
    float *to = out;
    for (uint64_t row = 0; row < w->row_count; row++) {
        for (uint64_t col = 0; col < w->col_count; col++) {
            struct gm_dot dot;
            gm_dot_begin(&dot);
            for (uint64_t s = 0; s < samples; s++) {
                if (ids[s] == w->row_first + row)
                    gm_dot_add(&dot, s, dy[s * w->col_count + col]);
            }
            *to++ = gm_f32_canonical(gm_dot_end(&dot));
        }
    }
}

void gm_part_embedding_grad(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    uint64_t samples = gm_tensor_count(part->inputs[GRAD_IDS]);
    gm_part_take_flat(part, GRAD_IDS, 0, samples);
    gm_part_take(part, GRAD_DY, gm_part_cols(samples, w->col_first, w->col_count));
    part->compute = compute_grad;
    part->flops = samples * gm_region_count(w);
}

void gm_part_padding(struct gm_part *part)
{
    gm_part_take(part, 0, part->wanted);
    gm_part_take_flat(part, 1, part->wanted.row_first, part->wanted.row_count);
}

/* Rows of indices are short, so they are taken from their beginning. */
void gm_part_unpack(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    gm_part_take(part, 0, gm_part_rows(w->row_first, w->row_count, w->col_first + w->col_count));
    part->at_col = w->col_first;
}

void gm_part_first_keys(struct gm_part *part)
{
    gm_part_unpack(part);
}
