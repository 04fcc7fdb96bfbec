/* What the kernels of kernels/tensor.def are timed on. */
#ifndef GM_BENCH_TUNE_STEP_8B_H
#define GM_BENCH_TUNE_STEP_8B_H

#include "backends/common/selftest/selftest_trial.h"

extern const struct gm_trial_cases step_8b_cases;
/* Every large side is divided by this, to try the tuner where there is no GPU. */
extern uint64_t step_8b_divisor;

const char *step_8b_name(uint32_t index);
bool step_8b_is_matmul(uint32_t index);

#endif
