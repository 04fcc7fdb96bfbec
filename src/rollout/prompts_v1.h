/* How version 1 of the job file reads a prompt: it is the first of the fields "prompt", "messages",
   "input_ids" and "text". Hashes depend on every detail of this. */
#ifndef GM_ROLLOUT_PROMPTS_V1_H
#define GM_ROLLOUT_PROMPTS_V1_H

#include "rollout/prompts.h"
#include "text/chat_template.h"

/* The caller sets the options and initializes the buffer; the rest is zero. */
struct gm_prompt_v1 {
    const struct gm_prompt_options *options;
    struct gm_chat_template *template; /* opened for the first conversation */
    json_t *prompt;                    /* of the last record */
    struct gm_buf ids;                 /* of that, little-endian */
};

enum gm_status gm_prompt_v1_read(struct gm_prompt_v1 *r, const json_t *record,
                                 struct gm_error *err) GM_MUST_USE;
/* Of the record that was just read: its prompt has the solution, or is a list read as text. */
bool gm_prompt_v1_is_wrong(const struct gm_prompt_v1 *r, const json_t *record);
void gm_prompt_v1_fini(struct gm_prompt_v1 *r);

#endif
