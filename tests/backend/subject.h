/* A program with made-up inputs, and all that comes of a run as one hash. Faults end the test. */
#ifndef GM_TESTS_BACKEND_SUBJECT_H
#define GM_TESTS_BACKEND_SUBJECT_H

#include "backend/exec.h"

struct subject {
    const struct gm_program *program;
    enum gm_profile profile;
    uint32_t classes; /* inputs of u32 are below this */
    uint32_t iterations;
    bool diverges; /* the first input holds NaN and infinity */
    bool tapped;   /* what a tap gets is hashed as well, in the order in which it comes */
};

/* The hash of all outputs and of the trace. The second run finds the arena used. Takes the plan. */
struct gm_hash subject_run(struct gm_device *device, const struct subject *s, struct gm_plan *plan);

#endif
