#include <stdio.h>

#include "model/adapter.h"
#include "model/families/family.h"

/* In the order of gm_activation_choices. */
const char gm_activation_choices[] = "relu|gelu|gelu_new|gelu_pytorch_tanh|silu";
static const enum gm_op activation_ops[] = {GM_OP_RELU, GM_OP_GELU, GM_OP_GELU_TANH,
                                            GM_OP_GELU_TANH, GM_OP_SILU};

gm_value gm_net_param(const struct gm_net *net, const char *format, ...)
{
    char name[GM_PARAM_NAME_MAX + 1];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(name, sizeof name, format, args);
    va_end(args);
    uint32_t index = gm_model_param_find(net->model, name);
    if (index == UINT32_MAX) {
        gm_builder_fail(net->builder, GM_INTERNAL, "the model has no parameter %s", name);
        return GM_VALUE_NONE;
    }
    return net->params[index];
}

gm_value gm_net_node(const struct gm_net *net, enum gm_op op, uint32_t input_count,
                     const gm_value *inputs, const uint64_t *attrs)
{
    return gm_builder_node(net->builder, op, input_count, inputs, attrs, 0, NULL);
}

gm_value gm_net_add(const struct gm_net *net, gm_value a, gm_value b)
{
    return gm_net_node(net, GM_OP_ADD, 2, (gm_value[]){a, b}, NULL);
}

gm_value gm_net_mul(const struct gm_net *net, gm_value a, gm_value b)
{
    return gm_net_node(net, GM_OP_MUL, 2, (gm_value[]){a, b}, NULL);
}

/* trans_a, trans_b, batched */
static const uint64_t by_rows[3] = {0, 1, 0}, by_columns[3] = {0, 0, 0};

/* NULL: `w` is no parameter. */
static const struct gm_param *param_of(const struct gm_net *net, gm_value w)
{
    for (uint32_t i = 0; i < net->model->param_count; i++) {
        if (net->params[i] == w)
            return &net->model->params[i];
    }
    return NULL;
}

/* y and what the adapter of the layer with this weight adds, if there is one. */
static gm_value adapted(const struct gm_net *net, gm_value x, const struct gm_param *weight,
                        gm_value y)
{
    const uint32_t a = weight != NULL ? gm_adapter_find(net->adapter, weight) : UINT32_MAX;
    if (a == UINT32_MAX)
        return y;
    const uint64_t scale = gm_attr_from_f32(net->adapter->adapter_scale);
    gm_value z =
        gm_net_node(net, GM_OP_MATMUL, 2, (gm_value[]){x, net->adapter_params[a]}, by_rows);
    if (net->adapter->adapter_scale != 1)
        z = gm_net_node(net, GM_OP_SCALE, 1, &z, &scale);
    z = gm_net_node(net, GM_OP_MATMUL, 2, (gm_value[]){z, net->adapter_params[a + 1]}, by_rows);
    return gm_net_add(net, y, z);
}

gm_value gm_net_linear(const struct gm_net *net, gm_value x, gm_value w, bool transposed,
                       gm_value bias)
{
    const struct gm_param *weight = param_of(net, w);
    transposed = transposed || (weight != NULL && weight->transposed);
    gm_value y = gm_net_node(net, GM_OP_MATMUL, bias == GM_VALUE_NONE ? 2 : 3,
                             (gm_value[]){x, w, bias}, transposed ? by_rows : by_columns);
    return net->adapter == NULL ? y : adapted(net, x, weight, y);
}

gm_value gm_net_embedding(const struct gm_net *net, gm_value table, gm_value ids)
{
    return gm_net_node(net, GM_OP_EMBEDDING, 2, (gm_value[]){table, ids}, NULL);
}

gm_value gm_net_layernorm(const struct gm_net *net, gm_value x, gm_value w, gm_value b, double eps)
{
    uint64_t attrs[1] = {gm_attr_from_f32((float)eps)};
    return gm_net_node(net, GM_OP_LAYERNORM, 3, (gm_value[]){x, w, b}, attrs);
}

gm_value gm_net_rmsnorm(const struct gm_net *net, gm_value x, gm_value w, double eps)
{
    uint64_t attrs[1] = {gm_attr_from_f32((float)eps)};
    return gm_net_node(net, GM_OP_RMSNORM, 2, (gm_value[]){x, w}, attrs);
}

gm_value gm_net_cols(const struct gm_net *net, gm_value x, uint64_t start, uint64_t count)
{
    uint64_t attrs[2] = {start, count};
    return gm_net_node(net, GM_OP_SLICE_COLS, 1, &x, attrs);
}

gm_value gm_net_attention(const struct gm_net *net, unsigned layer, gm_value q, gm_value k,
                          gm_value v, uint64_t heads, uint64_t kv_heads, double scale)
{
    const uint64_t factor = gm_attr_from_f32((float)scale);
    if (net->now != NULL)
        net->now[layer] = (struct gm_kept){k, v};
    if (net->past == NULL)
        return gm_net_node(net, GM_OP_ATTENTION, 3, (gm_value[]){q, k, v},
                           (uint64_t[]){heads, kv_heads, 1, factor});
    const struct gm_kept *past = &net->past[layer];
    return gm_net_node(net, GM_OP_ATTENTION_NEXT, 6,
                       (gm_value[]){q, k, v, past->k, past->v, net->positions},
                       (uint64_t[]){heads, kv_heads, factor});
}

gm_value gm_net_activation(const struct gm_net *net, uint32_t activation, gm_value x)
{
    return gm_net_node(net, activation_ops[activation], 1, &x, NULL);
}
