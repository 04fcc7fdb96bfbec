/* Llama as Hugging Face's LlamaForCausalLM: rotary positions (pairs i and i + D/2), RMS norm,
   grouped queries, gated MLP; Linear weights stored (out, in). Mistral, Qwen 2, Qwen 3 and SmolLM3
   have the same layers with small differences, which the config names. */
#include "model/families/llama.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "model/families/family.h"

static enum gm_status linear_add(struct gm_model *model, const struct gm_llama *c, uint64_t in,
                                 uint64_t out, bool bias, uint64_t layer, const char *name,
                                 struct gm_error *err)
{
    const struct gm_param_init weight = {GM_INIT_NORMAL, c->initializer_range, true};
    const struct gm_param_init zero = {.init = GM_INIT_ZERO};
    GM_TRY(gm_model_param_add(model, weight, out, in, 0, 0, err,
                              "model.layers.%" PRIu64 ".%s.weight", layer, name));
    if (!bias)
        return GM_OK;
    return gm_model_param_add(model, zero, out, 0, 0, 0, err, "model.layers.%" PRIu64 ".%s.bias",
                              layer, name);
}

static enum gm_status layer_add(struct gm_model *model, const struct gm_llama *c, uint64_t layer,
                                struct gm_error *err)
{
    const struct gm_param_init one = {.init = GM_INIT_ONE};
    const uint64_t hidden = c->hidden_size, inner = c->intermediate_size;
    const uint64_t q = c->num_attention_heads * c->head_dim;
    const uint64_t kv = c->num_key_value_heads * c->head_dim;
    GM_TRY(gm_model_param_add(model, one, hidden, 0, 0, 0, err,
                              "model.layers.%" PRIu64 ".input_layernorm.weight", layer));
    GM_TRY(gm_model_param_add(model, one, hidden, 0, 0, 0, err,
                              "model.layers.%" PRIu64 ".post_attention_layernorm.weight", layer));
    GM_TRY(linear_add(model, c, hidden, q, c->qkv_bias, layer, "self_attn.q_proj", err));
    GM_TRY(linear_add(model, c, hidden, kv, c->qkv_bias, layer, "self_attn.k_proj", err));
    GM_TRY(linear_add(model, c, hidden, kv, c->qkv_bias, layer, "self_attn.v_proj", err));
    GM_TRY(linear_add(model, c, q, hidden, c->attention_bias, layer, "self_attn.o_proj", err));
    if (c->head_norms) {
        GM_TRY(gm_model_param_add(model, one, c->head_dim, 0, 0, 0, err,
                                  "model.layers.%" PRIu64 ".self_attn.q_norm.weight", layer));
        GM_TRY(gm_model_param_add(model, one, c->head_dim, 0, 0, 0, err,
                                  "model.layers.%" PRIu64 ".self_attn.k_norm.weight", layer));
    }
    GM_TRY(linear_add(model, c, hidden, inner, c->mlp_bias, layer, "mlp.gate_proj", err));
    GM_TRY(linear_add(model, c, hidden, inner, c->mlp_bias, layer, "mlp.up_proj", err));
    return linear_add(model, c, inner, hidden, c->mlp_bias, layer, "mlp.down_proj", err);
}

static enum gm_status llama_describe(struct gm_model *model, struct gm_error *err)
{
    const struct gm_llama *c = model->config;
    const struct gm_param_init table = {GM_INIT_NORMAL, c->initializer_range, true};
    const struct gm_param_init one = {.init = GM_INIT_ONE};
    model->tokens = true;
    model->vocab = (uint32_t)c->vocab_size;
    model->windowed = c->sliding_window > 0 && c->sliding_window < c->max_position_embeddings;
    model->positions = (uint32_t)(model->windowed ? c->sliding_window : c->max_position_embeddings);
    model->loss = GM_LOSS_CROSS_ENTROPY;
    model->kept_count = (uint32_t)c->num_hidden_layers;
    model->kept_cols = (uint32_t)(c->num_key_value_heads * c->head_dim);
    GM_TRY(gm_model_param_add(model, table, c->vocab_size, c->hidden_size, 0, 0, err,
                              "model.embed_tokens.weight"));
    for (uint64_t i = 0; i < c->num_hidden_layers; i++)
        GM_TRY(layer_add(model, c, i, err));
    GM_TRY(gm_model_param_add(model, one, c->hidden_size, 0, 0, 0, err, "model.norm.weight"));
    if (c->tie_word_embeddings)
        return GM_OK;
    return gm_model_param_add(model, table, c->vocab_size, c->hidden_size, 0, 0, err,
                              "lm_head.weight");
}

struct rope_tables {
    gm_value cos, sin; /* (T, D/2) */
};

static gm_value linear(const struct gm_net *g, gm_value x, bool bias, unsigned layer,
                       const char *name)
{
    gm_value b = bias ? gm_net_param(g, "model.layers.%u.%s.bias", layer, name) : GM_VALUE_NONE;
    return gm_net_linear(g, x, gm_net_param(g, "model.layers.%u.%s.weight", layer, name), true, b);
}

static gm_value norm(const struct gm_net *g, const struct gm_llama *c, gm_value x, unsigned layer,
                     const char *name)
{
    return gm_net_rmsnorm(g, x, gm_net_param(g, "model.layers.%u.%s.weight", layer, name),
                          c->rms_norm_eps);
}

/* Queries or keys (B, T, heads * D): projected, and turned by their positions. */
static gm_value turned(const struct gm_net *g, const struct gm_llama *c, gm_value x, unsigned layer,
                       const char *name, const struct rope_tables *tables)
{
    char full[32];
    (void)snprintf(full, sizeof full, "self_attn.%s_proj", name);
    gm_value y = linear(g, x, c->qkv_bias, layer, full);
    const struct gm_tensor_desc *desc = gm_builder_desc(g->builder, y);
    if (c->head_norms && desc != NULL) {
        const struct gm_tensor_desc flat = *desc;
        const uint64_t heads[4] = {flat.dims[0], flat.dims[1], flat.dims[2] / c->head_dim,
                                   c->head_dim};
        (void)snprintf(full, sizeof full, "self_attn.%s_norm", name);
        y = gm_builder_node(g->builder, GM_OP_RESHAPE, 1, &y, NULL, 4, heads);
        y = norm(g, c, y, layer, full);
        y = gm_builder_node(g->builder, GM_OP_RESHAPE, 1, &y, NULL, 3, flat.dims);
    }
    if (c->still[layer])
        return y;
    uint64_t attrs[2] = {c->head_dim, 0};
    return gm_net_node(g, GM_OP_ROPE, 3, (gm_value[]){y, tables->cos, tables->sin}, attrs);
}

/* x (B, T, C) -> (B, T, C), without the residual */
static gm_value attention(const struct gm_net *g, const struct gm_llama *c, gm_value x,
                          unsigned layer, const struct rope_tables *tables)
{
    gm_value q = turned(g, c, x, layer, "q", tables);
    gm_value k = turned(g, c, x, layer, "k", tables);
    gm_value v = linear(g, x, c->qkv_bias, layer, "self_attn.v_proj");
    gm_value o = gm_net_attention(g, layer, q, k, v, c->num_attention_heads, c->num_key_value_heads,
                                  1.0 / sqrt((double)c->head_dim));
    return linear(g, o, c->attention_bias, layer, "self_attn.o_proj");
}

/* down(act(gate(x)) * up(x)) */
static gm_value mlp(const struct gm_net *g, const struct gm_llama *c, gm_value x, unsigned layer)
{
    gm_value gate = linear(g, x, c->mlp_bias, layer, "mlp.gate_proj");
    gm_value up = linear(g, x, c->mlp_bias, layer, "mlp.up_proj");
    gm_value inner = gm_net_mul(g, gm_net_activation(g, c->hidden_act, gate), up);
    return linear(g, inner, c->mlp_bias, layer, "mlp.down_proj");
}

/* For `count` positions from 0 on, or for those that are given. */
static struct rope_tables rope_tables(const struct gm_net *g, const struct gm_llama *c,
                                      uint64_t count)
{
    const struct gm_llama_rope *r = &c->rope;
    const bool scaled = r->type == GM_LLAMA_ROPE_LLAMA3;
    const uint64_t theta = gm_attr_from_f32((float)r->rope_theta);
    gm_value cos;
    if (!scaled && g->positions == GM_VALUE_NONE) {
        cos = gm_net_node(g, GM_OP_ROPE_TABLE, 0, NULL, (uint64_t[]){count, c->head_dim, theta});
    } else {
        const struct gm_llama_rope none = {.factor = 1,
                                           .low_freq_factor = 1,
                                           .high_freq_factor = 2,
                                           .original_max_position_embeddings = 1};
        r = scaled ? r : &none;
        const uint64_t attrs[6] = {c->head_dim,
                                   theta,
                                   gm_attr_from_f32((float)r->factor),
                                   gm_attr_from_f32((float)r->low_freq_factor),
                                   gm_attr_from_f32((float)r->high_freq_factor),
                                   gm_attr_from_f32((float)r->original_max_position_embeddings)};
        gm_value positions = g->positions;
        if (positions == GM_VALUE_NONE)
            positions = gm_builder_node(g->builder, GM_OP_IOTA, 0, NULL, &count, 1, &count);
        cos = gm_net_node(g, GM_OP_ROPE_ANGLES, 1, &positions, attrs);
    }
    return (struct rope_tables){cos, cos == GM_VALUE_NONE ? cos : cos + 1};
}

static gm_value llama_forward(const struct gm_net *g, gm_value ids)
{
    const struct gm_llama *c = g->model->config;
    const struct gm_tensor_desc *desc = gm_builder_desc(g->builder, ids);
    if (desc == NULL)
        return GM_VALUE_NONE;
    const struct rope_tables tables = rope_tables(g, c, desc->dims[1]);
    gm_value x = gm_net_tokens(g, ids, c->has_padding ? &c->padding : NULL); /* (B, T, C) */
    for (unsigned layer = 0; layer < c->num_hidden_layers; layer++) {
        gm_value y = norm(g, c, x, layer, "input_layernorm");
        x = gm_net_add(g, x, attention(g, c, y, layer, &tables));
        y = norm(g, c, x, layer, "post_attention_layernorm");
        x = gm_net_add(g, x, mlp(g, c, y, layer));
    }
    x = gm_net_rmsnorm(g, x, gm_net_param(g, "model.norm.weight"), c->rms_norm_eps);
    return gm_net_head(g, x); /* (B, T, V) */
}

#define LLAMA_FAMILY(name)                                                                         \
    const struct gm_model_family gm_family_##name = {                                              \
        .model_type = #name,                                                                       \
        .config_bytes = sizeof(struct gm_llama),                                                   \
        .parse = gm_llama_parse,                                                                   \
        .describe = llama_describe,                                                                \
        .forward = llama_forward,                                                                  \
        .prefix = "model.",                                                                        \
        .table = "model.embed_tokens.weight",                                                      \
        .buffer_suffixes = ".rotary_emb.inv_freq",                                                 \
        .linears = "q_proj|k_proj|v_proj|o_proj|gate_proj|up_proj|down_proj",                      \
    }

LLAMA_FAMILY(llama);
LLAMA_FAMILY(mistral);
LLAMA_FAMILY(qwen2);
LLAMA_FAMILY(qwen3);
LLAMA_FAMILY(smollm3);
