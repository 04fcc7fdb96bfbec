/* Inside the layer: what a model family offers, and what families are written with. */
#ifndef GM_MODEL_FAMILIES_FAMILY_H
#define GM_MODEL_FAMILIES_FAMILY_H

#include "training/model/model.h"

struct gm_net;          /* below */
struct gm_decoder_kind; /* decoder.h */

struct gm_model_family {    /* static const; every function but `fini` is mandatory */
    const char *model_type; /* the config's "model_type" */
    size_t config_bytes;    /* size of its config struct, which starts zeroed */
    /* Reads and checks the config. */
    enum gm_status (*parse)(const struct gm_json *doc, bool dropout_off, void *config,
                            struct gm_error *err);
    /* Sets the model's input and output fields and adds every parameter, in any order. */
    enum gm_status (*describe)(struct gm_model *model, struct gm_error *err);
    gm_value (*forward)(const struct gm_net *net, gm_value x);
    void (*fini)(void *config); /* Frees what the config owns, also after `parse` has failed. */

    const struct gm_decoder_kind *decoder; /* what gm_decoder_parse reads it as, or NULL */

    /* What files of others may hold; NULL where there is nothing of the kind. */
    const char *prefix;          /* of most names, left out in files of the bare model */
    const char *table;           /* what a tied head repeats */
    const char *buffer_suffixes; /* "a|b": tensors that are no parameters */
    const char *tower; /* "a|b": how the names of a vision tower's tensors begin (wrapper.h) */
    const char *tower_modules; /* the same for PEFT, as a regular expression; NULL: the usual */

    /* Its linear layers by the last part of their names, "a|b": an adapter may stand beside them.
     */
    const char *linears;
    bool in_out; /* their weights are stored (in, out), not (out, in) */
};

extern const struct gm_model_family gm_family_gpt2;
extern const struct gm_model_family gm_family_llama;
extern const struct gm_model_family gm_family_mistral;
extern const struct gm_model_family gm_family_ministral3;
extern const struct gm_model_family gm_family_mistral3;
extern const struct gm_model_family gm_family_lfm2;
extern const struct gm_model_family gm_family_qwen2;
extern const struct gm_model_family gm_family_qwen3;
extern const struct gm_model_family gm_family_qwen3_5;
extern const struct gm_model_family gm_family_qwen3_5_text;
extern const struct gm_model_family gm_family_smollm3;
extern const struct gm_model_family gm_family_gemma3_text;
extern const struct gm_model_family gm_family_gemma3;
extern const struct gm_model_family gm_family_phi3;
extern const struct gm_model_family gm_family_olmo2;
extern const struct gm_model_family gm_family_olmo3;
extern const struct gm_model_family gm_family_granite;
extern const struct gm_model_family gm_family_gemma4;
extern const struct gm_model_family gm_family_gemma4_text;
extern const struct gm_model_family gm_family_gemma4_unified;
extern const struct gm_model_family gm_family_gemma4_unified_text;
extern const struct gm_model_family gm_family_granitemoe;
extern const struct gm_model_family gm_family_granitemoehybrid;
extern const struct gm_model_family gm_family_qwen3_moe;
extern const struct gm_model_family gm_family_qwen3_5_moe;
extern const struct gm_model_family gm_family_qwen3_5_moe_text;
extern const struct gm_model_family gm_family_mlp;
extern const struct gm_model_family gm_family_convnet;
extern const struct gm_model_family gm_family_exported;

/* By the config's "model_type"; NULL: there is none. */
const struct gm_model_family *gm_model_family_of(const struct gm_json *doc);

/* Refuses the "model_type" of the object at `path`, which is "" or "text_config". The message names
   the nearest model that works, or else the `expected` types. */
enum gm_status gm_model_type_refuse(const struct gm_json *doc, const char *path,
                                    const char *expected, struct gm_error *err) GM_MUST_USE;

/* How a parameter starts, and whether weight decay shrinks it. */
struct gm_param_init {
    enum gm_init init;
    double scale;
    bool decay;
};

/* Adds one parameter of rank 1 to 4 (dims end at the first 0). */
enum gm_status gm_model_param_add(struct gm_model *model, struct gm_param_init init, uint64_t dim0,
                                  uint64_t dim1, uint64_t dim2, uint64_t dim3, struct gm_error *err,
                                  const char *format, ...) GM_PRINTF(8, 9) GM_MUST_USE;

/* For qsort: the canonical order. */
int gm_param_compare(const void *left, const void *right);

/* "<group>.<index>.weight" (out, in) and ".bias" (out), started as torch.nn.Linear starts them:
   uniform within 1 / sqrt(in). */
enum gm_status gm_linear_add(struct gm_model *model, uint64_t in, uint64_t out,
                             struct gm_error *err, const char *group, size_t index) GM_MUST_USE;

/* The rows of a task that shares prefixes (tensors/packed/packed.h). A family's x is then the
   distinct tokens, (1, n), and only what mixes tokens runs on the rows. */
struct gm_shared_rows {
    gm_value tokens;  /* u32 (B, T): the distinct token at each position */
    gm_value offsets; /* u32 (B, T) */
    gm_value reaches; /* u32 (B, T): the offsets, but 0 for a repeated token */
    gm_value origins; /* u32 (1, n): the position at which each distinct token stands first */
};

/* ---- forward ----
   `struct gm_net` says where nodes go and finds parameters by name; a name that is not there is a
   fault of the builder. All functions return GM_VALUE_NONE after a fault. */
struct gm_net {
    const struct gm_model *model;
    struct gm_builder *builder;
    const gm_value *params;
    /* As in gm_model_forward_next; NONE and NULL: x is a whole sequence. */
    gm_value positions;
    const struct gm_kept *past;
    struct gm_kept *now; /* NULL: nobody asks */
    /* What stands beside the linear layers, and its values; NULL: nothing. */
    const struct gm_model *adapter;
    const gm_value *adapter_params;
    gm_value offsets; /* packed: u32 (B, T), each token's position in its sample; else NONE */
    const struct gm_cache *cache; /* as in gm_model_forward_cached, with `offsets`; else NULL */
    /* As in gm_packed_inputs; else NONE and 0. */
    gm_value head_positions;
    uint32_t longest;
    const struct gm_shared_rows *rows; /* NULL unless prefixes are shared */
};

/* An adapter's copy of the parameter, if it trains one. */
gm_value gm_net_param(const struct gm_net *net, const char *format, ...) GM_PRINTF(2, 3);
gm_value gm_net_node(const struct gm_net *net, enum gm_op op, uint32_t input_count,
                     const gm_value *inputs, const uint64_t *attrs);
gm_value gm_net_add(const struct gm_net *net, gm_value a, gm_value b);
gm_value gm_net_mul(const struct gm_net *net, gm_value a, gm_value b);
gm_value gm_net_scale(const struct gm_net *net, gm_value x, double factor); /* by 1: x itself */
gm_value gm_net_fill(const struct gm_net *net, double value, uint32_t rank, const uint64_t *dims);
gm_value gm_net_reshape(const struct gm_net *net, gm_value x, uint32_t rank, const uint64_t *dims);
/* x (..., in) by w: (in, out), or (out, in) when `transposed`; bias (out) may be NONE. With what an
   adapter adds. */
gm_value gm_net_linear(const struct gm_net *net, gm_value x, gm_value w, bool transposed,
                       gm_value bias);
gm_value gm_net_embedding(const struct gm_net *net, gm_value table, gm_value ids);
/* The same, where the row of `padding`, unless that is NULL, learns nothing. */
gm_value gm_net_rows(const struct gm_net *net, gm_value table, gm_value ids,
                     const uint32_t *padding);
/* The family's embeddings of `ids`, with what an adapter adds. `padding`: the id whose row learns
   nothing, or NULL. */
gm_value gm_net_tokens(const struct gm_net *net, gm_value ids, const uint32_t *padding);
/* The rows of x (B, T, C) that the head runs on. */
gm_value gm_net_head_rows(const struct gm_net *net, gm_value x);
/* The logits of x, by the head or the tied embeddings, with what an adapter adds. */
gm_value gm_net_head(const struct gm_net *net, gm_value x);
gm_value gm_net_layernorm(const struct gm_net *net, gm_value x, gm_value w, gm_value b, double eps);
gm_value gm_net_rmsnorm(const struct gm_net *net, gm_value x, gm_value w, double eps);
gm_value gm_net_cols(const struct gm_net *net, gm_value x, uint64_t start, uint64_t count);

/* An operation that mixes the tokens of a sequence, such as attention. Its first `token_inputs`
   inputs have a row for each token of the family's x, and so has the result. Where prefixes are
   shared, the operation itself runs on the rows, and its other outputs are out of reach. */
gm_value gm_net_mix(const struct gm_net *net, enum gm_op op, uint32_t token_inputs,
                    uint32_t input_count, const gm_value *inputs, const uint64_t *attrs);

/* Each token's position in its sample, as gm_net_mix's operations take it: u32 (B, T). They clear
   their state where it is 0. */
gm_value gm_net_offsets(const struct gm_net *net, uint64_t batch, uint64_t seq);
/* No sequence is longer than this, its past included. */
uint64_t gm_net_length(const struct gm_net *net, uint64_t seq);

/* The first key that each query sees, which hides other samples and what lies beyond a window of so
   many keys (0: none). NONE, and no node, if nothing is hidden at this length. */
gm_value gm_net_first_keys(const struct gm_net *net, uint64_t batch, uint64_t seq, uint64_t window);
/* Causal, behind the layer's past if there is one; q (B, T, heads * D), k and v
   (B, T, kv_heads * D). `first` is that of `window`. */
gm_value gm_net_attention(const struct gm_net *net, unsigned layer, gm_value q, gm_value k,
                          gm_value v, uint64_t heads, uint64_t kv_heads, double scale,
                          gm_value first, uint64_t window);

/* "relu|gelu|gelu_new|gelu_pytorch_tanh|silu", and the node for an index into it. */
extern const char gm_activation_choices[];
enum { GM_ACTIVATION_GELU_TANH = 3, GM_ACTIVATION_SILU = 4 };
gm_value gm_net_activation(const struct gm_net *net, uint32_t activation, gm_value x);

#endif
