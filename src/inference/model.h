/* A model that is open for generation. */
#ifndef GM_INFERENCE_MODEL_H
#define GM_INFERENCE_MODEL_H

#include "call/context.h"
#include "text/chat_template.h"
#include "text/token_io.h"
#include "train/generate/token_writer.h"

struct gradmill_model {
    atomic_bool busy;
    struct gm_device *device;
    struct gm_writer writer; /* keeps the keys and values of the last call's tokens */
    struct gm_token_io speech;
    struct gm_chat_template *template;
    struct gm_error no_template; /* why it is NULL */
    json_t *defaults;            /* as from gm_prompting_beyond_template */
    json_t *data;                /* NULL, or that section of the recorded job */
    bool trained_plain;          /* The user has yet to be told that its prompts were no chats. */
};

struct gm_sampling {
    uint64_t tokens; /* at most */
    float temperature, top_p;
    uint64_t top, seed;
};

/* As gradmill_model_open, with the call's options, but an adapter stays beside its base. */
enum gm_status gm_model_open_apart(struct gm_call *call, const char *name, gradmill_model **out,
                                   struct gm_error *err) GM_MUST_USE;

/* Sets the object `variables` from --tools and --chat-template-kwargs. */
enum gm_status gm_chat_variables_read(const struct gm_args *args, json_t *variables,
                                      struct gm_error *err) GM_MUST_USE;

/* These two complete what the caller gives with the settings of the model's training. The first
   returns the system prompt or NULL. --tools replaces the job's tools, even if it lists none. */
const char *gm_model_system(const gradmill_model *model, const struct gm_args *args);
enum gm_status gm_model_variables_add(const gradmill_model *model, const struct gm_args *args,
                                      json_t *variables, struct gm_error *err) GM_MUST_USE;
/* Warns once if a model is asked to chat although it was trained on plain prompts. */
void gm_model_chat_warn(gradmill_model *model, struct gm_call *call);

/* Reads GM_SAMPLING_OPTIONS. */
enum gm_status gm_sampling_read(const struct gm_args *args, struct gm_sampling *out,
                                struct gm_error *err) GM_MUST_USE;

#endif
