/* Opens a pretrained model in the forms that users have: a folder that transformers wrote, a file
   of weights with config.json beside it, or an adapter's folder (model/adapter.h), whose config
   names its base model. */
#ifndef GM_MODEL_PRETRAINED_H
#define GM_MODEL_PRETRAINED_H

#include "training/model/weights.h"

bool gm_pretrained_has(const char *folder, const char *name);

/* Finds a published model's folder, which the caller frees. That is `path` if it has a config.json.
   Otherwise it is the model that was pulled as `name`, and *pulled is set. Returns GM_INVALID if
   the argument is neither a folder nor a model's name. */
enum gm_status gm_pretrained_find(const char *path, const char *name, char **folder, bool *pulled,
                                  struct gm_error *err) GM_MUST_USE;
/* Returns the base model that the config of the adapter in this folder names, or NULL. A path on a
   Windows network share is accepted only if the adapter is there too, since anybody may have
   written the config. */
const char *gm_pretrained_base_named(const char *adapter, const json_t *config);

struct gm_pretrained {
    char *folder; /* This folder contains config.json. */
    /* This is the full model. gm_pretrained_read returns its weights with any adapter merged in. */
    struct gm_model *model;
    struct gm_weights *weights; /* These are the weights of `model`. */
    /* This is the adapter as a model, which owns `model`. It is NULL without an adapter. */
    struct gm_model *adapted;
    struct gm_weights *adapter; /* These are the weights of `adapted`. */
    /* These report ignored config fields, and a given base that differs from the adapter's. */
    struct gm_warnings warnings;
};

/* Opens the model at `path`, which may also be the name of a pulled model. Unless it is NULL,
   `base` is a folder or such a name, and replaces the base model that an adapter names. Without it,
   a base with other weights than the adapter's fingerprint gives GM_INVALID. Dropout is off. After
   a failure there is nothing to close. */
enum gm_status gm_pretrained_open(const char *path, const char *base, struct gm_pretrained *out,
                                  struct gm_error *err) GM_MUST_USE;
void gm_pretrained_close(struct gm_pretrained *pretrained);

/* Opens `base`, a folder or the name of a pulled model, for its vision tower (model/wrapper.h). Its
   text model must have the parameters of `model`. After a failure there is nothing to close. */
enum gm_status gm_pretrained_vision_tower_open(const struct gm_model *model, const char *base,
                                               struct gm_pretrained *out,
                                               struct gm_error *err) GM_MUST_USE;

/* Reads the whole parameter gm_adapter_target(model, index) as gm_weights_read does, with any
   adapter merged in. */
enum gm_status gm_pretrained_read(const struct gm_pretrained *pretrained, uint32_t index,
                                  float *out, struct gm_error *err) GM_MUST_USE;

#endif
