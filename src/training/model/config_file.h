/* A model's config.json with a job's overrides. These are a JSON merge patch (RFC 7386): objects
   are merged, null removes a field, and any other value replaces it. */
#ifndef GM_MODEL_CONFIG_FILE_H
#define GM_MODEL_CONFIG_FILE_H

#include "training/model/model.h"

/* An adapter's folder stores the config overrides that it was trained with in this file. */
extern const char gm_model_overrides_file[];

struct gm_model_config_options {
    const json_t *overrides; /* NULL: none */
    bool dropout_off;        /* Dropout is turned off, as in gm_model_new. */
    /* The config is a base model's, so errors say how the job file can override a field. */
    bool of_base;
    struct gm_warnings *warnings; /* Ignored fields are reported here, unless it is NULL. */
};

enum gm_status gm_model_config_load(const char *path, const struct gm_model_config_options *options,
                                    struct gm_model **out, struct gm_error *err) GM_MUST_USE;

/* Fails if no job can train the model, whatever fields it overrides. Other problems become
   warnings. */
enum gm_status gm_model_config_check(const char *path, struct gm_warnings *warnings,
                                     struct gm_error *err) GM_MUST_USE;

#endif
