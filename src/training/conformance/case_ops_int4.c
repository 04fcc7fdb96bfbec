/* Generates test cases for pack_int4 and unpack_int4, and for concatenating their packed words. */
#include <string.h>

#include "training/conformance/case_make.h"

#define COUNT(table) (sizeof(table) / sizeof *(table))

enum { BLOCK = GM_INT4_GROUP / 2 };

/* Draws the shape of a vector, a narrow matrix or a wide matrix, and returns its rank. */
static uint32_t shape_draw(struct gm_case *c, uint64_t dims[2])
{
    dims[0] = c->seed % 3 == 0 ? gm_case_dim(c, 700, 70000) : gm_case_dim(c, 20, 130);
    dims[1] = c->seed % 3 == 1 ? gm_case_dim(c, 15, 700) : gm_case_dim(c, 7, 15);
    return c->seed % 3 == 0 ? 1 : 2;
}

/* Draws a block's scale as bf16 bits. One in three is at the edge of the valid range, or outside
   it. */
static uint32_t scale_draw(struct gm_draw *draw)
{
    static const uint16_t EDGES[] = {0,      0x0001, 0x007f, 0x0080, 0x0081, 0x4f7e, 0x4f7f,
                                     0x4f80, 0x7f7f, 0x7f80, 0x7fc0, 0x8000, 0xbf80, 0xffff};
    if (gm_draw_u32(draw) % 3 == 0)
        return EDGES[gm_draw_u32(draw) % COUNT(EDGES)];
    return (uint32_t)gm_draw_range(draw, 0x0080, 0x4f7f);
}

/* Fills a block with values that test rounding: multiples of half the scale, which are either exact
   4-bit values or ties, and their neighbouring floats. The first element sets the block's scale. */
static void rounding_ties_fill(struct gm_draw *draw, float *x, uint64_t count)
{
    const float scale = gm_attr_to_f32((scale_draw(draw) & 0x7fff) % 0x7e00 << 16);
    for (uint64_t i = 0; i < count; i++) {
        const uint64_t halves = i == 0 ? 14 : gm_draw_range(draw, 0, 13);
        uint32_t bits = (uint32_t)gm_attr_from_f32(scale * (0.5f * (float)halves));
        bits += gm_draw_u32(draw) % 3 - (bits != 0);
        bits |= gm_draw_u32(draw) << 31;
        memcpy(&x[i], &bits, sizeof bits);
    }
}

void gm_case_make_pack_int4(struct gm_case *c)
{
    uint64_t dims[2];
    const uint32_t rank = shape_draw(c, dims);
    gm_case_input(c, GM_FILL_NORMAL, 0, rank, dims);
    float *x = c->inputs[0].data;
    const uint64_t count = gm_tensor_count(&c->inputs[0].desc);
    for (uint64_t i = 0; x != NULL && i < count; i += BLOCK) {
        if (gm_draw_u32(&c->draw) % 2 == 0)
            rounding_ties_fill(&c->draw, x + i, count - i < BLOCK ? count - i : BLOCK);
    }
}

void gm_case_make_unpack_int4(struct gm_case *c)
{
    c->dim_count = shape_draw(c, c->dims);
    const struct gm_tensor_desc y = gm_tensor_desc_make(GM_DTYPE_F32, c->dim_count, c->dims);
    const uint64_t start = c->seed % 4 == 0 ? 0 : gm_draw_range(&c->draw, 1, 600);
    const uint64_t end = start + gm_int4_words(gm_tensor_count(&y));
    gm_case_input(c, GM_FILL_SMALL_U32, UINT64_C(1) << 32, DIMS(end + c->seed % 2 * 5));
    gm_case_attr(c, start);
    uint32_t *words = c->inputs[0].data;
    for (uint64_t i = start; words != NULL && i < end; i += GM_INT4_GROUP_WORDS) {
        words[i] = scale_draw(&c->draw);
        words[i] |= scale_draw(&c->draw) << 16;
    }
}

/* Each input's first word has the bits of a NaN, to catch a kernel that treats the words as
   floats. */
void gm_case_make_concat_u32(struct gm_case *c)
{
    const uint64_t count = gm_draw_range(&c->draw, 1, 8);
    for (uint32_t i = 0; i < count; i++) {
        gm_case_input(c, GM_FILL_SMALL_U32, UINT64_C(1) << 32, DIMS(gm_case_dim(c, 300, 9000)));
        if (c->inputs[i].data != NULL)
            *(uint32_t *)c->inputs[i].data |= 0x7f800001;
    }
}
