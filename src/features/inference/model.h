/* A model that is open for generation. */
#ifndef GM_INFERENCE_MODEL_H
#define GM_INFERENCE_MODEL_H

#include "features/call/context.h"
#include "foundations/text/chat_template.h"
#include "foundations/text/token_io.h"
#include "training/trainer/generate/token_writer.h"

struct gradmill_model {
    atomic_bool busy;
    struct gm_device *device;
    struct gm_writer writer; /* The text generator, which keeps the KV cache of the last call. */
    struct gm_token_io speech;
    struct gm_chat_template *template;
    struct gm_error no_template; /* Why `template` is NULL, if it is. */
    /* The system prompt and template variables that the model was trained with, from
       gm_prompting_missing_defaults. */
    json_t *defaults;
    json_t *data; /* The "data" section of the job that trained the model, or NULL. */
    /* The model was not trained on chats, and the user has not yet been warned. */
    bool trained_plain;
};

struct gm_sampling {
    uint64_t tokens; /* The most tokens to generate. */
    float temperature, top_p;
    uint64_t top, seed;
};

/* Like gradmill_model_open, with the call's options, but never merges an adapter into its base. */
enum gm_status gm_model_open_unmerged(struct gm_call *call, const char *name, gradmill_model **out,
                                      struct gm_error *err) GM_MUST_USE;

/* Fills the chat template's `variables` from --tools and --chat-template-kwargs. */
enum gm_status gm_chat_variables_read(const struct gm_args *args, json_t *variables,
                                      struct gm_error *err) GM_MUST_USE;

/* These two fall back on the settings that the model was trained with, where `args` give none. The
   first returns the system prompt or NULL; the second adds template variables. --tools replaces the
   training job's tools, even if it lists none. */
const char *gm_model_system_prompt(const gradmill_model *model, const struct gm_args *args);
enum gm_status gm_model_variables_add(const gradmill_model *model, const struct gm_args *args,
                                      json_t *variables, struct gm_error *err) GM_MUST_USE;
/* Warns once if a model is asked to chat although it was trained on plain prompts. */
void gm_model_chat_warn(gradmill_model *model, struct gm_call *call);

/* Parses the sampling options (GM_SAMPLING_OPTIONS), such as --temperature and --top-p. */
enum gm_status gm_sampling_read(const struct gm_args *args, struct gm_sampling *out,
                                struct gm_error *err) GM_MUST_USE;

#endif
