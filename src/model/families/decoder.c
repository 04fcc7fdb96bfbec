/* The decoder's parameters and forward pass, named and ordered as in transformers. Programs are
   known by their hashes, so an option that is off must add no node and move none. */
#include "model/families/decoder.h"

#include <math.h>
#include <stdio.h>

/* A layer's norms before and after attention, and before and after the MLP. */
static const char *const norm_names[][4] = {
    [GM_NORMS_BEFORE] = {"input_layernorm", NULL, "post_attention_layernorm", NULL},
    [GM_NORMS_AFTER] = {NULL, "post_attention_layernorm", NULL, "post_feedforward_layernorm"},
    [GM_NORMS_AROUND] = {"input_layernorm", "post_attention_layernorm", "pre_feedforward_layernorm",
                         "post_feedforward_layernorm"},
};

/* ---- parameters ---- */

enum gm_status gm_decoder_linear_add(struct gm_model *model, uint64_t in, uint64_t out, bool bias,
                                     unsigned layer, const char *name, struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const char *prefix = model->family->prefix;
    const struct gm_param_init weight = {GM_INIT_NORMAL, c->initializer_range, true};
    const struct gm_param_init zero = {.init = GM_INIT_ZERO};
    GM_TRY(gm_model_param_add(model, weight, out, in, 0, 0, err, "%slayers.%u.%s.weight", prefix,
                              layer, name));
    if (!bias)
        return GM_OK;
    return gm_model_param_add(model, zero, out, 0, 0, 0, err, "%slayers.%u.%s.bias", prefix, layer,
                              name);
}

static struct gm_param_init norm_init(const struct gm_decoder *c)
{
    return (struct gm_param_init){.init = c->norms_plus_one ? GM_INIT_ZERO : GM_INIT_ONE};
}

static enum gm_status norm_add(struct gm_model *model, uint64_t size, unsigned layer,
                               const char *name, struct gm_error *err)
{
    return gm_model_param_add(model, norm_init(model->config), size, 0, 0, 0, err,
                              "%slayers.%u.%s.weight", model->family->prefix, layer, name);
}

static enum gm_status attention_add(struct gm_model *model, unsigned layer, struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const uint64_t in = c->hidden_size, q = c->num_attention_heads * c->head_dim;
    const uint64_t kv = model->kept_cols, gates = c->attention_gate != 0 ? q : 0;
    const bool bias = c->qkv_bias, whole = c->qk_norm == GM_QK_NORM_WHOLE;
    if (c->fused) {
        GM_TRY(
            gm_decoder_linear_add(model, in, q + (2 * kv), bias, layer, "self_attn.qkv_proj", err));
    } else {
        GM_TRY(gm_decoder_linear_add(model, in, q + gates, bias, layer, "self_attn.q_proj", err));
        GM_TRY(gm_decoder_linear_add(model, in, kv, bias, layer, "self_attn.k_proj", err));
        GM_TRY(gm_decoder_linear_add(model, in, kv, bias, layer, "self_attn.v_proj", err));
    }
    if (c->qk_norm != GM_QK_NORM_NONE) {
        GM_TRY(norm_add(model, whole ? q : c->head_dim, layer, "self_attn.q_norm", err));
        GM_TRY(norm_add(model, whole ? kv : c->head_dim, layer, "self_attn.k_norm", err));
    }
    return gm_decoder_linear_add(model, q, in, c->attention_bias, layer, "self_attn.o_proj", err);
}

static enum gm_status layer_add(struct gm_model *model, unsigned layer, struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const uint64_t in = c->hidden_size, inner = c->intermediate_size;
    const bool bias = c->mlp_bias;
    for (int i = 0; i < 4; i++) {
        if (norm_names[c->norms][i] != NULL)
            GM_TRY(norm_add(model, in, layer, norm_names[c->norms][i], err));
    }
    model->stateful[layer] = c->types[layer] == GM_LAYER_MIXER;
    GM_TRY(model->stateful[layer] ? c->mixer->describe(model, layer, err)
                                  : attention_add(model, layer, err));
    if (c->fused) {
        GM_TRY(gm_decoder_linear_add(model, in, 2 * inner, bias, layer, "mlp.gate_up_proj", err));
    } else {
        GM_TRY(gm_decoder_linear_add(model, in, inner, bias, layer, "mlp.gate_proj", err));
        GM_TRY(gm_decoder_linear_add(model, in, inner, bias, layer, "mlp.up_proj", err));
    }
    return gm_decoder_linear_add(model, inner, in, bias, layer, "mlp.down_proj", err);
}

enum gm_status gm_decoder_describe(struct gm_model *model, struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const struct gm_param_init table = {GM_INIT_NORMAL, c->initializer_range, true};
    model->tokens = true;
    model->vocab = (uint32_t)c->vocab_size;
    model->positions = (uint32_t)c->max_position_embeddings;
    model->kept_positions = (uint32_t)gm_rotary_steady_positions(&c->rope, model->positions);
    model->seq_default_max = c->seq_within_window ? (uint32_t)c->sliding_window : 0;
    model->loss = GM_LOSS_CROSS_ENTROPY;
    model->kept_count = (uint32_t)c->num_hidden_layers;
    model->kept_cols = (uint32_t)(c->num_key_value_heads * c->head_dim);
    GM_TRY(gm_model_param_add(model, table, c->vocab_size, c->hidden_size, 0, 0, err, "%s",
                              model->family->table));
    for (unsigned i = 0; i < c->num_hidden_layers; i++)
        GM_TRY(layer_add(model, i, err));
    GM_TRY(gm_model_param_add(model, norm_init(c), c->hidden_size, 0, 0, 0, err, "%snorm.weight",
                              model->family->prefix));
    if (c->tie_word_embeddings)
        return GM_OK;
    return gm_model_param_add(model, table, c->vocab_size, c->hidden_size, 0, 0, err, "%s",
                              gm_model_head_name);
}

/* ---- forward ---- */

/* What the layers of a forward pass share; the arrays are by FULL and SLIDING. */
struct pass {
    const struct gm_net *net;
    const struct gm_decoder *c;
    uint64_t batch, seq;
    struct gm_rotary_tables tables[2];
    gm_value first_keys[2];
};

static gm_value layer_param(const struct gm_net *net, unsigned layer, const char *name,
                            const char *part)
{
    return gm_net_param(net, "%slayers.%u.%s.%s", net->model->family->prefix, layer, name, part);
}

gm_value gm_decoder_linear(const struct gm_net *net, gm_value x, bool bias, unsigned layer,
                           const char *name)
{
    const gm_value b = bias ? layer_param(net, layer, name, "bias") : GM_VALUE_NONE;
    return gm_net_linear(net, x, layer_param(net, layer, name, "weight"), true, b);
}

static gm_value times(const struct pass *p, gm_value x, double multiplier)
{
    return multiplier == 0 ? x : gm_net_scale(p->net, x, multiplier);
}

static gm_value norm_by(const struct pass *p, gm_value x, gm_value w)
{
    const struct gm_tensor_desc *desc = gm_builder_desc(p->net->builder, w);
    if (p->c->norms_plus_one && desc != NULL) {
        const uint64_t one = gm_attr_from_f32(1), size = desc->dims[0];
        w = gm_net_add(p->net, w,
                       gm_builder_node(p->net->builder, GM_OP_FILL, 0, NULL, &one, 1, &size));
    }
    return gm_net_rmsnorm(p->net, x, w, p->c->rms_norm_eps);
}

/* `name` NULL: the family has no such norm. */
static gm_value norm(const struct pass *p, gm_value x, unsigned layer, const char *name)
{
    return name == NULL ? x : norm_by(p, x, layer_param(p->net, layer, name, "weight"));
}

static gm_value heads_split(const struct pass *p, gm_value x, uint64_t heads, uint64_t size)
{
    return gm_net_reshape(p->net, x, 4, (uint64_t[]){p->batch, p->seq, heads, size});
}

static gm_value heads_join(const struct pass *p, gm_value x, uint64_t heads)
{
    return gm_net_reshape(p->net, x, 3, (uint64_t[]){p->batch, p->seq, heads * p->c->head_dim});
}

/* Queries or keys (B, T, heads * D) as attention takes them. */
static gm_value positioned(const struct pass *p, gm_value x, uint64_t heads, unsigned layer,
                           const char *norm_name)
{
    const struct gm_decoder *c = p->c;
    if (c->qk_norm == GM_QK_NORM_HEAD)
        x = heads_join(p, norm(p, heads_split(p, x, heads, c->head_dim), layer, norm_name), heads);
    else if (c->qk_norm == GM_QK_NORM_WHOLE)
        x = norm(p, x, layer, norm_name);
    if (c->no_rope[layer])
        return x;
    return gm_rotary_apply(p->net, &p->tables[c->types[layer]], x, c->head_dim);
}

/* x (B, T, C) -> (B, T, C), without the residual */
static gm_value attention(const struct pass *p, gm_value x, unsigned layer)
{
    const struct gm_net *net = p->net;
    const struct gm_decoder *c = p->c;
    const uint64_t heads = c->num_attention_heads, kv_heads = c->num_key_value_heads;
    const uint64_t size = c->head_dim, q_cols = heads * size, kv_cols = kv_heads * size;
    const gm_value first = gm_decoder_linear(net, x, c->qkv_bias, layer,
                                             c->fused ? "self_attn.qkv_proj" : "self_attn.q_proj");
    gm_value q = c->fused ? gm_net_cols(net, first, 0, q_cols) : first, gate = GM_VALUE_NONE;
    if (c->attention_gate != 0) {
        const gm_value both = heads_split(p, q, heads, 2 * size);
        q = heads_join(p, gm_net_cols(net, both, 0, size), heads);
        gate = heads_join(p, gm_net_cols(net, both, size, size), heads);
    }
    q = positioned(p, q, heads, layer, "self_attn.q_norm");
    gm_value k = c->fused ? gm_net_cols(net, first, q_cols, kv_cols)
                          : gm_decoder_linear(net, x, c->qkv_bias, layer, "self_attn.k_proj");
    k = positioned(p, k, kv_heads, layer, "self_attn.k_norm");
    const gm_value v = c->fused ? gm_net_cols(net, first, q_cols + kv_cols, kv_cols)
                                : gm_decoder_linear(net, x, c->qkv_bias, layer, "self_attn.v_proj");
    const double scale =
        c->attention_multiplier != 0 ? c->attention_multiplier : 1.0 / sqrt((double)size);
    gm_value o = gm_net_attention(net, layer, q, k, v, heads, kv_heads, scale,
                                  p->first_keys[c->types[layer]]);
    if (c->attention_gate != 0)
        o = gm_net_mul(net, o, gm_net_node(net, c->attention_gate, 1, &gate, NULL));
    return gm_decoder_linear(net, o, c->attention_bias, layer, "self_attn.o_proj");
}

/* down(act(gate(x)) * up(x)) */
static gm_value mlp(const struct pass *p, gm_value x, unsigned layer)
{
    const struct gm_net *net = p->net;
    const struct gm_decoder *c = p->c;
    gm_value gate, up;
    if (c->fused) {
        const gm_value both = gm_decoder_linear(net, x, c->mlp_bias, layer, "mlp.gate_up_proj");
        gate = gm_net_cols(net, both, 0, c->intermediate_size);
        up = gm_net_cols(net, both, c->intermediate_size, c->intermediate_size);
    } else {
        gate = gm_decoder_linear(net, x, c->mlp_bias, layer, "mlp.gate_proj");
        up = gm_decoder_linear(net, x, c->mlp_bias, layer, "mlp.up_proj");
    }
    const gm_value inner = gm_net_mul(net, gm_net_activation(net, c->hidden_act, gate), up);
    return gm_decoder_linear(net, inner, c->mlp_bias, layer, "mlp.down_proj");
}

static gm_value layer_forward(const struct pass *p, gm_value x, unsigned layer)
{
    const struct gm_decoder *c = p->c;
    const char *const *names = norm_names[c->norms];
    gm_value y = norm(p, x, layer, names[0]);
    y = c->types[layer] == GM_LAYER_MIXER ? c->mixer->forward(p->net, y, layer)
                                          : attention(p, y, layer);
    x = gm_net_add(p->net, x, times(p, norm(p, y, layer, names[1]), c->residual_multiplier));
    y = mlp(p, norm(p, x, layer, names[2]), layer);
    return gm_net_add(p->net, x, times(p, norm(p, y, layer, names[3]), c->residual_multiplier));
}

static bool has_layers(const struct gm_decoder *c, enum gm_layer_type type)
{
    for (unsigned i = 0; i < c->num_hidden_layers; i++) {
        if (c->types[i] == type)
            return true;
    }
    return false;
}

static void pass_prepare(struct pass *p)
{
    const struct gm_decoder *c = p->c;
    const bool full = has_layers(c, GM_LAYER_FULL), sliding = has_layers(c, GM_LAYER_SLIDING);
    const bool two_ropes = c->sliding_rope.rope_theta != 0;
    if (full || !two_ropes)
        p->tables[GM_LAYER_FULL] = p->tables[GM_LAYER_SLIDING] =
            gm_rotary_tables(p->net, &c->rope, p->batch, p->seq);
    if (sliding && two_ropes)
        p->tables[GM_LAYER_SLIDING] = gm_rotary_tables(p->net, &c->sliding_rope, p->batch, p->seq);
    if (full)
        p->first_keys[GM_LAYER_FULL] = gm_net_first_keys(p->net, p->batch, p->seq, 0);
    if (sliding)
        p->first_keys[GM_LAYER_SLIDING] =
            gm_net_first_keys(p->net, p->batch, p->seq, c->sliding_window);
}

gm_value gm_decoder_forward(const struct gm_net *net, gm_value ids)
{
    const struct gm_decoder *c = net->model->config;
    const struct gm_tensor_desc *desc = gm_builder_desc(net->builder, ids);
    if (desc == NULL)
        return GM_VALUE_NONE;
    struct pass p = {.net = net, .c = c, .batch = desc->dims[0], .seq = desc->dims[1]};
    pass_prepare(&p);
    gm_value x = gm_net_tokens(net, ids, c->has_padding ? &c->padding : NULL); /* (B, T, C) */
    x = times(&p, x, c->embedding_multiplier);
    for (unsigned layer = 0; layer < c->num_hidden_layers; layer++)
        x = layer_forward(&p, x, layer);
    x = norm_by(&p, x, gm_net_param(net, "%snorm.weight", net->model->family->prefix));
    /* The head's input is divided, not the logits: it is smaller, and a memory plan can compute
       logits in bands only if they go straight into the loss. */
    if (c->logits_scaling != 0)
        x = gm_net_scale(net, x, 1 / c->logits_scaling);
    return gm_net_head(net, x); /* (B, T, V) */
}
