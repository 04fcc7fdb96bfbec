/* Multiplies one row by a weight matrix in its stored format, for CPUs that run OpenCL. A thread
   accumulates 8 outputs in one vector, and decodes 8 by 8 weights at a time. */
#ifndef GM_KERNELS_VECTOR_MATVEC_CL
#define GM_KERNELS_VECTOR_MATVEC_CL

#include "kernels/groups/matvec.cl"

GM_FN float8 gm_vector_weights_load(GM_GLOBAL const gm_u4 *w, gm_u64 i, gm_u32 format,
                                    GM_LOCAL_MEM const float *nf4)
{
    struct gm_matvec_piece piece = {0};
    float v[8];
    gm_matvec_fetch(&piece, w, i, format);
    gm_matvec_decode(&piece, format, nf4, v);
    return vload8(0, v);
}

/* Transposes an 8 by 8 matrix in three rounds of shuffles. */
GM_FN void gm_vector_transpose8(float8 *v)
{
    GM_UNROLL
    for (gm_u32 round = 0; round < 3; round++) {
        float8 t[8];
        GM_UNROLL
        for (gm_u32 r = 0; r < 4; r++) {
            t[r] = (float8)(v[2 * r].even, v[2 * r + 1].even);
            t[r + 4] = (float8)(v[2 * r].odd, v[2 * r + 1].odd);
        }
        GM_UNROLL
        for (gm_u32 r = 0; r < 8; r++)
            v[r] = t[r];
    }
}

/* Returns the partial sums of 8 outputs over one segment of k. Outputs past the end repeat the last
   one. */
GM_FN float8 gm_vector_matvec_sums(GM_GLOBAL const float *x, GM_GLOBAL const gm_u4 *w, gm_u64 n,
                                   gm_u64 k_count, gm_u32 along_k, gm_u32 format,
                                   GM_LOCAL_MEM const float *nf4)
{
    const gm_u64 output = GM_GROUP(0) * 8, first = GM_GROUP(1) * GM_DOT_SEGMENT;
    const gm_u64 end = min(first + GM_DOT_SEGMENT, k_count);
    float8 chains = 0.0f;
    for (gm_u64 k = first; k < end && !along_k; k++)
        chains = fma((float8)x[k], gm_vector_weights_load(w, k * n + output, format, nf4), chains);
    for (gm_u64 k = first; k < end && along_k; k += 8) {
        float8 v[8];
        GM_UNROLL
        for (gm_u32 r = 0; r < 8; r++)
            v[r] = gm_vector_weights_load(w, min(output + r, n - 1) * k_count + k, format, nf4);
        gm_vector_transpose8(v);
        GM_UNROLL
        for (gm_u32 e = 0; e < 8; e++)
            chains = fma((float8)x[k + e], v[e], chains);
    }
    return chains;
}

/* Computes the same as gm_k_matvec, with one thread per (8 outputs, segment of 1,024 terms). */
GM_GROUP_KERNEL(1) void gm_k_vector_matvec(GM_GLOBAL const float *x, GM_GLOBAL const gm_u4 *w,
                                           GM_GLOBAL float *part, gm_u32 n, gm_u32 k_count,
                                           gm_u32 along_k, gm_u32 format GM_GROUP_PARAMS)
{
    GM_LOCAL float nf4[16];
    for (gm_u32 code = 0; code < 16; code++)
        nf4[code] = gm_bits_f32(gm_nf4_table[code]);
    float8 all;
    if (format == GM_WEIGHTS_BF16)
        all = gm_vector_matvec_sums(x, w, n, k_count, along_k, GM_WEIGHTS_BF16, nf4);
    else if (format == GM_WEIGHTS_F16)
        all = gm_vector_matvec_sums(x, w, n, k_count, along_k, GM_WEIGHTS_F16, nf4);
    else if (format == GM_WEIGHTS_NF4)
        all = gm_vector_matvec_sums(x, w, n, k_count, along_k, GM_WEIGHTS_NF4, nf4);
    else if (format == GM_WEIGHTS_Q8)
        all = gm_vector_matvec_sums(x, w, n, k_count, along_k, GM_WEIGHTS_Q8, nf4);
    else
        all = gm_vector_matvec_sums(x, w, n, k_count, along_k, GM_WEIGHTS_F32, nf4);
    float chains[8];
    vstore8(all, 0, chains);
    const gm_u64 output = GM_GROUP(0) * 8;
    for (gm_u32 r = 0; r < 8 && output + r < n; r++)
        part[GM_GROUP(1) * n + output + r] = chains[r];
}

#endif
