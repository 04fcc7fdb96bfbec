/* Gives a chat template a default system prompt and default variables, by putting a few lines of
   Jinja before it. Every program that renders the template then applies them, unless its caller
   brings a system message or a variable of its own.

   `defaults` is an object with the fields of a job's "data": "system" and "chat_template_kwargs",
   each of which may be missing. */
#ifndef GM_TEXT_CHAT_DEFAULTS_H
#define GM_TEXT_CHAT_DEFAULTS_H

#include "foundations/text/chat_template.h"

/* Returns whether `defaults`, which may be NULL, has a system prompt or a template variable. */
bool gm_chat_defaults_exist(const json_t *defaults);

/* Returns the template after any prepended defaults, even edited ones, or `source` if it has
   none. */
const char *gm_chat_defaults_preamble_skip(const char *source);

/* Returns the template after its prepended defaults if they are exactly `defaults`, and otherwise
   all of `source`. */
struct gm_bytes gm_chat_defaults_strip(struct gm_bytes source, const json_t *defaults);

/* Appends a template that is `original` with the defaults prepended. `original` is the model's
   template, without any earlier defaults. The model's separate template for tool use becomes a
   branch of the new one, since a folder with a chat_template.jinja holds only one template. */
enum gm_status gm_chat_defaults_wrap(const struct gm_model_files *model, struct gm_bytes original,
                                     const json_t *defaults, struct gm_buf *out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
