/* Implements gradmill_eval for a model exported from PyTorch. The data operand is a job file: its
   validation samples are scored, and its starting weights are the baseline. */
#ifndef GM_EVAL_EXPORTED_H
#define GM_EVAL_EXPORTED_H

#include "features/call/context.h"
#include "features/eval/calls.h"

bool gm_eval_is_exported(const char *model);

/* Receives the JSON line with each sample's scores, in the order of the samples. */
typedef enum gm_status gm_eval_line_fn(void *ctx, const json_t *line, struct gm_error *err);

/* Evaluates an exported model, and sets *out to the JSON result, which the caller frees. `write`
   may be NULL. */
enum gm_status gm_eval_exported_model_run(struct gm_call *call,
                                          const struct gm_eval_operands *given,
                                          gm_eval_line_fn *write, void *ctx, json_t **out,
                                          struct gm_error *err) GM_MUST_USE;

#endif
