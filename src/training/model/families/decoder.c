/* The decoder's parameters and forward pass, named and ordered as in transformers. Programs are
   identified by their hashes, so an option that is off must not add or move any node. */
#include "training/model/families/decoder.h"

#include <math.h>

#define LLAMA_NAMES                                                                                \
    .q_norm = "self_attn.q_norm", .k_norm = "self_attn.k_norm", .o_proj = "self_attn.o_proj",      \
    .gate_proj = "mlp.gate_proj", .up_proj = "mlp.up_proj", .down_proj = "mlp.down_proj",          \
    .final_norm = "norm"

const struct gm_decoder_names gm_norms_before = {
    {"input_layernorm", NULL, "post_attention_layernorm", NULL}, LLAMA_NAMES};
const struct gm_decoder_names gm_norms_after = {
    {NULL, "post_attention_layernorm", NULL, "post_feedforward_layernorm"}, LLAMA_NAMES};
const struct gm_decoder_names gm_norms_around = {{"input_layernorm", "post_attention_layernorm",
                                                  "pre_feedforward_layernorm",
                                                  "post_feedforward_layernorm"},
                                                 LLAMA_NAMES};

/* ---- the structure of each layer ---- */

struct heads {
    uint64_t count, kv_count, size;
};

static struct heads layer_head_sizes(const struct gm_decoder *c, unsigned layer)
{
    return c->types[layer] == GM_LAYER_FULL
               ? (struct heads){c->num_attention_heads, c->full_kv_heads, c->full_head_dim}
               : (struct heads){c->num_attention_heads, c->num_key_value_heads, c->head_dim};
}

static bool shares_keys(const struct gm_decoder *c, unsigned layer)
{
    return layer + c->num_kv_shared_layers >= c->num_hidden_layers;
}

unsigned gm_decoder_kv_source_layer(const struct gm_decoder *c, unsigned layer)
{
    for (unsigned i = layer + 1; i-- > 0;) {
        if (!shares_keys(c, i) && c->types[i] == c->types[layer])
            return i;
    }
    return GM_MODEL_LAYERS_MAX;
}

static bool has_v_proj(const struct gm_decoder *c, unsigned layer)
{
    return !c->attention_k_eq_v || c->types[layer] != GM_LAYER_FULL;
}

static bool has_experts(const struct gm_decoder *c, unsigned layer)
{
    return c->experts != NULL && !c->mlp_only[layer];
}

/* The dense MLP that every token passes through, which may be a shared expert. */
struct mlp {
    const char *gate, *up, *down;
    uint64_t inner; /* This hidden size is 0 if the layer has no such MLP. */
};

static struct mlp layer_mlp_layout(const struct gm_decoder *c, unsigned layer)
{
    if (has_experts(c, layer) && !c->experts->beside)
        return (struct mlp){"mlp.shared_expert.gate_proj", "mlp.shared_expert.up_proj",
                            "mlp.shared_expert.down_proj", c->shared_expert_intermediate_size};
    const uint64_t times = c->use_double_wide_mlp && shares_keys(c, layer) ? 2 : 1;
    return (struct mlp){c->names->gate_proj, c->names->up_proj, c->names->down_proj,
                        times * c->intermediate_size};
}

/* When experts run in parallel with the MLP, these norms come after the MLP, before the experts and
   after the experts. */
static const char *const branch_norms[] = {
    "post_feedforward_layernorm_1", "pre_feedforward_layernorm_2", "post_feedforward_layernorm_2"};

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

static struct gm_param_init norm_weight_initializer(const struct gm_decoder *c)
{
    return (struct gm_param_init){.init = c->norms_plus_one ? GM_INIT_ZERO : GM_INIT_ONE};
}

static enum gm_status norm_add(struct gm_model *model, uint64_t size, unsigned layer,
                               const char *name, struct gm_error *err)
{
    return gm_model_param_add(model, norm_weight_initializer(model->config), size, 0, 0, 0, err,
                              "%slayers.%u.%s.weight", model->family->prefix, layer, name);
}

static enum gm_status attention_add(struct gm_model *model, unsigned layer, struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const struct heads h = layer_head_sizes(c, layer);
    const uint64_t in = c->hidden_size, q = h.count * h.size, kv = h.kv_count * h.size;
    const uint64_t gates = c->attention_gate != 0 ? q : 0;
    const bool bias = c->qkv_bias, whole = c->qk_norm == GM_QK_NORM_WHOLE;
    const bool own_keys = !shares_keys(c, layer);
    model->kept_cols[layer] = (uint32_t)kv;
    GM_TRY(gm_decoder_linear_add(model, in, c->fused ? q + (2 * kv) : q + gates, bias, layer,
                                 c->fused ? "self_attn.qkv_proj" : "self_attn.q_proj", err));
    if (!c->fused && own_keys)
        GM_TRY(gm_decoder_linear_add(model, in, kv, bias, layer, "self_attn.k_proj", err));
    if (!c->fused && own_keys && has_v_proj(c, layer))
        GM_TRY(gm_decoder_linear_add(model, in, kv, bias, layer, "self_attn.v_proj", err));
    if (c->qk_norm != GM_QK_NORM_NONE)
        GM_TRY(norm_add(model, whole ? q : h.size, layer, c->names->q_norm, err));
    if (c->qk_norm != GM_QK_NORM_NONE && own_keys)
        GM_TRY(norm_add(model, whole ? kv : h.size, layer, c->names->k_norm, err));
    return gm_decoder_linear_add(model, q, in, c->attention_bias, layer, c->names->o_proj, err);
}

static enum gm_status mlp_add(struct gm_model *model, unsigned layer, struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const struct mlp mlp = layer_mlp_layout(c, layer);
    const uint64_t in = c->hidden_size;
    const bool bias = c->mlp_bias;
    if (has_experts(c, layer)) {
        GM_TRY(gm_decoder_experts_add(model, layer, err));
        for (int i = 0; c->experts->beside && i < 3; i++)
            GM_TRY(norm_add(model, in, layer, branch_norms[i], err));
        if (c->shared_expert_intermediate_size != 0)
            GM_TRY(
                gm_decoder_linear_add(model, in, 1, false, layer, "mlp.shared_expert_gate", err));
    }
    if (mlp.inner == 0)
        return GM_OK;
    if (c->names->gate_up_proj != NULL) {
        GM_TRY(gm_decoder_linear_add(model, in, 2 * mlp.inner, bias, layer, c->names->gate_up_proj,
                                     err));
    } else {
        GM_TRY(gm_decoder_linear_add(model, in, mlp.inner, bias, layer, mlp.gate, err));
        GM_TRY(gm_decoder_linear_add(model, in, mlp.inner, bias, layer, mlp.up, err));
    }
    return gm_decoder_linear_add(model, mlp.inner, in, bias, layer, mlp.down, err);
}

static enum gm_status layer_add(struct gm_model *model, unsigned layer, struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const uint64_t in = c->hidden_size, extra = c->hidden_size_per_layer_input;
    for (int i = 0; i < 4; i++) {
        if (c->names->norms[i] != NULL)
            GM_TRY(norm_add(model, in, layer, c->names->norms[i], err));
    }
    model->stateful[layer] = c->types[layer] == GM_LAYER_MIXER;
    GM_TRY(model->stateful[layer] ? c->mixer->describe(model, layer, err)
                                  : attention_add(model, layer, err));
    if (c->layer_scalar)
        GM_TRY(gm_model_param_add(model, (struct gm_param_init){.init = GM_INIT_ONE}, 1, 0, 0, 0,
                                  err, "%slayers.%u.layer_scalar", model->family->prefix, layer));
    if (extra != 0) {
        GM_TRY(gm_decoder_linear_add(model, in, extra, false, layer, "per_layer_input_gate", err));
        GM_TRY(gm_decoder_linear_add(model, extra, in, false, layer, "per_layer_projection", err));
        GM_TRY(norm_add(model, in, layer, "post_per_layer_input_norm", err));
    }
    return mlp_add(model, layer, err);
}

static enum gm_status layer_inputs_add(struct gm_model *model, struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const struct gm_param_init weight = {GM_INIT_NORMAL, c->initializer_range, true};
    const uint64_t each = c->hidden_size_per_layer_input, all = c->num_hidden_layers * each;
    const char *prefix = model->family->prefix;
    GM_TRY(gm_model_param_add(model, weight, c->vocab_size_per_layer_input, all, 0, 0, err,
                              "%sembed_tokens_per_layer.weight", prefix));
    GM_TRY(gm_model_param_add(model, weight, all, c->hidden_size, 0, 0, err,
                              "%sper_layer_model_projection.weight", prefix));
    return gm_model_param_add(model, norm_weight_initializer(c), each, 0, 0, 0, err,
                              "%sper_layer_projection_norm.weight", prefix);
}

enum gm_status gm_decoder_params_declare(struct gm_model *model, struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const struct gm_param_init table = {GM_INIT_NORMAL, c->initializer_range, true};
    model->tokens = true;
    model->vocab = (uint32_t)c->vocab_size;
    model->positions = (uint32_t)c->max_position_embeddings;
    model->kept_positions = (uint32_t)gm_rotary_cacheable_positions(&c->rope, model->positions);
    model->seq_default_max = c->seq_within_window ? (uint32_t)c->sliding_window : 0;
    model->loss = GM_LOSS_CROSS_ENTROPY;
    model->shared_count = (uint32_t)c->num_kv_shared_layers;
    model->kept_count = (uint32_t)c->num_hidden_layers - model->shared_count;
    if (c->hidden_size_per_layer_input != 0)
        GM_TRY(layer_inputs_add(model, err));
    GM_TRY(gm_model_param_add(model, table, c->vocab_size, c->hidden_size, 0, 0, err, "%s",
                              model->family->table));
    for (unsigned i = 0; i < c->num_hidden_layers; i++)
        GM_TRY(layer_add(model, i, err));
    GM_TRY(gm_model_param_add(model, norm_weight_initializer(c), c->hidden_size, 0, 0, 0, err,
                              "%s%s.weight", model->family->prefix, c->names->final_norm));
    if (c->tie_word_embeddings)
        return GM_OK;
    return gm_model_param_add(model, table, c->vocab_size, c->hidden_size, 0, 0, err, "%s",
                              gm_model_head_name);
}

/* ---- forward ---- */

/* The state that the layers of one forward pass share. The arrays are indexed by GM_LAYER_FULL and
   GM_LAYER_SLIDING. */
struct pass {
    const struct gm_net *net;
    const struct gm_decoder *c;
    uint64_t batch, seq;
    struct gm_rotary_tables tables[2], query_tables[2];
    gm_value first_keys[2];
    /* These are the latest keys and values, which later layers may share. */
    struct gm_kept last[2];
    gm_value layer_inputs; /* (B, T, layers * hidden_size_per_layer_input) */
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

static gm_value scale_unless_default(const struct pass *p, gm_value x, double multiplier)
{
    return multiplier == 0 ? x : gm_net_scale(p->net, x, multiplier);
}

static gm_value norm_with_weight(const struct pass *p, gm_value x, gm_value w)
{
    const struct gm_tensor_desc *desc = gm_builder_desc(p->net->builder, w);
    if (p->c->norms_plus_one && desc != NULL)
        w = gm_net_add(p->net, w, gm_net_fill(p->net, 1, 1, (uint64_t[]){desc->dims[0]}));
    return gm_net_rmsnorm(p->net, x, w, p->c->rms_norm_eps);
}

/* Applies the layer's RMS norm of this name, or nothing if `name` is NULL. */
static gm_value rms_norm_apply(const struct pass *p, gm_value x, unsigned layer, const char *name)
{
    return name == NULL ? x : norm_with_weight(p, x, layer_param(p->net, layer, name, "weight"));
}

static gm_value heads_split(const struct pass *p, gm_value x, uint64_t heads, uint64_t size)
{
    return gm_net_reshape(p->net, x, 4, (uint64_t[]){p->batch, p->seq, heads, size});
}

static gm_value heads_join(const struct pass *p, gm_value x, uint64_t cols)
{
    return gm_net_reshape(p->net, x, 3, (uint64_t[]){p->batch, p->seq, cols});
}

/* Applies an RMS norm to each head of x (B, T, heads * size). */
static gm_value heads_norm(const struct pass *p, gm_value x, uint64_t heads, uint64_t size,
                           gm_value w)
{
    return heads_join(p, norm_with_weight(p, heads_split(p, x, heads, size), w), heads * size);
}

/* Prepares queries or keys (B, T, heads * D) for attention, by applying their norm and RoPE. */
static gm_value qk_norm_and_rope(const struct pass *p, gm_value x, uint64_t heads, unsigned layer,
                                 const char *norm_name, const struct gm_rotary_tables tables[2])
{
    const struct gm_decoder *c = p->c;
    const uint64_t size = layer_head_sizes(c, layer).size;
    if (c->qk_norm == GM_QK_NORM_HEAD)
        x = heads_norm(p, x, heads, size, layer_param(p->net, layer, norm_name, "weight"));
    else if (c->qk_norm == GM_QK_NORM_WHOLE)
        x = rms_norm_apply(p, x, layer, norm_name);
    if (c->no_rope[layer])
        return x;
    return gm_rotary_apply(p->net, &tables[c->types[layer]], x, size);
}

/* Computes a layer's keys and values from x, or takes them from its fused QKV projection. */
static struct gm_kept keys_and_values_make(const struct pass *p, gm_value x, gm_value fused,
                                           unsigned layer)
{
    const struct gm_net *net = p->net;
    const struct gm_decoder *c = p->c;
    const struct heads h = layer_head_sizes(c, layer);
    const uint64_t q_cols = h.count * h.size, cols = h.kv_count * h.size;
    struct gm_kept out;
    out.v = c->fused ? gm_net_cols(net, fused, q_cols, cols)
                     : gm_decoder_linear(net, x, c->qkv_bias, layer, "self_attn.k_proj");
    out.k = qk_norm_and_rope(p, out.v, h.kv_count, layer, c->names->k_norm, p->tables);
    if (has_v_proj(c, layer))
        out.v = c->fused ? gm_net_cols(net, fused, q_cols + cols, cols)
                         : gm_decoder_linear(net, x, c->qkv_bias, layer, "self_attn.v_proj");
    if (c->value_norm)
        out.v = heads_norm(p, out.v, h.kv_count, h.size, gm_net_fill(net, 1, 1, &h.size));
    return out;
}

/* Applies attention to x (B, T, C), and returns (B, T, C) without the residual. */
static gm_value attention_forward(struct pass *p, gm_value x, unsigned layer)
{
    const struct gm_net *net = p->net;
    const struct gm_decoder *c = p->c;
    const struct heads h = layer_head_sizes(c, layer);
    const uint64_t q_cols = h.count * h.size;
    const gm_value first = gm_decoder_linear(net, x, c->qkv_bias, layer,
                                             c->fused ? "self_attn.qkv_proj" : "self_attn.q_proj");
    gm_value q = c->fused ? gm_net_cols(net, first, 0, q_cols) : first, gate = GM_VALUE_NONE;
    if (c->attention_gate != 0) {
        const gm_value both = heads_split(p, q, h.count, 2 * h.size);
        q = heads_join(p, gm_net_cols(net, both, 0, h.size), q_cols);
        gate = heads_join(p, gm_net_cols(net, both, h.size, h.size), q_cols);
    }
    q = qk_norm_and_rope(p, q, h.count, layer, c->names->q_norm, p->query_tables);
    struct gm_kept *keys = &p->last[c->types[layer]];
    if (!shares_keys(c, layer))
        *keys = keys_and_values_make(p, x, first, layer);
    const double scale =
        c->attention_multiplier != 0 ? c->attention_multiplier : 1.0 / sqrt((double)h.size);
    gm_value o = gm_net_attention(net, gm_decoder_kv_source_layer(c, layer), q, keys->k, keys->v,
                                  h.count, h.kv_count, scale, p->first_keys[c->types[layer]],
                                  c->types[layer] == GM_LAYER_SLIDING ? c->sliding_window : 0);
    if (c->attention_gate != 0)
        o = gm_net_mul(net, o, gm_net_node(net, c->attention_gate, 1, &gate, NULL));
    return gm_decoder_linear(net, o, c->attention_bias, layer, c->names->o_proj);
}

/* down(act(gate(x)) * up(x)) */
static gm_value mlp_forward(const struct pass *p, gm_value x, unsigned layer)
{
    const struct gm_net *net = p->net;
    const struct gm_decoder *c = p->c;
    const struct mlp names = layer_mlp_layout(c, layer);
    gm_value gate, up;
    if (c->names->gate_up_proj != NULL) {
        const gm_value both = gm_decoder_linear(net, x, c->mlp_bias, layer, c->names->gate_up_proj);
        gate = gm_net_cols(net, both, 0, names.inner);
        up = gm_net_cols(net, both, names.inner, names.inner);
    } else {
        gate = gm_decoder_linear(net, x, c->mlp_bias, layer, names.gate);
        up = gm_decoder_linear(net, x, c->mlp_bias, layer, names.up);
    }
    const gm_value inner = gm_net_mul(net, gm_net_activation(net, c->hidden_act, gate), up);
    return gm_decoder_linear(net, inner, c->mlp_bias, layer, names.down);
}

/* Applies the layer's MLP, its experts, or both. `normal` is x after the norm that precedes
   them. */
static gm_value feed_forward(const struct pass *p, gm_value x, gm_value normal, unsigned layer)
{
    const struct gm_net *net = p->net;
    if (!has_experts(p->c, layer))
        return mlp_forward(p, normal, layer);
    if (p->c->experts->beside) {
        const gm_value dense =
            rms_norm_apply(p, mlp_forward(p, normal, layer), layer, branch_norms[0]);
        const gm_value y =
            gm_decoder_experts_forward(net, x, rms_norm_apply(p, x, layer, branch_norms[1]), layer);
        return gm_net_add(net, dense, rms_norm_apply(p, y, layer, branch_norms[2]));
    }
    const gm_value y = gm_decoder_experts_forward(net, normal, normal, layer);
    if (p->c->shared_expert_intermediate_size == 0)
        return y;
    gm_value shared[2];
    shared[0] = mlp_forward(p, normal, layer);
    shared[1] = gm_decoder_linear(net, normal, false, layer, "mlp.shared_expert_gate");
    shared[1] = gm_net_node(net, GM_OP_SIGMOID, 1, &shared[1], NULL);
    return gm_net_add(net, y, gm_net_node(net, GM_OP_WEIGHTED_SUM, 2, shared, NULL));
}

/* Computes the extra branch that is gated by the token's per-layer embedding. */
static gm_value layer_input_branch(const struct pass *p, gm_value x, unsigned layer)
{
    const struct gm_net *net = p->net;
    const uint64_t each = p->c->hidden_size_per_layer_input;
    gm_value y = gm_decoder_linear(net, x, false, layer, "per_layer_input_gate");
    y = gm_net_activation(net, p->c->hidden_act, y);
    y = gm_net_mul(net, y, gm_net_cols(net, p->layer_inputs, layer * each, each));
    y = gm_decoder_linear(net, y, false, layer, "per_layer_projection");
    return rms_norm_apply(p, y, layer, "post_per_layer_input_norm");
}

/* Multiplies x by the layer's scalar. That is a buffer and must not be trained, so it goes through
   GM_OP_PADDING, which blocks its gradient. */
static gm_value layer_scalar_multiply(const struct gm_net *net, gm_value x, unsigned layer)
{
    const uint64_t ones[2] = {1, 1};
    gm_value in[2];
    in[0] = gm_net_param(net, "%slayers.%u.layer_scalar", net->model->family->prefix, layer);
    if (net->adapter == NULL && net->now == NULL) {
        in[0] = gm_net_reshape(net, in[0], 2, ones);
        in[1] = gm_builder_node(net->builder, GM_OP_IOTA, 0, NULL, ones, 1, ones);
        in[0] = gm_net_node(net, GM_OP_PADDING, 2, in, (uint64_t[]){0, 0});
        in[0] = gm_net_reshape(net, in[0], 1, ones);
    }
    return gm_net_node(net, GM_OP_SCALE_BY, 2, (gm_value[]){x, in[0]}, NULL);
}

static gm_value layer_forward(struct pass *p, gm_value x, unsigned layer)
{
    const struct gm_decoder *c = p->c;
    const char *const *names = c->names->norms;
    gm_value y = rms_norm_apply(p, x, layer, names[0]);
    y = c->types[layer] == GM_LAYER_MIXER ? c->mixer->forward(p->net, y, layer)
                                          : attention_forward(p, y, layer);
    x = gm_net_add(
        p->net, x,
        scale_unless_default(p, rms_norm_apply(p, y, layer, names[1]), c->residual_multiplier));
    y = feed_forward(p, x, rms_norm_apply(p, x, layer, names[2]), layer);
    x = gm_net_add(
        p->net, x,
        scale_unless_default(p, rms_norm_apply(p, y, layer, names[3]), c->residual_multiplier));
    if (c->hidden_size_per_layer_input != 0)
        x = gm_net_add(p->net, x, layer_input_branch(p, x, layer));
    return c->layer_scalar ? layer_scalar_multiply(p->net, x, layer) : x;
}

/* Computes the per-layer embeddings, as an equal mix of the second embedding table and a projection
   of the embeddings x. */
static gm_value layer_inputs_make(const struct pass *p, gm_value ids, gm_value x)
{
    const struct gm_net *net = p->net;
    const struct gm_decoder *c = p->c;
    const char *prefix = net->model->family->prefix;
    const uint64_t each = c->hidden_size_per_layer_input;
    const bool padded = c->has_padding && (net->model->padding_left_out || net->adapter != NULL);
    gm_value y = gm_net_param(net, "%sper_layer_model_projection.weight", prefix);
    y = gm_net_linear(net, x, y, true, GM_VALUE_NONE);
    y = gm_net_scale(net, y, 1 / sqrt((double)c->hidden_size));
    y = heads_norm(p, y, c->num_hidden_layers, each,
                   gm_net_param(net, "%sper_layer_projection_norm.weight", prefix));
    gm_value rows = gm_net_param(net, "%sembed_tokens_per_layer.weight", prefix);
    rows = gm_net_rows(net, rows, ids, padded ? &c->padding : NULL);
    rows = gm_net_scale(net, rows, sqrt((double)each));
    return gm_net_scale(net, gm_net_add(net, y, rows), sqrt(0.5));
}

static bool has_layers(const struct gm_decoder *c, enum gm_layer_type type)
{
    for (unsigned i = 0; i < c->num_hidden_layers; i++) {
        if (c->types[i] == type)
            return true;
    }
    return false;
}

static void rope_and_masks_prepare(struct pass *p)
{
    const struct gm_decoder *c = p->c;
    const bool full = has_layers(c, GM_LAYER_FULL), sliding = has_layers(c, GM_LAYER_SLIDING);
    const bool two_ropes = c->sliding_rope.rope_theta != 0;
    if (full || !two_ropes)
        p->tables[GM_LAYER_FULL] = p->tables[GM_LAYER_SLIDING] =
            gm_rotary_tables(p->net, &c->rope, p->batch, p->seq);
    if (sliding && two_ropes)
        p->tables[GM_LAYER_SLIDING] = gm_rotary_tables(p->net, &c->sliding_rope, p->batch, p->seq);
    p->query_tables[GM_LAYER_FULL] =
        gm_rotary_query_tables(p->net, &c->rope, &p->tables[GM_LAYER_FULL], p->batch, p->seq);
    p->query_tables[GM_LAYER_SLIDING] =
        two_ropes ? p->tables[GM_LAYER_SLIDING] : p->query_tables[GM_LAYER_FULL];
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
    rope_and_masks_prepare(&p);
    gm_value x = gm_net_tokens(net, ids, c->has_padding ? &c->padding : NULL); /* (B, T, C) */
    x = scale_unless_default(&p, x, c->embedding_multiplier);
    if (c->hidden_size_per_layer_input != 0)
        p.layer_inputs = layer_inputs_make(&p, ids, x);
    for (unsigned layer = 0; layer < c->num_hidden_layers; layer++)
        x = layer_forward(&p, x, layer);
    x = gm_net_head_rows(net, x);
    x = norm_with_weight(
        &p, x, gm_net_param(net, "%s%s.weight", net->model->family->prefix, c->names->final_norm));
    /* Scale the head's input instead of the logits. It is smaller, and the memory planner can
       compute the logits in chunks only if they go straight into the loss. */
    if (c->logits_scaling != 0)
        x = gm_net_scale(net, x, 1 / c->logits_scaling);
    if (c->final_logit_softcapping == 0)
        return gm_net_head(net, x); /* (B, T, V) */
    x = gm_net_head(net, gm_net_scale(net, x, 1 / c->final_logit_softcapping));
    return gm_net_scale(net, gm_net_node(net, GM_OP_TANH, 1, &x, NULL), c->final_logit_softcapping);
}
