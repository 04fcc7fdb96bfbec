/* The implementation of the public library function that writes a job file. */
#ifndef GM_INIT_CALLS_H
#define GM_INIT_CALLS_H

#include "features/call/context.h"

struct gm_init_operands {
    const gradmill_broker *broker; /* NULL if the job is not for a broker. */
    const char *base, *data;
};

enum gm_status gm_init_run(struct gm_call *call, void *operands, struct gm_error *err) GM_MUST_USE;

#endif
