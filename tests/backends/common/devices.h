/* The devices that the tests of this folder run on, opened in the ways that make a difference. */
#ifndef GM_TESTS_BACKEND_DEVICES_H
#define GM_TESTS_BACKEND_DEVICES_H

#include "backends/registry.h"

struct test_device {
    struct gm_device_info info;
    const char *level; /* NULL: the best */
    uint32_t thread_count;
};

struct test_devices {
    uint32_t count;
    struct test_device devices[64];
};

/* Every level that the CPU runs, with 1, 2 and 3 threads. */
void test_devices_cpu(struct test_devices *out);
/* Every device of another backend as it is used by itself, or with every kind of kernels that it
   can be told to take: of OpenCL "plain", "gpu" and "vector". Ends the test as skipped, saying why,
   where there is none. */
void test_devices_of(const char *backend, bool all_kinds, struct test_devices *out);

/* The CPU with one thread and with two, and every other device there is, as it is used by itself.
 */
void test_devices_each(struct test_devices *out);

struct gm_device *test_device_open(const struct test_device *device);
/* With no more than this many bytes for tensors. */
struct gm_device *test_device_open_limited(const struct test_device *device, uint64_t memory_bytes);
/* Opens each of test_devices_each in turn, runs the check on it, and closes it. A check that fails
   is preceded by the device's name on standard error. */
void test_on_each_device(void (*check)(struct gm_device *device));
/* "cpu avx2, 3 threads" for messages; static storage. */
const char *test_device_text(const struct test_device *device);
/* The CPU device: NULL for the best level. */
struct gm_device *test_cpu_open(const char *level, uint32_t thread_count);
/* What the others must equal bit by bit: the kernels' text and nothing else, on one thread. */
struct gm_device *test_reference_open(void);

#endif
