/* LFM2: the decoder with attention in some layers and a short, gated convolution in the others
   (Liquid AI, 2025). */
#include <inttypes.h>

#include "training/model/families/decoder.h"

struct lfm2 {
    struct gm_decoder decoder;
    uint64_t taps;
    bool conv_bias;
    /* These members are used only while the config is read. */
    uint64_t block_multiple_of;
    double block_ffn_dim_multiplier;
    const json_t *full_attn_idxs;
    bool block_auto_adjust_ff_dim;
};

static const struct gm_decoder_names names = {
    .norms = {"operator_norm", NULL, "ffn_norm", NULL},
    .q_norm = "self_attn.q_layernorm",
    .k_norm = "self_attn.k_layernorm",
    .o_proj = "self_attn.out_proj",
    .gate_proj = "feed_forward.w1",
    .up_proj = "feed_forward.w3",
    .down_proj = "feed_forward.w2",
    .final_norm = "embedding_norm",
};

/* ---- the convolution ---- */

#define NAME "%slayers.%u.conv.conv.%s"

static enum gm_status conv_params_declare(struct gm_model *model, unsigned layer,
                                          struct gm_error *err)
{
    const struct lfm2 *c = model->config;
    const char *prefix = model->family->prefix;
    const uint64_t size = c->decoder.hidden_size;
    const struct gm_param_init weight = {GM_INIT_NORMAL, c->decoder.initializer_range, true};
    const struct gm_param_init zero = {.init = GM_INIT_ZERO};
    /* For decoding, state[0] keeps the convolution's last inputs. state[1] is a single, unused
       zero. */
    model->state[0] = gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){1, c->taps - 1, size});
    model->state[1] = gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){1, 1});
    GM_TRY(gm_decoder_linear_add(model, size, 3 * size, c->conv_bias, layer, "conv.in_proj", err));
    GM_TRY(
        gm_model_param_add(model, weight, size, 1, c->taps, 0, err, NAME, prefix, layer, "weight"));
    if (c->conv_bias)
        GM_TRY(gm_model_param_add(model, zero, size, 0, 0, 0, err, NAME, prefix, layer, "bias"));
    return gm_decoder_linear_add(model, size, size, c->conv_bias, layer, "conv.out_proj", err);
}

static gm_value conv_param(const struct gm_net *net, unsigned layer, const char *part)
{
    return gm_net_param(net, NAME, net->model->family->prefix, layer, part);
}

/* in_proj outputs three parts: a gate applied before the convolution, a gate applied after it, and
   the values. */
static gm_value conv_forward(const struct gm_net *net, gm_value x, unsigned layer)
{
    const struct gm_tensor_desc *desc = gm_builder_desc(net->builder, x);
    if (desc == NULL)
        return GM_VALUE_NONE;
    const struct lfm2 *c = net->model->config;
    const uint64_t batch = desc->dims[0], seq = desc->dims[1], size = c->decoder.hidden_size;
    const bool goes_on = net->past != NULL;
    const gm_value past = goes_on ? net->past[layer].k : GM_VALUE_NONE;
    const gm_value offsets = gm_net_offsets(net, batch, seq);
    const gm_value all = gm_decoder_linear(net, x, c->conv_bias, layer, "conv.in_proj");
    const gm_value gate_before = gm_net_cols(net, all, 0, size);
    const gm_value gated = gm_net_mul(net, gate_before, gm_net_cols(net, all, 2 * size, size));
    gm_value y =
        gm_net_mix(net, GM_OP_CAUSAL_CONV, 1, 3 + goes_on,
                   (gm_value[]){gated, conv_param(net, layer, "weight"), offsets, past}, NULL);
    /* The node's second output, y + 1, is its new state. */
    if (net->now != NULL && y != GM_VALUE_NONE)
        net->now[layer] = (struct gm_kept){y + 1, gm_net_fill(net, 0, 2, (uint64_t[]){batch, 1})};
    if (c->conv_bias)
        y = gm_net_node(net, GM_OP_ADD_ROW, 2, (gm_value[]){y, conv_param(net, layer, "bias")},
                        NULL);
    y = gm_net_mul(net, gm_net_cols(net, all, size, size), y);
    return gm_decoder_linear(net, y, c->conv_bias, layer, "conv.out_proj");
}

static const struct gm_mixer conv_mixer = {"conv", conv_params_declare, conv_forward};

/* ---- the config ---- */

static const struct gm_field fields[] = {
    GM_UNUSED("rms_norm_eps", "null"),
    GM_UNUSED("attention_dropout", "0"),
    GM_DECODER_SHARED_FIELDS,
    GM_FIXED("partial_rotary_factor", "1"),
    GM_DECODER_NODE(layer_types),
    GM_DECODER_AS("norm_eps", GM_FIELD_REAL, rms_norm_eps, .low = 1e-12, .high = 1),
    /* These two override the shared fields, because they are read later. */
    GM_DECODER_AS("block_ff_dim", GM_FIELD_U64, intermediate_size, .min = 1, .max = 1 << 20),
    GM_DECODER_AS("tie_embedding", GM_FIELD_BOOL, tie_word_embeddings, .nullable = false),
    {.name = "conv_L_cache",
     .kind = GM_FIELD_U64,
     .offset = offsetof(struct lfm2, taps),
     .min = 2,
     .max = 16},
    GM_FLAG(conv_bias, struct lfm2),
    GM_FLAG(block_auto_adjust_ff_dim, struct lfm2),
    GM_COUNT(block_multiple_of, struct lfm2, false, 1, 1 << 20),
    GM_REAL(block_ffn_dim_multiplier, struct lfm2, 1e-3, 1e3),
    GM_NODE(full_attn_idxs, struct lfm2),
    /* Published configs also carry these fields from the code that trained the models. */
    GM_UNUSED("block_use_swiglu", "true"),
    GM_UNUSED("use_pos_enc", "true"),
    GM_IGNORED("block_dim"),
    GM_IGNORED("block_norm_eps"),
    GM_IGNORED("block_mlp_init_scale"),
    GM_IGNORED("block_out_init_scale"),
    GM_IGNORED("block_use_xavier_init"),
    GM_IGNORED("conv_dim"),
    GM_IGNORED("conv_dim_out"),
    GM_IGNORED("conv_use_xavier_init"),
    GM_IGNORED("num_heads"),
};

/* Configs without "layer_types" list the layers that have attention. */
static enum gm_status layers_read(const struct gm_json *doc, const char *path,
                                  struct gm_decoder *decoder, struct gm_error *err)
{
    const json_t *list = ((struct lfm2 *)decoder)->full_attn_idxs;
    uint64_t full[GM_MODEL_LAYERS_MAX];
    char at[GM_JSON_PATH_CHARS];
    size_t count;
    ((struct lfm2 *)decoder)->full_attn_idxs = NULL;
    if (decoder->layer_types != NULL || list == NULL)
        return GM_OK;
    GM_TRY(gm_json_read_u64s(doc, list, gm_json_path(at, path, "full_attn_idxs"), 0,
                             GM_MODEL_LAYERS_MAX, 0, GM_MODEL_LAYERS_MAX - 1, full, &count, err));
    for (size_t i = 0; i < decoder->num_hidden_layers; i++)
        decoder->types[i] = GM_LAYER_MIXER;
    while (count > 0)
        decoder->types[full[--count]] = GM_LAYER_FULL;
    return GM_OK;
}

/* Shrinks the configured width, which is that of an ungated MLP. A gated MLP has as many weights at
   two thirds of that width. */
static enum gm_status width_adjust(const struct gm_json *doc, const char *path,
                                   struct gm_decoder *decoder, struct gm_error *err)
{
    const struct lfm2 *c = (struct lfm2 *)decoder;
    char at[GM_JSON_PATH_CHARS];
    if (!c->block_auto_adjust_ff_dim)
        return GM_OK;
    const uint64_t gated = 2 * decoder->intermediate_size / 3, step = c->block_multiple_of;
    const uint64_t width = (uint64_t)(c->block_ffn_dim_multiplier * (double)gated);
    decoder->intermediate_size = (width + step - 1) / step * step;
    if (width > 0 && decoder->intermediate_size <= 1 << 20)
        return GM_OK;
    return gm_json_fail(doc, gm_json_path(at, path, "block_auto_adjust_ff_dim"), GM_INVALID, err,
                        "makes the MLP %" PRIu64 " wide (expected 1 to %d)",
                        decoder->intermediate_size, 1 << 20);
}

static const struct gm_decoder_kind kind = {
    GM_DECODER_FIELDS(fields),
    .layers = layers_read,
    .finish = width_adjust,
    .absent = {.intermediate_size = 12288,
               .num_key_value_heads = 8,
               .rope.rope_theta = 1e6,
               .rms_norm_eps = 1e-5,
               .names = &names,
               .qk_norm = GM_QK_NORM_HEAD,
               .mixer = &conv_mixer,
               .full_interval = 1,
               .has_padding = true,
               .tie_word_embeddings = true},
};

static enum gm_status config_parse(const struct gm_json *doc, bool dropout_off, void *config,
                                   struct gm_error *err)
{
    struct lfm2 *c = config;
    *c = (struct lfm2){.taps = 3,
                       .block_multiple_of = 256,
                       .block_ffn_dim_multiplier = 1,
                       .block_auto_adjust_ff_dim = true};
    return gm_decoder_parse_as(&kind, doc, dropout_off, &c->decoder, err);
}

const struct gm_model_family gm_family_lfm2 = {
    GM_DECODER_MODEL("lfm2", "model."),
    .parse = config_parse,
    .config_bytes = sizeof(struct lfm2),
    .linears = "q_proj|k_proj|v_proj|out_proj|in_proj|w1|w2|w3",
};
