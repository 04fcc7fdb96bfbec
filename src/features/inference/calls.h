/* The implementations of the public library functions that open a model and generate text. */
#ifndef GM_INFERENCE_CALLS_H
#define GM_INFERENCE_CALLS_H

#include "features/call/context.h"

struct gm_model_opening {
    const char *name;
    gradmill_model **out;
    bool apart;
};

enum gm_status gm_model_open_run(struct gm_call *call, void *ctx, struct gm_error *err) GM_MUST_USE;
void gm_model_close(gradmill_model *model); /* NULL is allowed. */

struct gm_generation_operands {
    gradmill_model *model;
    const char *input; /* The prompt, or the messages of a chat as JSON. */
    bool chat;
};

enum gm_status gm_generation_run(struct gm_call *call, void *operands,
                                 struct gm_error *err) GM_MUST_USE;

/* Generates answers to a file of prompts. `model` is a string: the model's name or folder. */
enum gm_status gm_generate_file_run(struct gm_call *call, void *model,
                                    struct gm_error *err) GM_MUST_USE;

#endif
