/* How the kernels that multiply one row read weights of any type: eight at a time. */
#ifndef GM_KERNELS_GROUPS_MATVEC_H
#define GM_KERNELS_GROUPS_MATVEC_H

#include "kernels/num/dot.h"
#include "kernels/num/quant.h"

/* Eight neighbouring weights as they are stored. A quantized piece has its scale in high.x. */
struct gm_matvec_piece {
    gm_u4 low, high;
};

/* From weight `i` on, a multiple of 8. This only loads, so that several fetches overlap. */
GM_FN void gm_matvec_fetch(struct gm_matvec_piece *p, GM_GLOBAL const gm_u4 *w, gm_u64 i,
                           gm_u32 format)
{
    if (format == GM_WEIGHTS_NF4) {
        GM_GLOBAL const gm_u32 *block =
            (GM_GLOBAL const gm_u32 *)w + i / GM_NF4_BLOCK * (GM_NF4_BLOCK_BYTES / 4);
        p->high.x = block[0];
        p->low.x = block[1 + i % GM_NF4_BLOCK / 8];
    } else if (format == GM_WEIGHTS_Q8) {
        GM_GLOBAL const unsigned short *block =
            (GM_GLOBAL const unsigned short *)w + i / GM_Q8_BLOCK * (GM_Q8_BLOCK_BYTES / 2);
        p->high.x = block[0];
        block += 1 + i % GM_Q8_BLOCK / 2;
        p->low.x = block[0];
        p->low.y = block[1];
        p->low.z = block[2];
        p->low.w = block[3];
    } else if (format == GM_WEIGHTS_F32) {
        p->low = w[i / 4];
        p->high = w[i / 4 + 1];
    } else {
        p->low = w[i / 8];
    }
}

/* `nf4`: gm_nf4_table as numbers. */
GM_FN void gm_matvec_decode(const struct gm_matvec_piece *p, gm_u32 format,
                            GM_LOCAL_MEM const float *nf4, float *v)
{
    const gm_u32 words[8] = {p->low.x,  p->low.y,  p->low.z,  p->low.w,
                             p->high.x, p->high.y, p->high.z, p->high.w};
    GM_UNROLL
    for (gm_u32 e = 0; e < 8; e++) {
        if (format == GM_WEIGHTS_NF4)
            v[e] = gm_tc_operand(nf4[(words[0] >> (4 * (e ^ 1u))) & 15u] * gm_bits_f32(words[4]));
        else if (format == GM_WEIGHTS_Q8)
            v[e] =
                gm_q8_weight((words[e / 2] >> (8 * (e % 2))) & 255u, gm_f32_from_half(words[4], 1));
        else if (format == GM_WEIGHTS_F32)
            v[e] = gm_bits_f32(words[e]);
        else
            v[e] = gm_f32_from_half((words[e / 2] >> (16 * (e % 2))) & 0xffffu, format);
    }
}

#endif
