/* Files of prompts, as tokens. Their records are those of a dataset (data/text/text_record.h), each
   up to its last answer, which it need not have. A plain text file has a prompt on each line. */
#ifndef GM_ROLLOUT_PROMPTS_H
#define GM_ROLLOUT_PROMPTS_H

#include <jansson.h>

#include "base/warnings.h"
#include "data/text/text_record.h"
#include "rollout/decode.h"
#include "text/token_io.h"

enum gm_prompt_rules {
    GM_PROMPTS_UNCORRECTED, /* version 1 with its faults, for the runs and records that have them */
    GM_PROMPTS_VERSION_1, /* keeps those tokens unless they are wrong, and warns of a difference */
    GM_PROMPTS_VERSION_2,
};

struct gm_prompt_options {
    const struct gm_model *model;
    const struct gm_token_io *speech;
    const json_t *columns; /* NULL, or new names for fields, as in data/dataset.h */
    struct gm_record_defaults defaults;
    enum gm_prompt_rules rules;
    uint32_t positions;      /* of a prompt and its answer together */
    const char *long_advice; /* ends the refusal of a prompt that leaves no position; may be NULL */
    bool takes_long;         /* such prompts are not refused: the caller skips them */
    const atomic_bool *stop;
};

struct gm_prompt {
    size_t first; /* of its tokens */
    uint32_t count;
    bool chat;
};

struct gm_prompts {
    json_t *records;            /* a list; each has its prompt in "prompt" */
    json_t *columns;            /* an object with null for each field that some record has */
    struct gm_buf tokens, list; /* of uint32_t, and of struct gm_prompt */
    uint32_t positions;
    uint32_t turn_end; /* the template's, if a prompt is a conversation; else GM_TOKEN_NONE */
    struct gm_decode_ends ends[2]; /* of a text, and of a turn */
    enum gm_prompt_rules rules;
    uint64_t corrected; /* records whose uncorrected prompt is wrong */
    struct gm_warnings warnings;
};

/* `pattern` names files as in data/dataset.h. A message names the file and the line. There is at
   least one prompt. `out` is zeroed, or has been read with the same options and is added to.
   gm_prompts_fini follows in any case. */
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
