#include "foundations/tensors/ops/node_window.h"

#include "foundations/base/mem.h"
#include "kernels/num/int8.h"

bool gm_op_convolves(enum gm_op op)
{
    return op == GM_OP_CONV || op == GM_OP_CONV_GRAD_X || op == GM_OP_CONV_GRAD_W;
}

struct gm_window gm_node_window(const struct gm_node *node, const struct gm_tensor_desc *first,
                                const struct gm_tensor_desc *second,
                                const struct gm_tensor_desc *output)
{
    const bool back = node->op == GM_OP_CONV_GRAD_X || node->op == GM_OP_MAX_POOL_GRAD;
    const bool of_weights = node->op == GM_OP_CONV_GRAD_W, convolves = gm_op_convolves(node->op);
    const uint64_t *x = (back ? output : first)->dims, *attrs = node->attrs;
    const uint64_t *y = (back ? first : of_weights ? second : output)->dims;
    const uint64_t *kernel =
        convolves ? (of_weights ? output : second)->dims + 2 : attrs + GM_WINDOW_KERNEL;
    return (struct gm_window){.h = (uint32_t)x[1],
                              .w = (uint32_t)x[2],
                              .c = (uint32_t)x[3],
                              .oh = (uint32_t)y[1],
                              .ow = (uint32_t)y[2],
                              .o = (uint32_t)y[3],
                              .kh = (uint32_t)kernel[0],
                              .kw = (uint32_t)kernel[1],
                              .stride_h = (uint32_t)attrs[GM_WINDOW_STRIDES],
                              .stride_w = (uint32_t)attrs[GM_WINDOW_STRIDES + 1],
                              .pad_h = (uint32_t)attrs[GM_WINDOW_PADS],
                              .pad_w = (uint32_t)attrs[GM_WINDOW_PADS + 1],
                              .dilation_h = convolves ? (uint32_t)attrs[GM_WINDOW_DILATIONS] : 1,
                              .dilation_w =
                                  convolves ? (uint32_t)attrs[GM_WINDOW_DILATIONS + 1] : 1,
                              .groups = (uint32_t)(convolves ? attrs[GM_WINDOW_GROUPS] : x[3])};
}

static struct gm_window window_of(const struct gm_node *node, const struct gm_tensor_desc *values)
{
    return gm_node_window(node, &values[node->inputs[0]], &values[node->inputs[1]],
                          &values[node->output_first]);
}

bool gm_node_is_depthwise(const struct gm_node *node, const struct gm_tensor_desc *values)
{
    if (!gm_op_convolves(node->op))
        return false;
    const struct gm_window s = window_of(node, values);
    return s.groups > 1 && s.groups == s.c;
}

bool gm_node_window_fits_int8(const struct gm_node *node, const struct gm_tensor_desc *values)
{
    const struct gm_window s = window_of(node, values);
    const double blocks =
        (double)s.kh * s.kw * (double)gm_u64_divide_up(gm_u64_max(s.c, s.o), GM_INT8_BLOCK);
    const double pixels = (double)values[node->inputs[0]].dims[0] *
                          (double)gm_u64_max((uint64_t)s.h * s.w, (uint64_t)s.oh * s.ow);
    return blocks <= GM_DOT_SEGMENT && pixels * blocks <= 0x1p30;
}
