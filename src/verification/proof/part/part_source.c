/* Tensors that come from nothing but their description: an element is a function of its index in
   the whole tensor, so each is computed where it stands. */
#include "kernels/num/bits.h"
#include "kernels/num/random.h"
#include "verification/proof/part/part.h"

/* The wanted region is made as a tensor of its own. */
void gm_part_fill(struct gm_part *part)
{
    part->small.dim_count = 2;
    part->small.dims[0] = part->wanted.row_count;
    part->small.dims[1] = part->wanted.col_count;
}

static uint64_t index_of(const struct gm_part *part, uint64_t row, uint64_t col)
{
    uint64_t cols = gm_tensor_cols(&part->outputs[0]);
    return (part->wanted.row_first + row) * cols + part->wanted.col_first + col;
}

static void compute_iota(const struct gm_part *part, void *const *slots, void *out)
{
    (void)slots;
    uint32_t *y = out;
    for (uint64_t row = 0; row < part->wanted.row_count; row++)
        for (uint64_t col = 0; col < part->wanted.col_count; col++)
            *y++ = (uint32_t)(index_of(part, row, col) % part->node->attrs[0]);
}

void gm_part_iota(struct gm_part *part)
{
    part->compute = compute_iota;
    part->flops = gm_region_count(&part->wanted);
}

typedef struct gm_f32x4 random_block(gm_u64 seed, gm_u64 stream, gm_u64 block, float a, float b);

/* Four elements come from one block; the last block is kept for those that follow. */
static void compute_random(const struct gm_part *part, void *const *slots, void *out,
                           random_block *make)
{
    enum { STREAM, FIRST, SECOND };
    const uint32_t *words = slots[0];
    const uint64_t *attrs = part->node->attrs;
    uint64_t seed = (uint64_t)words[1] << 32 | words[0];
    float first = gm_attr_to_f32(attrs[FIRST]);
    float second = gm_attr_to_f32(attrs[SECOND]);
    float *y = out;
    for (uint64_t row = 0; row < part->wanted.row_count; row++) {
        uint64_t open = UINT64_MAX;
        struct gm_f32x4 block;
        for (uint64_t col = 0; col < part->wanted.col_count; col++) {
            uint64_t i = index_of(part, row, col);
            if (i / 4 != open) {
                open = i / 4;
                block = make(seed, attrs[STREAM], open, first, second);
            }
            *y++ = gm_f32_canonical(block.x[i % 4]);
        }
    }
}

static void compute_uniform(const struct gm_part *part, void *const *slots, void *out)
{
    compute_random(part, slots, out, gm_random_uniform4);
}

static void compute_normal(const struct gm_part *part, void *const *slots, void *out)
{
    compute_random(part, slots, out, gm_random_normal4);
}

static void from_seed(struct gm_part *part, gm_part_compute *compute)
{
    gm_part_take_whole(part, 0);
    part->compute = compute;
    part->flops = 16 * gm_region_count(&part->wanted);
}

void gm_part_random_uniform(struct gm_part *part)
{
    from_seed(part, compute_uniform);
}

void gm_part_random_normal(struct gm_part *part)
{
    from_seed(part, compute_normal);
}
