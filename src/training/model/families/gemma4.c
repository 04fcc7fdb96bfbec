/* Reads Gemma 4's configs. The 12B model has its own model types ("unified"), without per-layer
   embeddings or experts. */
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "training/model/families/decoder.h"

struct gemma4 {
    struct gm_decoder decoder;
    /* These members are used only while the config is read. */
    uint64_t global_head_dim, num_global_key_value_heads;
    bool enable_moe_block;
    const json_t *per_layer_config;
};

static const struct gm_experts experts = {"router.proj.weight", "experts.gate_up_proj",
                                          "experts.down_proj", .beside = true};

/* clang-format off */
#define TEXT_FIELDS                                                                                \
    GM_NODE(per_layer_config, struct gemma4), GM_DECODER_SHARED_FIELDS,                            \
    GM_DECODER_COUNT(sliding_window, 1, 1 << 24), GM_DECODER_NODE(layer_types),                    \
    GM_DECODER_FLAG(attention_bias), GM_DECODER_FLAG(attention_k_eq_v),                            \
    GM_DECODER_FLAG(use_double_wide_mlp),                                                          \
    GM_DECODER_COUNT(num_kv_shared_layers, 0, GM_MODEL_LAYERS_MAX),                                \
    GM_COUNT(global_head_dim, struct gemma4, false, 2, 4096),                                      \
    GM_COUNT_OR_NULL(num_global_key_value_heads, struct gemma4, 1, 1024),                          \
    GM_DECODER_AS("hidden_activation", GM_FIELD_CHOICE, hidden_act,                                \
                  .choices = gm_activation_choices),                                               \
    GM_DECODER_AS("final_logit_softcapping", GM_FIELD_REAL, final_logit_softcapping,               \
                  .nullable = true, .low = 1e-6, .high = 1e6),                                     \
    /* This is only for images, and does not affect text. */                                       \
    {.name = "use_bidirectional_attention", .kind = GM_FIELD_FIXED, .nullable = true,              \
     .expected = "\"vision\""},                                                                    \
    GM_UNUSED("expert_intermediate_size", "null")
/* clang-format on */

static const struct gm_field text_fields[] = {
    TEXT_FIELDS,
    GM_COUNT_OR_NULL(hidden_size_per_layer_input, struct gm_decoder, 0, 4096),
    GM_DECODER_COUNT(vocab_size_per_layer_input, 0, 1 << 24),
    GM_FLAG(enable_moe_block, struct gemma4),
    GM_DECODER_EXPERTS("num_experts", "top_k_experts"),
    GM_DECODER_EXPERT_SIZE,
};

static const struct gm_field unified_fields[] = {
    TEXT_FIELDS,
    GM_UNUSED("hidden_size_per_layer_input", "0"),
    GM_UNUSED("enable_moe_block", "false"),
    GM_IGNORED("vocab_size_per_layer_input"),
    GM_IGNORED("num_experts"),
    GM_IGNORED("top_k_experts"),
    GM_IGNORED("moe_intermediate_size"),
};

static const struct gm_field outer_fields[] = {
    GM_HF_COMMON_FIELDS,
    GM_DECODER_FLAG(tie_word_embeddings),
    GM_IGNORED("text_config"),
    GM_IGNORED("vision_config"),
    GM_IGNORED("audio_config"),
    GM_IGNORED("boi_token_id"),
    GM_IGNORED("eoi_token_id"),
    GM_IGNORED("boa_token_id"),
    GM_IGNORED("eoa_token_id"),
    GM_IGNORED("eoa_token_index"),
    GM_IGNORED("image_token_id"),
    GM_IGNORED("video_token_id"),
    GM_IGNORED("audio_token_id"),
    GM_IGNORED("vision_soft_tokens_per_image"),
    GM_IGNORED("initializer_range"),
    GM_IGNORED("hidden_size"), /* Trainers leave this copy for DeepSpeed. */
};

/* Reads "per_layer_config", in which newer files list how each full-attention layer differs from
   the sliding ones. */
static enum gm_status overrides_read(const struct gm_json *doc, const char *path,
                                     const json_t *overrides, struct gm_decoder *c,
                                     struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_DECODER_AS("head_dim", GM_FIELD_U64, full_head_dim, .min = 2, .max = 4096),
        GM_DECODER_AS("num_key_value_heads", GM_FIELD_U64, full_kv_heads, .min = 1, .max = 1024),
    };
    const json_t *first = NULL, *each;
    const char *key;
    size_t full = 0;
    bool alike = json_is_object(overrides);
    for (size_t i = 0; i < c->num_hidden_layers; i++)
        full += c->types[i] == GM_LAYER_FULL;
    json_object_foreach((json_t *)overrides, key, each)
    {
        char *end;
        const uint64_t layer = strtoull(key, &end, 10);
        first = first != NULL ? first : each;
        alike = alike && *end == '\0' && layer < c->num_hidden_layers &&
                c->types[layer] == GM_LAYER_FULL && json_equal(first, each);
    }
    if (!alike || (first != NULL && json_object_size(overrides) != full))
        return gm_json_fail(doc, path, GM_UNSUPPORTED, err,
                            "expected the same settings for every full layer, and for no other");
    struct gm_json strict = *doc;
    /* Unknown fields are errors here, because transformers would apply them. */
    strict.lenient = false;
    return first == NULL ? GM_OK : gm_json_read(&strict, first, path, fields, 2, c, err);
}

static enum gm_status full_heads_read(const struct gm_json *doc, const char *path, struct gemma4 *g,
                                      struct gm_error *err)
{
    struct gm_decoder *c = &g->decoder;
    char at[GM_JSON_PATH_CHARS];
    if (g->per_layer_config != NULL) {
        GM_TRY(overrides_read(doc, gm_json_path(at, path, "per_layer_config"), g->per_layer_config,
                              c, err));
    } else {
        c->full_head_dim = g->global_head_dim != 0 ? g->global_head_dim : 512;
        if (c->attention_k_eq_v && g->num_global_key_value_heads != 0)
            c->full_kv_heads = g->num_global_key_value_heads;
    }
    g->per_layer_config = NULL;
    if (c->full_head_dim % 2 == 0 && c->num_attention_heads % c->full_kv_heads == 0)
        return GM_OK;
    return gm_json_fail(doc, path, GM_INVALID, err,
                        "full layers have %" PRIu64 " key heads of %" PRIu64
                        ", expected a divisor of num_attention_heads and an even size",
                        c->full_kv_heads, c->full_head_dim);
}

static enum gm_status layers_read(const struct gm_json *doc, const char *path, struct gm_decoder *c,
                                  struct gm_error *err)
{
    struct gemma4 *g = (struct gemma4 *)c;
    char at[GM_JSON_PATH_CHARS];
    c->types[c->num_hidden_layers - 1] = GM_LAYER_FULL;
    c->embedding_multiplier = sqrt((double)c->hidden_size);
    c->experts = g->enable_moe_block ? &experts : NULL;
    for (unsigned i = 0; i < c->num_hidden_layers; i++) {
        if (gm_decoder_kv_source_layer(c, i) == GM_MODEL_LAYERS_MAX)
            return gm_json_fail(doc, gm_json_path(at, path, "num_kv_shared_layers"), GM_INVALID,
                                err, "leaves layer %u no earlier layer of its type to share", i);
    }
    if (c->hidden_size_per_layer_input != 0 && c->vocab_size_per_layer_input < c->vocab_size)
        return gm_json_fail(doc, gm_json_path(at, path, "vocab_size_per_layer_input"), GM_INVALID,
                            err, "%" PRIu64 " is less than vocab_size, %" PRIu64,
                            c->vocab_size_per_layer_input, c->vocab_size);
    return full_heads_read(doc, path, g, err);
}

/* clang-format off */
#define ABSENT                                                                                     \
    .vocab_size = 262144, .hidden_size = 2304, .intermediate_size = 9216, .num_hidden_layers = 30, \
    .num_attention_heads = 8, .num_key_value_heads = 4, .head_dim = 256, .full_interval = 6,       \
    .hidden_act = GM_ACTIVATION_GELU_TANH, .attention_multiplier = 1, .use_sliding_window = true,  \
    .rope = {.type = GM_ROTARY_PROPORTIONAL, .rope_theta = 1e6, .partial_rotary_factor = 0.25},    \
    .sliding_rope.rope_theta = 1e4, .names = &gm_norms_around, .qk_norm = GM_QK_NORM_HEAD,         \
    .value_norm = true, .layer_scalar = true, .norm_topk_prob = true, .has_padding = true,         \
    .tie_word_embeddings = true
#define GEMMA4                                                                                     \
    GM_DECODER_FIELDS(text_fields), .layers = layers_read,                                         \
    .absent = {ABSENT, .max_position_embeddings = 131072, .sliding_window = 512,                   \
               .hidden_size_per_layer_input = 256, .vocab_size_per_layer_input = 262144}
#define UNIFIED                                                                                    \
    GM_DECODER_FIELDS(unified_fields), .layers = layers_read,                                      \
    .absent = {ABSENT, .max_position_embeddings = 262144, .sliding_window = 1024}
#define FILES                                                                                      \
    .config_bytes = sizeof(struct gemma4),                                                         \
    .tower = "model.vision_tower.|model.audio_tower.|model.embed_vision.|model.embed_audio.|"      \
             "model.vision_embedder.",                                                             \
    .tower_modules = "(.*\\.)?(vision_tower|audio_tower)\\..*",                                    \
    .linears = GM_DECODER_LINEARS                                                                  \
               "|per_layer_input_gate|per_layer_projection|per_layer_model_projection"
/* clang-format on */

static const struct gm_decoder_kind text = {GEMMA4}, unified_text = {UNIFIED};
static const struct gm_decoder_kind wrapped = {GEMMA4, GM_DECODER_OUTER_FIELDS(outer_fields)};
static const struct gm_decoder_kind unified = {UNIFIED, GM_DECODER_OUTER_FIELDS(outer_fields)};

const struct gm_model_family gm_family_gemma4_text = {
    GM_DECODER_FAMILY("gemma4_text", &text, "model."), FILES};
const struct gm_model_family gm_family_gemma4 = {
    GM_DECODER_FAMILY("gemma4", &wrapped, "model.language_model."), FILES};
const struct gm_model_family gm_family_gemma4_unified_text = {
    GM_DECODER_FAMILY("gemma4_unified_text", &unified_text, "model."), FILES};
const struct gm_model_family gm_family_gemma4_unified = {
    GM_DECODER_FAMILY("gemma4_unified", &unified, "model.language_model."), FILES};
