/* Known answers of tensor cores, from a model of them that is not ours. */
#ifndef GM_BACKEND_TC_VECTORS_H
#define GM_BACKEND_TC_VECTORS_H

#include <stdint.h>

#include "kernels/num/tc.h"

/* after = a . b + before, all as bits. */
struct gm_tc_vector {
    uint32_t tc;
    uint16_t a[GM_TC_TERMS], b[GM_TC_TERMS]; /* bf16 */
    uint32_t before, after;
};

enum {
    GM_TC_VECTOR_COUNT = 160,
    GM_TC_VECTOR_SHARED = 144, /* the first ones, which version 1 of the rule gives as well */
    GM_TC_VECTOR_TERMS = 2 * GM_TC_TERMS,
};

extern const struct gm_tc_vector gm_tc_vectors[GM_TC_VECTOR_COUNT];

/* Two rows whose product, which begins at +0 as every product does, comes to `after`. */
void gm_tc_vector_rows(const struct gm_tc_vector *vector, float rows[2][GM_TC_VECTOR_TERMS]);

#endif
