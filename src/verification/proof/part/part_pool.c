/* Pooling: planes by themselves. Sides of images stay as they are, since the index says where in
   its plane the maximum stands. */
#include "verification/proof/part/part_planes.h"

enum { KERNEL_H, KERNEL_W, STRIDE_H, STRIDE_W };

void gm_part_max_pool2d(struct gm_part *part)
{
    const struct gm_tensor_desc *x = part->inputs[0];
    const uint64_t *attrs = part->node->attrs;
    struct gm_part_planes p = gm_part_planes_of(part);
    uint64_t first = p.row_first * attrs[STRIDE_H];
    uint64_t last = (p.row_first + p.row_count - 1) * attrs[STRIDE_H] + attrs[KERNEL_H];
    gm_part_shape(part, 0, 4, (uint64_t[]){1, p.count, x->dims[2], x->dims[3]});
    gm_part_planes_take(part, 0, p.first, p.count, first, last - first);
    part->flops = gm_part_planes_run(part, 0, p.first) * attrs[KERNEL_H] * attrs[KERNEL_W];
    part->at_row = part->wanted.row_first - p.first * part->outputs[0].dims[2];
    part->at_col = part->wanted.col_first;
}

void gm_part_max_pool2d_grad(struct gm_part *part)
{
    const struct gm_tensor_desc *dy = part->inputs[1];
    const uint64_t *attrs = part->node->attrs;
    struct gm_part_planes p = gm_part_planes_of(part);
    uint64_t first =
        p.row_first < attrs[KERNEL_H] ? 0 : (p.row_first - attrs[KERNEL_H]) / attrs[STRIDE_H] + 1;
    uint64_t last = (p.row_first + p.row_count - 1) / attrs[STRIDE_H] + 1;
    if (last > dy->dims[2])
        last = dy->dims[2];
    for (uint32_t i = 0; i < 2; i++) {
        gm_part_shape(part, i, 4, (uint64_t[]){1, p.count, dy->dims[2], dy->dims[3]});
        if (last > first) /* else no window reaches these rows */
            gm_part_planes_take(part, i, p.first, p.count, first, last - first);
    }
    part->flops = gm_part_planes_run(part, 0, p.first) * attrs[KERNEL_H] * attrs[KERNEL_W];
    part->at_row = part->wanted.row_first - p.first * part->outputs[0].dims[2];
    part->at_col = part->wanted.col_first;
}
