/* A model's weights in safetensors files: finds every parameter under the names that Hugging
   Face's library writes, and refuses a file that does not fit the config. */
#ifndef GM_MODEL_WEIGHTS_H
#define GM_MODEL_WEIGHTS_H

#include "training/model/model.h"
#include "training/model/weight_read.h"

struct gm_weights {
    const struct gm_model *model; /* not owned, must outlive this */
    struct gm_safetensors *file;
    struct gm_weight *params; /* per parameter, in canonical order */
};

/* Accepts names with or without the family's prefix ("transformer.", "model."), buffers that old
   files carry, and a head beside tied embeddings when both hold the same values. Every parameter
   must be there with its shape; nothing else may be. The model says whether the files are
   bitsandbytes', and whether its linear layers are to be quantized. */
enum gm_status gm_weights_open(const struct gm_model *model, const char *path,
                               struct gm_weights **out, struct gm_error *err) GM_MUST_USE;
void gm_weights_close(struct gm_weights *weights); /* NULL is allowed */

/* The weights in a folder that transformers wrote, as gm_weights_open takes them: one file, or the
   index of several. On the heap, NULL without memory; nothing says that the file is there. */
char *gm_weights_path(const char *folder) GM_MUST_USE;

/* Gives the frozen `model`, the one that was opened, the form that its weights have. Quantized
   matrices become (out, in). Unless `f32`, they and those that are published in bf16 or f16 take
   the type that holds their values in the least room. */
void gm_weights_keep_types(const struct gm_weights *weights, struct gm_model *model, bool f32);
/* The same without the files: what the model's config announces. */
void gm_weights_expect_types(struct gm_model *model, bool f32);
/* All elements of parameter `index`, of the type that the model says. Of a quantized model only
   as f32, or after gm_weights_keep_types. Thread-safe. */
enum gm_status gm_weights_read(const struct gm_weights *weights, uint32_t index, void *out,
                               struct gm_error *err) GM_MUST_USE;

/* The values that parameter `index` of `model` starts from, in `weights`, which are the model's or
   its base's: an adapter's copies start as the base has them. NULL: it is a new pair's. */
const struct gm_weight *gm_weights_start(const struct gm_weights *weights,
                                         const struct gm_model *model, uint32_t index);

/* A canonical file of the model's parameters: write each one's bytes in canonical order, then
   commit (model/safetensors/safetensors.h). */
enum gm_status gm_weights_writer_new(const struct gm_model *model, const char *path,
                                     struct gm_safetensors_writer **out,
                                     struct gm_error *err) GM_MUST_USE;

/* Gives a frozen parameter the type in which it is stored, and the layout that goes with that. */
void gm_weights_param_retype(struct gm_model *model, struct gm_param *param, enum gm_dtype dtype);

#endif
