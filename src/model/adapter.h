/* A LoRA adapter, as PEFT has it. Beside a linear layer of a model that stays as it is stand A
   (rank, in) and B (out, rank), and what they give is added to what the layer gives:

       x W^T + scale (x A^T) B^T      scale = alpha / rank; with rslora alpha / sqrt(rank)

   A starts at random and B with zeros. Their names are PEFT's: "base_model.model.", the layer's
   name, ".lora_A.weight" and ".lora_B.weight". A model made by gm_model_adapt trains and writes
   these alone.

   The embeddings may have such a pair as well, ".lora_embedding_A" (rank, vocab), which starts with
   zeros, and ".lora_embedding_B". And an adapter may train a copy of a parameter, which takes its
   place (PEFT's "modules_to_save"). Where a base's embeddings are its head, too, the adapter treats
   them as two layers unless it is `tied`. */
#ifndef GM_MODEL_ADAPTER_H
#define GM_MODEL_ADAPTER_H

#include "model/model.h"

struct gm_adapter {
    uint64_t rank;
    double alpha;
    bool rslora;
    bool tied;    /* the head shares the pair or the copy of the embeddings */
    bool *beside; /* per target: the layer whose weight it is has a pair */
    bool *saved;  /* per target: a copy of it is trained */
};

/* No layer is chosen yet. gm_adapter_fini frees it. */
enum gm_status gm_adapter_init(struct gm_adapter *adapter, const struct gm_model *base,
                               struct gm_error *err) GM_MUST_USE;
void gm_adapter_fini(struct gm_adapter *adapter);

/* The targets are the base's parameters, and behind them a tied head. NULL: there are fewer. */
const struct gm_param *gm_adapter_target(const struct gm_model *base, uint32_t index);
/* Whether the parameter is the embeddings; whether it is they or the head. */
bool gm_adapter_is_table(const struct gm_model *base, const struct gm_param *param);
bool gm_adapter_is_end(const struct gm_model *base, const struct gm_param *param);
/* Whether A and B go with the rows and the columns of this weight, and not the other way round. */
bool gm_adapter_is_in_out(const struct gm_model *base, const struct gm_param *param);
/* Gives both ends of a tied base what was chosen for either, and ties them. Does nothing to an
   adapter that leaves them alone, or whose base is not tied. */
void gm_adapter_tie(struct gm_adapter *adapter, const struct gm_model *base);

/* Kinds of linear layers that the base's family has: "q_proj". False: there are fewer. */
bool gm_adapter_kind(const struct gm_model *base, uint32_t index, char name[GM_PARAM_NAME_MAX + 1]);
/* Whether the parameter is the weight of such a layer. */
bool gm_adapter_fits(const struct gm_model *base, const struct gm_param *param);
/* The layer's name in that of its weight or bias. */
const char *gm_adapter_layer(char name[GM_PARAM_NAME_MAX + 1], const struct gm_param *param);
/* Whether the layer of this parameter is meant by `module`: its name, or the last parts of it. */
bool gm_adapter_names(const struct gm_param *param, const char *module);

/* adapter_config.json, adapter_model.safetensors */
extern const char gm_adapter_config_file[], gm_adapter_weights_file[];
/* PEFT has no field for how a base was quantized on import, and warns of fields that it does not
   know. So gm_adapter_write's text has the field `gm_adapter_quant_field`, and an adapter's folder
   has it alone in `gm_adapter_quant_file`. */
extern const char gm_adapter_quant_field[], gm_adapter_quant_file[];
/* The type for "nf4" or "q8"; 0 for anything else, also NULL. */
enum gm_dtype gm_adapter_quant_find(const char *name);
/* Sets base->quantize from that file, if the folder has it. */
enum gm_status gm_adapter_quant_read(const char *folder, struct gm_model *base,
                                     struct gm_error *err) GM_MUST_USE;

/* An adapter that PEFT or we wrote. What it does that we do not is refused by name. gm_adapter_fini
   on success. */
enum gm_status gm_adapter_read(const char *folder, const struct gm_model *base,
                               struct gm_adapter *out, struct gm_error *err) GM_MUST_USE;
/* The text of adapter_config.json, on the heap; `base_name` and `revision`, which may be NULL, are
 * how PEFT finds the base. */
enum gm_status gm_adapter_write(const struct gm_adapter *adapter, const struct gm_model *base,
                                const char *base_name, const char *revision, char **text,
                                struct gm_error *err) GM_MUST_USE;

/* The adapter as a model: it takes `base` over, and `config_text`, on success. */
enum gm_status gm_model_adapt(struct gm_model *base, const struct gm_adapter *adapter,
                              char *config_text, struct gm_model **out,
                              struct gm_error *err) GM_MUST_USE;

enum gm_adapter_part { GM_ADAPTER_A, GM_ADAPTER_B, GM_ADAPTER_COPY, GM_ADAPTER_FROZEN };
/* What that part of a target is called in an adapter's file. FROZEN: the base's own weight, which
   PEFT saves with the pair of the embeddings or the head. */
const char *gm_adapter_name(char name[GM_PARAM_NAME_MAX + 1], const struct gm_model *base,
                            const struct gm_param *param, enum gm_adapter_part part);
/* The index of A among the adapter's parameters; B is the next one. UINT32_MAX: there is none. */
uint32_t gm_adapter_find(const struct gm_model *adapted, const struct gm_param *param);
/* The same for the copy. */
uint32_t gm_adapter_find_copy(const struct gm_model *adapted, const struct gm_param *param);
/* The index of the base's parameter that holds a target's values. */
uint32_t gm_adapter_origin(const struct gm_model *base, const struct gm_param *param);
/* Whether the adapter makes the ends of a tied base differ. */
bool gm_adapter_unties(const struct gm_model *adapted);

#endif
