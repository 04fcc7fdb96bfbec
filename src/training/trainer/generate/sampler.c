#include "training/trainer/generate/sampler.h"

#include <string.h>

#include "foundations/base/cpu.h"
#include "foundations/base/mem.h"
#include "kernels/num/exp.h"
#include "kernels/num/random.h"

/* Tokens are grouped by the leading bits of their logit's distance from the best one. */
enum { BUCKET_SHIFT = 18, BUCKET_COUNT = 1 << (31 - BUCKET_SHIFT) };

enum gm_status gm_sampler_init(struct gm_sampler *sampler, uint32_t vocab, float temperature,
                               uint32_t top, uint64_t seed, struct gm_error *err)
{
    *sampler = (struct gm_sampler){.temperature = temperature,
                                   .top = top > 0 && top < vocab ? top : vocab,
                                   .top_p = 1,
                                   .seed = seed,
                                   .vocab = vocab,
                                   .order = gm_mem_new(vocab, sizeof *sampler->order),
                                   .weights = gm_mem_new(vocab, sizeof *sampler->weights),
                                   .masses = gm_mem_new(BUCKET_COUNT, sizeof *sampler->masses)};
    if (sampler->order != NULL && sampler->weights != NULL && sampler->masses != NULL)
        return GM_OK;
    gm_sampler_fini(sampler);
    return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

void gm_sampler_fini(struct gm_sampler *sampler)
{
    gm_mem_free(sampler->order);
    gm_mem_free(sampler->weights);
    gm_mem_free(sampler->masses);
    *sampler = (struct gm_sampler){0};
}

static uint32_t likeliest(const float *logits, uint32_t vocab)
{
    uint32_t best = 0;
    for (uint32_t i = 1; i < vocab; i++) {
        /* As a loop of its own this is no chain of loads that wait for one another. */
        while (i < vocab && !(logits[i] > logits[best]))
            i++;
        if (i < vocab)
            best = i;
    }
    return best;
}

/* Whether token a goes before b: a total order, so that every way to sort gives the same. */
static bool before(const float *logits, uint32_t a, uint32_t b)
{
    return logits[a] > logits[b] || (logits[a] == logits[b] && a < b);
}

/* Lets order[at] sink to its place in a heap whose root is the last in order. */
static void heap_sink(uint32_t *order, const float *logits, uint32_t at, uint32_t count)
{
    for (;;) {
        uint32_t child = 2 * at + 1;
        if (child >= count)
            return;
        if (child + 1 < count && before(logits, order[child], order[child + 1]))
            child++;
        if (!before(logits, order[at], order[child]))
            return;
        uint32_t kept = order[at];
        order[at] = order[child];
        order[child] = kept;
        at = child;
    }
}

static void heap_make(uint32_t *order, const float *logits, uint32_t count)
{
    for (uint32_t i = count / 2; i-- > 0;)
        heap_sink(order, logits, i, count);
}

/* (qsort has no room for the logits.) */
static void heap_sort(uint32_t *order, const float *logits, uint32_t count)
{
    for (uint32_t left = count; left > 1; left--) {
        uint32_t last = order[0];
        order[0] = order[left - 1];
        order[left - 1] = last;
        heap_sink(order, logits, 0, left - 1);
    }
}

/* order[0 .. top) becomes the `top` first tokens, in order. */
static void order_make(struct gm_sampler *sampler, const float *logits)
{
    uint32_t *order = sampler->order;
    uint32_t top = sampler->top;
    for (uint32_t i = 0; i < top; i++)
        order[i] = i;
    heap_make(order, logits, top);
    for (uint32_t i = top; i < sampler->vocab; i++) {
        if (!before(logits, i, order[0]))
            continue;
        order[0] = i;
        heap_sink(order, logits, 0, top);
    }
    heap_sort(order, logits, top);
}

/* This defines the choice: the token at which the weights, in order, pass `unit` of their total. */
static uint32_t choose_in_order(struct gm_sampler *sampler, const float *logits, double unit)
{
    order_make(sampler, logits);
    double total = 0;
    for (uint32_t i = 0; i < sampler->top; i++) {
        float below = logits[sampler->order[i]] - logits[sampler->order[0]];
        sampler->weights[i] = gm_f32_exp(below / sampler->temperature);
        total += (double)sampler->weights[i];
    }
    double left = unit * total;
    for (uint32_t i = 0; i < sampler->top; i++) {
        left -= (double)sampler->weights[i];
        if (left < 0)
            return sampler->order[i];
    }
    return sampler->order[0]; /* rounding: as good as any */
}

/* ---- the same choice from the whole vocabulary, without sorting it ---- */

static inline __attribute__((always_inline)) void weigh(const struct gm_sampler *sampler,
                                                        const float *logits, float best)
{
    const float temperature = sampler->temperature;
    /* In locals, which no store can change, so that the loop becomes vector code. */
    const size_t vocab = sampler->vocab;
    float *weights = sampler->weights;
    for (size_t i = 0; i < vocab; i++)
        weights[i] = gm_f32_exp((logits[i] - best) / temperature);
}

#ifdef __x86_64__
/* Without the instruction, each multiply-add is a call into the C library. */
__attribute__((target("avx2,fma"))) static void weigh_avx2(const struct gm_sampler *sampler,
                                                           const float *logits, float best)
{
    weigh(sampler, logits, best);
}
#endif

static void weights_make(const struct gm_sampler *sampler, const float *logits, float best)
{
#ifdef __x86_64__
    if (gm_cpu_level_available(GM_CPU_AVX2)) {
        weigh_avx2(sampler, logits, best);
        return;
    }
#endif
    weigh(sampler, logits, best);
}

/* A token of an earlier bucket goes before those of later ones. */
static uint32_t bucket_of(float logit, float best)
{
    return (gm_f32_bits(best - logit) & ~GM_F32_SIGN) >> BUCKET_SHIFT;
}

/* Puts the bucket's tokens into `order`, sorted, and returns their number. */
static uint32_t bucket_sort(struct gm_sampler *sampler, const float *logits, float best,
                            uint32_t bucket)
{
    const uint32_t vocab = sampler->vocab;
    uint32_t count = 0;
    for (uint32_t i = 0; i < vocab; i++) {
        if (bucket_of(logits[i], best) == bucket)
            sampler->order[count++] = i;
    }
    heap_make(sampler->order, logits, count);
    heap_sort(sampler->order, logits, count);
    return count;
}

/* Adds the weights in another order than choose_in_order does. Either way `left` comes from at most
   2 * (vocab + BUCKET_COUNT) roundings of at most 2^-53 of the total each, so the two agree unless
   it is within `doubt` of a token's edge. Then, and if a weight is NaN, the result is false. */
static bool choose_by_buckets(struct gm_sampler *sampler, const float *logits, double unit,
                              uint32_t *out)
{
    const uint32_t vocab = sampler->vocab;
    const float best = logits[likeliest(logits, vocab)], *weights = sampler->weights;
    double *masses = sampler->masses, total = 0;
    weights_make(sampler, logits, best);
    memset(masses, 0, BUCKET_COUNT * sizeof *masses);
    for (uint32_t i = 0; i < vocab; i++)
        masses[bucket_of(logits[i], best)] += (double)weights[i];
    for (uint32_t i = 0; i < BUCKET_COUNT; i++)
        total += masses[i];
    const double doubt = total * ((double)sampler->vocab + BUCKET_COUNT) * 0x1p-50;
    double left = unit * total;
    uint32_t bucket = 0;
    while (bucket + 1 < BUCKET_COUNT && left >= masses[bucket])
        left -= masses[bucket++];
    const uint32_t count = bucket_sort(sampler, logits, best, bucket);
    for (uint32_t i = 0; i < count && left > doubt; i++) {
        *out = sampler->order[i];
        left -= (double)sampler->weights[*out];
        if (left < -doubt)
            return true;
    }
    return false;
}

/* ---- the same from the nucleus ---- */

/* Puts the tokens that may be in the nucleus into `order`, sorted, and returns their number. The
   others are so light that they weigh less than 1 - top_p of the total together. */
static uint32_t candidates_sort(struct gm_sampler *sampler, const float *logits, double *total)
{
    const bool all = sampler->top == sampler->vocab;
    uint32_t count = 0;
    if (!all)
        order_make(sampler, logits);
    for (uint32_t i = 0; i < sampler->top; i++)
        *total += (double)sampler->weights[all ? i : sampler->order[i]];
    if (!all)
        return sampler->top;
    const double least = *total * (1 - (double)sampler->top_p) / sampler->vocab;
    for (uint32_t i = 0; i < sampler->vocab; i++) {
        if ((double)sampler->weights[i] >= least)
            sampler->order[count++] = i;
    }
    heap_make(sampler->order, logits, count);
    heap_sort(sampler->order, logits, count);
    return count;
}

static uint32_t choose_in_nucleus(struct gm_sampler *sampler, const float *logits, double unit)
{
    double total = 0, mass = 0;
    uint32_t kept = 0;
    weights_make(sampler, logits, logits[likeliest(logits, sampler->vocab)]);
    const uint32_t count = candidates_sort(sampler, logits, &total);
    while (kept < count && mass < (double)sampler->top_p * total)
        mass += (double)sampler->weights[sampler->order[kept++]];
    double left = unit * mass;
    for (uint32_t i = 0; i < kept; i++) {
        left -= (double)sampler->weights[sampler->order[i]];
        if (left < 0)
            return sampler->order[i];
    }
    return sampler->order[0];
}

uint32_t gm_sampler_choose(struct gm_sampler *sampler, const float *logits, uint64_t position)
{
    if (sampler->temperature == 0.0f)
        return likeliest(logits, sampler->vocab);
    const double unit = (double)gm_random_unit(gm_philox(sampler->seed, 0, position).word[0]);
    uint32_t token;
    if (sampler->top_p < 1)
        return choose_in_nucleus(sampler, logits, unit);
    if (sampler->top == sampler->vocab && choose_by_buckets(sampler, logits, unit, &token))
        return token;
    return choose_in_order(sampler, logits, unit);
}
