/* The conformance suite on a list of devices: known answers, operations, random programs, training
   steps. The first differences are told on standard error. GM_CONFORMANCE=full in the environment
   runs its long form. */
#ifndef GM_TESTS_BACKEND_CONFORM_H
#define GM_TESTS_BACKEND_CONFORM_H

#include "devices.h"

/* Each must give the reference's bits. */
void conform_exact(const struct test_devices *devices);
/* A fifth of those cases, for a GPU's kernels, whose text runs all of them on the CUDA stand-in. */
void conform_each_kernel(const struct test_devices *devices);
/* The same of the tensor profiles. */
void conform_tensor(const struct test_devices *devices);
/* Those that offer fast/1 must stay inside its bounds; skips the test where none does. `only`: of
   the operations this one, where the backend computes the others as ever; NULL: all. */
void conform_fast(const struct test_devices *devices, const char *only);

#endif
