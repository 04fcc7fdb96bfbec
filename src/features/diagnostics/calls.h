/* The implementations of the public library functions that list and benchmark devices. */
#ifndef GM_DIAGNOSTICS_CALLS_H
#define GM_DIAGNOSTICS_CALLS_H

#include "features/call/context.h"

enum gm_status gm_devices_run(struct gm_call *call, void *ctx, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_bench_run(struct gm_call *call, void *ctx, struct gm_error *err) GM_MUST_USE;

#endif
