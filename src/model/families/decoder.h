/* One decoder for every family that descends from Llama: embeddings, layers of attention and a
   gated MLP around RMS norms, rotary positions, a head. `struct gm_decoder` says how one model
   differs from the next, and a family is a `struct gm_decoder_kind`: the fields of its config, and
   what it has where they say nothing. decoder_kinds.c has most families. */
#ifndef GM_MODEL_FAMILIES_DECODER_H
#define GM_MODEL_FAMILIES_DECODER_H

#include <stddef.h>

#include "model/families/family.h"
#include "model/families/rotary.h"
#include "model/hf_fields.h"

/* The values of "layer_types". */
enum gm_layer_type { GM_LAYER_FULL, GM_LAYER_SLIDING, GM_LAYER_MIXER };

/* RMS norms of queries and keys before they are rotated: of each head, or over all heads. */
enum gm_qk_norm { GM_QK_NORM_NONE, GM_QK_NORM_HEAD, GM_QK_NORM_WHOLE };

/* The names that differ between families. All but `final_norm` are within a layer. */
struct gm_decoder_names {
    const char *norms[4]; /* before and after attention, and before and after the MLP, or NULL */
    const char *q_norm, *k_norm, *o_proj, *gate_proj, *up_proj, *down_proj, *final_norm;
    const char *gate_up_proj; /* one matrix in place of gate_proj and up_proj, or NULL */
};

/* Where a layer's norms stand: before attention and MLP, after them (inside the residual branch),
   or both. */
extern const struct gm_decoder_names gm_norms_before, gm_norms_after, gm_norms_around;

/* What stands in attention's place in some layers. */
struct gm_mixer {
    const char *layer_type; /* its name in "layer_types" */
    /* Adds the layer's parameters, and sets the model's `state`. */
    enum gm_status (*describe)(struct gm_model *model, unsigned layer, struct gm_error *err);
    /* x (B, T, C), normalized -> (B, T, C), without the residual. */
    gm_value (*forward)(const struct gm_net *net, gm_value x, unsigned layer);
};

/* The names of a layer's router and stacks of experts. */
struct gm_experts {
    const char *router, *gate_up, *down;
    /* They stand beside the MLP, not in its place. Each branch then has norms of its own, and the
       router has a norm, and a scale for each expert. */
    bool beside;
};

/* A family with more fields has a struct of its own that begins with this one. */
struct gm_decoder {
    /* Under their names in the config. */
    uint64_t hidden_size, intermediate_size, num_hidden_layers, num_attention_heads;
    uint64_t num_key_value_heads, head_dim, vocab_size, max_position_embeddings;
    uint32_t hidden_act;
    double rms_norm_eps, initializer_range;
    bool tie_word_embeddings, attention_bias, mlp_bias;
    uint64_t sliding_window; /* keys that a query of a sliding layer sees; 0: all */
    /* 0 is the usual: 1, and for attention 1 / sqrt(head_dim). Logits are divided. */
    double embedding_multiplier, attention_multiplier, residual_multiplier, logits_scaling;

    /* Jobs without a "seq" stay within the window. They did when no job could go beyond it, and
       their hashes must not change. */
    bool seq_within_window;
    bool qkv_bias; /* queries, keys and values have a bias; attention_bias: the output, too */
    bool fused;    /* qkv_proj in place of three matrices */
    const struct gm_decoder_names *names; /* a kind may leave out gm_norms_before */
    enum gm_qk_norm qk_norm;
    bool norms_plus_one; /* norms multiply by 1 + w */
    /* Not 0: q_proj also gives a gate behind each head's query, and attention's output is
       multiplied by this function of it. */
    enum gm_op attention_gate;
    const struct gm_mixer *mixer;
    uint64_t full_head_dim, full_kv_heads; /* of the full layers */
    bool value_norm;                       /* of each head, without weights */
    bool attention_k_eq_v;                 /* full layers take their values from k_proj */
    bool layer_scalar;                     /* a stored number multiplies each layer's output */
    /* So many layers at the end use the keys and values of the last earlier one of their type, and
       may have an MLP that is twice as wide. */
    uint64_t num_kv_shared_layers;
    bool use_double_wide_mlp;
    /* Not 0: a second table has so many numbers for each token and layer, which gate a branch. */
    uint64_t hidden_size_per_layer_input, vocab_size_per_layer_input;
    double final_logit_softcapping; /* not 0: logits are c tanh(x / c) */

    const struct gm_experts *experts; /* NULL: it has none */
    uint64_t num_experts, num_experts_per_tok, moe_intermediate_size;
    uint64_t shared_expert_intermediate_size; /* not 0: every token also takes this one, gated */
    bool norm_topk_prob;                      /* the weights of a token's experts add up to 1 */
    bool mlp_only[GM_MODEL_LAYERS_MAX];

    struct gm_rotary rope;
    struct gm_rotary sliding_rope; /* of sliding layers, unless its theta is 0 */
    uint8_t types[GM_MODEL_LAYERS_MAX];
    bool no_rope[GM_MODEL_LAYERS_MAX];
    bool has_padding;
    uint32_t padding; /* "pad_token_id" */

    /* Only while the config is read. */
    double attention_dropout, resid_pdrop, embd_pdrop, query_pre_attn_scalar;
    bool use_sliding_window;
    /* Without "layer_types", layers before max_window_layers and every full_interval-th are full;
       the others have the mixer, if there is one, or slide. */
    uint64_t max_window_layers, full_interval;
    uint64_t no_rope_layer_interval, decoder_sparse_step;
    const json_t *mlp_only_layers, *rope_scaling, *rope_parameters, *no_rope_layers, *layer_types;
};

/* `path` is "" or "text_config". */
typedef enum gm_status gm_decoder_hook(const struct gm_json *doc, const char *path,
                                       struct gm_decoder *config, struct gm_error *err);

struct gm_decoder_kind {
    const struct gm_field *fields;
    size_t field_count;
    /* Not NULL: `fields` stand under "text_config", and these around it. */
    const struct gm_field *outer_fields;
    size_t outer_field_count;
    struct gm_decoder absent; /* a size that is 0 here is required */
    /* Both may be NULL. The first runs once the layers have their types, and the second last. */
    gm_decoder_hook *layers, *finish;
};

#define GM_DECODER_FIELDS(table) .fields = (table), .field_count = sizeof(table) / sizeof *(table)
#define GM_DECODER_OUTER_FIELDS(table)                                                             \
    .outer_fields = (table), .outer_field_count = sizeof(table) / sizeof *(table)

/* A field whose member has another name. */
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
/* For kinds whose absent.rope.partial_rotary_factor is not 0. */
#define GM_DECODER_PARTIAL_ROPE                                                                    \
    GM_DECODER_AS("partial_rotary_factor", GM_FIELD_REAL, rope.partial_rotary_factor,              \
                  .nullable = true, .low = 1e-3, .high = 1)

/* The balancing loss would only train the router. */
#define GM_DECODER_EXPERTS(count, chosen)                                                          \
    GM_DECODER_AS(count, GM_FIELD_U64, num_experts, .nullable = true, .min = 1,                    \
                  .max = GM_EXPERTS_MAX),                                                          \
        GM_DECODER_AS(chosen, GM_FIELD_U64, num_experts_per_tok, .nullable = true, .min = 1,       \
                      .max = GM_EXPERTS_CHOSEN_MAX),                                               \
        GM_FIXED("output_router_logits", "false"), GM_IGNORED("router_aux_loss_coef")
#define GM_DECODER_EXPERT_SIZE GM_COUNT_OR_NULL(moe_intermediate_size, struct gm_decoder, 1, 65536)

/* The members of a struct gm_model_family but for `linears` and `config_bytes`. */
#define GM_DECODER_FAMILY(type, kind, prefix_)                                                     \
    GM_DECODER_MODEL(type, prefix_), .decoder = (kind), .parse = gm_decoder_parse
/* The same for a family that has its own `parse`. */
#define GM_DECODER_MODEL(type, prefix_)                                                            \
    .model_type = (type), .describe = gm_decoder_describe, .forward = gm_decoder_forward,          \
    .prefix = (prefix_), .table = prefix_ "embed_tokens.weight",                                   \
    .buffer_suffixes = ".rotary_emb.inv_freq"
#define GM_DECODER_LINEARS "q_proj|k_proj|v_proj|o_proj|gate_proj|up_proj|down_proj"

enum gm_status gm_decoder_parse(const struct gm_json *doc, bool dropout_off, void *target,
                                struct gm_error *err) GM_MUST_USE;
/* The same for a family that has several kinds. */
enum gm_status gm_decoder_parse_as(const struct gm_decoder_kind *kind, const struct gm_json *doc,
                                   bool dropout_off, struct gm_decoder *c,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_decoder_describe(struct gm_model *model, struct gm_error *err) GM_MUST_USE;
gm_value gm_decoder_forward(const struct gm_net *net, gm_value ids);

/* The layer whose keys and values this one uses; GM_MODEL_LAYERS_MAX: there is none. */
unsigned gm_decoder_keys_layer(const struct gm_decoder *c, unsigned layer);

/* ---- decoder_experts.c ---- */

extern const struct gm_experts gm_experts_of_qwen;
enum gm_status gm_decoder_experts_check(const struct gm_json *doc, const char *path,
                                        const struct gm_decoder *c,
                                        struct gm_error *err) GM_MUST_USE;
enum gm_status gm_decoder_experts_add(struct gm_model *model, unsigned layer,
                                      struct gm_error *err) GM_MUST_USE;
/* The router chooses by `seen`, and the experts take x; both are (B, T, C), as the result is. */
gm_value gm_decoder_experts(const struct gm_net *net, gm_value seen, gm_value x, unsigned layer);

/* For mixers: the linear layer "<prefix>layers.<layer>.<name>", its weight stored (out, in). */
enum gm_status gm_decoder_linear_add(struct gm_model *model, uint64_t in, uint64_t out, bool bias,
                                     unsigned layer, const char *name,
                                     struct gm_error *err) GM_MUST_USE;
gm_value gm_decoder_linear(const struct gm_net *net, gm_value x, bool bias, unsigned layer,
                           const char *name);

#endif
