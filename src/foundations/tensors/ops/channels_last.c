/* Convolution and max pooling of images (N, H, W, C). The weights are (O, C / groups, KH, KW), as
   PyTorch stores them. */
#include <inttypes.h>

#include "foundations/tensors/ops/node_window.h"
#include "foundations/tensors/ops/window.h"

static enum gm_status want_image(const struct gm_op_desc *desc, const struct gm_op_call *call,
                                 const struct gm_tensor_desc *image, struct gm_error *err)
{
    bool fits = image->rank == 4;
    for (uint32_t i = 1; fits && i < 4; i++)
        fits = image->dims[i] <= GM_WINDOW_SIDE_MAX;
    for (uint32_t i = 0; i < desc->attr_count; i++)
        GM_TRY(gm_rule_want_attr(desc, call, i, call->attrs[i] > 0 || i / 2 == GM_WINDOW_PADS / 2,
                                 err, "at least 1"));
    return fits ? GM_OK
                : gm_error_set(err, GM_INVALID,
                               "%s: expected tensors of 4 dimensions, with sides of at most 2^24",
                               desc->name);
}

static struct gm_tensor_desc dims_of(const struct gm_op_call *call)
{
    return gm_tensor_desc_make(GM_DTYPE_F32, call->dim_count, call->dims);
}

/* ---- convolution ---- */

/* Checks that x and w suit each other, and gives the shape of their convolution. */
static enum gm_status result_infer(const struct gm_op_desc *desc, const struct gm_op_call *call,
                                   const struct gm_tensor_desc *x, const struct gm_tensor_desc *w,
                                   struct gm_tensor_desc *y, struct gm_error *err)
{
    const uint64_t *attrs = call->attrs, groups = attrs[GM_WINDOW_GROUPS];
    GM_TRY(gm_rule_want_f32(desc, call, err));
    GM_TRY(want_image(desc, call, x, err));
    GM_TRY(want_image(desc, call, w, err));
    GM_TRY(gm_rule_want_attr(desc, call, GM_WINDOW_GROUPS,
                             w->dims[1] * groups == x->dims[3] && w->dims[0] % groups == 0, err,
                             "x's channels over those of the weights, and a divisor of y's"));
    *y = gm_tensor_desc_make(GM_DTYPE_F32, 4, (uint64_t[]){x->dims[0], 0, 0, w->dims[0]});
    for (int i = 0; i < 2; i++)
        y->dims[1 + i] = gm_window_count(x->dims[1 + i],
                                         (w->dims[2 + i] - 1) * attrs[GM_WINDOW_DILATIONS + i] + 1,
                                         attrs[GM_WINDOW_STRIDES + i], attrs[GM_WINDOW_PADS + i]);
    GM_TRY(gm_rule_want(desc, call, 1, y->dims[1] > 0 && y->dims[2] > 0, err,
                        "a kernel no larger than the padded image"));
    return want_image(desc, call, y, err);
}

static enum gm_status conv_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                 struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_conv;
    GM_TRY(result_infer(desc, call, &call->inputs[0], &call->inputs[1], outputs, err));
    return call->input_count == 3
               ? gm_rule_want_vector(desc, call, 2, GM_DTYPE_F32, outputs->dims[3], err)
               : GM_OK;
}

static enum gm_status grad_x_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                   struct gm_error *err)
{
    struct gm_tensor_desc y;
    *outputs = dims_of(call);
    GM_TRY(result_infer(&gm_op_desc_conv_grad_x, call, outputs, &call->inputs[1], &y, err));
    return gm_rule_want_desc(&gm_op_desc_conv_grad_x, call, 0, &y, err);
}

static enum gm_status grad_w_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                   struct gm_error *err)
{
    struct gm_tensor_desc y;
    *outputs = dims_of(call);
    GM_TRY(result_infer(&gm_op_desc_conv_grad_w, call, &call->inputs[0], outputs, &y, err));
    return gm_rule_want_desc(&gm_op_desc_conv_grad_w, call, 1, &y, err);
}

/* The three operations make the same products, and padding counts as if it were data. */
static uint64_t products_flops(const struct gm_tensor_desc *y, const struct gm_tensor_desc *w)
{
    return gm_rule_cost(2, gm_tensor_count(y), w->dims[1], w->dims[2] * w->dims[3]);
}

static uint64_t conv_flops(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    return products_flops(outputs, &call->inputs[1]);
}

static uint64_t grad_x_flops(const struct gm_op_call *call, const struct gm_tensor_desc *)
{
    return products_flops(&call->inputs[0], &call->inputs[1]);
}

static uint64_t grad_w_flops(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    return products_flops(&call->inputs[1], outputs);
}

/* Sets the gradient of an input, if it is wanted, to `op` of a and b with the node's attributes. */
static void gradient_add(struct gm_grad *grad, uint32_t input, enum gm_op op, gm_value a,
                         gm_value b)
{
    if (!grad->wanted[input] || gm_builder_status(grad->builder) != GM_OK)
        return;
    const struct gm_tensor_desc like = gm_rule_input_desc(grad, input);
    grad->input_gradients[input] =
        gm_builder_node(grad->builder, op, 2, (gm_value[]){a, b}, grad->node->attrs,
                        gm_op_find(op)->has_dims ? like.rank : 0, like.dims);
}

static enum gm_status conv_differentiate(struct gm_grad *grad, struct gm_error *)
{
    const gm_value *in = grad->node->inputs, dy = grad->output_gradients[0];
    gradient_add(grad, 0, GM_OP_CONV_GRAD_X, dy, in[1]);
    gradient_add(grad, 1, GM_OP_CONV_GRAD_W, in[0], dy);
    if (grad->wanted[2])
        grad->input_gradients[2] = gm_rule_node1(grad, GM_OP_SUM_ROWS, dy, NULL);
    return GM_OK;
}

/* In a forward pass, this operation is a transposed convolution. */
static enum gm_status grad_x_differentiate(struct gm_grad *grad, struct gm_error *)
{
    const gm_value *in = grad->node->inputs, dx = grad->output_gradients[0];
    gradient_add(grad, 0, GM_OP_CONV, dx, in[1]);
    gradient_add(grad, 1, GM_OP_CONV_GRAD_W, dx, in[0]);
    return GM_OK;
}

/* ---- pooling ---- */

/* The last window may reach beyond the padding, but every window must hold a pixel. */
static enum gm_status want_pooled(const struct gm_op_desc *desc, const struct gm_op_call *call,
                                  const struct gm_tensor_desc *x, const struct gm_tensor_desc *y,
                                  struct gm_error *err)
{
    GM_TRY(want_image(desc, call, x, err));
    GM_TRY(want_image(desc, call, y, err));
    bool fits = x->dims[0] == y->dims[0] && x->dims[3] == y->dims[3];
    for (int i = 0; i < 2; i++) {
        const uint64_t pad = call->attrs[GM_WINDOW_PADS + i];
        fits = fits && pad < call->attrs[GM_WINDOW_KERNEL + i] &&
               (y->dims[1 + i] - 1) * call->attrs[GM_WINDOW_STRIDES + i] < x->dims[1 + i] + pad;
    }
    return gm_rule_want(desc, call, 0, fits, err,
                        "the result's samples and channels, and a pixel under every window");
}

static enum gm_status pool_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                 struct gm_error *err)
{
    outputs[0] = outputs[1] = dims_of(call);
    outputs[1].dtype = GM_DTYPE_U32;
    GM_TRY(gm_rule_want_f32(&gm_op_desc_max_pool, call, err));
    return want_pooled(&gm_op_desc_max_pool, call, call->inputs, outputs, err);
}

static enum gm_status pool_grad_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                      struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_max_pool_grad;
    struct gm_tensor_desc dy = call->inputs[0];
    dy.dtype = GM_DTYPE_F32;
    *outputs = dims_of(call);
    GM_TRY(gm_rule_want_dtype(desc, call, 0, GM_DTYPE_U32, err));
    GM_TRY(gm_rule_want_desc(desc, call, 1, &dy, err));
    return want_pooled(desc, call, outputs, &dy, err);
}

static uint64_t pool_flops(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    return gm_rule_cost(gm_tensor_count(outputs), call->attrs[GM_WINDOW_KERNEL],
                        call->attrs[GM_WINDOW_KERNEL + 1], 1);
}

static enum gm_status pool_differentiate(struct gm_grad *grad, struct gm_error *)
{
    gradient_add(grad, 0, GM_OP_MAX_POOL_GRAD, gm_rule_output(grad, 1), grad->output_gradients[0]);
    return GM_OK;
}

/* clang-format off */
#define PAIR(name) {name "_h", GM_ATTR_U64, GM_WINDOW_STRIDE_MAX - 1},                             \
                   {name "_w", GM_ATTR_U64, GM_WINDOW_STRIDE_MAX - 1}
#define CONVOLUTION .output_count = 1, .heavy = true, .attr_count = 7,                             \
    .attrs = {PAIR("stride"), PAIR("pad"), PAIR("dilation"),                                       \
              {"groups", GM_ATTR_U64, GM_WINDOW_SIDE_MAX}}
#define POOLING .has_dims = true, .flops = pool_flops, .attr_count = 6,                            \
    .attrs = {PAIR("stride"), PAIR("pad"), PAIR("kernel")}
/* clang-format on */

const struct gm_op_desc gm_op_desc_conv = {
    .op = GM_OP_CONV,
    .name = "conv",
    .input_count_min = 2,
    .input_count_max = 3,
    .inputs = {"x", "w", "bias"},
    CONVOLUTION,
    .infer = conv_infer,
    .flops = conv_flops,
    .grad = conv_differentiate,
};

const struct gm_op_desc gm_op_desc_conv_grad_x = {
    .op = GM_OP_CONV_GRAD_X,
    .name = "conv_grad_x",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"dy", "w"},
    CONVOLUTION,
    .has_dims = true,
    .infer = grad_x_infer,
    .flops = grad_x_flops,
    .grad = grad_x_differentiate,
};

const struct gm_op_desc gm_op_desc_conv_grad_w = {
    .op = GM_OP_CONV_GRAD_W,
    .name = "conv_grad_w",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"x", "dy"},
    CONVOLUTION,
    .has_dims = true,
    .infer = grad_w_infer,
    .flops = grad_w_flops,
};

const struct gm_op_desc gm_op_desc_max_pool = {
    .op = GM_OP_MAX_POOL,
    .name = "max_pool",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 2,
    POOLING,
    .infer = pool_infer,
    .grad = pool_differentiate,
};

const struct gm_op_desc gm_op_desc_max_pool_grad = {
    .op = GM_OP_MAX_POOL_GRAD,
    .name = "max_pool_grad",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"tap", "dy"},
    .output_count = 1,
    POOLING,
    .infer = pool_grad_infer,
};
