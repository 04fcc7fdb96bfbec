/* The token sampler must choose the same token as a simple one that sorts the whole vocabulary. */
#include "gm_test.h"

#include <math.h>
#include <stdlib.h>

#include "kernels/num/exp.h"
#include "kernels/num/random.h"
#include "training/trainer/generate/sampler.h"

enum { VOCAB_MAX = 3000, KINDS = 7 };

struct token {
    float logit;
    uint32_t id;
};

static int token_compare(const void *left, const void *right)
{
    const struct token *a = left, *b = right;
    if (a->logit != b->logit)
        return a->logit > b->logit ? -1 : 1;
    return a->id < b->id ? -1 : 1;
}

static double random_fraction_at(uint64_t seed, uint64_t position)
{
    return (double)gm_random_unit(gm_philox(seed, 0, position).word[0]);
}

static uint32_t reference_token_choose(const struct gm_sampler *sampler, const float *logits,
                                       uint64_t position)
{
    static struct token tokens[VOCAB_MAX];
    static double weights[VOCAB_MAX];
    for (uint32_t i = 0; i < sampler->vocab; i++)
        tokens[i] = (struct token){logits[i], i};
    qsort(tokens, sampler->vocab, sizeof *tokens, token_compare);
    if (sampler->temperature == 0)
        return tokens[0].id;
    double total = 0;
    for (uint32_t i = 0; i < sampler->top; i++) {
        weights[i] = (double)gm_f32_exp((tokens[i].logit - tokens[0].logit) / sampler->temperature);
        total += weights[i];
    }
    /* With top-p, only the nucleus's probability mass counts as the total. */
    if (sampler->top_p < 1) {
        const double wanted = (double)sampler->top_p * total;
        total = 0;
        for (uint32_t i = 0; i < sampler->top && total < wanted; i++)
            total += weights[i];
    }
    double left = random_fraction_at(sampler->seed, position) * total;
    for (uint32_t i = 0; i < sampler->top; i++) {
        left -= weights[i];
        if (left < 0)
            return tokens[i].id;
    }
    return tokens[0].id;
}

static float logit_draw(uint32_t kind, uint32_t bits)
{
    static const float odd[] = {0.0F, -0.0F, 1e-42F, -3e38F, 3e38F, -INFINITY, INFINITY};
    const float unit = gm_random_unit(bits);
    const float kinds[KINDS] = {
        unit,               /* a flat distribution */
        20 * powf(unit, 9), /* a few large logits */
        (float)(bits % 4),  /* many ties */
        -7.5F,              /* nothing but ties */
        odd[bits % 4],
        odd[bits % 7],
        bits % 3 == 0 ? -INFINITY : 5 * unit,
    };
    return kinds[kind];
}

Test(sampler, chooses_as_sorting_does)
{
    static const float temperatures[] = {0, 1e-40F, 0.05F, 0.8F, 0.8F, 1, 3, 1000};
    static float logits[VOCAB_MAX];
    for (uint64_t seed = 0; seed < 2100; seed++) {
        const struct gm_philox draw = gm_philox(seed, 1, 0);
        const uint32_t vocab = 1 + (draw.word[0] % (seed % 5 == 0 ? VOCAB_MAX : 70));
        const uint32_t top = draw.word[1] % 3 == 0 ? draw.word[2] % (vocab + 2) : 0;
        struct gm_sampler sampler;
        cr_assert_eq(
            gm_sampler_init(&sampler, vocab, temperatures[draw.word[3] % 8], top, seed, NULL),
            GM_OK);
        if (seed >= 1400) /* The seeds from 1400 on test top-p, with finite logits only. */
            sampler.top_p = seed % 9 == 0 ? 0 : gm_random_unit(gm_philox(seed, 3, 0).word[0]);
        for (uint32_t i = 0; i < vocab; i++)
            logits[i] =
                logit_draw(seed < 1400 ? seed % KINDS : seed % 4, gm_philox(seed, 2, i).word[0]);
        for (uint64_t position = 0; position < 4; position++)
            cr_assert_eq(gm_sampler_choose(&sampler, logits, position),
                         reference_token_choose(&sampler, logits, position), "seed %u, position %u",
                         (unsigned)seed, (unsigned)position);
        gm_sampler_fini(&sampler);
    }
}

Test(sampler, a_draw_on_the_edge_between_two_tokens_takes_the_later_one)
{
    enum { VOCAB = 2048 };
    static const float logits[VOCAB];
    struct gm_sampler sampler;
    uint32_t edges = 0;
    cr_assert_eq(gm_sampler_init(&sampler, VOCAB, 1, 0, 5, NULL), GM_OK);
    for (uint64_t position = 0; position < 200000; position++) {
        const double left = random_fraction_at(5, position) * VOCAB;
        if (left != floor(left))
            continue;
        cr_assert_eq(gm_sampler_choose(&sampler, logits, position), (uint32_t)left);
        edges++;
    }
    cr_assert_gt(edges, 0);
    gm_sampler_fini(&sampler);
}

/* NaN logits cannot be ordered, so any valid token will do. In real use they are an error before
   sampling. */
Test(sampler, nan_gives_some_token_of_the_vocabulary)
{
    for (uint32_t i = 0; i < 30; i++) {
        float logits[5] = {1, 4, 2, 4, 3};
        struct gm_sampler sampler;
        logits[i % 5] = NAN;
        cr_assert_eq(gm_sampler_init(&sampler, 5, (float)(i % 2), i % 3, i, NULL), GM_OK);
        cr_assert_lt(gm_sampler_choose(&sampler, logits, 0), 5);
        gm_sampler_fini(&sampler);
    }
}
