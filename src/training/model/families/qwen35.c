/* Qwen3.5: the decoder with gated attention in some layers and a gated delta network
   (Yang, Kautz and Hatamizadeh, 2024) in the others. */
#include <inttypes.h>
#include <math.h>

#include "training/model/families/decoder.h"

struct qwen35 {
    struct gm_decoder decoder;
    uint64_t linear_conv_kernel_dim, linear_key_head_dim, linear_value_head_dim;
    uint64_t linear_num_key_heads, linear_num_value_heads;
};

static uint64_t key_cols(const struct qwen35 *c)
{
    return c->linear_num_key_heads * c->linear_key_head_dim;
}

static uint64_t value_cols(const struct qwen35 *c)
{
    return c->linear_num_value_heads * c->linear_value_head_dim;
}

/* ---- parameters ---- */

#define NAME "%slayers.%u.linear_attn.%s"

static enum gm_status delta_params_declare(struct gm_model *model, unsigned layer,
                                           struct gm_error *err)
{
    const struct qwen35 *c = model->config;
    const char *prefix = model->family->prefix;
    const uint64_t in = c->decoder.hidden_size, heads = c->linear_num_value_heads;
    const uint64_t channels = (2 * key_cols(c)) + value_cols(c), taps = c->linear_conv_kernel_dim;
    const struct gm_param_init weight = {GM_INIT_NORMAL, c->decoder.initializer_range, true};
    const struct gm_param_init one = {.init = GM_INIT_ONE};
    /* A_log starts between -2.75 and 2.75, so the decay rates range from 1/16 to 16. */
    const struct gm_param_init rates = {GM_INIT_UNIFORM, 2.75, false};
    model->state[0] = gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){1, taps - 1, channels});
    model->state[1] = gm_tensor_desc_make(
        GM_DTYPE_F32, 3, (uint64_t[]){1, heads * c->linear_key_head_dim, c->linear_value_head_dim});
    GM_TRY(
        gm_decoder_linear_add(model, in, channels, false, layer, "linear_attn.in_proj_qkv", err));
    GM_TRY(gm_decoder_linear_add(model, in, value_cols(c), false, layer, "linear_attn.in_proj_z",
                                 err));
    GM_TRY(gm_decoder_linear_add(model, in, heads, false, layer, "linear_attn.in_proj_a", err));
    GM_TRY(gm_decoder_linear_add(model, in, heads, false, layer, "linear_attn.in_proj_b", err));
    GM_TRY(gm_model_param_add(model, weight, channels, 1, taps, 0, err, NAME, prefix, layer,
                              "conv1d.weight"));
    GM_TRY(gm_model_param_add(model, rates, heads, 0, 0, 0, err, NAME, prefix, layer, "A_log"));
    GM_TRY(gm_model_param_add(model, one, heads, 0, 0, 0, err, NAME, prefix, layer, "dt_bias"));
    GM_TRY(gm_model_param_add(model, one, c->linear_value_head_dim, 0, 0, 0, err, NAME, prefix,
                              layer, "norm.weight"));
    return gm_decoder_linear_add(model, value_cols(c), in, false, layer, "linear_attn.out_proj",
                                 err);
}

/* ---- forward ---- */

struct delta {
    const struct gm_net *net;
    const struct qwen35 *c;
    unsigned layer;
    uint64_t batch, seq;
};

static gm_value layer_param_get(const struct delta *d, const char *name)
{
    return gm_net_param(d->net, NAME, d->net->model->family->prefix, d->layer, name);
}

static gm_value linear_apply(const struct delta *d, gm_value x, const char *name)
{
    return gm_decoder_linear(d->net, x, false, d->layer, name);
}

static gm_value unary_op_apply(const struct delta *d, enum gm_op op, gm_value x)
{
    return gm_net_node(d->net, op, 1, &x, NULL);
}

/* Applies an RMS norm to each head of x (B, T, heads * size). */
static gm_value heads_norm(const struct delta *d, gm_value x, uint64_t heads, uint64_t size,
                           gm_value w, double eps)
{
    x = gm_net_reshape(d->net, x, 4, (uint64_t[]){d->batch, d->seq, heads, size});
    return gm_net_reshape(d->net, gm_net_rmsnorm(d->net, x, w, eps), 3,
                          (uint64_t[]){d->batch, d->seq, heads * size});
}

/* Takes the queries or keys from column `start` on, and L2-normalizes each head to length * x /
   sqrt(|x|^2 + 1e-6). */
static gm_value heads_l2_normalize(const struct delta *d, gm_value qkv, uint64_t start,
                                   double length)
{
    const uint64_t size = d->c->linear_key_head_dim;
    const gm_value x = gm_net_cols(d->net, qkv, start, key_cols(d->c));
    const gm_value w = gm_net_fill(d->net, length / sqrt((double)size), 1, &size);
    return heads_norm(d, x, d->c->linear_num_key_heads, size, w, 1e-6 / (double)size);
}

/* Computes the delta rule's gates as logarithms. The first columns hold each head's decay,
   -exp(A_log) softplus(a + dt_bias). The rest hold each head's write strength, log sigmoid(b) =
   -softplus(-b). */
static gm_value delta_log_gates_build(const struct delta *d, gm_value x)
{
    const struct gm_net *net = d->net;
    const gm_value a = linear_apply(d, x, "linear_attn.in_proj_a");
    const gm_value biased =
        gm_net_node(net, GM_OP_ADD_ROW, 2, (gm_value[]){a, layer_param_get(d, "dt_bias")}, NULL);
    const gm_value steps = unary_op_apply(d, GM_OP_SOFTPLUS, biased);
    const gm_value rate =
        gm_net_scale(net, unary_op_apply(d, GM_OP_EXP, layer_param_get(d, "A_log")), -1);
    const gm_value zeros =
        gm_net_fill(d->net, 0, 3, (uint64_t[]){d->batch, d->seq, d->c->linear_num_value_heads});
    const gm_value rates = gm_net_node(net, GM_OP_ADD_ROW, 2, (gm_value[]){zeros, rate}, NULL);
    const gm_value decay = gm_net_mul(net, steps, rates);
    const gm_value b = gm_net_scale(net, linear_apply(d, x, "linear_attn.in_proj_b"), -1);
    const gm_value beta = gm_net_scale(net, unary_op_apply(d, GM_OP_SOFTPLUS, b), -1);
    return gm_net_node(net, GM_OP_CONCAT_COLS, 2, (gm_value[]){decay, beta}, NULL);
}

/* Each statement adds just one node or chain of nodes, because C does not fix the order in which
   arguments are evaluated, and the order of nodes is part of a program's hash. */
static gm_value delta_forward(const struct gm_net *net, gm_value x, unsigned layer)
{
    const struct gm_tensor_desc *desc = gm_builder_desc(net->builder, x);
    if (desc == NULL)
        return GM_VALUE_NONE;
    const struct qwen35 *c = net->model->config;
    const struct delta d = {net, c, layer, desc->dims[0], desc->dims[1]};
    const uint64_t heads[2] = {c->linear_num_value_heads, c->linear_num_key_heads};
    const bool goes_on = net->past != NULL;
    const struct gm_kept past = goes_on ? net->past[layer] : (struct gm_kept){0};
    const gm_value offsets = gm_net_offsets(net, d.batch, d.seq);
    const gm_value mixed = linear_apply(&d, x, "linear_attn.in_proj_qkv");
    const gm_value conv = gm_net_mix(
        net, GM_OP_CAUSAL_CONV, 1, 3 + goes_on,
        (gm_value[]){mixed, layer_param_get(&d, "conv1d.weight"), offsets, past.k}, NULL);
    const gm_value qkv = gm_net_activation(net, c->decoder.hidden_act, conv);
    const gm_value q = heads_l2_normalize(&d, qkv, 0, 1 / sqrt((double)c->linear_key_head_dim));
    const gm_value k = heads_l2_normalize(&d, qkv, key_cols(c), 1);
    const gm_value v = gm_net_cols(net, qkv, 2 * key_cols(c), value_cols(c));
    const gm_value gates = delta_log_gates_build(&d, x);
    const gm_value o = gm_net_mix(net, GM_OP_DELTA_RULE, 4, 5 + goes_on,
                                  (gm_value[]){q, k, v, gates, offsets, past.v}, heads);
    if (net->now != NULL && o != GM_VALUE_NONE)
        /* The second outputs of both nodes are the new state for decoding. */
        net->now[layer] = (struct gm_kept){conv + 1, o + 1};
    const gm_value normal = heads_norm(&d, o, heads[0], c->linear_value_head_dim,
                                       layer_param_get(&d, "norm.weight"), c->decoder.rms_norm_eps);
    const gm_value gate =
        unary_op_apply(&d, GM_OP_SILU, linear_apply(&d, x, "linear_attn.in_proj_z"));
    return linear_apply(&d, gm_net_mul(net, normal, gate), "linear_attn.out_proj");
}

static const struct gm_mixer delta_mixer = {"linear_attention", delta_params_declare,
                                            delta_forward};

/* ---- the config ---- */

#define COUNT(name, min, max) GM_COUNT(name, struct qwen35, false, min, max)

/* clang-format off */
#define TEXT_FIELDS                                                                                \
    GM_DECODER_SHARED_FIELDS, GM_DECODER_HIDDEN_ACT, GM_DECODER_PARTIAL_ROPE,                      \
    GM_DECODER_FLAG(attention_bias), GM_DECODER_NODE(layer_types),                                 \
    GM_DECODER_AS("full_attention_interval", GM_FIELD_U64, full_interval, .min = 1,                \
                  .max = 1 << 24),                                                                 \
    COUNT(linear_conv_kernel_dim, 2, 16), COUNT(linear_key_head_dim, 1, 256),                      \
    COUNT(linear_value_head_dim, 1, 256), COUNT(linear_num_key_heads, 1, 1024),                    \
    COUNT(linear_num_value_heads, 1, 1024), GM_UNUSED("attn_output_gate", "true"),                 \
    GM_UNUSED("output_gate_type", "\"swish\""), GM_UNUSED("mlp_only_layers", "[]"),                \
    GM_IGNORED("mamba_ssm_dtype"), /* the state is always f32 */                                   \
    GM_IGNORED("mtp_num_hidden_layers"), GM_IGNORED("mtp_use_dedicated_embeddings")
/* clang-format on */

static const struct gm_field text_fields[] = {TEXT_FIELDS};
static const struct gm_field moe_fields[] = {
    TEXT_FIELDS,
    GM_DECODER_EXPERTS("num_experts", "num_experts_per_tok"),
    GM_DECODER_EXPERT_SIZE,
    GM_DECODER_COUNT(shared_expert_intermediate_size, 1, 1 << 20),
    GM_UNUSED("norm_topk_prob", "true"),
};

static const struct gm_field outer_fields[] = {
    GM_HF_COMMON_FIELDS,
    GM_DECODER_FLAG(tie_word_embeddings),
    GM_IGNORED("text_config"),
    GM_IGNORED("vision_config"),
    GM_IGNORED("image_token_id"),
    GM_IGNORED("video_token_id"),
    GM_IGNORED("vision_start_token_id"),
    GM_IGNORED("vision_end_token_id"),
    GM_IGNORED("language_model_only"),
    GM_IGNORED("hidden_size"), /* Trainers leave this copy for DeepSpeed. */
};

static void default_if_zero(uint64_t *value, uint64_t absent)
{
    *value = *value != 0 ? *value : absent;
}

static enum gm_status config_finish(const struct gm_json *doc, const char *path,
                                    struct gm_decoder *decoder, struct gm_error *err)
{
    struct qwen35 *c = (struct qwen35 *)decoder;
    char at[GM_JSON_PATH_CHARS];
    default_if_zero(&c->linear_conv_kernel_dim, 4);
    default_if_zero(&c->linear_key_head_dim, 128);
    default_if_zero(&c->linear_value_head_dim, 128);
    default_if_zero(&c->linear_num_key_heads, 16);
    default_if_zero(&c->linear_num_value_heads, 32);
    if (c->linear_num_value_heads % c->linear_num_key_heads == 0)
        return GM_OK;
    return gm_json_fail(doc, gm_json_path(at, path, "linear_num_key_heads"), GM_INVALID, err,
                        "%" PRIu64 " does not divide linear_num_value_heads, %" PRIu64,
                        c->linear_num_key_heads, c->linear_num_value_heads);
}

/* clang-format off */
#define ABSENT                                                                                     \
    .vocab_size = 248320, .intermediate_size = 12288, .num_attention_heads = 16, .head_dim = 256,  \
    .max_position_embeddings = 32768, .full_interval = 4,                                          \
    .rope = {.rope_theta = 1e4, .partial_rotary_factor = 0.25}, .norms_plus_one = true,            \
    .qk_norm = GM_QK_NORM_HEAD, .attention_gate = GM_OP_SIGMOID, .mixer = &delta_mixer
#define QWEN35                                                                                     \
    GM_DECODER_FIELDS(text_fields), .finish = config_finish,                                       \
    .absent = {ABSENT, .hidden_size = 4096, .num_hidden_layers = 32, .num_key_value_heads = 4}
#define MOE                                                                                        \
    GM_DECODER_FIELDS(moe_fields), .finish = config_finish,                                        \
    .absent = {ABSENT, .hidden_size = 2048, .num_hidden_layers = 40, .num_key_value_heads = 2,     \
               .experts = &gm_experts_of_qwen, .num_experts = 256, .num_experts_per_tok = 8,       \
               .moe_intermediate_size = 512, .shared_expert_intermediate_size = 512,               \
               .norm_topk_prob = true}
#define FILES(more)                                                                                \
    .config_bytes = sizeof(struct qwen35), .tower = "model.visual.|visual.|mtp.",                  \
    .linears = GM_DECODER_LINEARS "|in_proj_qkv|in_proj_z|in_proj_a|in_proj_b|out_proj" more
/* clang-format on */

static const struct gm_decoder_kind moe_text = {MOE};
static const struct gm_decoder_kind moe = {MOE, GM_DECODER_OUTER_FIELDS(outer_fields)};
static const struct gm_decoder_kind text = {QWEN35};
static const struct gm_decoder_kind wrapped = {QWEN35, GM_DECODER_OUTER_FIELDS(outer_fields)};

const struct gm_model_family gm_family_qwen3_5_text = {
    GM_DECODER_FAMILY("qwen3_5_text", &text, "model."), FILES("")};
const struct gm_model_family gm_family_qwen3_5 = {
    GM_DECODER_FAMILY("qwen3_5", &wrapped, "model.language_model."), FILES("")};
const struct gm_model_family gm_family_qwen3_5_moe_text = {
    GM_DECODER_FAMILY("qwen3_5_moe_text", &moe_text, "model."), FILES("|shared_expert_gate")};
const struct gm_model_family gm_family_qwen3_5_moe = {
    GM_DECODER_FAMILY("qwen3_5_moe", &moe, "model.language_model."), FILES("|shared_expert_gate")};
