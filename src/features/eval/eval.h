/* The internal interfaces of gradmill_eval, which compares a trained model (the "result") with a
   baseline.

   The data is read once to check and count it, and then once for each model, so only one whole
   model is on the device at a time. The first model's scores wait in a temporary file, and are
   paired with the second's as those arrive. Both models get the tokens of the result's tokenizer
   and chat template. */
#ifndef GM_EVAL_EVAL_H
#define GM_EVAL_EVAL_H

#include "features/call/context.h"
#include "features/eval/examples.h"
#include "features/eval/match.h"
#include "features/eval/scorer.h"
#include "foundations/base/os/path.h"
#include "training/rollout/toolset.h"
#include "training/trainer/result/result_job.h"

/* Records whether an example duplicates another one, or occurs in the training data. */
struct gm_eval_mark {
    uint64_t digest; /* A hash of the example, for finding duplicates. */
    uint64_t lesson; /* A hash of the tokens that training on this example would have seen. */
    uint64_t index;
    uint64_t first; /* The index of the first example that equals this one. */
    bool trained;
};

struct gm_eval_counts {
    uint64_t examples;
    uint64_t unanswered; /* Examples without a reference answer to match. */
    uint64_t helped;     /* Examples whose prompt ends with the result of a tool call. */
    /* The number of leading examples whose answer is a placeholder, such as -1. */
    uint64_t placeholders;
    uint64_t repeated; /* Examples that duplicate an earlier one. */
    uint64_t trained;  /* Examples found in the training data; valid only if `searched`. */
    bool searched;
};

struct gm_eval {
    struct gm_call *call;
    char *folder;              /* The folder of the model that is evaluated. */
    struct gm_result_job made; /* The recorded job that trained this model. */
    struct gm_example_source source;
    char *pattern;
    char *spare_pattern; /* If `pattern` is a folder's test split, this is its validation split. */
    char *spool;         /* The scratch folder with the copy of piped input, or NULL. */
    json_t *columns, *variables;
    json_t *fields; /* With reward functions, this maps every field name in the data to null. */
    json_t *reward_weights; /* A list with one weight for each reward function, or NULL. */
    struct gm_eval_counts counts;
    bool hidden; /* The answers are placeholders, as in a test split whose labels are secret. */
    struct gm_buf marks;        /* An array with a struct gm_eval_mark for each example. */
    struct gm_wording *wording; /* NULL until an example is read. */
    uint64_t tokens_max;
    bool matches;
    struct gm_matching matching;
    json_t *schemas; /* The JSON schemas of the tools, as the caller gave them. */
    struct gm_toolset toolset;
    uint32_t end_count, ends[GM_MODEL_ENDS_MAX]; /* The end tokens from the model's config. */
};

/* ---- files.c ---- */

/* Sets eval->pattern to the files of the dataset split that suits an evaluation. Piped input is
   first copied to a file. */
enum gm_status gm_eval_files_choose(struct gm_eval *eval, const char *data,
                                    struct gm_error *err) GM_MUST_USE;

/* The folders that are searched for the inputs of the job that trained a model. The search is
   needed because the job's record has only their last path component, or their path relative to a
   job file whose location is unknown. */
enum gm_eval_place {
    GM_PLACE_BESIDE_RESULT,
    GM_PLACE_CURRENT,
    GM_PLACE_ABOVE_RESULT, /* A checkpoint lies one folder deeper, and so does a sweep's job. */
    /* The Python package writes its job file and data into the result's folder. */
    GM_PLACE_IN_RESULT,
    GM_PLACE_COUNT
};
/* Writes to `out` the path of `name` within the folder `place`, and returns `out`. */
const char *gm_eval_candidate_path(const struct gm_eval *eval, enum gm_eval_place place,
                                   const char *name, char out[static GM_PATH_MAX]);

/* ---- settings.c ---- */

/* Fills in the settings of eval->source that do not depend on the data files; its tokenizer and
   vocabulary must be set. Also opens the tools, and finds the weights of the reward functions. */
enum gm_status gm_eval_settings_read(struct gm_eval *eval, uint32_t positions,
                                     struct gm_error *err) GM_MUST_USE;
/* Returns whether the model was trained with the named objective, such as "grpo". */
bool gm_eval_objective_is(const struct gm_eval *eval, const char *name);

/* ---- data.c ---- */

/* Chooses the columns, and reads all data once to validate, count and hash the examples. */
enum gm_status gm_eval_data_check(struct gm_eval *eval, struct gm_error *err) GM_MUST_USE;

/* ---- overlap.c ---- */

enum gm_status gm_eval_example_hash_add(struct gm_eval *eval, const struct gm_example *example,
                                        struct gm_error *err) GM_MUST_USE;
/* Finds the examples that are duplicates or occur in the training data, records that in their
   marks, and counts and warns of them. */
enum gm_status gm_eval_overlap_find(struct gm_eval *eval, struct gm_error *err) GM_MUST_USE;
/* Returns an example's mark, or NULL if the data had no such index when it was checked. */
const struct gm_eval_mark *gm_eval_overlap_mark_at(const struct gm_eval *eval, uint64_t index);

/* ---- pass.c ---- */

/* Receives each record's result, in order. `about` identifies the record, and `figures` has the
   model's scores. */
typedef enum gm_status gm_eval_take(void *ctx, json_t *about, json_t *figures,
                                    struct gm_error *err);

/* Runs one model over all data; `name` labels it in progress events. Adds the number of tokens that
   were computed for the losses to *computed_tokens. */
enum gm_status gm_eval_pass_run(const struct gm_eval *eval, const struct gm_scoring *model,
                                const char *name, gm_eval_take *take, void *ctx,
                                uint64_t *computed_tokens, struct gm_error *err) GM_MUST_USE;

#endif
