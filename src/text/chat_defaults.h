/* Gives a chat template a default system prompt and default variables, by putting a few lines of
   Jinja before it. Every program that renders the template then applies them, unless its caller
   brings a system message or a variable of its own.

   `defaults` is an object with the fields of a job's "data": "system" and "chat_template_kwargs",
   each of which may be missing. */
#ifndef GM_TEXT_CHAT_DEFAULTS_H
#define GM_TEXT_CHAT_DEFAULTS_H

#include "text/chat_template.h"

/* Whether there is a system prompt or a variable. `defaults` may be NULL. */
bool gm_chat_defaults_exist(const json_t *defaults);

/* Returns what follows the lines for any defaults, even edited ones, or else `source`. */
const char *gm_chat_defaults_skip(const char *source);

/* Returns what follows the lines for exactly these defaults, or else all of `source`. */
struct gm_bytes gm_chat_defaults_strip(struct gm_bytes source, const json_t *defaults);

/* Appends a template that is `original` with the defaults. `original` is the model's template,
   without any earlier defaults. The model's template for tools becomes a branch of the new one,
   since a folder with a chat_template.jinja has no other. */
enum gm_status gm_chat_defaults_wrap(const struct gm_model_files *model, struct gm_bytes original,
                                     const json_t *defaults, struct gm_buf *out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
