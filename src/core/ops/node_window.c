#include "core/ops/node_window.h"

static bool is_convolution(enum gm_op op)
{
    return op == GM_OP_CONV || op == GM_OP_CONV_GRAD_X || op == GM_OP_CONV_GRAD_W;
}

struct gm_window gm_node_window(const struct gm_node *node, const struct gm_tensor_desc *first,
                                const struct gm_tensor_desc *second,
                                const struct gm_tensor_desc *output)
{
    const bool back = node->op == GM_OP_CONV_GRAD_X || node->op == GM_OP_MAX_POOL_GRAD;
    const bool of_weights = node->op == GM_OP_CONV_GRAD_W, convolves = is_convolution(node->op);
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

bool gm_node_is_depthwise(const struct gm_node *node, const struct gm_tensor_desc *values)
{
    if (!is_convolution(node->op))
        return false;
    const struct gm_window s = gm_node_window(
        node, &values[node->inputs[0]], &values[node->inputs[1]], &values[node->output_first]);
    return s.groups > 1 && s.groups == s.c;
}
