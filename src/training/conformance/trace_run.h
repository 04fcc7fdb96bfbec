/* Running a program for its trace: what a device says of it, and what its values say. */
#ifndef GM_CONFORMANCE_TRACE_RUN_H
#define GM_CONFORMANCE_TRACE_RUN_H

#include "backends/common/exec.h"

/* A program with what it runs on; `inputs` as for gm_host_run. Profile exact-f32/1. */
struct gm_trace_case {
    const struct gm_program *program;
    const struct gm_tensor *inputs;
    struct gm_exec_args args;
    bool least_memory; /* it runs by the plan that needs least */
};

/* Of every committed value, in the trace's order. */
struct gm_trace_found {
    uint64_t record_count; /* of all iterations */
    struct gm_record *records;
    uint32_t value_count;     /* records of one iteration */
    struct gm_tensor *values; /* of the last iteration; data NULL: the device does not keep it */
};

/* Free with gm_trace_found_fini, after failure too. GM_DIVERGED is no failure here. */
enum gm_status gm_trace_run(struct gm_device *device, const struct gm_trace_case *c,
                            enum gm_trace trace, struct gm_trace_found *out,
                            struct gm_error *err) GM_MUST_USE;
/* The same from the values alone: the device computes them without a trace, every value an output,
   and the host hashes them. */
enum gm_status gm_trace_want(struct gm_device *reference, const struct gm_trace_case *c,
                             struct gm_trace_found *out, struct gm_error *err) GM_MUST_USE;
void gm_trace_found_fini(struct gm_trace_found *found);

#endif
