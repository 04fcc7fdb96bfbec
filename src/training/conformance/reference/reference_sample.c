/* Sampling, as docs/internals/numerics.md defines it, in binary64. */
#include <math.h>
#include <stdint.h>

#include "foundations/trust/merkle/tile.h"
#include "kernels/num/philox.h"
#include "kernels/num/prompt_row.h"
#include "training/conformance/case.h"
#include "training/conformance/reference/reference.h"

static const double NONE = UINT32_MAX;

static double token_choose(const struct gm_case *c, const double *x, const double *draw)
{
    const double temperature = gm_attr_to_f32(c->attrs[1]);
    const uint64_t stream = (uint64_t)draw[1] << 32 | (uint64_t)draw[0];
    double token = NONE, best = -INFINITY;
    for (uint64_t j = 0; draw[0] != NONE && j < gm_tensor_cols(&c->inputs[0].desc); j++) {
        const uint32_t word = gm_philox(c->attrs[0], stream, j / 4).word[j % 4];
        const double v = fmax(1, word) * 0x1p-32;
        const double score = temperature == 0 ? x[j] : x[j] / temperature - log(-log1p(-v));
        token = score > best ? (double)j : token;
        best = fmax(best, score);
    }
    return token;
}

void gm_reference_sample(const struct gm_case *c, double *const *in, double *const *out)
{
    const struct gm_tensor_desc *x = &c->inputs[0].desc;
    for (uint64_t row = 0; row < gm_tensor_rows(x); row++) {
        out[0][row] = token_choose(c, in[0] + row * gm_tensor_cols(x), in[1] + 2 * row);
        for (uint64_t i = 0; i < GM_TILE_SIDE; i++)
            out[1][row * GM_TILE_SIDE + i] = out[0][row];
    }
}

static bool is_end_token(const double *head, double token)
{
    for (uint32_t i = GM_PROMPT_ENDS; i < GM_PROMPT_HEAD; i++) {
        if (head[i] == token)
            return true;
    }
    return false;
}

void gm_reference_answer_rows(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t width = gm_tensor_cols(&c->inputs[0].desc), seq = width - GM_PROMPT_HEAD - 1;
    const double vocab = (double)c->attrs[0];
    for (uint64_t at = 0; at < gm_tensor_count(&c->inputs[1].desc); at++) {
        const uint64_t t = at % seq;
        const double *head = in[0] + at / seq * width, *prompt = head + GM_PROMPT_HEAD;
        /* How many of the answer's tokens exist up to position t. */
        const double made = (double)t + 1 - head[GM_PROMPT_COUNT];
        const double token = made <= 0 ? prompt[t] : t > 0 ? in[1][at - 1] : NONE;
        const bool samples = head[GM_PROMPT_COUNT] > 0 && made >= 0 &&
                             made < fmin(head[GM_PROMPT_TOKENS_MAX], (double)c->attrs[1]) &&
                             (made == 0 || (token < vocab && !is_end_token(head, token)));
        const double target = made < 0 ? prompt[t + 1] : samples ? in[1][at] : NONE;
        out[0][at] = token < vocab ? token : prompt[0] < vocab ? prompt[0] : 0;
        out[1][at] = target < vocab ? target : NONE;
        out[2][2 * at] = samples ? (double)t : NONE;
        out[2][2 * at + 1] = head[GM_PROMPT_NUMBER];
    }
}
