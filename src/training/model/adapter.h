/* LoRA adapters in PEFT's format. A frozen linear layer gets a pair of matrices, A (rank, in) and B
   (out, rank), whose product is added to the layer's output:
       x W^T + scale (x A^T) B^T      scale = alpha / rank; with rslora alpha / sqrt(rank)
   A starts at random and B with zeros. Their names are PEFT's: "base_model.model.", the layer's
   name, and ".lora_A.weight" or ".lora_B.weight". A model made by gm_model_adapt trains and writes
   only the adapter's parameters.

   The embeddings may have such a pair as well, ".lora_embedding_A" (rank, vocab), which starts with
   zeros, and ".lora_embedding_B". An adapter may also train a full copy of a parameter, which takes
   its place (PEFT's "modules_to_save"). If the base model ties its embeddings to its output head,
   the adapter treats them as two layers unless it is `tied`. */
#ifndef GM_MODEL_ADAPTER_H
#define GM_MODEL_ADAPTER_H

#include "training/model/model.h"

struct gm_adapter {
    uint64_t rank;
    double alpha;
    bool rslora;
    bool tied;    /* The output head shares the embeddings' LoRA matrices or trained copy. */
    bool *beside; /* For each gm_adapter_target, this says whether its layer gets LoRA matrices. */
    bool *saved;  /* For each gm_adapter_target, this says whether a full copy of it is trained. */
};

/* Initializes an adapter with no layers selected. gm_adapter_fini frees it. */
enum gm_status gm_adapter_init(struct gm_adapter *adapter, const struct gm_model *base,
                               struct gm_error *err) GM_MUST_USE;
void gm_adapter_fini(struct gm_adapter *adapter);

/* Returns the `index`th parameter that an adapter can target, or NULL past the last. The targets
   are the base model's parameters, followed by its output head if that is tied to the
   embeddings. */
const struct gm_param *gm_adapter_target(const struct gm_model *base, uint32_t index);
/* The first returns whether the parameter is the embeddings, and the second whether it is the
   embeddings or the output head. */
bool gm_adapter_is_table(const struct gm_model *base, const struct gm_param *param);
bool gm_adapter_is_embeddings_or_head(const struct gm_model *base, const struct gm_param *param);
/* Returns whether this weight is stored as (in, out), so that A matches its rows and B its
   columns. */
bool gm_adapter_is_weight_transposed(const struct gm_model *base, const struct gm_param *param);
/* If the base model ties its embeddings to its output head, applies what was selected for either to
   both, and ties them in the adapter. Does nothing if neither was selected. */
void gm_adapter_head_tie_to_embeddings(struct gm_adapter *adapter, const struct gm_model *base);

/* Writes the name of the `index`th kind of linear layer in the base model's family, such as
   "q_proj". Returns false past the last. */
bool gm_adapter_linear_name_at(const struct gm_model *base, uint32_t index,
                               char name[GM_PARAM_NAME_MAX + 1]);
/* Returns whether the parameter is the weight of a linear layer that gm_adapter_linear_name_at
 * lists. */
bool gm_adapter_fits(const struct gm_model *base, const struct gm_param *param);
/* Writes and returns the layer's name, which is the parameter's without ".weight" or ".bias". */
const char *gm_adapter_layer(char name[GM_PARAM_NAME_MAX + 1], const struct gm_param *param);
/* Returns whether `module` names this parameter's layer, in full or by its last dotted parts. */
bool gm_adapter_module_matches(const struct gm_param *param, const char *module);

/* adapter_config.json, adapter_model.safetensors */
extern const char gm_adapter_config_file[], gm_adapter_weights_file[];
/* PEFT has no field for how a base model was quantized on import, and warns of fields that it does
   not know. So gm_adapter_write adds the field `gm_adapter_quant_field` to its text, but an
   adapter's folder stores that field separately, in `gm_adapter_quant_file`. */
extern const char gm_adapter_quant_field[], gm_adapter_quant_file[];
/* Returns the type for "nf4" or "q8", and 0 for any other name or NULL. */
enum gm_dtype gm_adapter_quant_find(const char *name);
/* Sets base->quantize from the folder's `gm_adapter_quant_file`, if there is one. */
enum gm_status gm_adapter_quant_read(const char *folder, struct gm_model *base,
                                     struct gm_error *err) GM_MUST_USE;

/* Reads an adapter that PEFT or Gradmill wrote. Unsupported settings are refused by name. After
   success, the caller must call gm_adapter_fini. */
enum gm_status gm_adapter_read(const char *folder, const struct gm_model *base,
                               struct gm_adapter *out, struct gm_error *err) GM_MUST_USE;
/* Makes the text of adapter_config.json, which the caller frees. `base_name` and `revision`, which
   may be NULL, tell PEFT where to find the base model. */
enum gm_status gm_adapter_write(const struct gm_adapter *adapter, const struct gm_model *base,
                                const char *base_name, const char *revision, char **text,
                                struct gm_error *err) GM_MUST_USE;

/* Makes a model whose trainable parameters are the adapter's. On success it takes ownership of
   `base` and `config_text`. */
enum gm_status gm_model_adapt(struct gm_model *base, const struct gm_adapter *adapter,
                              char *config_text, struct gm_model **out,
                              struct gm_error *err) GM_MUST_USE;

enum gm_adapter_part { GM_ADAPTER_A, GM_ADAPTER_B, GM_ADAPTER_COPY, GM_ADAPTER_FROZEN };
/* Writes and returns the tensor name that this part of a parameter's adapter has in PEFT's file.
   GM_ADAPTER_FROZEN is the base model's own weight, which PEFT saves when the embeddings or the
   head have LoRA matrices. */
const char *gm_adapter_name(char name[GM_PARAM_NAME_MAX + 1], const struct gm_model *base,
                            const struct gm_param *param, enum gm_adapter_part part);
/* Returns the index of the parameter's LoRA matrix A in the adapter, or UINT32_MAX if it has none.
   B has the next index. */
uint32_t gm_adapter_find(const struct gm_model *adapted, const struct gm_param *param);
/* Returns the index of the parameter's trained copy in the adapter, or UINT32_MAX. */
uint32_t gm_adapter_find_copy(const struct gm_model *adapted, const struct gm_param *param);
/* Returns the index of the base model's parameter that holds this one's values, which for a tied
   head is the embeddings. */
uint32_t gm_adapter_origin(const struct gm_model *base, const struct gm_param *param);
/* Returns whether the adapter makes a base model's tied embeddings and output head differ. */
bool gm_adapter_unties(const struct gm_model *adapted);

#endif
