/* Streams the examples that a model is evaluated on, with the tokens and masks that a job gives
   them.

   A record is one example. Plain text, bytes and token ids have no records, so each window of them
   is one. Only the current example is in memory. */
#ifndef GM_EVAL_EXAMPLES_H
#define GM_EVAL_EXAMPLES_H

#include <stdatomic.h>

#include "base/warnings.h"
#include "data/record_survey.h"
#include "text/token_io.h"
#include "text/tool_chat.h"

/* It is valid only during the callback that receives it. */
struct gm_example {
    const char *path;
    uint64_t line;  /* A window has the line 0. */
    json_t *record; /* A window has none. */
    /* The second is a pair's rejected side. A record that is only a prompt has neither. */
    const struct gm_sample_tokens *sides[2];
    bool document;                       /* It is split into windows, and not truncated. */
    const struct gm_text_record *prompt; /* It is NULL unless the source `asks`. */
    uint32_t turn_end;                   /* It is GM_TOKEN_NONE unless that is a conversation. */
};

/* Whether some target lies beyond the prompt. None does in a conversation that ends with a
   question, or with an answer of weight 0. */
bool gm_example_is_answered(const struct gm_example *example);
/* Returns the answer of an example that has one: what follows its prompt, or else its last run of
   targets. */
struct gm_token_run gm_example_answer(const struct gm_example *example);

struct gm_example_source {
    const char *pattern;    /* It is as in data/dataset.h. */
    const char *shown_path; /* If this is not NULL, examples have it as their path. */
    const struct gm_token_io *speech;
    uint32_t vocab;
    const json_t *columns;
    struct gm_subset subset; /* Only these records are read. */
    struct gm_record_defaults defaults;
    enum gm_survey_kind kind;
    bool asks;             /* Each record's prompt is read too, as for batch generation. */
    bool rewarded;         /* Columns are read as reward functions get them. */
    uint32_t seq;          /* A longer sample is truncated to so many positions. */
    uint32_t document_seq; /* A window has so many positions. */
    const atomic_bool *stop;
};

typedef enum gm_status gm_example_take(void *ctx, const struct gm_example *example,
                                       struct gm_error *err);

/* Whether the files hold bytes or token ids, for which no tokenizer is needed. */
bool gm_examples_are_ids(const struct gm_example_source *source);
/* Whether the value is well-formed as a job's "columns". */
bool gm_examples_are_columns(const json_t *columns);
/* Fails unless the first file has every column that `columns` names. */
enum gm_status gm_examples_columns_check(const char *pattern, const json_t *columns,
                                         struct gm_error *err) GM_MUST_USE;
/* Returns the first record as its file has it, or NULL. */
json_t *gm_examples_first_record(const char *pattern) GM_MUST_USE;

/* Hands over each example that has something to evaluate. `warnings`, which may be NULL, gets what
   was left out or truncated. An error in the data names its file and line. */
enum gm_status gm_examples_read(const struct gm_example_source *source, gm_example_take *take,
                                void *ctx, struct gm_warnings *warnings,
                                struct gm_error *err) GM_MUST_USE;

#endif
