/* Known answers at start-up. A device, a driver or a compiler that breaks the arithmetic of profile
   exact-f32/1 is found here, before it can cost anybody a wrong result. */
#ifndef GM_BACKENDS_COMMON_SELFTEST_SELFTEST_H
#define GM_BACKENDS_COMMON_SELFTEST_SELFTEST_H

#include "backends/common/backend.h"

enum { GM_SELFTEST_ANSWERS_MAX = 80, GM_SELFTEST_BYTES = 4 << 20 };

struct gm_selftest_report {
    uint32_t answer_count;
    uint32_t failed_count;
    const char *failed[GM_SELFTEST_ANSWERS_MAX]; /* "division", in the order of the tests */
};

/* Adds a static name to the failed ones, unless it is among them. */
void gm_selftest_report_fail(struct gm_selftest_report *report, const char *name);

/* Runs small programs through backends/common/exec.h: subnormals, sums, products, division, square
   root, fma, a dot of 5000 elements, every function of kernels/num/ that devices compute, the
   layers of a transformer, and hashing. Needs at most GM_SELFTEST_BYTES of the device's memory, and
   milliseconds once the kernels are built. Other statuses than GM_OK: it could not be run. */
enum gm_status gm_selftest_run(struct gm_device *device, struct gm_selftest_report *out,
                               struct gm_error *err) GM_MUST_USE;
/* The part of it that tests traces. It adds to the report. */
enum gm_status gm_selftest_roots_run(struct gm_device *device, struct gm_selftest_report *report,
                                     struct gm_error *err) GM_MUST_USE;

/* gm_selftest_run, and what follows from it: a device that misses an answer is not offered for
   profile exact-f32/1 any more, and its reason names the answer. A device without that profile
   loses fast/1 too, because such a job's initialization and updates are exact, and the exact
   kernels are the measure of the fast ones. Tests tensor cores and fast/1 first, as below. */
enum gm_status gm_selftest_apply(struct gm_device *device, struct gm_error *err) GM_MUST_USE;

/* A device that runs fast/1 in a way of its own (fast_apart) trains a tiny model with it. If the
   gradients that come out are not near those of its exact kernels, it is not offered for fast/1 any
   more. Needs more memory than the above. GM_UNAVAILABLE: the device is lost. */
enum gm_status gm_selftest_fast_apply(struct gm_device *device, struct gm_error *err) GM_MUST_USE;

/* A device with tensor cores for a tensor profile (native) multiplies by them and in whole numbers,
   known answers and fresh random numbers at every size that its kernels treat in a way of its own.
   A kernel with one bit that differs gives way to its fallback. If no matmul is left, the device
   computes in whole numbers from now on. Its reason says either. GM_UNAVAILABLE: the device is
   lost. */
enum gm_status gm_selftest_tensor_apply(struct gm_device *device, struct gm_error *err) GM_MUST_USE;
/* The same for `int8`: the device keeps the best way that gives the bits of f32 and is not slower.
 */
enum gm_status gm_selftest_int8_apply(struct gm_device *device, struct gm_error *err) GM_MUST_USE;
/* Each of these two tests has so many cases. gm_selftest_case runs one of them, with the device's
   tuning and `int8` as they are. */
uint32_t gm_selftest_case_count(enum gm_profile profile);
struct gm_selftest_difference {
    uint64_t word_count, differing_count, bit_count;
    char output[48]; /* where the first one that differs is... */
    uint64_t element;
    uint32_t got, want; /* ...and its bits */
};
enum gm_status gm_selftest_case(struct gm_device *device, enum gm_profile profile, uint32_t index,
                                uint64_t seed, struct gm_selftest_difference *out,
                                struct gm_error *err) GM_MUST_USE;
/* The program that it runs, traced, on a device with so many compute units. The caller frees it. */
enum gm_status gm_selftest_program(enum gm_profile profile, uint32_t compute_units,
                                   struct gm_program **out, struct gm_error *err) GM_MUST_USE;

/* Adds to what is said of a device already. */
void gm_device_reason_add(struct gm_device *device, const char *format, ...) GM_PRINTF(2, 3);

/* ---- for a backend that has tests of its own ---- */

/* Values spread evenly over sign and exponents: in size from 2^(centre - span - 127) up to, but not
   including, 2^(centre + span - 127); centre - span = 0 gives subnormals as well. */
void gm_selftest_fill(float *x, uint64_t count, uint64_t stream, uint32_t span, uint32_t centre);
/* FNV-1a of the words' bits. */
uint64_t gm_selftest_digest(const void *words, uint64_t count);

#endif
