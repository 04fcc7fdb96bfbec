/* Implements gm_k_int8_matmul for CPUs that run OpenCL. A block's int8 values are converted to f32
   in private memory and multiplied in vectors along k, since their sum is exact in any order. */
#ifndef GM_KERNELS_VECTOR_INT8_CL
#define GM_KERNELS_VECTOR_INT8_CL

#include "kernels/int8.cl"

#define GM_VI8_SIDE    32u
#define GM_VI8_VECTORS (GM_INT8_BLOCK / 8)

struct gm_vi8_lines {
    float8 codes[GM_VI8_SIDE][GM_VI8_VECTORS];
    float scales[GM_VI8_SIDE];
};

/* Loads one block of GM_VI8_SIDE rows or columns as floats. An index past the end is clamped, and
   the results computed from it are never stored. */
GM_FN void gm_vi8_read(struct gm_vi8_lines *to, GM_GLOBAL const gm_u32 *x, gm_u32 indirect,
                       gm_u32 lines, gm_u32 blocks, gm_u32 first, gm_u32 block)
{
    for (gm_u32 i = 0; i < GM_VI8_SIDE; i++) {
        const gm_u64 line = min(first + i, lines - 1);
        GM_GLOBAL const char *codes =
            (GM_GLOBAL const char *)(x + gm_int8_codes_at(x, indirect, lines, blocks, line, block));
        for (gm_u32 v = 0; v < GM_VI8_VECTORS; v++)
            to->codes[i][v] = convert_float8(vload8(v, codes));
        to->scales[i] = gm_bits_f32(gm_int8_scale_bits(x, indirect, lines, blocks, line, block));
    }
}

/* Adds adjacent lanes. Each half of the result has two sums from a, followed by two from b. */
GM_FN float8 gm_vi8_add_pairs(float8 a, float8 b)
{
    return (float8)(a.s02, b.s02, a.s46, b.s46) + (float8)(a.s13, b.s13, a.s57, b.s57);
}

/* Accumulates one block's products for two rows by four columns of the output. */
GM_FN void gm_vi8_accumulate(float4 chain[GM_VI8_SIDE][GM_VI8_SIDE / 4],
                             const struct gm_vi8_lines *a, gm_u32 row, const struct gm_vi8_lines *b,
                             gm_u32 col)
{
    float8 sums[2][4] = {{0.0f}};
    GM_UNROLL
    for (gm_u32 v = 0; v < GM_VI8_VECTORS; v++) {
        GM_UNROLL
        for (gm_u32 e = 0; e < 8; e++)
            sums[e % 2][e / 2] =
                fma(a->codes[row + e % 2][v], b->codes[col + e / 2][v], sums[e % 2][e / 2]);
    }
    GM_UNROLL
    for (gm_u32 i = 0; i < 2; i++) {
        const float8 halves = gm_vi8_add_pairs(gm_vi8_add_pairs(sums[i][0], sums[i][1]),
                                               gm_vi8_add_pairs(sums[i][2], sums[i][3]));
        const float4 scales = a->scales[row + i] * vload4(0, b->scales + col);
        chain[row + i][col / 4] = fma(halves.lo + halves.hi, scales, chain[row + i][col / 4]);
    }
}

/* Each work-group is a single thread that computes one output tile. */
GM_GROUP_KERNEL(1) void gm_k_vector_int8_matmul(GM_INT8_MATMUL_PARAMS GM_GROUP_PARAMS)
{
    const gm_u32 down = (m + GM_VI8_SIDE - 1) / GM_VI8_SIDE, blocks = words / GM_INT8_WORDS;
    const gm_u32 row = (gm_u32)GM_GROUP(0) % down * GM_VI8_SIDE;
    const gm_u32 col = (gm_u32)GM_GROUP(0) / down * GM_VI8_SIDE;
    const gm_u32 segment = gm_int8_segment_blocks(flags);
    struct gm_vi8_lines left, right;
    for (gm_u32 begin = 0; begin < blocks; begin += segment) {
        const gm_u32 end = min(begin + segment, blocks);
        float4 chain[GM_VI8_SIDE][GM_VI8_SIDE / 4] = {{0.0f}};
        for (gm_u32 block = begin; block < end; block++) {
            gm_vi8_read(&left, a, flags & GM_INT8_INDIRECT, m, blocks, row, block);
            gm_vi8_read(&right, b, 0, columns, blocks, col, block);
            for (gm_u32 e = 0; e < GM_VI8_SIDE * GM_VI8_SIDE / 8; e++)
                gm_vi8_accumulate(chain, &left, e % 16 * 2, &right, e / 16 * 4);
        }
        for (gm_u32 i = 0; i < min(m - row, GM_VI8_SIDE); i++) {
            GM_GLOBAL float *to = y + (gm_u64)(row + i) * n + first + col;
            for (gm_u32 j = 0; j < min(columns - col, GM_VI8_SIDE); j++) {
                const float total = (begin == 0 ? 0.0f : to[j]) + ((const float *)chain[i])[j];
                to[j] = gm_f32_canonical(
                    flags & GM_INT8_BIAS && end == blocks ? total + bias[first + col + j] : total);
            }
        }
    }
}

#endif
