#include <stdio.h>

#include "training/model/adapter.h"
#include "training/model/families/family.h"

/* In the order of gm_activation_choices. */
const char gm_activation_choices[] = "relu|gelu|gelu_new|gelu_pytorch_tanh|silu";
static const enum gm_op activation_ops[] = {GM_OP_RELU, GM_OP_GELU, GM_OP_GELU_TANH,
                                            GM_OP_GELU_TANH, GM_OP_SILU};

/* The adapter's copy of the parameter, or NONE. */
static gm_value copy_of(const struct gm_net *net, const struct gm_param *param)
{
    const uint32_t at =
        net->adapter != NULL ? gm_adapter_find_copy(net->adapter, param) : UINT32_MAX;
    return at == UINT32_MAX ? GM_VALUE_NONE : net->adapter_params[at];
}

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
    const gm_value copy = copy_of(net, &net->model->params[index]);
    return copy != GM_VALUE_NONE ? copy : net->params[index];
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

gm_value gm_net_scale(const struct gm_net *net, gm_value x, double factor)
{
    const uint64_t attr = gm_attr_from_f32((float)factor);
    return factor == 1 ? x : gm_net_node(net, GM_OP_SCALE, 1, &x, &attr);
}

gm_value gm_net_fill(const struct gm_net *net, double value, uint32_t rank, const uint64_t *dims)
{
    const uint64_t attr = gm_attr_from_f32((float)value);
    return gm_builder_node(net->builder, GM_OP_FILL, 0, NULL, &attr, rank, dims);
}

gm_value gm_net_reshape(const struct gm_net *net, gm_value x, uint32_t rank, const uint64_t *dims)
{
    return gm_builder_node(net->builder, GM_OP_RESHAPE, 1, &x, NULL, rank, dims);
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

static gm_value scaled(const struct gm_net *net, gm_value z)
{
    return gm_net_scale(net, z, (double)net->adapter->adapter_scale);
}

/* y and what the adapter of the layer with this weight adds, if there is one. A head that shares
   the pair of the embeddings has their transposes, and B first. */
static gm_value adapted(const struct gm_net *net, gm_value x, const struct gm_param *weight,
                        gm_value y)
{
    const uint32_t a = weight != NULL ? gm_adapter_find(net->adapter, weight) : UINT32_MAX;
    if (a == UINT32_MAX)
        return y;
    const bool shared = gm_adapter_is_table(net->model, weight);
    const uint64_t *by = shared ? by_columns : by_rows;
    const gm_value *pair = net->adapter_params + a;
    gm_value z = scaled(net, gm_net_node(net, GM_OP_MATMUL, 2, (gm_value[]){x, pair[shared]}, by));
    z = gm_net_node(net, GM_OP_MATMUL, 2, (gm_value[]){z, pair[!shared]}, by);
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

/* No operation transposes, but a product with the identity does. Element k of the identity is 1
   where n + 1 divides k, so it is looked up in the table 1, 0, ..., 0. */
static gm_value transpose(const struct gm_net *net, gm_value a, uint64_t n)
{
    struct gm_builder *builder = net->builder;
    const uint64_t one = gm_attr_from_f32(1), zero = gm_attr_from_f32(0), period = n + 1;
    gm_value parts[2];
    parts[0] = gm_builder_node(builder, GM_OP_FILL, 0, NULL, &one, 2, (uint64_t[]){1, 1});
    parts[1] = gm_builder_node(builder, GM_OP_FILL, 0, NULL, &zero, 2, (uint64_t[]){1, n});
    gm_value table = gm_net_node(net, GM_OP_CONCAT_COLS, 2, parts, NULL);
    table = gm_builder_node(builder, GM_OP_RESHAPE, 1, &table, NULL, 2, (uint64_t[]){period, 1});
    const gm_value ids =
        gm_builder_node(builder, GM_OP_IOTA, 0, NULL, &period, 1, (uint64_t[]){n * n});
    gm_value identity = gm_net_embedding(net, table, ids);
    identity = gm_builder_node(builder, GM_OP_RESHAPE, 1, &identity, NULL, 2, (uint64_t[]){n, n});
    return gm_net_node(net, GM_OP_MATMUL, 2, (gm_value[]){a, identity}, (uint64_t[]){1, 0, 0});
}

gm_value gm_net_rows(const struct gm_net *net, gm_value table, gm_value ids,
                     const uint32_t *padding)
{
    const gm_value x = gm_net_embedding(net, table, ids);
    if (padding == NULL)
        return x;
    return gm_net_node(net, GM_OP_PADDING, 2, (gm_value[]){x, ids}, (uint64_t[]){*padding, 0});
}

gm_value gm_net_tokens(const struct gm_net *net, gm_value ids, const uint32_t *padding)
{
    const gm_value table = gm_net_param(net, "%s", net->model->family->table);
    const struct gm_param *weight = param_of(net, table); /* NULL: it is an adapter's copy */
    const bool left_out = weight == NULL || net->model->padding_left_out;
    const gm_value x = gm_net_rows(net, table, ids, left_out ? padding : NULL);
    const uint32_t a =
        net->adapter != NULL && weight != NULL ? gm_adapter_find(net->adapter, weight) : UINT32_MAX;
    if (a == UINT32_MAX)
        return x;
    gm_value z = transpose(net, net->adapter_params[a], net->adapter->params[a].desc.dims[0]);
    z = scaled(net, gm_net_rows(net, z, ids, padding));
    z = gm_net_node(net, GM_OP_MATMUL, 2, (gm_value[]){z, net->adapter_params[a + 1]}, by_rows);
    return gm_net_add(net, x, z);
}

/* The rows of x that `indices` names. The gradient adds up equal indices in a fixed order. */
static gm_value gather(const struct gm_net *net, gm_value x, gm_value indices)
{
    const struct gm_tensor_desc *desc = gm_builder_desc(net->builder, x);
    if (desc == NULL)
        return GM_VALUE_NONE;
    const uint64_t dims[2] = {gm_tensor_rows(desc), gm_tensor_cols(desc)};
    return gm_net_embedding(net, gm_net_reshape(net, x, 2, dims), indices);
}

gm_value gm_net_head_rows(const struct gm_net *net, gm_value x)
{
    return net->head_positions == GM_VALUE_NONE ? x : gather(net, x, net->head_positions);
}

gm_value gm_net_head(const struct gm_net *net, gm_value x)
{
    const struct gm_model *model = net->model;
    if (!model->tied || net->adapter == NULL || net->adapter->adapter_tied) {
        const char *name = model->tied ? model->family->table : gm_model_head_name;
        return gm_net_linear(net, x, gm_net_param(net, "%s", name), true, GM_VALUE_NONE);
    }
    /* The head does not see what the adapter has for the embeddings. */
    gm_value w = copy_of(net, &model->head);
    if (w == GM_VALUE_NONE)
        w = net->params[gm_model_param_find(model, model->family->table)];
    return adapted(net, x, &model->head,
                   gm_net_node(net, GM_OP_MATMUL, 2, (gm_value[]){x, w}, by_rows));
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

gm_value gm_net_mix(const struct gm_net *net, enum gm_op op, uint32_t token_inputs,
                    uint32_t input_count, const gm_value *inputs, const uint64_t *attrs)
{
    gm_value spread[GM_OP_INPUTS_MAX];
    if (net->rows == NULL)
        return gm_net_node(net, op, input_count, inputs, attrs);
    for (uint32_t i = 0; i < input_count; i++)
        spread[i] = i < token_inputs ? gather(net, inputs[i], net->rows->tokens) : inputs[i];
    return gather(net, gm_net_node(net, op, input_count, spread, attrs), net->rows->origins);
}

gm_value gm_net_offsets(const struct gm_net *net, uint64_t batch, uint64_t seq)
{
    const uint64_t dims[2] = {batch, seq};
    if (net->positions != GM_VALUE_NONE)
        return gm_net_reshape(net, net->positions, 2, dims);
    if (net->rows != NULL)
        return net->rows->offsets;
    if (net->offsets != GM_VALUE_NONE)
        return net->offsets;
    return gm_builder_node(net->builder, GM_OP_IOTA, 0, NULL, &seq, 2, dims);
}

/* Rows of keys that the layers with attention keep. */
static uint64_t past_room(const struct gm_net *net)
{
    for (uint32_t i = 0; i < net->model->kept_count; i++) {
        const struct gm_tensor_desc *desc = gm_builder_desc(net->builder, net->past[i].k);
        if (!net->model->stateful[i] && desc != NULL)
            return desc->dims[1];
    }
    return 0;
}

uint64_t gm_net_length(const struct gm_net *net, uint64_t seq)
{
    if (net->cache != NULL)
        return net->cache->keys;
    return seq + (net->past != NULL ? past_room(net) : 0);
}

gm_value gm_net_first_keys(const struct gm_net *net, uint64_t batch, uint64_t seq, uint64_t window)
{
    if (net->cache != NULL)
        return GM_VALUE_NONE;
    const uint64_t keys = gm_net_length(net, seq);
    gm_value offsets = net->rows != NULL ? net->rows->reaches : net->offsets;
    window = keys > window ? window : 0;
    if (offsets == GM_VALUE_NONE && window == 0)
        return GM_VALUE_NONE;
    if (offsets == GM_VALUE_NONE)
        offsets =
            gm_builder_node(net->builder, GM_OP_IOTA, 0, NULL, &keys, 2, (uint64_t[]){batch, keys});
    return gm_net_node(net, GM_OP_FIRST_KEYS, 1, &offsets, &window);
}

/* Layers that share keys and values share their cache, which the first of them writes. */
static gm_value cache_of(const struct gm_net *net, unsigned layer, gm_value k, gm_value v)
{
    static const uint64_t none[GM_OP_ATTRS_MAX];
    const struct gm_cache *cache = net->cache;
    const uint64_t dims[2] = {cache->rows,
                              (uint64_t)net->model->kept_cols[layer] * (cache->halves ? 1 : 2)};
    if (net->now[layer].k == GM_VALUE_NONE)
        net->now[layer].k =
            gm_builder_planned(net->builder, GM_OP_CACHE_WRITE, 3, (gm_value[]){k, v, cache->spans},
                               none, gm_tensor_desc_make(GM_DTYPE_U32, 2, dims));
    return net->now[layer].k;
}

static gm_value attention_cached(const struct gm_net *net, gm_value q, gm_value cache,
                                 const uint64_t attrs[static GM_OP_ATTRS_MAX])
{
    const struct gm_tensor_desc *desc = gm_builder_desc(net->builder, q);
    return desc == NULL
               ? GM_VALUE_NONE
               : gm_builder_planned(net->builder, GM_OP_ATTENTION_CACHED, 3,
                                    (gm_value[]){q, cache, net->cache->spans}, attrs, *desc);
}

gm_value gm_net_attention(const struct gm_net *net, unsigned layer, gm_value q, gm_value k,
                          gm_value v, uint64_t heads, uint64_t kv_heads, double scale,
                          gm_value first, uint64_t window)
{
    const uint64_t factor = gm_attr_from_f32((float)scale);
    if (net->cache != NULL)
        return attention_cached(
            net, q, cache_of(net, layer, k, v),
            (uint64_t[GM_OP_ATTRS_MAX]){heads, kv_heads, factor, window, net->cache->keys});
    if (net->now != NULL)
        net->now[layer] = (struct gm_kept){k, v};
    if (net->past == NULL)
        return gm_net_mix(net, GM_OP_ATTENTION, 3, first == GM_VALUE_NONE ? 3 : 4,
                          (gm_value[]){q, k, v, first}, (uint64_t[]){heads, kv_heads, 1, factor});
    const struct gm_kept *past = &net->past[layer];
    return gm_net_node(net, GM_OP_ATTENTION_NEXT, first == GM_VALUE_NONE ? 6 : 7,
                       (gm_value[]){q, k, v, past->k, past->v, net->positions, first},
                       (uint64_t[]){heads, kv_heads, factor});
}

gm_value gm_net_activation(const struct gm_net *net, uint32_t activation, gm_value x)
{
    return gm_net_node(net, activation_ops[activation], 1, &x, NULL);
}
