/* Random fills by vectors of Philox counters: first their words, then what is made of them. */
#include <string.h>

#include "backends/cpu/level/level_fast.h"
#include "kernels/num/bits.h"
#include "kernels/num/random.h"

enum {
    LANES = 16, /* counters side by side, four elements each */
    ELEMENTS = 4 * LANES,
    ITEM_ELEMENTS = 1 << 14,
};

struct fill {
    gm_u64 seed, stream;
    float first, second; /* low and high, or mean and deviation */
    bool normal;
    float *y;
    gm_u64 count;
};

static void words_make(const struct fill *o, gm_u64 block, gm_u32 words[ELEMENTS])
{
    GM_INDEPENDENT
    for (gm_u32 i = 0; i < LANES; i++) {
        struct gm_philox random = gm_philox(o->seed, o->stream, block + i);
        for (gm_u32 k = 0; k < 4; k++)
            words[4 * i + k] = random.word[k];
    }
}

static void uniform_make(const struct fill *o, const gm_u32 words[ELEMENTS], float y[ELEMENTS])
{
    GM_INDEPENDENT
    for (gm_u32 i = 0; i < ELEMENTS; i++)
        y[i] = gm_f32_canonical(gm_random_between(words[i], o->first, o->second));
}

static void normal_make(const struct fill *o, const gm_u32 words[ELEMENTS], float y[ELEMENTS])
{
    GM_INDEPENDENT
    for (gm_u32 i = 0; i < ELEMENTS; i += 2) {
        struct gm_f32x2 pair = gm_random_normal2(words[i], words[i + 1], o->first, o->second);
        y[i] = gm_f32_canonical(pair.x[0]);
        y[i + 1] = gm_f32_canonical(pair.x[1]);
    }
}

static void fill_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct fill *o = ctx;
    const gm_u64 first = (gm_u64)item * ITEM_ELEMENTS;
    const gm_u64 end = o->count - first < ITEM_ELEMENTS ? o->count : first + ITEM_ELEMENTS;
    for (gm_u64 at = first; at < end; at += ELEMENTS) {
        gm_u32 words[ELEMENTS];
        float y[ELEMENTS];
        words_make(o, at / 4, words);
        if (o->normal)
            normal_make(o, words, y);
        else
            uniform_make(o, words, y);
        memcpy(o->y + at, y, (end - at < ELEMENTS ? end - at : ELEMENTS) * sizeof *y);
    }
}

static void fill(const struct gm_cpu_call *call, bool normal)
{
    const gm_u32 *seed = call->in[0];
    const uint64_t *attrs = call->node->attrs;
    struct fill o = {.seed = (gm_u64)seed[1] << 32 | seed[0],
                     .stream = attrs[0],
                     .first = gm_attr_to_f32(attrs[1]),
                     .second = gm_attr_to_f32(attrs[2]),
                     .normal = normal,
                     .y = call->out[0],
                     .count = gm_tensor_count(call->outputs)};
    gm_pool_run(call->pool, (size_t)((o.count + ITEM_ELEMENTS - 1) / ITEM_ELEMENTS), fill_item, &o);
}

void GM_LEVEL(gm_cpu_random_uniform_run)(const struct gm_cpu_call *call)
{
    fill(call, false);
}

void GM_LEVEL(gm_cpu_random_normal_run)(const struct gm_cpu_call *call)
{
    fill(call, true);
}
