/* The model that a result is compared with. Unless the caller names another, it is the one with
   which the job began: the adapter that the job continued, its starting weights, or its base. */
#ifndef GM_EVAL_BASELINE_H
#define GM_EVAL_BASELINE_H

#include "features/eval/eval.h"
#include "training/trainer/generate/token_writer.h"

enum gm_baseline_kind {
    GM_BASELINE_NONE,
    GM_BASELINE_BASE,
    GM_BASELINE_PARENT,
    GM_BASELINE_START, /* The baseline is the job's starting weights, "model.weights". */
    GM_BASELINE_NAMED,
};

struct gm_baseline {
    enum gm_baseline_kind kind;
    char path[GM_PATH_MAX];
    char base[GM_PATH_MAX]; /* If it is not empty, the adapter at `path` is put on this model. */
    bool shares_base;  /* The result is an adapter, so its base model can stay on the device. */
    bool misses_start; /* The job continued an adapter, but the baseline is only its base model. */
    char words[256];   /* How the verdict refers to the baseline; empty for a base model. */
};

/* Returns the value of --base if `model` is an adapter and --base says where its base model now is.
   Otherwise returns NULL. */
const char *gm_baseline_adapter_base_path(const struct gm_args *args, const char *model);
/* Opens the model to be evaluated without reading its weights. Refuses a --base that the model was
   not trained on. */
enum gm_status gm_baseline_result_open(struct gm_call *call, const char *model,
                                       struct gm_pretrained *out, struct gm_error *err) GM_MUST_USE;

/* Chooses the model to compare the result with. eval->made and the tokenizer must be set. Lowers
   the vocabulary size in `eval`, and *positions, to what both models support. */
enum gm_status gm_baseline_choose(struct gm_eval *eval, const struct gm_pretrained *result,
                                  uint32_t *positions, struct gm_baseline *out,
                                  struct gm_error *err) GM_MUST_USE;
/* Switches `writer`, which holds the loaded result, and `scoring` over to the baseline model. */
enum gm_status gm_baseline_load(const struct gm_baseline *baseline, struct gm_writer *writer,
                                struct gm_scoring *scoring, struct gm_error *err) GM_MUST_USE;
/* Returns the name of the baseline's kind for the JSON output, or NULL if there is no baseline. */
const char *gm_baseline_kind_name(const struct gm_baseline *baseline);

/* Opens the tokenizer and the template of a model that was opened from `name`. */
enum gm_status gm_eval_tokenizer_open(const struct gm_pretrained *source, const char *name,
                                      struct gm_token_io *out, struct gm_error *err) GM_MUST_USE;

#endif
