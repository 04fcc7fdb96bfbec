/* This file tells an audit which part of the input x a region of permute's output y depends on. An
   element of y has four coordinates, (matrix, col, row, inner), whatever shape y is stored in. The
   region is covered with a few boxes in these coordinates, and each box is read as a rectangle of
   some 2-D view of x. The work of planning does not grow with the tensor's size. */
#include <assert.h>

#include "foundations/base/mem.h"
#include "kernels/num/bits.h"
#include "verification/proof/part/part.h"

enum { MATRIX, COL, ROW, INNER, AXES };
/* A contiguous range of elements splits into at most one box for the outermost axis, and two for
   each other axis: one at the range's start and one at its end. */
enum { BOXES_MAX = 2 * AXES - 1 };

struct axes {
    uint64_t size[AXES], y_stride[AXES], x_stride[AXES];
};

/* A box is a range of coordinates on each axis, with `first` and `last` both included. */
struct box {
    uint64_t first[AXES], last[AXES];
};

/* A rectangle is a region of the input x, viewed as a matrix with `cols` columns. */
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

/* Returns the largest box at the start of y's elements [*first, end), and moves *first past it. */
static struct box next_box_split_off(const struct axes *axes, uint64_t *first, uint64_t end)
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

/* Shrinks the box to the wanted columns of y, along the axes whose coordinates repeat in every row.
   Returns false if the box becomes empty. */
static bool box_clip_to_wanted_columns(const struct gm_part *part, const struct axes *axes,
                                       struct box *box)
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

/* Returns the smallest rectangle that contains the box, among three 2-D views of x. Ties go to x's
   own shape, in which the audit tracks a rectangle as one region. In other views each row is a
   region, so the widest view is tried first. */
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

/* Adds the operands that copy a box of x into a small tensor of its own. The box is read in slices
   along its outermost axis if that reads fewer elements, as for one attention head of several
   samples, and if enough operand slots are left. */
static void box_operands_add(struct gm_part *part, const struct axes *axes, struct box box)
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

/* Copies each wanted element of y from the operand that holds it. The operands were added in y's
   order, so the search for that operand only moves forwards. */
static void permuted_region_compute(const struct gm_part *part, void *const *slots, void *out)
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
    enum { FLOPS_PER_ELEMENT = 64 }; /* Locating an element in x takes ten divisions. */
    const struct axes axes = axes_of(part);
    const struct gm_region *w = &part->wanted;
    const uint64_t cols = gm_tensor_cols(part->outputs);
    uint64_t first = w->row_first * cols + w->col_first;
    const uint64_t end = first + (w->row_count - 1) * cols + w->col_count;
    part->small.input_count = 0;
    while (first < end) {
        struct box box = next_box_split_off(&axes, &first, end);
        if (box_clip_to_wanted_columns(part, &axes, &box))
            box_operands_add(part, &axes, box);
    }
    part->compute = permuted_region_compute;
    part->flops = FLOPS_PER_ELEMENT * gm_region_count(w);
}
