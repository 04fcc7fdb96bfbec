/* This file generates the conformance cases of permute and softmax, the two operations that
   hand-written attention needs. */
#include "training/conformance/case_make.h"

/* Merges four axes into three dimensions at a random split, so that the last dimension may hold one
   axis, several, or the whole tensor. */
static void random_shape_make(struct gm_case *c, const uint64_t axes[4], uint64_t dims[3])
{
    const uint64_t cut = gm_draw_range(&c->draw, 0, 3);
    dims[0] = dims[1] = dims[2] = 1;
    for (uint64_t axis = 0; axis < 4; axis++)
        dims[axis >= cut ? 2 : axis > 0] *= axes[axis];
}

/* The values of `inner` cover the GPU kernel for inner == 1, the one for multiples of four, and the
   general kernel. */
void gm_case_make_permute(struct gm_case *c)
{
    static const uint64_t inners[] = {1, 4, 3, 1, 64, 1, 17};
    const uint64_t inner = inners[c->seed % 7], side = inner > 4 ? 17 : 130;
    const uint64_t matrices = gm_draw_range(&c->draw, 1, 3);
    const uint64_t rows = gm_case_dim(c, 9, c->seed % 7 == 3 ? 1025 : side);
    const uint64_t cols = gm_case_dim(c, 9, c->seed % 7 == 5 ? 1025 : side);
    uint64_t dims[3];
    random_shape_make(c, (uint64_t[]){matrices, rows, cols, inner}, dims);
    gm_case_input(c, GM_FILL_NORMAL, 0, 3, dims);
    gm_case_attr(c, rows);
    gm_case_attr(c, cols);
    gm_case_attr(c, inner);
    c->dim_count = 3;
    random_shape_make(c, (uint64_t[]){matrices, cols, rows, inner}, c->dims);
}

/* Every fourth edge case has rows longer than the 8 summation blocks that a GPU work-group adds at
   once. The first two seeds cover the GPU kernels for short rows and for long rows. */
static void softmax_make(struct gm_case *c, bool is_log)
{
    const bool is_long = gm_case_is_edge(c) && c->seed % 4 == 1;
    const uint64_t rows = is_long ? 2 : gm_case_dim(c, 9, 40);
    const uint64_t n = is_long ? 8 * 4096 + 1 + c->seed % 37 : gm_case_dim(c, 70, 5000);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows, n));
    if (c->op == GM_OP_SOFTMAX_GRAD)
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows, n));
    gm_case_attr(c, is_log);
}

void gm_case_make_softmax(struct gm_case *c)
{
    softmax_make(c, false);
}

void gm_case_make_log_softmax(struct gm_case *c)
{
    softmax_make(c, true);
}
