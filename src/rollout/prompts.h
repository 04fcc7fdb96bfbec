/* GRPO and batch generation need tokenized prompts, but datasets come in many formats, and their
   records often include the solution.

   This module reads them with the reader of supervised records (data/text/text_record.h), and cuts
   each record before its last answer, if it has one. A plain text file has a prompt on each line.
   The records stay in memory, because reward functions read their other columns. No prompt is
   truncated, and prompt i always belongs to record i. A job's hash covers the tokens, so older jobs
   keep their rules of reading. */
#ifndef GM_ROLLOUT_PROMPTS_H
#define GM_ROLLOUT_PROMPTS_H

#include <jansson.h>

#include "base/warnings.h"
#include "data/subset.h"
#include "data/text/text_record.h"
#include "rollout/decode.h"
#include "rollout/toolset.h"

enum gm_prompt_rules {
    /* Runs and records of earlier releases keep version 1 with its faults. */
    GM_PROMPTS_UNCORRECTED,
    /* Version 1 keeps those tokens unless they are wrong, and warns where version 2 differs. */
    GM_PROMPTS_VERSION_1,
    GM_PROMPTS_VERSION_2,
};

struct gm_prompt_options {
    const struct gm_model *model;
    const struct gm_token_io *speech;
    const json_t *columns;   /* This optional object renames fields, as in data/dataset.h. */
    struct gm_subset subset; /* Only these of the records are read. */
    struct gm_record_defaults defaults;
    struct gm_tool_rules tools; /* Without schemas, there are none. */
    enum gm_prompt_rules rules;
    uint32_t positions;      /* This limits a prompt and its answer together. */
    const char *long_advice; /* This optional text ends the refusal of a prompt that is too long. */
    bool takes_long;         /* Long prompts are accepted, because the caller skips them. */
    bool rewarded;           /* The prompts are for reward functions, which expect roles. */
    uint32_t thread_count;   /* So many threads tokenize; 0 counts as 1. */
    const atomic_bool *stop;
};

struct gm_prompt {
    size_t first; /* This is the prompt's offset in `tokens`. */
    uint32_t count;
    bool chat;
};

struct gm_prompts {
    json_t *records;            /* Each record of this list has its prompt in "prompt". */
    json_t *columns;            /* This object has a null for each field of any record. */
    struct gm_buf tokens, list; /* These hold uint32_t and struct gm_prompt. */
    uint32_t positions;
    /* This is the end-of-turn token, or GM_TOKEN_NONE if no prompt is a conversation. */
    uint32_t turn_end;
    struct gm_decode_ends ends[2]; /* The first set ends a plain text, and the second a turn. */
    struct gm_toolset toolset;
    enum gm_prompt_rules rules;
    uint64_t corrected; /* The uncorrected rules misread this many records. */
    struct gm_warnings warnings;
};

/* Reads at least one prompt from the files that `pattern` names (data/dataset.h). An error names
   the file and the line. `out` is zeroed, or was read with the same options and is extended. The
   caller calls gm_prompts_fini even after a failure. */
enum gm_status gm_prompts_read(const char *pattern, const struct gm_prompt_options *options,
                               struct gm_prompts *out, struct gm_error *err) GM_MUST_USE;
void gm_prompts_fini(struct gm_prompts *prompts); /* It accepts a zeroed struct. */

size_t gm_prompts_count(const struct gm_prompts *prompts);
const struct gm_prompt *gm_prompts_at(const struct gm_prompts *prompts, size_t index);
/* Returns a request for answers of at most `tokens_max` tokens, or as many as the positions
   leave. */
struct gm_decode_request gm_prompts_request(const struct gm_prompts *prompts, size_t index,
                                            uint32_t tokens_max, uint32_t first_number,
                                            uint32_t answer_count);

#endif
