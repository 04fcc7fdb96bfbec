#include "backends/common/selftest/tc_vectors.h"

const struct gm_tc_vector gm_tc_vectors[GM_TC_VECTOR_COUNT] = {
#include "backends/common/selftest/tc_vectors.def"
};

/* The first 16 terms add up to `before` exactly, in pieces of 8 bits. Each piece is scaled up, and
   its factor scales it down again, because the pieces of a tiny number would underflow in bf16. */
void gm_tc_vector_rows(const struct gm_tc_vector *vector, float rows[2][GM_TC_VECTOR_TERMS])
{
    float rest = gm_f32_canonical(gm_bits_f32(vector->before)), factor = 1.0f;
    for (uint32_t i = 0; i < GM_TC_TERMS; i++) {
        rows[0][i] = gm_bits_f32(gm_f32_bits(rest) & 0xffff0000u);
        rows[1][i] = factor;
        rest = gm_f32_is_finite(rest) ? (rest - rows[0][i]) * 0x1p7f : 0.0f;
        factor *= 0x1p-7f;
        rows[0][GM_TC_TERMS + i] = gm_bits_f32((uint32_t)vector->a[i] << 16);
        rows[1][GM_TC_TERMS + i] = gm_bits_f32((uint32_t)vector->b[i] << 16);
    }
}
