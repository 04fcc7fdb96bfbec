/* The parts of gradmill_eval.

   The data is read once to check and count it, and then once for each model, so only one whole
   model is on the device at a time. The first model's figures wait in a temporary file, and are
   paired with the second's as those arrive. Both models get the tokens of the result's tokenizer
   and template. */
#ifndef GM_EVAL_EVAL_H
#define GM_EVAL_EVAL_H

#include "base/os/path.h"
#include "call/context.h"
#include "eval/examples.h"
#include "eval/match.h"
#include "eval/scorer.h"
#include "rollout/toolset.h"
#include "train/result/result_job.h"

/* What is known of an example beside the others, and beside the training data. */
struct gm_eval_mark {
    uint64_t digest; /* Equal examples have equal ones. */
    uint64_t lesson; /* This is the digest of what training on the example would have seen. */
    uint64_t index;
    uint64_t first; /* This is the index of the first example that equals it. */
    bool trained;
};

struct gm_eval_counts {
    uint64_t examples;
    uint64_t unanswered;   /* So many have no answer to match. */
    uint64_t helped;       /* So many prompts end with the result of a tool. */
    uint64_t placeholders; /* So many, from the first on, have a placeholder such as -1. */
    uint64_t repeated;     /* So many equal an earlier one. */
    uint64_t trained;      /* So many are in the training data, if that could be `searched`. */
    bool searched;
};

struct gm_eval {
    struct gm_call *call;
    char *folder;              /* The result's files are here. */
    struct gm_result_job made; /* This says how the result was made. */
    struct gm_example_source source;
    char *pattern;
    char *spare_pattern; /* If `pattern` is a folder's test split, this is its validation split. */
    char *spool;         /* This scratch folder has the copy of a pipe, or it is NULL. */
    json_t *columns, *variables;
    json_t *fields;         /* With rewards, this object has a null for each field of any record. */
    json_t *reward_weights; /* This list has one for each function, or it is NULL. */
    struct gm_eval_counts counts;
    bool hidden; /* The answers are placeholders, as in a test split whose labels are secret. */
    struct gm_buf marks; /* It has a struct gm_eval_mark for each example. */
    uint64_t tokens_max;
    bool matches;
    struct gm_matching matching;
    json_t *schemas; /* These are the tools as the caller gave them. */
    struct gm_toolset toolset;
    uint32_t end_count, ends[GM_MODEL_ENDS_MAX]; /* The result's config has these end tokens. */
};

/* ---- files.c ---- */

/* Sets `pattern` to the files of the split that suits an evaluation. A pipe is copied first. */
enum gm_status gm_eval_files_choose(struct gm_eval *eval, const char *data,
                                    struct gm_error *err) GM_MUST_USE;

/* A record names its inputs relative to a job file that it does not name, or by the last part of
   their paths. These are the folders in which such an input is looked for. */
enum gm_eval_place {
    GM_PLACE_BESIDE_RESULT,
    GM_PLACE_CURRENT,
    GM_PLACE_ABOVE_RESULT, /* A checkpoint lies one folder deeper, and so does a sweep's job. */
    GM_PLACE_IN_RESULT,    /* Python writes its job and its rows there. */
    GM_PLACE_COUNT
};
/* Writes the path that `name` has in that place, and returns it. */
const char *gm_eval_place_path(const struct gm_eval *eval, enum gm_eval_place place,
                               const char *name, char out[static GM_PATH_MAX]);

/* ---- settings.c ---- */

/* Completes `source`, whose speech and vocab are set, except for what depends on the files. Also
   opens the tools, and finds the weights of the rewards. */
enum gm_status gm_eval_settings_read(struct gm_eval *eval, uint32_t positions,
                                     struct gm_error *err) GM_MUST_USE;
/* Whether the result's job had the objective of this name. */
bool gm_eval_objective_is(const struct gm_eval *eval, const char *name);

/* ---- data.c ---- */

/* Chooses the columns, and reads all data to check, count and mark it. */
enum gm_status gm_eval_data_check(struct gm_eval *eval, struct gm_error *err) GM_MUST_USE;

/* ---- overlap.c ---- */

enum gm_status gm_eval_mark_add(struct gm_eval *eval, const struct gm_example *example,
                                struct gm_error *err) GM_MUST_USE;
/* Completes the marks of all examples, counts those that are repeated or were trained on, and warns
   of them. */
enum gm_status gm_eval_overlap_find(struct gm_eval *eval, struct gm_error *err) GM_MUST_USE;
/* Returns NULL for an index that the data did not have when it was checked. */
const struct gm_eval_mark *gm_eval_mark_at(const struct gm_eval *eval, uint64_t index);

/* ---- pass.c ---- */

/* It gets the records in order. `about` says which one this is, and `figures` how the model did. */
typedef enum gm_status gm_eval_take(void *ctx, json_t *about, json_t *figures,
                                    struct gm_error *err);

/* Runs one model, which events call `name`, over all data. It adds the tokens that the model has
   computed for their losses to *computed_tokens. */
enum gm_status gm_eval_pass(const struct gm_eval *eval, const struct gm_scoring *model,
                            const char *name, gm_eval_take *take, void *ctx,
                            uint64_t *computed_tokens, struct gm_error *err) GM_MUST_USE;

#endif
