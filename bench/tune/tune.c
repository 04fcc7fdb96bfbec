#include "tune.h"

#include <math.h>
#include <stdio.h>

#include "backends/registry.h"
#include "candidates.h"
#include "foundations/base/cpu.h"

enum { WORKS_MAX = 16 };

struct works {
    size_t count;
    struct work at[WORKS_MAX];
};

static void add(struct works *works, struct work work)
{
    works->at[works->count++] = work;
}

/* ---- what is computed ---- */

/* No size is a multiple of a tile's, sums pass a segment's end. Only bits are looked at. */
static void works_odd(const struct tuner *t, struct works *out)
{
    out->count = 0;
    add(out, work_product(false, false, 67, 131, 1025));
    add(out, work_product(false, true, 53, 97, 2050));
    add(out, work_product(true, false, 49, 33, 1023));
    add(out, work_product(true, true, 101, 65, 129));
    add(out, work_product(false, true, 1, 300, 70));
    add(out, work_attention(GM_OP_ATTENTION, 70, 2, t->vector ? 64 : 160));
    add(out, work_attention(GM_OP_ATTENTION_GRAD, 70, 2, t->vector ? 64 : 160));
}

/* Of training on a processor: forward, both gradients, small ones. */
static void works_vector(struct works *out)
{
    out->count = 0;
    add(out, work_product(false, true, 1024, 768, 768));
    add(out, work_product(false, false, 1024, 768, 1536));
    add(out, work_product(true, false, 768, 768, 2048));
    add(out, work_product(false, true, 256, 512, 784));
    add(out, work_product(false, false, 512, 512, 512));
    add(out, work_attention(GM_OP_ATTENTION, 512, 4, 64));
    add(out, work_attention(GM_OP_ATTENTION_GRAD, 512, 4, 64));
}

/* Eight of the largest tiles for every compute unit: how many tiles a product has is for the
   lowering to weigh, the table says how fast they are. */
static void works_tiles(const struct tuner *t, struct works *out)
{
    uint64_t side = 128 * (uint64_t)ceil(sqrt(8.0 * t->info.thread_count));
    out->count = 0;
    add(out, work_product(false, false, side, side, 1024));
    add(out, work_product(false, true, side, side, 1024));
    add(out, work_product(true, false, side, side, 1024));
}

static void works_attention(const struct tuner *t, struct works *out)
{
    uint64_t heads = 1 + t->info.thread_count / 2;
    out->count = 0;
    add(out, work_attention(GM_OP_ATTENTION, 1024, heads, 128));
    add(out, work_attention(GM_OP_ATTENTION_GRAD, 1024, heads, 128));
}

/* ---- measuring ---- */

/* Bare of the test at start-up, which would build every kernel for every candidate. */
static enum gm_status side_open(const struct tuner *t, const struct gm_tuning *tuning,
                                struct gm_device **out, struct gm_error *err)
{
    struct gm_device_options options = t->options;
    options.tuning = tuning;
    return gm_backend_find(t->info.backend)->open(&t->info, &options, out, err);
}

/* Geometric means over the works, beside the first side. */
static enum gm_status sides_run(const struct tuner *t, const struct side *sides, size_t count,
                                const struct works *works, double *speeds, struct gm_error *err)
{
    struct works odd;
    double logs[SIDES_MAX] = {0}, each[SIDES_MAX];
    works_odd(t, &odd);
    for (size_t w = 0; w < odd.count; w++)
        GM_TRY(contest_check(&t->contest, &odd.at[w], sides, count, err));
    for (size_t w = 0; w < works->count; w++) {
        GM_TRY(contest_run(&t->contest, &works->at[w], sides, count, each, err));
        printf("%-38s", works->at[w].text);
        for (size_t i = 0; i < count; i++) {
            printf(" %5.3f", each[i]);
            logs[i] += log(each[i]) / (double)works->count;
        }
        printf("\n");
        fflush(stdout);
    }
    for (size_t i = 0; i < count; i++)
        speeds[i] = exp(logs[i]);
    return GM_OK;
}

static enum gm_status candidates_run(const struct tuner *t, const struct candidate *candidates,
                                     size_t count, const struct works *works, double *speeds,
                                     struct gm_error *err)
{
    struct side sides[SIDES_MAX] = {{NULL, NULL}};
    enum gm_status status = GM_OK;
    size_t opened = 0;
    printf("\nbeside the first of %zu, all with the right bits:\n", count);
    while (opened < count && status == GM_OK) {
        sides[opened].text = candidates[opened].text;
        status = side_open(t, &candidates[opened].tuning, &sides[opened].device, err);
        opened += status == GM_OK;
    }
    if (status == GM_OK)
        status = sides_run(t, sides, count, works, speeds, err);
    for (size_t i = 0; i < opened; i++)
        sides[i].device->ops->close(sides[i].device);
    for (size_t i = 0; i < count && status == GM_OK; i++)
        printf("%-38s %5.3f\n", candidates[i].text, speeds[i]);
    return status;
}

static size_t fastest(const double *speeds, size_t count)
{
    size_t best = 0;
    for (size_t i = 1; i < count; i++)
        best = speeds[i] > speeds[best] ? i : best;
    return best;
}

/* ---- choosing ---- */

static enum gm_status tune_vector(const struct tuner *t, struct gm_tuning *out,
                                  struct gm_error *err)
{
    struct candidate candidates[CANDIDATES_MAX];
    double speeds[SIDES_MAX];
    struct works works;
    enum gm_cpu_level level = gm_cpu_level_best();
    size_t count = candidates_vector(level == GM_CPU_AVX512 ? 16
                                     : level == GM_CPU_AVX2 ? 8
                                                            : 4,
                                     candidates);
    works_vector(&works);
    GM_TRY(candidates_run(t, candidates, count, &works, speeds, err));
    *out = candidates[fastest(speeds, count)].tuning;
    return GM_OK;
}

static enum gm_status tune_gpu(const struct tuner *t, struct gm_tuning *out, struct gm_error *err)
{
    struct candidate candidates[CANDIDATES_MAX];
    double speeds[SIDES_MAX];
    struct works works;
    size_t count = candidates_tiles(candidates);
    works_tiles(t, &works);
    GM_TRY(candidates_run(t, candidates, count, &works, speeds, err));
    *out = (struct gm_tuning){.kind = GM_TUNING_GPU};
    for (size_t i = 0; i < count; i++) {
        double percent = 100 * speeds[i] / speeds[fastest(speeds, count)];
        out->gpu.tile_rate[i] = percent < 1 ? 1 : (uint32_t)(percent + 0.5);
    }
    count = candidates_attention(candidates);
    works_attention(t, &works);
    GM_TRY(candidates_run(t, candidates, count, &works, speeds, err));
    for (size_t i = 1; i < count; i++)
        out->gpu.attention_dims[i - 1] = speeds[i] > 1 ? 64 : 128;
    return GM_OK;
}

enum gm_status tune(const struct tuner *t, struct gm_tuning *out, struct gm_error *err)
{
    return t->vector ? tune_vector(t, out, err) : tune_gpu(t, out, err);
}

enum gm_status tune_gain(const struct tuner *t, const struct gm_tuning *tuning, double *out,
                         struct gm_error *err)
{
    struct side sides[2] = {{NULL, "the table"}, {NULL, "what was found"}};
    double speeds[2] = {1, 1};
    struct works works, more = {0};
    if (t->vector)
        works_vector(&works);
    else {
        works_tiles(t, &works);
        works_attention(t, &more);
    }
    for (size_t i = 0; i < more.count; i++)
        add(&works, more.at[i]);
    printf("\nwhat was found beside what the table says today:\n");
    GM_TRY(side_open(t, NULL, &sides[0].device, err));
    enum gm_status status = side_open(t, tuning, &sides[1].device, err);
    if (status == GM_OK)
        status = sides_run(t, sides, 2, &works, speeds, err);
    if (sides[1].device != NULL)
        sides[1].device->ops->close(sides[1].device);
    sides[0].device->ops->close(sides[0].device);
    *out = speeds[1];
    return status;
}
