/* One decoder serves every model family that descends from Llama. It has embeddings, layers of
   attention and a gated MLP with RMS norms, rotary positions, and an output head.

   `struct gm_decoder` says how one model differs from the next. A family is a `struct
   gm_decoder_kind`, which lists the fields of its config and their defaults. decoder_kinds.c
   defines most families. */
#ifndef GM_MODEL_FAMILIES_DECODER_H
#define GM_MODEL_FAMILIES_DECODER_H

#include <stddef.h>

#include "training/model/families/family.h"
#include "training/model/families/rotary.h"
#include "training/model/hf_fields.h"

/* The kinds of layers that a config's "layer_types" can name. */
enum gm_layer_type { GM_LAYER_FULL, GM_LAYER_SLIDING, GM_LAYER_MIXER };

/* Queries and keys may get an RMS norm before RoPE, either for each head or over all heads. */
enum gm_qk_norm { GM_QK_NORM_NONE, GM_QK_NORM_HEAD, GM_QK_NORM_WHOLE };

/* The module names that differ between families. All but `final_norm` are relative to a layer. */
struct gm_decoder_names {
    /* These name the norms before and after attention, and before and after the MLP. An absent norm
       is NULL. */
    const char *norms[4];
    const char *q_norm, *k_norm, *o_proj, *gate_proj, *up_proj, *down_proj, *final_norm;
    /* Unless it is NULL, this fused matrix replaces gate_proj and up_proj. */
    const char *gate_up_proj;
};

/* The names for families whose norms come before attention and the MLP, after them (inside the
   residual branch), or both. */
extern const struct gm_decoder_names gm_norms_before, gm_norms_after, gm_norms_around;

/* A mixer is a block, such as a convolution, that replaces attention in some layers. */
struct gm_mixer {
    const char *layer_type; /* This is the mixer's name in "layer_types". */
    /* Adds the layer's parameters, and sets the model's `state`. */
    enum gm_status (*describe)(struct gm_model *model, unsigned layer, struct gm_error *err);
    /* Maps the normalized input x (B, T, C) to the output (B, T, C), without the residual. */
    gm_value (*forward)(const struct gm_net *net, gm_value x, unsigned layer);
};

/* The tensor names of a layer's router and of its stacked expert matrices. */
struct gm_experts {
    const char *router, *gate_up, *down;
    /* The experts run in parallel with the MLP instead of replacing it. Each branch then has its
       own norms, and the router has a norm and a scale for each expert. */
    bool beside;
};

/* A decoder's configuration. A family with more fields embeds it as the first member of its own
   struct. */
struct gm_decoder {
    /* These members are named after the fields of config.json. */
    uint64_t hidden_size, intermediate_size, num_hidden_layers, num_attention_heads;
    uint64_t num_key_value_heads, head_dim, vocab_size, max_position_embeddings;
    uint32_t hidden_act;
    double rms_norm_eps, initializer_range;
    bool tie_word_embeddings, attention_bias, mlp_bias;
    /* A query in a sliding-window layer sees this many keys. 0 means all. */
    uint64_t sliding_window;
    /* 0 selects the default, which is 1, or 1 / sqrt(head_dim) for attention. The logits are
       divided by `logits_scaling`. */
    double embedding_multiplier, attention_multiplier, residual_multiplier, logits_scaling;

    /* The default sequence length of a job without a "seq" is capped at the sliding window.
       Existing jobs have that default, and their hashes must not change. */
    bool seq_within_window;
    /* Queries, keys and values have a bias. With `attention_bias`, the output has one too. */
    bool qkv_bias;
    bool fused;                           /* One qkv_proj replaces the three matrices. */
    const struct gm_decoder_names *names; /* In a family's defaults, NULL means gm_norms_before. */
    enum gm_qk_norm qk_norm;
    bool norms_plus_one; /* Norms multiply by 1 + w instead of w. */
    /* If this is not 0, q_proj also outputs a gate after each head's query, and attention's output
       is multiplied by this function of the gate. */
    enum gm_op attention_gate;
    const struct gm_mixer *mixer;
    /* These are the head size and KV heads of full-attention layers. */
    uint64_t full_head_dim, full_kv_heads;
    bool value_norm;       /* Each head's values get an RMS norm without weights. */
    bool attention_k_eq_v; /* Full-attention layers take their values from k_proj. */
    bool layer_scalar;     /* A stored scalar multiplies each layer's output. */
    /* The last `num_kv_shared_layers` layers reuse the keys and values of the last earlier layer of
       their type, and may have an MLP that is twice as wide. */
    uint64_t num_kv_shared_layers;
    bool use_double_wide_mlp;
    /* If not 0, a second embedding table has this many values for each token and layer, which gate
       an extra branch of the layer. */
    uint64_t hidden_size_per_layer_input, vocab_size_per_layer_input;
    double final_logit_softcapping; /* If this cap c is not 0, the logits become c tanh(x / c). */

    const struct gm_experts *experts; /* This is NULL for a model without experts. */
    uint64_t num_experts, num_experts_per_tok, moe_intermediate_size;
    /* If not 0, every token also passes through a gated shared expert of this size. */
    uint64_t shared_expert_intermediate_size;
    bool norm_topk_prob; /* The routing weights of a token's experts are normalized to sum to 1. */
    bool mlp_only[GM_MODEL_LAYERS_MAX];

    struct gm_rotary rope;
    /* Sliding-window layers use these settings instead, unless their theta is 0. */
    struct gm_rotary sliding_rope;
    uint8_t types[GM_MODEL_LAYERS_MAX];
    bool no_rope[GM_MODEL_LAYERS_MAX];
    bool has_padding;
    uint32_t padding; /* "pad_token_id" */

    /* The remaining members are used only while the config is read. */
    double attention_dropout, resid_pdrop, embd_pdrop, query_pre_attn_scalar;
    bool use_sliding_window;
    /* Without "layer_types", the layers before max_window_layers and every full_interval-th layer
       use full attention. The others use the mixer if there is one, and otherwise a sliding
       window. */
    uint64_t max_window_layers, full_interval;
    uint64_t no_rope_layer_interval, decoder_sparse_step;
    const json_t *mlp_only_layers, *rope_scaling, *rope_parameters, *no_rope_layers, *layer_types;
};

/* A family's hook for adjusting the config while it is read. `path` locates the text model's fields
   in the JSON, and is "" or "text_config". */
typedef enum gm_status gm_decoder_hook(const struct gm_json *doc, const char *path,
                                       struct gm_decoder *config, struct gm_error *err);

struct gm_decoder_kind {
    const struct gm_field *fields;
    size_t field_count;
    /* If these are not NULL, they are the top-level fields, and `fields` are nested under
       "text_config". */
    const struct gm_field *outer_fields;
    size_t outer_field_count;
    /* These are the defaults for absent fields. A size that is 0 here is required. */
    struct gm_decoder absent;
    /* `layers` runs once the layers have their types, and `finish` runs last. Both may be NULL. */
    gm_decoder_hook *layers, *finish;
};

#define GM_DECODER_FIELDS(table) .fields = (table), .field_count = sizeof(table) / sizeof *(table)
#define GM_DECODER_OUTER_FIELDS(table)                                                             \
    .outer_fields = (table), .outer_field_count = sizeof(table) / sizeof *(table)

/* Declares a config field that is stored in a struct member of another name. */
#define GM_DECODER_AS(name_, kind_, member, ...)                                                   \
    {                                                                                              \
        .name = (name_), .kind = (kind_), .offset = offsetof(struct gm_decoder, member),           \
        __VA_ARGS__                                                                                \
    }
#define GM_DECODER_COUNT(name, min, max) GM_COUNT(name, struct gm_decoder, false, min, max)
#define GM_DECODER_REAL(name, low, high) GM_REAL(name, struct gm_decoder, low, high)
#define GM_DECODER_FLAG(name)            GM_FLAG(name, struct gm_decoder)
#define GM_DECODER_NODE(name)            GM_NODE(name, struct gm_decoder)

/* clang-format off */
#define GM_DECODER_SHARED_FIELDS                                                                   \
    GM_DECODER_COUNT(hidden_size, 1, 65536), GM_DECODER_COUNT(intermediate_size, 1, 1 << 20),      \
    GM_DECODER_COUNT(num_hidden_layers, 1, GM_MODEL_LAYERS_MAX),                                   \
    GM_DECODER_COUNT(num_attention_heads, 1, 1024), GM_DECODER_COUNT(vocab_size, 1, 1 << 24),      \
    GM_DECODER_COUNT(max_position_embeddings, 1, 1 << 24),                                         \
    GM_COUNT_OR_NULL(num_key_value_heads, struct gm_decoder, 1, 1024),                             \
    GM_COUNT_OR_NULL(head_dim, struct gm_decoder, 2, 4096),                                        \
    GM_DECODER_REAL(rms_norm_eps, 1e-12, 1), GM_DECODER_REAL(initializer_range, 0, 10),            \
    GM_DECODER_REAL(attention_dropout, 0, 1), GM_DECODER_FLAG(tie_word_embeddings),                \
    GM_DECODER_AS("rope_theta", GM_FIELD_REAL, rope.rope_theta, .low = 1, .high = 1e12),           \
    GM_DECODER_AS("original_max_position_embeddings", GM_FIELD_U64, rope.outer_original,           \
                  .nullable = true, .min = 1, .max = 1 << 24),                                     \
    GM_DECODER_NODE(rope_scaling), GM_DECODER_NODE(rope_parameters), GM_HF_COMMON_FIELDS
/* clang-format on */
#define GM_DECODER_HIDDEN_ACT GM_CHOICE(hidden_act, struct gm_decoder, gm_activation_choices)
/* This field is for families whose default (absent.rope.partial_rotary_factor) is not 0. */
#define GM_DECODER_PARTIAL_ROPE                                                                    \
    GM_DECODER_AS("partial_rotary_factor", GM_FIELD_REAL, rope.partial_rotary_factor,              \
                  .nullable = true, .low = 1e-3, .high = 1)

/* Declares the fields with the number of experts and the number chosen per token. The
   load-balancing loss is not supported, since it would only train the frozen router. */
#define GM_DECODER_EXPERTS(count, chosen)                                                          \
    GM_DECODER_AS(count, GM_FIELD_U64, num_experts, .nullable = true, .min = 1,                    \
                  .max = GM_EXPERTS_MAX),                                                          \
        GM_DECODER_AS(chosen, GM_FIELD_U64, num_experts_per_tok, .nullable = true, .min = 1,       \
                      .max = GM_EXPERTS_CHOSEN_MAX),                                               \
        GM_FIXED("output_router_logits", "false"), GM_IGNORED("router_aux_loss_coef")
#define GM_DECODER_EXPERT_SIZE GM_COUNT_OR_NULL(moe_intermediate_size, struct gm_decoder, 1, 65536)

/* Initializes the members of a struct gm_model_family, except `linears` and `config_bytes`. */
#define GM_DECODER_FAMILY(type, kind, prefix_)                                                     \
    GM_DECODER_MODEL(type, prefix_), .decoder = (kind), .parse = gm_decoder_parse
/* Works like GM_DECODER_FAMILY, for a family that has its own `parse`. */
#define GM_DECODER_MODEL(type, prefix_)                                                            \
    .model_type = (type), .describe = gm_decoder_params_declare, .forward = gm_decoder_forward,    \
    .prefix = (prefix_), .table = prefix_ "embed_tokens.weight",                                   \
    .buffer_suffixes = ".rotary_emb.inv_freq"
#define GM_DECODER_LINEARS "q_proj|k_proj|v_proj|o_proj|gate_proj|up_proj|down_proj"

enum gm_status gm_decoder_parse(const struct gm_json *doc, bool dropout_off, void *target,
                                struct gm_error *err) GM_MUST_USE;
/* Works like gm_decoder_parse with the given `kind`, for a family that has several variants. */
enum gm_status gm_decoder_parse_as(const struct gm_decoder_kind *kind, const struct gm_json *doc,
                                   bool dropout_off, struct gm_decoder *c,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_decoder_params_declare(struct gm_model *model, struct gm_error *err) GM_MUST_USE;
gm_value gm_decoder_forward(const struct gm_net *net, gm_value ids);

/* Returns the layer whose keys and values this layer uses, or GM_MODEL_LAYERS_MAX if there is
   none. */
unsigned gm_decoder_kv_source_layer(const struct gm_decoder *c, unsigned layer);

/* ---- decoder_experts.c ---- */

extern const struct gm_experts gm_experts_of_qwen;
enum gm_status gm_decoder_experts_check(const struct gm_json *doc, const char *path,
                                        const struct gm_decoder *c,
                                        struct gm_error *err) GM_MUST_USE;
enum gm_status gm_decoder_experts_add(struct gm_model *model, unsigned layer,
                                      struct gm_error *err) GM_MUST_USE;
/* Builds a mixture-of-experts block. The router's input is `seen`, and the experts' input is `x`.
   Both are (B, T, C), like the result. */
gm_value gm_decoder_experts_forward(const struct gm_net *net, gm_value seen, gm_value x,
                                    unsigned layer);

/* For use by mixers, these declare and apply the linear layer "<prefix>layers.<layer>.<name>",
   whose weight is stored as (out, in). */
enum gm_status gm_decoder_linear_add(struct gm_model *model, uint64_t in, uint64_t out, bool bias,
                                     unsigned layer, const char *name,
                                     struct gm_error *err) GM_MUST_USE;
gm_value gm_decoder_linear(const struct gm_net *net, gm_value x, bool bias, unsigned layer,
                           const char *name);

#endif
