/* The rule of permute. An element of y has four coordinates, (matrix, col, row, inner), whatever
   shape y is stored in. The wanted region is covered with a few boxes of these coordinates, and
   each box is read as a rectangle of some view of x. The work of planning does not grow with the
   sizes. */
#include <assert.h>

#include "base/mem.h"
#include "kernels/num/bits.h"
#include "proof/part/part.h"

enum { MATRIX, COL, ROW, INNER, AXES };
/* A run of elements climbs through the axes and descends again, with a box at each. */
enum { BOXES_MAX = 2 * AXES - 1 };

struct axes {
    uint64_t size[AXES], y_stride[AXES], x_stride[AXES];
};

/* Both ends belong to it. */
struct box {
    uint64_t first[AXES], last[AXES];
};

/* A region of x as a matrix of `cols` columns. */
struct rectangle {
    uint64_t cols;
    struct gm_region region;
};

static struct axes axes_of(const struct gm_part *part)
{
    const uint64_t *attrs = part->node->attrs;
    const uint64_t rows = attrs[GM_PERMUTE_ROWS], cols = attrs[GM_PERMUTE_COLS];
    const uint64_t inner = attrs[GM_PERMUTE_INNER], matrix = rows * cols * inner;
    return (struct axes){.size = {gm_tensor_count(part->outputs) / matrix, cols, rows, inner},
                         .y_stride = {matrix, rows * inner, inner, 1},
                         .x_stride = {matrix, inner, cols * inner, 1}};
}

static uint64_t coordinate(const struct axes *axes, uint32_t axis, uint64_t y_index)
{
    return y_index / axes->y_stride[axis] % axes->size[axis];
}

static uint64_t x_index(const struct axes *axes, const uint64_t at[AXES])
{
    uint64_t index = 0;
    for (uint32_t axis = 0; axis < AXES; axis++)
        index += at[axis] * axes->x_stride[axis];
    return index;
}

/* ---- covering the wanted region ---- */

/* Cuts the longest box off the front of y's elements [*first, end). */
static struct box box_cut(const struct axes *axes, uint64_t *first, uint64_t end)
{
    uint32_t outer = 0;
    while (*first % axes->y_stride[outer] != 0 || end - *first < axes->y_stride[outer])
        outer++;
    const uint64_t stride = axes->y_stride[outer];
    const uint64_t count =
        gm_u64_min((end - *first) / stride, axes->size[outer] - coordinate(axes, outer, *first));
    struct box box;
    for (uint32_t axis = 0; axis < AXES; axis++) {
        box.first[axis] = coordinate(axes, axis, *first);
        box.last[axis] = coordinate(axes, axis, *first + count * stride - 1);
    }
    *first += count * stride;
    return box;
}

/* Narrows the axes that repeat in every row of y to the wanted columns. False: nothing is left. */
static bool box_narrow(const struct gm_part *part, const struct axes *axes, struct box *box)
{
    const uint64_t left = part->wanted.col_first, right = left + part->wanted.col_count - 1;
    for (uint32_t axis = 0; axis < AXES; axis++) {
        const uint64_t period = axes->y_stride[axis] * axes->size[axis];
        if (gm_tensor_cols(part->outputs) % period != 0 || left / period != right / period)
            continue;
        box->first[axis] = gm_u64_max(box->first[axis], coordinate(axes, axis, left));
        box->last[axis] = gm_u64_min(box->last[axis], coordinate(axes, axis, right));
        if (box->first[axis] > box->last[axis])
            return false;
    }
    return true;
}

/* Finds the smallest rectangle around a box. Among equals, one of x's own matrix is a single region
   of the cone, and otherwise each row is one, so the widest view is tried first. */
static struct rectangle rectangle_around(const struct gm_part *part, const struct axes *axes,
                                         const struct box *box)
{
    static const uint32_t views[] = {MATRIX, ROW, COL};
    const uint64_t first = x_index(axes, box->first), last = x_index(axes, box->last);
    struct rectangle best = {0};
    for (size_t i = 0; i < sizeof views / sizeof *views; i++) {
        const uint64_t cols = axes->x_stride[views[i]];
        const struct gm_region region = {first / cols, last / cols - first / cols + 1, first % cols,
                                         last % cols - first % cols + 1};
        const bool is_own = cols == gm_tensor_cols(part->inputs[0]);
        if (i == 0 || gm_region_count(&region) < gm_region_count(&best.region) + is_own)
            best = (struct rectangle){cols, region};
    }
    return best;
}

/* A box goes to a small tensor of its own. It is read in slices along its outermost axis where that
   takes fewer elements, as for one head of several samples, and enough operands are left. */
static void box_take(struct gm_part *part, const struct axes *axes, struct box box)
{
    uint32_t outer = 0;
    while (outer < INNER && box.first[outer] == box.last[outer])
        outer++;
    struct box slice = box;
    slice.last[outer] = slice.first[outer];
    const struct rectangle whole = rectangle_around(part, axes, &box);
    const struct rectangle thin = rectangle_around(part, axes, &slice);
    uint64_t slices = box.last[outer] - box.first[outer] + 1;
    if (part->operand_count + slices + BOXES_MAX > GM_PART_OPERANDS_MAX ||
        slices * gm_region_count(&thin.region) >= gm_region_count(&whole.region)) {
        slice = box;
        slices = 1;
    }
    const uint32_t slot = part->small.input_count++;
    assert(slot < BOXES_MAX);
    for (uint64_t i = 0; i < slices; i++, slice.first[outer]++, slice.last[outer]++) {
        const struct rectangle r = rectangle_around(part, axes, &slice);
        const uint64_t dims[] = {slices * r.region.row_count, r.region.col_count};
        struct gm_part_operand *operand =
            gm_part_operand(part, 0, r.region, i * r.region.row_count, 0);
        operand->to = slot;
        operand->view_cols = r.cols;
        part->shapes[slot] = gm_tensor_desc_make(GM_DTYPE_F32, 2, dims);
    }
}

/* ---- moving the elements ---- */

/* Returns element `index` of x, or NULL if the operand does not have it. */
static const float *element_in(const struct gm_part_operand *operand, void *const *slots,
                               uint64_t index)
{
    const uint64_t row = index / operand->view_cols - operand->region.row_first;
    const uint64_t col = index % operand->view_cols - operand->region.col_first;
    if (row >= operand->region.row_count || col >= operand->region.col_count)
        return NULL;
    const float *small = slots[operand->to];
    return &small[(operand->at_row + row) * operand->region.col_count + col];
}

/* The operands were taken in the order of y, so the search never goes back. */
static void compute(const struct gm_part *part, void *const *slots, void *out)
{
    const struct axes axes = axes_of(part);
    const struct gm_region *w = &part->wanted;
    const struct gm_part_operand *operand = part->operands;
    const uint64_t cols = gm_tensor_cols(part->outputs);
    float *y = out;
    for (uint64_t row = w->row_first; row < w->row_first + w->row_count; row++) {
        for (uint64_t col = w->col_first; col < w->col_first + w->col_count; col++) {
            uint64_t at[AXES];
            for (uint32_t axis = 0; axis < AXES; axis++)
                at[axis] = coordinate(&axes, axis, row * cols + col);
            const float *x;
            while ((x = element_in(operand, slots, x_index(&axes, at))) == NULL) {
                operand++;
                assert(operand < part->operands + part->operand_count);
            }
            *y++ = gm_f32_canonical(*x);
        }
    }
}

void gm_part_permute(struct gm_part *part)
{
    enum { FLOPS_PER_ELEMENT = 64 }; /* Finding one takes ten divisions. */
    const struct axes axes = axes_of(part);
    const struct gm_region *w = &part->wanted;
    const uint64_t cols = gm_tensor_cols(part->outputs);
    uint64_t first = w->row_first * cols + w->col_first;
    const uint64_t end = first + (w->row_count - 1) * cols + w->col_count;
    part->small.input_count = 0;
    while (first < end) {
        struct box box = box_cut(&axes, &first, end);
        if (box_narrow(part, &axes, &box))
            box_take(part, &axes, box);
    }
    part->compute = compute;
    part->flops = FLOPS_PER_ELEMENT * gm_region_count(w);
}
