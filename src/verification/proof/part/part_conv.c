/* Convolutions. Of one sample: the channels wanted, and the rows of the image that their windows
   reach. Of several samples: all of their channels. Sides of images stay as they are, since padding
   is told by coordinates. */
#include "verification/proof/part/part_planes.h"

enum { STRIDE_H, STRIDE_W, PAD_H, PAD_W };
enum { CONV, BIAS };

struct span {
    uint64_t first, count;
};

/* Rows of the image (h rows) under the windows of output rows [row, + rows); none: the windows lie
   on padding alone. */
static struct span rows_under(const struct gm_part *part, uint64_t h, uint64_t kh, uint64_t row,
                              uint64_t rows)
{
    const uint64_t *attrs = part->node->attrs;
    uint64_t top = row * attrs[STRIDE_H];
    uint64_t end = (row + rows - 1) * attrs[STRIDE_H] + kh;
    uint64_t first = top > attrs[PAD_H] ? top - attrs[PAD_H] : 0;
    uint64_t last = end > attrs[PAD_H] ? end - attrs[PAD_H] : 0;
    if (last > h)
        last = h;
    return (struct span){first, last > first ? last - first : 0};
}

/* Output rows (of oh_count) whose windows reach image rows [row, + rows). */
static struct span rows_over(const struct gm_part *part, uint64_t oh_count, uint64_t kh,
                             uint64_t row, uint64_t rows)
{
    const uint64_t *attrs = part->node->attrs;
    uint64_t low = row + attrs[PAD_H] + 1;
    uint64_t first = low > kh ? (low - kh + attrs[STRIDE_H] - 1) / attrs[STRIDE_H] : 0;
    uint64_t last = (row + rows - 1 + attrs[PAD_H]) / attrs[STRIDE_H] + 1;
    if (last > oh_count)
        last = oh_count;
    return (struct span){first, last > first ? last - first : 0};
}

void gm_part_conv2d(struct gm_part *part)
{
    const struct gm_tensor_desc *x = part->inputs[0];
    const struct gm_tensor_desc *w = part->inputs[1];
    const uint64_t outputs = w->dims[0];
    struct gm_part_planes wanted = gm_part_planes_of(part);
    struct gm_part_planes p = gm_part_planes_samples(part, wanted);
    uint64_t sample = p.first / outputs;
    uint64_t samples = (p.count + outputs - 1) / outputs;
    struct span o = {p.first % outputs, samples > 1 ? outputs : p.count};
    struct span rows = rows_under(part, x->dims[2], w->dims[2], p.row_first, p.row_count);
    gm_part_shape(part, 0, 4, (uint64_t[]){samples, x->dims[1], x->dims[2], x->dims[3]});
    gm_part_shape(part, 1, 4, (uint64_t[]){o.count, x->dims[1], w->dims[2], w->dims[3]});
    if (rows.count > 0)
        gm_part_planes_take(part, 0, sample * x->dims[1], samples * x->dims[1], rows.first,
                            rows.count);
    uint64_t w_rows = x->dims[1] * w->dims[2]; /* of one output channel */
    gm_part_operand(part, 1, gm_part_rows(o.first * w_rows, o.count * w_rows, w->dims[3]), 0, 0);
    uint64_t items = gm_part_planes_run(part, CONV, p.first);
    part->flops = 2 * items * w_rows * w->dims[3];
    if (part->node->input_count == 3) {
        gm_part_take(part, 2, gm_part_cols(1, o.first, o.count));
        (void)gm_part_planes_run(part, BIAS, p.first);
        part->flops += items;
    }
    part->at_row = part->wanted.row_first - p.first * part->outputs[0].dims[2];
    part->at_col = part->wanted.col_first;
}

void gm_part_conv2d_grad_x(struct gm_part *part)
{
    const struct gm_tensor_desc *w = part->inputs[0];
    const struct gm_tensor_desc *dy = part->inputs[1];
    const uint64_t channels = w->dims[1];
    const uint64_t window = w->dims[2] * w->dims[3];
    struct gm_part_planes p = gm_part_planes_samples(part, gm_part_planes_of(part));
    uint64_t sample = p.first / channels;
    uint64_t samples = (p.count + channels - 1) / channels;
    struct span c = {p.first % channels, samples > 1 ? channels : p.count};
    struct span rows = rows_over(part, dy->dims[2], w->dims[2], p.row_first, p.row_count);
    gm_part_shape(part, 0, 4, (uint64_t[]){w->dims[0], c.count, w->dims[2], w->dims[3]});
    gm_part_shape(part, 1, 4, (uint64_t[]){samples, w->dims[0], dy->dims[2], dy->dims[3]});
    gm_part_planes_take_cols(part, 0, w->dims[0], c.first * window, c.count * window);
    if (rows.count > 0)
        gm_part_planes_take(part, 1, sample * w->dims[0], samples * w->dims[0], rows.first,
                            rows.count);
    part->flops = 2 * w->dims[0] * window * gm_part_planes_run(part, CONV, p.first);
    part->at_row = part->wanted.row_first - p.first * part->outputs[0].dims[2];
    part->at_col = part->wanted.col_first;
}

/* Of one output channel: the input channels wanted. Every sample has its terms in it. */
void gm_part_conv2d_grad_w(struct gm_part *part)
{
    const struct gm_tensor_desc *x = part->inputs[0];
    const struct gm_tensor_desc *dy = part->inputs[1];
    const struct gm_tensor_desc *dw = &part->outputs[0];
    const struct gm_region *want = &part->wanted;
    const uint64_t image = x->dims[2] * x->dims[3];
    const uint64_t result = dy->dims[2] * dy->dims[3];
    const uint64_t kernel_rows = dw->dims[2];
    uint64_t first = want->row_first / kernel_rows; /* kernels: o * C + c */
    uint64_t last = (want->row_first + want->row_count - 1) / kernel_rows;
    struct span o = {first / dw->dims[1], last / dw->dims[1] + 1 - first / dw->dims[1]};
    struct span c = {0, dw->dims[1]};
    if (o.count == 1)
        c = (struct span){first % dw->dims[1], last + 1 - first};
    gm_part_shape(part, 0, 4, (uint64_t[]){x->dims[0], c.count, x->dims[2], x->dims[3]});
    gm_part_shape(part, 1, 4, (uint64_t[]){x->dims[0], o.count, dy->dims[2], dy->dims[3]});
    gm_part_planes_take_cols(part, 0, x->dims[0], c.first * image, c.count * image);
    gm_part_planes_take_cols(part, 1, x->dims[0], o.first * result, o.count * result);
    part->at_row = want->row_first - (o.first * dw->dims[1] + c.first) * kernel_rows;
    part->at_col = want->col_first;
    uint64_t terms = x->dims[0] * result;
    uint64_t segments = (terms + 1023) / 1024;
    uint64_t items = want->row_count * dw->dims[3];
    gm_part_run(part, 0, part->at_row * dw->dims[3], items, 0, segments);
    gm_part_run(part, 1, part->at_row * dw->dims[3], items, 0, 1);
    part->flops = 2 * terms * items;
}
