/* A model: what a config file describes, as a list of parameters and a way to build the forward
   computation. One contract; families are in families/.

   Parameters have the names and shapes of Hugging Face's files (ours for mlp and convnet: those of
   torch.nn) and stand in canonical order, sorted by name as bytes: that order is used wherever
   parameters are listed, in programs, tasks, files and streams of random numbers.

   Threads: a model is constant once made and may be shared. */
#ifndef GM_MODEL_MODEL_H
#define GM_MODEL_MODEL_H

#include "foundations/tensors/program.h"
#include "training/model/json.h"

enum {
    /* Room for "grad." or "7." before a name in update and reduce programs. */
    GM_PARAM_NAME_MAX = GM_PROGRAM_NAME_MAX - 8,
    GM_MODEL_PARAMS_MAX = 1800, /* a reduction of 8 stays under GM_PROGRAM_INPUTS_MAX */
    GM_MODEL_ENDS_MAX = 16,
    GM_MODEL_LAYERS_MAX = 128,
};

enum gm_init { GM_INIT_ZERO, GM_INIT_ONE, GM_INIT_NORMAL, GM_INIT_UNIFORM };

struct gm_param {
    char name[GM_PARAM_NAME_MAX + 1];
    struct gm_tensor_desc desc; /* f32; of a frozen matrix maybe as published */
    bool transposed;  /* a frozen matrix that is (out, in) here, where its family has (in, out) */
    bool routed;      /* it belongs to routed experts or to their router, and is never trained */
    uint32_t experts; /* not 0: a stack of so many (stack.h) */
    enum gm_init init;
    double scale; /* NORMAL: standard deviation; UNIFORM: from -scale to scale */
    bool decay;   /* false for biases and norms */
    /* It is a running statistic. In place of a gradient each shard gives it a step, and it moves by
       their mean. */
    bool statistic;
};

enum gm_loss { GM_LOSS_CROSS_ENTROPY, GM_LOSS_MSE };

struct gm_model_family;

extern const char gm_model_head_name[]; /* "lm_head.weight" */

struct gm_model {
    const struct gm_model_family *family;
    const void *config;       /* the family's struct */
    char *config_text;        /* the file's text, to be written beside trained weights */
    bool tokens;              /* inputs are token ids (B, T); otherwise rows of f32 */
    uint32_t vocab;           /* tokens: number of ids; else the outputs or classes */
    uint32_t positions;       /* tokens: the longest sequence; else 1 */
    uint32_t seq_default_max; /* a job that names no "seq" stays within it, unless it is 0 */
    /* Rows hold several samples, and the top bit of x marks the first token of each. No token sees
       another sample, and positions start anew. Set it after loading, before a program is built. */
    bool packed;
    /* Tokens: layers whose keys and values may be kept for the next tokens, and columns of each. */
    uint32_t kept_count;
    uint32_t kept_cols[GM_MODEL_LAYERS_MAX];
    uint32_t shared_count; /* layers after those, which use their keys and values */
    /* The longest sequence for which they may: beyond it LongRoPE changes those of all tokens. */
    uint32_t kept_positions;
    /* Layers that keep a state instead, and the shapes of its two parts, which stand in the places
       of keys and values. The next tokens replace it. */
    bool stateful[GM_MODEL_LAYERS_MAX];
    struct gm_tensor_desc state[2];
    /* Any of these ends a text: the config's "eos_token_id". */
    uint32_t end_count;
    uint32_t ends[GM_MODEL_ENDS_MAX];
    bool has_experts;
    bool padding_left_out; /* see gm_model_leave_padding_out */
    bool bnb;              /* the config says that bitsandbytes quantized its weights */
    enum gm_dtype
        quantize; /* its linear layers are quantized to this type as they are read; 0: no */
    enum gm_loss loss;
    uint32_t input_rank; /* rows: dimensions of one sample; 0 for tokens */
    uint64_t input_dims[GM_RANK_MAX];
    uint32_t param_count;
    struct gm_param *params; /* sorted by name */
    bool tied;               /* the embeddings are the head, too */
    struct gm_param head;    /* if tied: the parameter that the head would otherwise be */
    /* With an adapter (model/adapter.h) `params` are the adapter's alone. Those of its base stay as
       they are; where programs and functions list values of parameters, theirs follow. */
    struct gm_model *base; /* NULL: no adapter */
    float adapter_scale;
    bool adapter_tied; /* the head shares what the adapter has for the embeddings */
};

/* `dropout_off`: the job says that dropout is 0, whatever the config says; otherwise a config that
   asks for dropout is refused. */
enum gm_status gm_model_new(const struct gm_json *config, bool dropout_off, struct gm_model **out,
                            struct gm_error *err) GM_MUST_USE;
enum gm_status gm_model_load(const char *config_path, bool dropout_off, struct gm_model **out,
                             struct gm_error *err) GM_MUST_USE;
void gm_model_free(struct gm_model *model); /* NULL is allowed */

/* For jobs that go on from a published model, right after it was loaded: as in transformers, its
   embedding learns nothing from places that hold the config's "pad_token_id". Without this call
   they are tokens like others. */
void gm_model_leave_padding_out(struct gm_model *model);

/* Why a job cannot train a parameter that is `routed`. */
extern const char gm_model_routed_text[];

/* As published, or as it is read. */
bool gm_model_is_quantized(const struct gm_model *model);

bool gm_model_is_end(const struct gm_model *model, uint32_t token);

/* Index in canonical order, or UINT32_MAX. */
uint32_t gm_model_param_find(const struct gm_model *model, const char *name);
/* The base's included. */
uint32_t gm_model_value_count(const struct gm_model *model);
/* All parameters together, in elements and in bytes. */
uint64_t gm_model_element_count(const struct gm_model *model);
uint64_t gm_model_size_bytes(const struct gm_model *model);

/* What x and y of a batch look like: u32 (B, T) twice for tokens; f32 (B, ...) and u32 (B) or
   f32 (B, outputs) for rows, for which `seq` is not used. */
struct gm_tensor_desc gm_model_x_desc(const struct gm_model *model, uint64_t batch, uint64_t seq);
struct gm_tensor_desc gm_model_y_desc(const struct gm_model *model, uint64_t batch, uint64_t seq);

/* Adds the forward computation; `params` are its values in canonical order, gm_model_value_count of
   them. Returns the logits:
   (B, T, vocab), or (B, outputs). Faults stick to the builder. */
gm_value gm_model_forward(const struct gm_model *model, struct gm_builder *builder,
                          const gm_value *params, gm_value x);

/* The same for a packed task, with the logits of each position that its head runs on. */
struct gm_packed_inputs; /* tensors/packed/packed.h */
gm_value gm_model_forward_packed(const struct gm_model *model, struct gm_builder *builder,
                                 const gm_value *params, const struct gm_packed_inputs *data);

/* ---- one token after the other ----
   A token's keys and values do not change when others follow it. Whoever keeps them computes the
   next tokens alone, with the bits that the whole sequence gives:

       first tokens    x u32 (1, T), no positions, no past
       the next ones   x u32 (1, T), positions u32 (T): n, n + 1, ..., where n tokens were before;
                       past: for every layer keys and values f32 (1, room, kept_cols), room >= n, of
                       which the first n rows are read

   Either way `now` gets keys and values of the T tokens, f32 (1, T, kept_cols): rows n, n + 1, ...
   of the past that comes after. gm_train_next_program (train_programs.h) makes a program of it. */
struct gm_kept {
    gm_value k, v;
};

/* `past` and `now`: kept_count each. As gm_model_forward otherwise. */
gm_value gm_model_forward_next(const struct gm_model *model, struct gm_builder *builder,
                               const gm_value *params, gm_value x, gm_value positions,
                               const struct gm_kept *past, struct gm_kept *now);

/* ---- many sequences at once ----
   x is u32 (R, 1), a token of any sequence in each row. A layer with attention adds its keys and
   values to its cache, which becomes now[layer].k; that must be GM_VALUE_NONE before. A stateful
   layer has `past` and `now` as above, with a state for each row. With x and positions of (1, R),
   the tokens follow each other in one sequence, which has one state. */
struct gm_cache {
    gm_value positions; /* u32 (R, 1) */
    gm_value spans;     /* kernels/num/span.h */
    uint64_t rows;      /* of each layer's cache */
    uint64_t keys;      /* of the longest sequence */
    bool halves;        /* it holds bf16 */
};
gm_value gm_model_forward_cached(const struct gm_model *model, struct gm_builder *builder,
                                 const gm_value *params, gm_value x, const struct gm_cache *cache,
                                 const struct gm_kept *past, struct gm_kept *now);

#endif
