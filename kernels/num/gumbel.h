/* Sampling by the Gumbel-max rule: the token is the argmax of logit / temperature + noise. It needs
   no sum over the vocabulary, so any split of a row gives the same token
   (docs/internals/numerics.md). */
#ifndef GM_KERNELS_NUM_GUMBEL_H
#define GM_KERNELS_NUM_GUMBEL_H

#include "kernels/num/bits.h"
#include "kernels/num/log.h"
#include "kernels/num/philox.h"

/* As a position, this means that nothing is sampled in the row. The row then gets it as its token
   too, which losses ignore. */
#define GM_SAMPLE_NONE 0xffffffffu

GM_FN gm_u64 gm_sample_stream(gm_u32 answer, gm_u32 position)
{
    return (gm_u64)answer << 32 | position;
}

/* Returns the Gumbel noise -log(-log(1 - v)), where v is the random word scaled to (0, 1). The
   inner logarithm is corrected for the rounding of 1 - v, so that the noise reaches 22 and rare
   tokens can be drawn. */
GM_FN float gm_gumbel_noise(gm_u32 word)
{
    const float v = (float)(word != 0 ? word : 1u) * 0x1p-32f, u = 1.0f - v;
    return -gm_f32_log(u == 1.0f ? v : gm_f32_log(u) * GM_DIV(v, u - 1.0f));
}

/* Returns a cheap upper bound on gm_gumbel_noise(word), which never exceeds -log(v). */
GM_FN float gm_gumbel_noise_bound(gm_u32 word)
{
    return 0.7f * (float)(GM_LEADING_ZEROS((gm_u64)(word | 1u)) - 31u);
}

struct gm_choice {
    gm_u32 token;
    float score;
};

/* Returns the best token in [first, end) of a row of logits, where `first` is a multiple of 4. The
   costly noise is skipped for the many tokens that cannot win. */
GM_FN struct gm_choice gm_sample_choose(GM_GLOBAL const float *x, gm_u32 first, gm_u32 end,
                                        float temperature, gm_u64 seed, gm_u64 stream)
{
    struct gm_choice best;
    best.token = first;
    best.score = -gm_bits_f32(GM_F32_INF_BITS);
    for (gm_u32 four = first; four < end; four += 4) {
        const struct gm_philox words = gm_philox(seed, stream, four / 4);
        GM_UNROLL
        for (gm_u32 i = 0; i < 4; i++) {
            if (four + i >= end)
                continue;
            float score = x[four + i];
            if (temperature != 0.0f) {
                score = GM_DIV(score, temperature);
                if (score + gm_gumbel_noise_bound(words.word[i]) <= best.score)
                    continue;
                score += gm_gumbel_noise(words.word[i]);
            }
            if (gm_f32_argmax_takes(best.score, score)) {
                best.token = four + i;
                best.score = score;
            }
        }
    }
    return best;
}

#endif
