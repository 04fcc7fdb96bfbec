/* A job file of version 1 must keep its hash, which covers the tokens of its prompts, although
   version 2 reads prompts differently.

   This module preserves the older reader, which takes the first of the fields "prompt", "messages",
   "input_ids" and "text". Its tokens must never change. It also recognizes the records that it
   misreads, so that the caller can give those to the newer reader. */
#ifndef GM_ROLLOUT_PROMPTS_V1_H
#define GM_ROLLOUT_PROMPTS_V1_H

#include "foundations/text/chat_template.h"
#include "training/rollout/prompts.h"

/* The caller sets `options`, initializes the buffer `ids`, and zeroes the rest. */
struct gm_prompt_v1 {
    const struct gm_prompt_options *options;
    /* The chat template is opened when the first conversation is read. */
    struct gm_chat_template *template;
    json_t *prompt;    /* This is the last record's prompt. */
    struct gm_buf ids; /* the tokens of that prompt, in little-endian order */
};

enum gm_status gm_prompt_v1_read(struct gm_prompt_v1 *r, const json_t *record,
                                 struct gm_error *err) GM_MUST_USE;
/* Returns whether the prompt that was just read is wrong, because it includes the solution or is a
   list that was read as text. */
bool gm_prompt_v1_misreads_record(const struct gm_prompt_v1 *r, const json_t *record);
void gm_prompt_v1_fini(struct gm_prompt_v1 *r);

#endif
