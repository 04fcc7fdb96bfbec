/* The implementation of the public library function that evaluates a model. */
#ifndef GM_EVAL_CALLS_H
#define GM_EVAL_CALLS_H

#include "features/call/context.h"

struct gm_eval_operands {
    const char *model, *data;
};

enum gm_status gm_eval_run(struct gm_call *call, void *operands, struct gm_error *err) GM_MUST_USE;

#endif
