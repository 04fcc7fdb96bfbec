/* Defines most model families. Each has a table of its config's fields, and the defaults that
   transformers' classes use for absent fields. */
#include <math.h>
#include <string.h>

#include "training/model/families/decoder.h"

#define COUNT GM_DECODER_COUNT
#define REAL  GM_DECODER_REAL
#define FLAG  GM_DECODER_FLAG

#define SHARED                                                                                     \
    GM_DECODER_SHARED_FIELDS, GM_DECODER_HIDDEN_ACT, GM_FIXED("partial_rotary_factor", "1")
#define WINDOW GM_COUNT_OR_NULL(sliding_window, struct gm_decoder, 1, 1 << 24)
#define TYPES  GM_DECODER_NODE(layer_types)
#define QWEN_WINDOW                                                                                \
    WINDOW, TYPES, FLAG(use_sliding_window),                                                       \
        GM_COUNT_OR_NULL(max_window_layers, struct gm_decoder, 0, 1 << 24)

#define LLAVA_TOWER                                                                                \
    "vision_tower.|multi_modal_projector.|model.vision_tower.|model.multi_modal_projector."

#define FAMILY(name, linears_)                                                                     \
    const struct gm_model_family gm_family_##name = {GM_DECODER_FAMILY(#name, &(name), "model."),  \
                                                     .config_bytes = sizeof(struct gm_decoder),    \
                                                     .linears = (linears_)}

/* The module names of a Llama-like layer whose MLP fuses its gate and up projections into one
   matrix. */
#define FUSED_MLP(gate_up, down)                                                                   \
    {                                                                                              \
        {"input_layernorm", NULL, "post_attention_layernorm", NULL},                               \
            .o_proj = "self_attn.o_proj", .gate_up_proj = (gate_up), .down_proj = (down),          \
            .final_norm = "norm"                                                                   \
    }

/* ---- Llama, Mistral, Qwen 2 and 3, SmolLM3 ---- */

static const struct gm_field llama_fields[] = {
    SHARED,
    FLAG(attention_bias),
    FLAG(mlp_bias),
    GM_IGNORED("pretraining_tp"), /* This field only splits the same matmuls across devices. */
    /* Models that were trained with nanotron have these two fields. */
    GM_UNUSED("rope_interleaved", "false"),
    GM_IGNORED("is_llama_config"),
};
static const struct gm_decoder_kind llama = {
    GM_DECODER_FIELDS(llama_fields),
    .absent = {.rope.rope_theta = 1e4},
};
FAMILY(llama, GM_DECODER_LINEARS);

static const struct gm_field mistral_fields[] = {
    SHARED, WINDOW, TYPES, GM_UNUSED("attention_bias", "false"), GM_UNUSED("mlp_bias", "false"),
};
#define MISTRAL                                                                                    \
    .rope.rope_theta = 1e4, .num_key_value_heads = 8, .sliding_window = 4096,                      \
    .use_sliding_window = true
static const struct gm_decoder_kind mistral = {
    GM_DECODER_FIELDS(mistral_fields),
    .absent = {MISTRAL, .seq_within_window = true},
};
FAMILY(mistral, GM_DECODER_LINEARS);

static const struct gm_field qwen2_fields[] = {
    SHARED,
    QWEN_WINDOW,
    /* Whatever this field says, Qwen 2 has biases for q, k and v, and none for o. */
    GM_IGNORED("attention_bias"),
    GM_UNUSED("mlp_bias", "false"),
    GM_UNUSED("use_mrope", "false"),
};
static const struct gm_decoder_kind qwen2 = {
    GM_DECODER_FIELDS(qwen2_fields),
    .absent = {.rope.rope_theta = 1e4,
               .seq_within_window = true,
               .num_key_value_heads = 32,
               .sliding_window = 4096,
               .max_window_layers = 28,
               .qkv_bias = true},
};
FAMILY(qwen2, GM_DECODER_LINEARS);

static const struct gm_field qwen3_fields[] = {
    SHARED,
    QWEN_WINDOW,
    FLAG(attention_bias),
    GM_UNUSED("mlp_bias", "false"),
};
static const struct gm_decoder_kind qwen3 = {
    GM_DECODER_FIELDS(qwen3_fields),
    .absent = {.rope.rope_theta = 1e4,
               .seq_within_window = true,
               .num_key_value_heads = 32,
               .sliding_window = 4096,
               .max_window_layers = 28,
               .head_dim = 128,
               .qk_norm = GM_QK_NORM_HEAD},
};
FAMILY(qwen3, GM_DECODER_LINEARS);

static const struct gm_field qwen3_moe_fields[] = {
    SHARED,
    WINDOW,
    FLAG(use_sliding_window),
    FLAG(attention_bias),
    FLAG(norm_topk_prob),
    GM_DECODER_EXPERTS("num_experts", "num_experts_per_tok"),
    GM_DECODER_AS("num_local_experts", GM_FIELD_U64, num_experts, .min = 1, .max = GM_EXPERTS_MAX),
    GM_DECODER_EXPERT_SIZE,
    COUNT(decoder_sparse_step, 1, 1 << 24),
    GM_DECODER_NODE(mlp_only_layers),
    GM_IGNORED("max_window_layers"), /* Either all layers use a sliding window, or none does. */
};
static const struct gm_decoder_kind qwen3_moe = {
    GM_DECODER_FIELDS(qwen3_moe_fields),
    .absent = {.rope.rope_theta = 1e4,
               .num_key_value_heads = 4,
               .sliding_window = 4096,
               .qk_norm = GM_QK_NORM_HEAD,
               .experts = &gm_experts_of_qwen,
               .num_experts = 128,
               .num_experts_per_tok = 8,
               .moe_intermediate_size = 768},
};
FAMILY(qwen3_moe, GM_DECODER_LINEARS);

static const struct gm_field smollm3_fields[] = {
    SHARED,
    QWEN_WINDOW,
    FLAG(attention_bias),
    FLAG(mlp_bias),
    COUNT(no_rope_layer_interval, 1, 1 << 24),
    GM_DECODER_NODE(no_rope_layers),
    GM_IGNORED("pretraining_tp"),
};
static const struct gm_decoder_kind smollm3 = {
    GM_DECODER_FIELDS(smollm3_fields),
    .absent = {.rope.rope_theta = 2e6,
               .seq_within_window = true,
               .num_key_value_heads = 4,
               .no_rope_layer_interval = 4,
               .has_padding = true,
               .padding = 128004,
               .tie_word_embeddings = true},
};
FAMILY(smollm3, GM_DECODER_LINEARS);

/* ---- Ministral 3, and Mistral 3, which wraps it or Mistral with a vision tower ---- */

/* There is no "layer_types", since either all layers use a sliding window or none does. */
static const struct gm_field ministral3_fields[] = {SHARED, WINDOW};

/* Requires explicit RoPE settings. transformers would default to a whole set of YaRN's settings,
   but no published config relies on that. */
static enum gm_status ministral3_rope_require(const struct gm_json *doc, const char *path,
                                              struct gm_decoder *c, struct gm_error *err)
{
    char at[GM_JSON_PATH_CHARS];
    if (c->rope_parameters != NULL || c->rope_scaling != NULL)
        return GM_OK;
    return gm_json_fail(doc, gm_json_path(at, path, "rope_parameters"), GM_INVALID, err,
                        "is missing");
}

/* clang-format off */
#define MINISTRAL3                                                                                 \
    GM_DECODER_FIELDS(ministral3_fields), .layers = ministral3_rope_require,                       \
    .absent = {.rope = {.rope_theta = 1e4, .scales_queries = true}, .rms_norm_eps = 1e-5,          \
               .num_key_value_heads = 8, .head_dim = 128, .use_sliding_window = true,              \
               .has_padding = true, .padding = 11}
/* clang-format on */

static const struct gm_decoder_kind ministral3 = {MINISTRAL3};
FAMILY(ministral3, GM_DECODER_LINEARS);

static const struct gm_field mistral3_fields[] = {
    GM_HF_COMMON_FIELDS,
    FLAG(tie_word_embeddings),
    GM_IGNORED("text_config"),
    GM_IGNORED("vision_config"),
    GM_IGNORED("vision_feature_layer"),
    GM_IGNORED("image_token_index"),
    GM_IGNORED("image_token_id"),
    GM_IGNORED("projector_hidden_act"),
    GM_IGNORED("multimodal_projector_bias"),
    GM_IGNORED("spatial_merge_size"),
    GM_IGNORED("hidden_size"), /* Trainers leave this copy for DeepSpeed. */
};

/* The head counts as tied only if the text model's "tie_word_embeddings" says so too. The top-level
   one is true by default, and transformers saves it as true even if the checkpoint has a separate
   head. */
static enum gm_status mistral3_head_tying_resolve(const struct gm_json *doc, const char *path,
                                                  struct gm_decoder *c, struct gm_error *err)
{
    const json_t *tied = json_object_get(json_object_get(doc->root, path), "tie_word_embeddings");
    (void)err;
    c->tie_word_embeddings = c->tie_word_embeddings && json_is_true(tied);
    return GM_OK;
}

#define IN_MISTRAL3 GM_DECODER_OUTER_FIELDS(mistral3_fields), .finish = mistral3_head_tying_resolve

static enum gm_status mistral3_parse(const struct gm_json *doc, bool dropout_off, void *config,
                                     struct gm_error *err)
{
    static const struct gm_decoder_kind of_ministral3 = {MINISTRAL3, IN_MISTRAL3};
    /* Inside a multimodal model, transformers ignores Mistral's "layer_types". */
    static const struct gm_decoder_kind of_mistral = {GM_DECODER_FIELDS(ministral3_fields),
                                                      IN_MISTRAL3, .absent = {MISTRAL}};
    const json_t *text = json_object_get(doc->root, "text_config");
    const char *type = json_string_value(json_object_get(text, "model_type"));
    if (type == NULL || strcmp(type, "mistral") == 0)
        return gm_decoder_parse_as(&of_mistral, doc, dropout_off, config, err);
    if (strcmp(type, "ministral3") == 0)
        return gm_decoder_parse_as(&of_ministral3, doc, dropout_off, config, err);
    return gm_model_type_refuse(doc, "text_config", "mistral or ministral3", err);
}

const struct gm_model_family gm_family_mistral3 = {
    GM_DECODER_MODEL("mistral3", "model.language_model."),
    .parse = mistral3_parse,
    .tower = LLAVA_TOWER,
    .config_bytes = sizeof(struct gm_decoder),
    .linears = GM_DECODER_LINEARS,
};

/* ---- Gemma 3 ---- */

static const struct gm_field gemma3_text_fields[] = {
    GM_DECODER_SHARED_FIELDS,
    WINDOW,
    TYPES,
    FLAG(attention_bias),
    REAL(query_pre_attn_scalar, 1e-6, 1e12),
    GM_DECODER_AS("hidden_activation", GM_FIELD_CHOICE, hidden_act,
                  .choices = gm_activation_choices),
    GM_DECODER_AS("rope_local_base_freq", GM_FIELD_REAL, sliding_rope.rope_theta, .low = 1,
                  .high = 1e12),
    GM_DECODER_AS("sliding_window_pattern", GM_FIELD_U64, full_interval, .nullable = true, .min = 1,
                  .max = 1 << 24),
    /* transformers saves this together with the "layer_types" that it derived from it. */
    GM_IGNORED("_sliding_window_pattern"),
    GM_IGNORED("cache_implementation"),
    GM_FIXED("attn_logit_softcapping", "null"),
    GM_FIXED("final_logit_softcapping", "null"),
    GM_FIXED("use_bidirectional_attention", "false"),
};

static enum gm_status gemma3_multipliers_set(const struct gm_json *doc, const char *path,
                                             struct gm_decoder *c, struct gm_error *err)
{
    (void)doc, (void)path, (void)err;
    c->embedding_multiplier = sqrt((double)c->hidden_size);
    c->attention_multiplier = 1 / sqrt(c->query_pre_attn_scalar);
    return GM_OK;
}

/* These defaults include the sizes, because published configs omit those that have these values. */
#define GEMMA3                                                                                     \
    GM_DECODER_FIELDS(gemma3_text_fields), .finish = gemma3_multipliers_set,                       \
                                           .absent = {.vocab_size = 262208,                        \
                                                      .hidden_size = 2304,                         \
                                                      .intermediate_size = 9216,                   \
                                                      .num_hidden_layers = 26,                     \
                                                      .num_attention_heads = 8,                    \
                                                      .num_key_value_heads = 4,                    \
                                                      .head_dim = 256,                             \
                                                      .max_position_embeddings = 131072,           \
                                                      .hidden_act = GM_ACTIVATION_GELU_TANH,       \
                                                      .query_pre_attn_scalar = 256,                \
                                                      .rope.rope_theta = 1e6,                      \
                                                      .sliding_rope.rope_theta = 1e4,              \
                                                      .sliding_window = 4096,                      \
                                                      .use_sliding_window = true,                  \
                                                      .full_interval = 6,                          \
                                                      .names = &gm_norms_around,                   \
                                                      .norms_plus_one = true,                      \
                                                      .qk_norm = GM_QK_NORM_HEAD,                  \
                                                      .has_padding = true,                         \
                                                      .tie_word_embeddings = true}

static const struct gm_decoder_kind gemma3_text = {GEMMA3};
FAMILY(gemma3_text, GM_DECODER_LINEARS);

static const struct gm_field gemma3_fields[] = {
    GM_HF_COMMON_FIELDS,
    FLAG(tie_word_embeddings),
    GM_IGNORED("text_config"),
    GM_IGNORED("vision_config"),
    GM_IGNORED("mm_tokens_per_image"),
    GM_IGNORED("boi_token_index"),
    GM_IGNORED("eoi_token_index"),
    GM_IGNORED("image_token_index"),
    GM_IGNORED("initializer_range"),
    GM_IGNORED("hidden_size"), /* Trainers leave this copy for DeepSpeed. */
};
static const struct gm_decoder_kind gemma3 = {GEMMA3, GM_DECODER_OUTER_FIELDS(gemma3_fields)};
const struct gm_model_family gm_family_gemma3 = {
    GM_DECODER_FAMILY("gemma3", &gemma3, "model.language_model."),
    .tower = LLAVA_TOWER,
    .config_bytes = sizeof(struct gm_decoder),
    .linears = GM_DECODER_LINEARS,
};

/* ---- Phi-3 and Phi-4 ---- */

static const struct gm_field phi3_fields[] = {
    /* This points to custom code from before transformers supported the family. */
    GM_IGNORED("auto_map"),
    GM_DECODER_SHARED_FIELDS,
    GM_DECODER_HIDDEN_ACT,
    GM_DECODER_PARTIAL_ROPE,
    WINDOW,
    REAL(resid_pdrop, 0, 1),
    REAL(embd_pdrop, 0, 1),
    GM_UNUSED("attention_bias", "false"),
    GM_UNUSED("mlp_bias", "false"),
    GM_UNUSED("lm_head_bias", "false"),
    GM_UNUSED("full_attn_mod", "1"),
    GM_UNUSED("interpolate_factor", "1"),
};
static const struct gm_decoder_names phi3_names = FUSED_MLP("mlp.gate_up_proj", "mlp.down_proj");
static const struct gm_decoder_kind phi3 = {
    GM_DECODER_FIELDS(phi3_fields),
    .absent = {.rope = {.rope_theta = 1e4,
                        .partial_rotary_factor = 1,
                        .outer_original = 4096,
                        .phi3 = true},
               .rms_norm_eps = 1e-5,
               .use_sliding_window = true,
               .fused = true,
               .names = &phi3_names,
               .has_padding = true,
               .padding = 32000},
};
FAMILY(phi3, "qkv_proj|o_proj|gate_up_proj|down_proj");

/* ---- OLMo 2 and 3 ---- */

#define OLMO                                                                                       \
    .rms_norm_eps = 1e-5, .names = &gm_norms_after, .qk_norm = GM_QK_NORM_WHOLE,                   \
    .has_padding = true, .padding = 1

static const struct gm_field olmo2_fields[] = {SHARED, FLAG(attention_bias)};
static const struct gm_decoder_kind olmo2 = {
    GM_DECODER_FIELDS(olmo2_fields),
    .absent = {OLMO, .rope.rope_theta = 1e4},
};
FAMILY(olmo2, GM_DECODER_LINEARS);

static const struct gm_field olmo3_fields[] = {SHARED, FLAG(attention_bias), WINDOW, TYPES};
static const struct gm_decoder_kind olmo3 = {
    GM_DECODER_FIELDS(olmo3_fields),
    .absent = {OLMO, .rope.rope_theta = 5e5, .sliding_rope.rope_theta = 5e5, .sliding_window = 4096,
               .use_sliding_window = true, .full_interval = 4},
};
FAMILY(olmo3, GM_DECODER_LINEARS);

/* ---- Granite ---- */

#define GRANITE                                                                                    \
    SHARED, FLAG(attention_bias), REAL(embedding_multiplier, 1e-6, 1e6),                           \
        REAL(attention_multiplier, 1e-6, 1e6), REAL(residual_multiplier, 1e-6, 1e6),               \
        REAL(logits_scaling, 1e-6, 1e6)

static const struct gm_field granite_fields[] = {GRANITE, FLAG(mlp_bias)};
static const struct gm_decoder_kind granite = {
    GM_DECODER_FIELDS(granite_fields),
    .absent = {.rope.rope_theta = 1e4, .attention_multiplier = 1},
};
FAMILY(granite, GM_DECODER_LINEARS);

static enum gm_status granitemoe_expert_size_set(const struct gm_json *doc, const char *path,
                                                 struct gm_decoder *c, struct gm_error *err)
{
    (void)doc, (void)path, (void)err;
    c->moe_intermediate_size = c->intermediate_size;
    return GM_OK;
}

static const struct gm_experts granite_experts = {
    "block_sparse_moe.router.layer.weight", "block_sparse_moe.input_linear.weight",
    "block_sparse_moe.output_linear.weight", .beside = false};
static const struct gm_field granitemoe_fields[] = {
    GRANITE, GM_DECODER_EXPERTS("num_local_experts", "num_experts_per_tok")};
static const struct gm_decoder_kind granitemoe = {
    GM_DECODER_FIELDS(granitemoe_fields),
    .layers = granitemoe_expert_size_set,
    .absent = {.rope.rope_theta = 1e4,
               .attention_multiplier = 1,
               .experts = &granite_experts,
               .num_experts = 8,
               .num_experts_per_tok = 2,
               .norm_topk_prob = true},
};
FAMILY(granitemoe, "q_proj|k_proj|v_proj|o_proj");

/* Granite 4.0 models have the type "granitemoehybrid" even if they have neither Mamba layers nor
   experts. */
static const struct gm_field granitemoehybrid_fields[] = {
    GRANITE,
    TYPES,
    GM_DECODER_AS("shared_intermediate_size", GM_FIELD_U64, shared_expert_intermediate_size,
                  .min = 1, .max = 1 << 20),
    GM_DECODER_AS("num_local_experts", GM_FIELD_U64, num_experts, .max = GM_EXPERTS_MAX),
    GM_IGNORED(
        "position_embedding_type"), /* granitemoehybrid_layers_read() reads this field itself. */
    GM_UNUSED("normalization_function", "\"rmsnorm\""),
    GM_IGNORED("init_method"),
    GM_IGNORED("num_experts_per_tok"),
    GM_IGNORED("output_router_logits"),
    GM_IGNORED("router_aux_loss_coef"),
    GM_IGNORED("mamba_chunk_size"),
    GM_IGNORED("mamba_conv_bias"),
    GM_IGNORED("mamba_d_conv"),
    GM_IGNORED("mamba_d_head"),
    GM_IGNORED("mamba_d_state"),
    GM_IGNORED("mamba_expand"),
    GM_IGNORED("mamba_n_groups"),
    GM_IGNORED("mamba_n_heads"),
    GM_IGNORED("mamba_proj_bias"),
    GM_IGNORED("time_step_limit"),
};

/* Refuses Mamba layers, which all layers are if "layer_types" is absent. Any
   "position_embedding_type" other than "rope" means no positional encoding. */
static enum gm_status granitemoehybrid_layers_read(const struct gm_json *doc, const char *path,
                                                   struct gm_decoder *c, struct gm_error *err)
{
    static const char nearest[] =
        "the nearest model that works is Granite 4.0 without \"-h-\" in its name";
    const char *positions =
        json_string_value(json_object_get(doc->root, "position_embedding_type"));
    (void)path;
    for (size_t i = 0; i < c->num_hidden_layers; i++) {
        const char *type = json_string_value(json_array_get(c->layer_types, i));
        if (type == NULL || (strcmp(type, "attention") != 0 && strcmp(type, "full_attention") != 0))
            return gm_json_fail(doc, "layer_types", GM_UNSUPPORTED, err,
                                "layer %zu has no attention, and Mamba is not supported; %s", i,
                                nearest);
        c->no_rope[i] = positions == NULL || strcmp(positions, "rope") != 0;
    }
    if (c->num_experts > 0)
        return gm_json_fail(doc, "num_local_experts", GM_UNSUPPORTED, err,
                            "a Granite 4.0 with experts is not supported; %s", nearest);
    c->intermediate_size = c->shared_expert_intermediate_size;
    c->shared_expert_intermediate_size = 0;
    return GM_OK;
}

static const struct gm_decoder_names granitemoehybrid_names =
    FUSED_MLP("shared_mlp.input_linear", "shared_mlp.output_linear");
static const struct gm_decoder_kind granitemoehybrid = {
    GM_DECODER_FIELDS(granitemoehybrid_fields),
    .layers = granitemoehybrid_layers_read,
    .absent = {.rope.rope_theta = 1e4,
               .attention_multiplier = 1,
               .intermediate_size = 11008,
               .shared_expert_intermediate_size = 1024,
               .num_experts = 8,
               .names = &granitemoehybrid_names},
};
FAMILY(granitemoehybrid, "q_proj|k_proj|v_proj|o_proj|input_linear|output_linear");
