/* A LoRA adapter, as PEFT has it. Beside a linear layer of a model that stays as it is stand A
   (rank, in) and B (out, rank), and what they give is added to what the layer gives:

       x W^T + scale (x A^T) B^T      scale = alpha / rank; with rslora alpha / sqrt(rank)

   A starts at random and B with zeros. Their names are PEFT's: "base_model.model.", the layer's
   name, ".lora_A.weight" and ".lora_B.weight". A model made by gm_model_adapt trains and writes
   these alone. */
#ifndef GM_MODEL_ADAPTER_H
#define GM_MODEL_ADAPTER_H

#include "model/model.h"

struct gm_adapter {
    uint64_t rank;
    double alpha;
    bool rslora;
    bool *beside; /* per parameter of the base: the layer whose weight it is has one */
};

/* No layer is chosen yet. gm_adapter_fini frees it. */
enum gm_status gm_adapter_init(struct gm_adapter *adapter, const struct gm_model *base,
                               struct gm_error *err) GM_MUST_USE;
void gm_adapter_fini(struct gm_adapter *adapter);

/* Kinds of linear layers that the base's family has: "q_proj". False: there are fewer. */
bool gm_adapter_kind(const struct gm_model *base, uint32_t index, char name[GM_PARAM_NAME_MAX + 1]);
/* Whether the parameter is the weight of such a layer. */
bool gm_adapter_fits(const struct gm_model *base, const struct gm_param *param);
/* The layer's name in that of its weight. */
const char *gm_adapter_layer(char name[GM_PARAM_NAME_MAX + 1], const struct gm_param *param);
/* Whether the layer of this weight is meant by `module`: its name, or the last parts of it. */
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

/* What A is called beside the layer of this weight. */
const char *gm_adapter_name(char name[GM_PARAM_NAME_MAX + 1], const struct gm_param *param);
/* The adapter's parameter of that name; B is the next one. UINT32_MAX: there is none. */
uint32_t gm_adapter_find(const struct gm_model *adapted, const struct gm_param *param);

#endif
