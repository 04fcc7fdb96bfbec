#include "vision.h"

#include <stdio.h>
#include <stdlib.h>

#include "foundations/tensors/autodiff.h"

enum { WEIGHTS_MAX = 128 };

struct net {
    struct gm_builder *builder;
    uint32_t weight_count;
    gm_value weights[WEIGHTS_MAX];
};

#define COUNT(...) (uint32_t)(sizeof((uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t))
#define DIMS(...)  COUNT(__VA_ARGS__), ((uint64_t[]){__VA_ARGS__})
#define ATTRS(...) ((uint64_t[]){__VA_ARGS__})
#define NODE(net, op, attrs, ...)                                                                  \
    gm_builder_node((net)->builder, GM_OP_##op, COUNT(__VA_ARGS__), (gm_value[]){__VA_ARGS__},     \
                    attrs, 0, NULL)

static struct gm_tensor_desc desc_of(const struct net *net, gm_value x)
{
    const struct gm_tensor_desc *desc = gm_builder_desc(net->builder, x);
    if (desc == NULL)
        abort();
    return *desc;
}

static gm_value weight_add(struct net *net, uint32_t rank, const uint64_t *dims)
{
    char name[16];
    (void)snprintf(name, sizeof name, "w%u", net->weight_count);
    return net->weights[net->weight_count++] = gm_builder_input(
               net->builder, GM_SOURCE_TENSOR, name, gm_tensor_desc_make(GM_DTYPE_F32, rank, dims));
}

static gm_value view(struct net *net, gm_value x, uint32_t rank, const uint64_t *dims)
{
    return gm_builder_node(net->builder, GM_OP_RESHAPE, 1, &x, NULL, rank, dims);
}

static gm_value constant_tensor_add(struct net *net, float value, uint32_t rank,
                                    const uint64_t *dims)
{
    return gm_builder_node(net->builder, GM_OP_FILL, 0, NULL, ATTRS(gm_attr_from_f32(value)), rank,
                           dims);
}

static gm_value conv(struct net *net, gm_value x, uint64_t channels, uint64_t side, uint64_t stride)
{
    const gm_value w = weight_add(net, DIMS(channels, desc_of(net, x).dims[1], side, side));
    return NODE(net, CONV2D, ATTRS(stride, stride, side / 2, side / 2), x, w);
}

/* Multiplies each channel of x by a weight of its own, and adds a bias. */
static gm_value channel_affine_add(struct net *net, gm_value x)
{
    const struct gm_tensor_desc desc = desc_of(net, x);
    const gm_value zeros = constant_tensor_add(net, 0, desc.rank, desc.dims);
    const gm_value factor = weight_add(net, DIMS(desc.dims[1])),
                   bias = weight_add(net, DIMS(desc.dims[1]));
    const gm_value factors = NODE(net, ADD_CHANNEL, NULL, zeros, factor);
    const gm_value scaled = NODE(net, MUL, NULL, x, factors);
    return NODE(net, ADD_CHANNEL, NULL, scaled, bias);
}

static gm_value relu(struct net *net, gm_value x)
{
    return NODE(net, RELU, NULL, x);
}

static struct gm_program *program_finish(struct net *net)
{
    struct gm_program *program = NULL;
    struct gm_error err = {.text = ""};
    if (gm_builder_finish(net->builder, &program, &err) == GM_OK)
        return program;
    (void)fprintf(stderr, "%s\n", err.text);
    abort();
}

static struct gm_program *gradient_program_finish(struct net *net, gm_value loss)
{
    gm_value gradients[WEIGHTS_MAX];
    gm_builder_output(net->builder, "loss", loss);
    gm_autodiff(net->builder, loss, net->weight_count, net->weights, gradients);
    for (uint32_t i = 0; i < net->weight_count; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "g%u", i);
        gm_builder_output(net->builder, name, gradients[i]);
    }
    return program_finish(net);
}

static gm_value data_input_add(struct net *net, const char *name, enum gm_dtype dtype,
                               uint32_t rank, const uint64_t *dims)
{
    return gm_builder_input(net->builder, GM_SOURCE_DATA, name,
                            gm_tensor_desc_make(dtype, rank, dims));
}

/* ---- UNet ---- */

static gm_value group_norm(struct net *net, gm_value x, uint64_t groups)
{
    const struct gm_tensor_desc desc = desc_of(net, x);
    const uint64_t width = gm_tensor_count(&desc) / desc.dims[0] / groups;
    const gm_value rows = view(net, x, DIMS(desc.dims[0], groups, width));
    const gm_value ones = constant_tensor_add(net, 1, DIMS(width)),
                   zeros = constant_tensor_add(net, 0, DIMS(width));
    const gm_value normed = NODE(net, LAYERNORM, ATTRS(gm_attr_from_f32(1e-5f)), rows, ones, zeros);
    return channel_affine_add(net, view(net, normed, desc.rank, desc.dims));
}

static gm_value double_conv_block(struct net *net, gm_value x, uint64_t channels)
{
    x = relu(net, group_norm(net, conv(net, x, channels, 3, 1), channels));
    return relu(net, group_norm(net, conv(net, x, channels, 3, 1), 4));
}

static gm_value max_pool_2x2(struct net *net, gm_value x)
{
    return NODE(net, MAX_POOL2D, ATTRS(2, 2, 2, 2), x);
}

/* Adds a UNet's upsampling step, which doubles x's height and width and appends `skip`'s
   channels. */
static gm_value upsample_and_concat(struct net *net, gm_value x, gm_value skip)
{
    const struct gm_tensor_desc low = desc_of(net, x), high = desc_of(net, skip);
    const uint64_t batch = low.dims[0], side = high.dims[3];
    const gm_value spread = weight_add(net, DIMS(low.dims[3], side));
    const gm_value wide = NODE(net, MATMUL, ATTRS(0, 0, 0), x, spread);
    const gm_value tall = NODE(net, CONCAT_COLS, NULL, wide, wide);
    const gm_value left = view(net, tall, DIMS(batch, low.dims[1] * side * side));
    const gm_value right = view(net, skip, DIMS(batch, high.dims[1] * side * side));
    return view(net, NODE(net, CONCAT_COLS, NULL, left, right),
                DIMS(batch, low.dims[1] + high.dims[1], side, side));
}

struct gm_program *vision_unet(uint64_t batch, uint64_t side)
{
    struct net own = {.builder = gm_builder_new()}, *net = &own;
    const gm_value images = data_input_add(net, "x", GM_DTYPE_F32, DIMS(batch, 1, side, side));
    const gm_value masks = data_input_add(net, "y", GM_DTYPE_F32, DIMS(batch, 3, side, side));
    const gm_value a = double_conv_block(net, images, 16),
                   b = double_conv_block(net, max_pool_2x2(net, a), 32);
    const gm_value c = double_conv_block(net, max_pool_2x2(net, b), 64),
                   d = double_conv_block(net, upsample_and_concat(net, c, b), 32);
    const gm_value out =
        conv(net, double_conv_block(net, upsample_and_concat(net, d, a), 16), 3, 1, 1);
    return gradient_program_finish(net, NODE(net, MSE, NULL, out, masks));
}

/* ---- ResNet ---- */

static gm_value residual(struct net *net, gm_value x, uint64_t channels, uint64_t stride)
{
    gm_value y = relu(net, channel_affine_add(net, conv(net, x, channels, 3, stride)));
    y = channel_affine_add(net, conv(net, y, channels, 3, 1));
    if (stride > 1)
        x = channel_affine_add(net, conv(net, x, channels, 1, stride));
    return relu(net, NODE(net, ADD, NULL, x, y));
}

struct gm_program *vision_resnet18(uint64_t batch, uint64_t side)
{
    struct net own = {.builder = gm_builder_new()}, *net = &own;
    gm_value x = data_input_add(net, "x", GM_DTYPE_F32, DIMS(batch, 3, side, side));
    const gm_value labels = data_input_add(net, "y", GM_DTYPE_U32, DIMS(batch));
    x = max_pool_2x2(net, relu(net, channel_affine_add(net, conv(net, x, 64, 7, 2))));
    for (uint64_t channels = 64; channels <= 512; channels *= 2)
        x = residual(net, residual(net, x, channels, channels == 64 ? 1 : 2), channels, 1);
    const gm_value planes = view(net, x, DIMS(1, batch * 512, side / 32, side / 32));
    const gm_value pooled = view(net, NODE(net, SUM_CHANNELS, NULL, planes), DIMS(batch, 512));
    const gm_value head = weight_add(net, DIMS(512, 10));
    const gm_value logits = NODE(net, MATMUL, ATTRS(0, 0, 0), pooled, head);
    return gradient_program_finish(net, NODE(net, CROSS_ENTROPY, NULL, logits, labels));
}

struct gm_program *vision_rearranged_sum(uint64_t pixels)
{
    struct net own = {.builder = gm_builder_new()}, *net = &own;
    gm_value x = data_input_add(net, "x", GM_DTYPE_F32, DIMS(pixels / 512, 512 * 64));
    const gm_value dy = data_input_add(net, "dy", GM_DTYPE_F32, DIMS(pixels, 16));
    for (int i = 0; i < 7; i++)
        x = relu(net, x);
    const gm_value rows = view(net, x, DIMS(pixels, 64));
    gm_builder_output(net->builder, "dw", NODE(net, MATMUL, ATTRS(1, 0, 0), rows, dy));
    struct gm_program *program = program_finish(net);
    for (uint32_t n = 0; n + 1 < program->node_count; n++)
        program->nodes[n].commit = 0;
    return program;
}
