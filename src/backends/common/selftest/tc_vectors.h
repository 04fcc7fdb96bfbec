/* Test vectors for tensor core arithmetic, computed by a third party's model of the hardware. */
#ifndef GM_BACKENDS_COMMON_SELFTEST_TC_VECTORS_H
#define GM_BACKENDS_COMMON_SELFTEST_TC_VECTORS_H

#include <stdint.h>

#include "kernels/num/tc.h"

/* One test vector: after = dot(a, b) + before. All numbers are given as bit patterns. */
struct gm_tc_vector {
    uint32_t tc;
    uint16_t a[GM_TC_TERMS], b[GM_TC_TERMS]; /* bf16 */
    uint32_t before, after;
};

enum {
    GM_TC_VECTOR_COUNT = 160,
    /* The first this many vectors also hold for version 1 of the tensor profiles. */
    GM_TC_VECTOR_SHARED = 144,
    GM_TC_VECTOR_TERMS = 2 * GM_TC_TERMS,
};

extern const struct gm_tc_vector gm_tc_vectors[GM_TC_VECTOR_COUNT];

/* Turns a test vector into two rows whose dot product is `after`. A matmul's accumulator always
   starts at +0, so extra terms build up `before` first. */
void gm_tc_vector_rows(const struct gm_tc_vector *vector, float rows[2][GM_TC_VECTOR_TERMS]);

#endif
