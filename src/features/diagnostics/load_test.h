/* A stress test that checks results under full load. An overclocked GPU may pass a short test and
   compute wrong bits once it is hot, and a broker cannot tell those from fraud.

   Every device repeats one large matmul. Some rows of the first result are compared with the CPU's,
   and the hash of every later result with the first. The left operand is copied round a ring of
   buffers that grows to fill the device, so that a wrong bit in memory changes a result too. */
#ifndef GM_DIAGNOSTICS_LOAD_TEST_H
#define GM_DIAGNOSTICS_LOAD_TEST_H

#include "backends/common/backend.h"

struct gm_load_subject {
    struct gm_device *device;
    const char *label; /* A name such as "cuda:1". */
    /* gm_load_test fills in the members below. */
    uint64_t product_count; /* The number of matmuls with a correct result. */
    uint64_t memory_bytes;  /* The device memory that the test's ring of buffers has covered. */
    uint64_t elapsed_ms;
    struct gm_error fault; /* Its status is GM_OK unless this device failed. */
};

struct gm_load_calls {
    /* Each device's thread calls this after each matmul. Returning true ends the test. */
    bool (*stop)(void *ctx, const struct gm_load_subject *subject);
    void *ctx;
};

/* Stresses all devices at once, since they share a power supply and cooling. The test ends after
   `for_ms` or at the first fault. Returns GM_UNAVAILABLE with the name of the device that failed,
   or GM_CANCELLED if it was stopped. */
enum gm_status gm_load_test(struct gm_load_subject *subjects, uint32_t count, uint64_t for_ms,
                            struct gm_load_calls calls, struct gm_error *err) GM_MUST_USE;

/* Describes how a device fared, in a line without a newline. */
void gm_load_test_result_text(const struct gm_load_subject *subject,
                              char out[static GM_ERROR_TEXT_SIZE]);

#endif
