/* Translates a model's chat template into a Modelfile for Ollama, which does not read Jinja.

   The template renders a few conversations, and what it writes between their messages becomes a Go
   template. That covers conversations of text in which user and assistant take turns. */
#ifndef GM_TEXT_MODELFILE_H
#define GM_TEXT_MODELFILE_H

#include "foundations/text/chat_template.h"

/* Appends the instructions that follow FROM: template, system prompt, stop tokens and no penalty
   for repetitions. Returns false if the model has no chat template, or one that does more than put
   fixed text around messages. A lack of memory may also be left in out->status. */
bool gm_modelfile_write(const struct gm_model_files *model, struct gm_buf *out) GM_MUST_USE;
/* Appends the Modelfile's instructions for a plain completion model, whose prompt is passed on
   unchanged. */
void gm_modelfile_plain_write(const struct gm_model_files *model, struct gm_buf *out);

#endif
