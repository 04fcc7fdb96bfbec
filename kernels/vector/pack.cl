/* Copies a matrix into panels: `width` lines side by side, term by term, so that a tile reads its
   operand in one stream: panels[(line / width * k_count + k) * width + line % width]. Lines beyond
   the last repeat it: they feed outputs that nobody stores. */
#ifndef GM_KERNELS_VECTOR_PACK_CL
#define GM_KERNELS_VECTOR_PACK_CL

#include "kernels/vector/vector.h"

#define GM_VECTOR_PACK_ROWS  16u  /* terms per group where lines lie side by side */
#define GM_VECTOR_PACK_TERMS 256u /* terms per group where terms do */

/* Line (l, k) of matrix t is x[x_at + t * size + k * k_stride + l]: whole rows of memory are
   read. Group: (block of terms, matrix). */
GM_VECTOR_KERNEL void gm_k_vector_pack_rows(GM_GLOBAL const float *x, GM_GLOBAL float *panels,
                                            gm_u64 x_at, gm_u64 line_count, gm_u64 k_count,
                                            gm_u64 k_stride, gm_u64 size,
                                            gm_u64 width GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    gm_u64 panel_count = (line_count + width - 1) / width;
    gm_u64 first = GM_GROUP(0) * GM_VECTOR_PACK_ROWS;
    gm_u64 last = k_count - first < GM_VECTOR_PACK_ROWS ? k_count : first + GM_VECTOR_PACK_ROWS;
    x += x_at + GM_GROUP(1) * size;
    panels += GM_GROUP(1) * panel_count * width * k_count;
    for (gm_u64 panel = 0; panel < panel_count; panel++) {
        gm_u64 line = panel * width;
        for (gm_u64 k = first; k < last; k++) {
            GM_GLOBAL const float *from = x + k * k_stride + line;
            GM_GLOBAL float *to = panels + (panel * k_count + k) * width;
            if (line + width <= line_count) {
                for (gm_u64 i = 0; i < width; i += 4)
                    vstore4(vload4(0, from + i), 0, to + i);
            } else {
                for (gm_u64 i = 0; i < width; i++)
                    to[i] = from[line + i < line_count ? i : line_count - 1 - line];
            }
        }
    }
}

/* Line (l, k) of matrix t is x[x_at + t / inner * size + t % inner * inner_size + l * line_stride +
   k]: four lines by four terms at a time are turned over in registers. Group: (panel, block of
   terms of the matrices in turn). */
GM_VECTOR_KERNEL void gm_k_vector_pack_lines(GM_GLOBAL const float *x, GM_GLOBAL float *panels,
                                             gm_u64 x_at, gm_u64 line_count, gm_u64 k_count,
                                             gm_u64 line_stride, gm_u64 inner, gm_u64 inner_size,
                                             gm_u64 size, gm_u64 width GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    gm_u64 panel_count = (line_count + width - 1) / width;
    gm_u64 blocks = (k_count + GM_VECTOR_PACK_TERMS - 1) / GM_VECTOR_PACK_TERMS;
    gm_u64 t = GM_GROUP(1) / blocks;
    gm_u64 first = GM_GROUP(1) % blocks * GM_VECTOR_PACK_TERMS;
    gm_u64 last = k_count - first < GM_VECTOR_PACK_TERMS ? k_count : first + GM_VECTOR_PACK_TERMS;
    x += x_at + t / inner * size + t % inner * inner_size;
    panels += (t * panel_count + GM_GROUP(0)) * width * k_count;
    for (gm_u64 i = 0; i < width; i += 4) {
        GM_GLOBAL const float *from[4];
        for (gm_u32 r = 0; r < 4; r++) {
            gm_u64 line = GM_GROUP(0) * width + i + r;
            from[r] = x + (line < line_count ? line : line_count - 1) * line_stride;
        }
        gm_u64 k = first;
        for (; k + 4 <= last; k += 4) {
            float4 a = vload4(0, from[0] + k), b = vload4(0, from[1] + k);
            float4 c = vload4(0, from[2] + k), d = vload4(0, from[3] + k);
            GM_GLOBAL float *to = panels + k * width + i;
            vstore4((float4)(a.x, b.x, c.x, d.x), 0, to);
            vstore4((float4)(a.y, b.y, c.y, d.y), 0, to + width);
            vstore4((float4)(a.z, b.z, c.z, d.z), 0, to + 2 * width);
            vstore4((float4)(a.w, b.w, c.w, d.w), 0, to + 3 * width);
        }
        for (; k < last; k++)
            vstore4((float4)(from[0][k], from[1][k], from[2][k], from[3][k]), 0,
                    panels + k * width + i);
    }
}

#endif
