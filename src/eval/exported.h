/* gradmill_eval for an exported model. Its data is a job, whose validation samples it scores, and
   whose starting weights are the baseline. */
#ifndef GM_EVAL_EXPORTED_H
#define GM_EVAL_EXPORTED_H

#include "call/context.h"
#include "eval/calls.h"

bool gm_eval_is_exported(const char *model);

/* It gets the line of each sample, in their order. */
typedef enum gm_status gm_eval_line_fn(void *ctx, const json_t *line, struct gm_error *err);

/* Makes the call's result, which the caller frees. `write` may be NULL. */
enum gm_status gm_eval_exported(struct gm_call *call, const struct gm_eval_operands *given,
                                gm_eval_line_fn *write, void *ctx, json_t **out,
                                struct gm_error *err) GM_MUST_USE;

#endif
