/* A model as people have it: the folder that transformers wrote, a file of weights with config.json
   beside it, or the folder of an adapter (model/adapter.h), whose base is found by the name that it
   has there. */
#ifndef GM_MODEL_PRETRAINED_H
#define GM_MODEL_PRETRAINED_H

#include "model/weights.h"

bool gm_pretrained_has(const char *folder, const char *name);

/* The folder of a published model, on the heap: `path` if a config.json is there, else the one that
   was pulled as `name`, and *pulled is set. GM_INVALID: neither a folder nor a name. */
enum gm_status gm_pretrained_find(const char *path, const char *name, char **folder, bool *pulled,
                                  struct gm_error *err) GM_MUST_USE;
/* Returns the base that the config of the adapter in this folder names, or NULL. A path on a
   network share of Windows counts only if the adapter lies there too, since anybody may have
   written it. */
const char *gm_pretrained_base_named(const char *adapter, const json_t *config);

struct gm_pretrained {
    char *folder;                /* that config.json is in */
    struct gm_model *model;      /* whole: an adapter's is added to what gm_pretrained_read gives */
    struct gm_weights *weights;  /* of `model` */
    struct gm_model *adapted;    /* NULL: there is no adapter; else it owns `model` */
    struct gm_weights *adapter;  /* of `adapted` */
    struct gm_warnings warnings; /* of ignored fields, and of another base than the adapter's */
};

/* `path` may also name a model that was pulled. `base`, a folder or such a name, takes the place of
   the one that an adapter names; NULL: nothing does. Dropout is off. On failure nothing is held. */
enum gm_status gm_pretrained_open(const char *path, const char *base, struct gm_pretrained *out,
                                  struct gm_error *err) GM_MUST_USE;
void gm_pretrained_close(struct gm_pretrained *pretrained);

/* Opens `base`, a folder or the name of a pulled model, for its vision tower (model/wrapper.h). Its
   text model must have the parameters of `model`. On failure nothing is held. */
enum gm_status gm_pretrained_tower_open(const struct gm_model *model, const char *base,
                                        struct gm_pretrained *out,
                                        struct gm_error *err) GM_MUST_USE;

/* All elements of the model's target `index` (model/adapter.h), as gm_weights_read. */
enum gm_status gm_pretrained_read(const struct gm_pretrained *pretrained, uint32_t index,
                                  float *out, struct gm_error *err) GM_MUST_USE;

#endif
