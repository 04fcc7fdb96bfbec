/* Runs a program on generated inputs, and reduces all results to one hash for comparison. Any error
   fails the test. */
#ifndef GM_TESTS_BACKEND_SUBJECT_H
#define GM_TESTS_BACKEND_SUBJECT_H

#include "backends/common/exec.h"

struct subject {
    const struct gm_program *program;
    enum gm_profile profile;
    uint32_t classes; /* All u32 inputs are below this number. */
    uint32_t iterations;
    bool diverges; /* the first input holds NaN and infinity */
    /* Also hashes the intermediate values that the device streams out, in their order. */
    bool tapped;
};

/* Returns the hash of all outputs and of the trace, and frees the plan. The program runs twice, so
   that the second run starts with dirty memory. */
struct gm_hash subject_run(struct gm_device *device, const struct subject *s, struct gm_plan *plan);

#endif
