/* A random program with random inputs, and all its values as devices give them. */
#ifndef GM_TESTS_PROOF_RANDOM_RUN_H
#define GM_TESTS_PROOF_RANDOM_RUN_H

#include "backends/common/backend.h"
#include "training/conformance/draw.h"

struct random_run {
    uint64_t seed;
    struct gm_program *program; /* every value an output (values.h) */
    uint32_t input_count;
    struct gm_tensor *inputs;  /* those that a task names, then what follows from them is run */
    struct gm_tensor *outputs; /* of the last device; see values_of */
};

/* Free with random_run_fini, after failure too. Every fourth seed's inputs hold NaN, infinities and
   subnormals. */
enum gm_status random_run_init(struct random_run *run, uint64_t seed, uint32_t op_count,
                               struct gm_error *err) GM_MUST_USE;
enum gm_status random_run_on(struct random_run *run, struct gm_device *device,
                             struct gm_error *err) GM_MUST_USE;
void random_run_fini(struct random_run *run);

#endif
