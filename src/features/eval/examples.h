/* Streams the examples that a model is evaluated on, with the tokens and masks that a job gives
   them.

   A record is one example. Plain text, bytes and token ids have no records, so each window of them
   is one. Only the current example is in memory. */
#ifndef GM_EVAL_EXAMPLES_H
#define GM_EVAL_EXAMPLES_H

#include <stdatomic.h>

#include "features/eval/wording.h"
#include "foundations/base/warnings.h"
#include "foundations/text/token_io.h"
#include "foundations/text/tool_chat.h"
#include "training/data/record_survey.h"

/* One example to evaluate. It is valid only during the callback that receives it. */
struct gm_example {
    const char *path;
    uint64_t line;  /* The record's line in the file, or 0 for a window of plain text or tokens. */
    json_t *record; /* NULL for a window of plain text or tokens. */
    /* The example's tokens. sides[1] is the rejected answer of a preference pair. Both are NULL for
       a record that is only a prompt. */
    const struct gm_sample_tokens *sides[2];
    /* The example is plain text, which is split into windows rather than truncated. */
    bool document;
    /* The prompt alone; NULL unless the source has `asks` set. */
    const struct gm_text_record *prompt;
    /* The token that ends a turn, or GM_TOKEN_NONE if the prompt is not a conversation. */
    uint32_t turn_end;
};

/* Returns whether the example has a target token after its prompt. It has none if it is a
   conversation that ends with a question, or with an answer of weight 0. */
bool gm_example_is_answered(const struct gm_example *example);
/* Returns the tokens of the example's answer, which must exist: those after its prompt, or else its
   last run of target tokens. */
struct gm_token_run gm_example_answer(const struct gm_example *example);

struct gm_example_source {
    const char *pattern;    /* The data files, as a pattern of data/dataset.h. */
    const char *shown_path; /* If not NULL, examples report this path instead of their file's. */
    const struct gm_token_io *speech;
    uint32_t vocab;
    const json_t *columns;
    struct gm_subset subset; /* Selects the records that are read. */
    struct gm_record_defaults defaults;
    enum gm_survey_kind kind;
    bool asks;             /* Also read each record's prompt, so that answers can be generated. */
    bool rewarded;         /* Read the columns in the form that reward functions receive. */
    uint32_t seq;          /* A longer sample is truncated to this many tokens. */
    uint32_t document_seq; /* The length in tokens of a window of plain text. */
    /* Unless this is NULL, records that it cannot hold are left out unread. */
    const struct gm_wording *wording;
    const atomic_bool *stop;
};

typedef enum gm_status gm_example_take(void *ctx, const struct gm_example *example,
                                       struct gm_error *err);

/* Whether the files hold bytes or token ids, for which no tokenizer is needed. */
bool gm_examples_are_ids(const struct gm_example_source *source);
/* Returns whether `columns` is valid as the "columns" field of a job file. */
bool gm_examples_columns_are_valid(const json_t *columns);
/* Fails unless the first file has every column that `columns` names. */
enum gm_status gm_examples_columns_check(const char *pattern, const json_t *columns,
                                         struct gm_error *err) GM_MUST_USE;
/* Returns the first record of the data without any column mapping, or NULL. */
json_t *gm_examples_first_record(const char *pattern) GM_MUST_USE;

/* Calls `take` for each example that has something to evaluate. `warnings`, which may be NULL, is
   told what was skipped or truncated. An error in the data names its file and line. */
enum gm_status gm_examples_read(const struct gm_example_source *source, gm_example_take *take,
                                void *ctx, struct gm_warnings *warnings,
                                struct gm_error *err) GM_MUST_USE;

#endif
