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

#include "foundations/base/warnings.h"
#include "training/data/subset.h"
#include "training/data/text/text_record.h"
#include "training/rollout/decode.h"
#include "training/rollout/toolset.h"

enum gm_prompt_rules {
    /* Runs and records of earlier releases read prompts by version 1, including its mistakes. */
    GM_PROMPTS_UNCORRECTED,
    /* Version 1 keeps the old reader's tokens except where it misreads a record, and warns where
       version 2 would differ. */
    GM_PROMPTS_VERSION_1,
    GM_PROMPTS_VERSION_2,
};

struct gm_prompt_options {
    const struct gm_model *model;
    const struct gm_token_io *speech;
    const json_t *columns;   /* This optional object renames fields, as in data/dataset.h. */
    struct gm_subset subset; /* Only this subset of the records is read. */
    struct gm_record_defaults defaults;
    struct gm_tool_rules tools; /* If `tools.schemas` is not set, the job has no tools. */
    enum gm_prompt_rules rules;
    uint32_t positions; /* the most tokens that a prompt and its answer may have together */
    /* This optional text is appended to the error for a prompt that is too long. */
    const char *long_advice;
    bool takes_long; /* Long prompts are accepted, because the caller skips them. */
    bool rewarded; /* The prompts will go to reward functions, which expect messages with roles. */
    uint32_t allowed;      /* These checks (enum gm_check) are off. The others need `rewarded`. */
    uint32_t thread_count; /* the number of threads that tokenize; 0 counts as 1 */
    const atomic_bool *stop;
};

struct gm_prompt {
    size_t first; /* This is the prompt's offset in `tokens`. */
    uint32_t count;
    bool chat;
};

struct gm_prompts {
    json_t *records; /* Each record of this list has its prompt in "prompt". */
    /* This JSON object is the set of all records' field names, each with the value null. */
    json_t *columns;
    struct gm_buf tokens, list; /* arrays of uint32_t and of struct gm_prompt */
    uint32_t positions;
    /* This is the end-of-turn token, or GM_TOKEN_NONE if no prompt is a conversation. */
    uint32_t turn_end;
    /* The tokens in ends[0] end a plain text, and those in ends[1] end a chat turn. */
    struct gm_decode_ends ends[2];
    struct gm_toolset toolset;
    enum gm_prompt_rules rules;
    uint64_t corrected; /* the number of records that GM_PROMPTS_UNCORRECTED would have misread */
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
/* Returns a decode request for one prompt. Its answers have at most `tokens_max` tokens, or fewer
   if the context length leaves less room. */
struct gm_decode_request gm_prompts_request(const struct gm_prompts *prompts, size_t index,
                                            uint32_t tokens_max, uint32_t first_number,
                                            uint32_t answer_count);

#endif
