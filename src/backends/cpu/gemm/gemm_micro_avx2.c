/* AVX2 with FMA. 4 rows by 3 vectors of 8 fill 12 of the 16 registers with accumulators, as 6 rows
   by 2 vectors do, but take 7 loads for 12 multiplications in place of 8: a core that issues for
   two threads, or four instructions at a time, has none to spare (1.07 times as fast on Zen 1
   beside another thread, the same alone). Few columns are cut into the narrower tiles, with less of
   a rest. */
#include <immintrin.h>

#include "backends/cpu/gemm/gemm_level.h"

#define VEC       __m256
#define VEC_WIDTH 8
#define ROWS      6 /* at most */
#define VECTORS   3

#define vec_zero()         _mm256_setzero_ps()
#define vec_load(p)        _mm256_loadu_ps(p)
#define vec_store(p, x)    _mm256_storeu_ps(p, x)
#define vec_broadcast(p)   _mm256_broadcast_ss(p)
#define vec_fma(a, b, acc) _mm256_fmadd_ps(a, b, acc)
#define vec_add(a, b)      _mm256_add_ps(a, b)

static inline __m256 vec_canonical(__m256 x)
{
    __m256 nan = _mm256_cmp_ps(x, x, _CMP_UNORD_Q);
    return _mm256_blendv_ps(x, _mm256_castsi256_ps(_mm256_set1_epi32(0x7fc00000)), nan);
}

static inline bool vec_has_nan(__m256 x)
{
    return _mm256_movemask_ps(_mm256_cmp_ps(x, x, _CMP_UNORD_Q)) != 0;
}

#include "backends/cpu/gemm/gemm_kernel_text.h"

/* clang-format off */
GM_ROWS_6(GM_KERNEL, 1)
GM_ROWS_6(GM_KERNEL, 2)
GM_ROWS_4(GM_KERNEL, 3)
GM_KERNEL_COPYING(3, 4)
/* clang-format on */

static const struct gm_gemm_level narrow = {
    .rows = 6,
    .rows_crowded = 6,
    .vector_width = VEC_WIDTH,
    .vectors = 2,
    .a_panel_width = 8,
    .row_block = 12 * 6,
    .row_group = 170 * 6,
    .column_block = 1024,
    .pack = gm_gemm_pack_avx2,
    .kernels = {{GM_ROWS_6(GM_KERNEL_NAME, 1)}, {GM_ROWS_6(GM_KERNEL_NAME, 2)}}};

const struct gm_gemm_level gm_gemm_level_avx2 = {.rows = 4,
                                                 .rows_crowded = 4,
                                                 .vector_width = VEC_WIDTH,
                                                 .vectors = 3,
                                                 .a_panel_width = 4,
                                                 .row_block = 18 * 4,
                                                 .row_group = 256 * 4,
                                                 .column_block = 43 * 3 * VEC_WIDTH,
                                                 .pack = gm_gemm_pack_avx2,
                                                 .kernels = {{GM_ROWS_4(GM_KERNEL_NAME, 1)},
                                                             {GM_ROWS_4(GM_KERNEL_NAME, 2)},
                                                             {GM_ROWS_4(GM_KERNEL_NAME, 3)}},
                                                 .copying = kernel_copying,
                                                 .narrow = &narrow};
