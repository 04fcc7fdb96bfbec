/* A file of prompts, as tokens. Its records are those of a dataset, with one of these fields:

     "prompt"       a text, a list of messages, or a list of token ids
     "messages"     a conversation; an answer at its end is left out
     "input_ids"    token ids
     "text"         a text

   A plain text file has a prompt on each line. */
#ifndef GM_ROLLOUT_PROMPTS_H
#define GM_ROLLOUT_PROMPTS_H

#include <jansson.h>

#include "rollout/decode.h"
#include "text/token_io.h"

struct gm_prompt_options {
    const struct gm_model *model;
    const struct gm_token_io *speech;
    const json_t *columns; /* NULL, or new names for fields, as in data/dataset.h */
    bool chat;             /* a text is the user's message */
    const char *system;    /* begins conversations that have no such message; may be NULL */
    uint32_t positions;    /* of a prompt and its answer together */
    const atomic_bool *stop;
};

struct gm_prompt {
    size_t first; /* of its tokens */
    uint32_t count;
    bool chat;
};

struct gm_prompts {
    json_t *records;            /* a list; each has its prompt in "prompt" */
    struct gm_buf tokens, list; /* of uint32_t, and of struct gm_prompt */
    uint32_t positions;
    uint32_t longest;
    uint32_t turn_end; /* the template's, if a prompt is a conversation; else GM_TOKEN_NONE */
    struct gm_decode_ends ends[2]; /* of a text, and of a turn */
};

/* `pattern` names files as in data/dataset.h. A message names the file and the line. There is at
   least one prompt. gm_prompts_fini follows in any case. */
enum gm_status gm_prompts_read(const char *pattern, const struct gm_prompt_options *options,
                               struct gm_prompts *out, struct gm_error *err) GM_MUST_USE;
void gm_prompts_fini(struct gm_prompts *prompts); /* zeroed is allowed */

size_t gm_prompts_count(const struct gm_prompts *prompts);
const struct gm_prompt *gm_prompts_at(const struct gm_prompts *prompts, size_t index);
/* For answers of at most `tokens_max` tokens, or as many as the positions leave. */
struct gm_decode_request gm_prompts_request(const struct gm_prompts *prompts, size_t index,
                                            uint32_t tokens_max, uint32_t first_number,
                                            uint32_t answer_count);

#endif
