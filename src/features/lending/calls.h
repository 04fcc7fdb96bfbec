/* Implements the public library's functions for a provider, who runs a worker. */
#ifndef GM_LENDING_CALLS_H
#define GM_LENDING_CALLS_H

#include "features/call/context.h"

struct gm_provider_opening {
    const char *line;
    gradmill_worker **out;
};

enum gm_status gm_provider_open(struct gm_call *call, void *ctx, struct gm_error *err) GM_MUST_USE;
void gm_provider_close(gradmill_worker *worker); /* NULL is allowed. */
/* For the next two functions, `ctx` is the gradmill_worker. */
enum gm_status gm_provider_run(struct gm_call *call, void *ctx, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_provider_status_get(struct gm_call *call, void *ctx,
                                      struct gm_error *err) GM_MUST_USE;
enum gm_status gm_provider_earnings_estimate(struct gm_call *call, void *ctx,
                                             struct gm_error *err) GM_MUST_USE;

#endif
