/* Sums and resampling along an axis, with the vectors along the columns. */
#include <string.h>

#include "backends/cpu/level/level_fast.h"
#include "foundations/base/size.h"
#include "kernels/axes.cl"

enum { PIECE = 256, ITEM_FLOATS = 1 << 14 };

struct job;
/* Computes `count` columns of one of the result's rows, from column `first` on. */
typedef void piece_run(const struct job *job, size_t row, size_t first, size_t count);

struct job {
    const struct gm_cpu_call *call;
    piece_run *run;
    size_t rows, cols, item_rows;
};

static void item_run(void *ctx, size_t item, size_t)
{
    const struct job *job = ctx;
    const size_t end = gm_size_min(job->rows, (item + 1) * job->item_rows);
    for (size_t row = item * job->item_rows; row < end; row++) {
        for (size_t first = 0; first < job->cols; first += PIECE)
            job->run(job, row, first, gm_size_min(job->cols - first, PIECE));
    }
}

static struct job job_of(const struct gm_cpu_call *call, piece_run *run)
{
    return (struct job){.call = call,
                        .run = run,
                        .rows = gm_tensor_rows(call->outputs),
                        .cols = gm_tensor_cols(call->outputs)};
}

/* `terms` is the work for one element. */
static void job_run(struct job *job, size_t terms)
{
    job->item_rows = ITEM_FLOATS / (job->cols * terms + 1) + 1;
    gm_pool_run(job->call->pool, gm_size_divide_up(job->rows, job->item_rows), item_run, job);
}

static const float *input_at(const struct job *job, uint32_t input, size_t row, size_t first)
{
    return (const float *)job->call->in[input] + row * job->cols + first;
}

static float *output_at(const struct job *job, size_t row, size_t first)
{
    return (float *)job->call->out[0] + row * job->cols + first;
}

/* ---- the dot rule for a piece ---- */

struct sums {
    float totals[PIECE], chains[PIECE];
    size_t count, segment;
};

static GM_INLINE void sums_begin(struct sums *s, size_t count)
{
    s->count = count;
    s->segment = 0;
    memset(s->totals, 0, count * sizeof *s->totals);
    memset(s->chains, 0, count * sizeof *s->chains);
}

/* Returns the chains that term k belongs to. */
static GM_INLINE float *sums_reach(struct sums *s, size_t k)
{
    for (size_t i = 0; k / GM_DOT_SEGMENT != s->segment && i < s->count; i++) {
        s->totals[i] += s->chains[i];
        s->chains[i] = 0;
    }
    s->segment = k / GM_DOT_SEGMENT;
    return s->chains;
}

static GM_INLINE void sums_add(struct sums *s, size_t k, float weight, const float *restrict x)
{
    float *chains = sums_reach(s, k);
    for (size_t i = 0; i < s->count; i++)
        chains[i] = GM_FMA(weight, x[i], chains[i]);
}

static GM_INLINE void sums_store(const struct sums *s, float *restrict y)
{
    for (size_t i = 0; i < s->count; i++)
        y[i] = gm_f32_canonical(s->totals[i] + s->chains[i]);
}

/* ---- the operations ---- */

static void sum_piece_run(const struct job *job, size_t row, size_t first, size_t count)
{
    const size_t terms = job->call->node->attrs[GM_BROADCAST_COUNT];
    const size_t inner = job->call->node->attrs[GM_BROADCAST_INNER];
    const size_t base = row / inner * terms * inner + row % inner;
    struct sums sums;
    sums_begin(&sums, count);
    for (size_t k = 0; k < terms; k++)
        sums_add(&sums, k, 1, input_at(job, 0, base + k * inner, first));
    sums_store(&sums, output_at(job, row, first));
}

void GM_LEVEL(gm_cpu_sum_axis_run)(const struct gm_cpu_call *call)
{
    struct job job = job_of(call, sum_piece_run);
    job_run(&job, call->node->attrs[GM_BROADCAST_COUNT]);
}

static void resample_piece_run(const struct job *job, size_t row, size_t first, size_t count)
{
    const struct gm_cpu_call *call = job->call;
    const size_t inner = call->node->attrs[0], before = call->inputs[2]->dims[0];
    const size_t after = call->inputs[1]->dims[0], taps = call->inputs[1]->dims[1] / 2;
    const size_t base = row / inner / after * before * inner + row % inner;
    const float *tap = (const float *)call->in[1] + row / inner % after * 2 * taps;
    struct sums sums;
    sums_begin(&sums, count);
    for (size_t k = 0; k < taps; k++, tap += 2) {
        if (gm_resample_has(tap[0], before))
            sums_add(&sums, k, tap[1], input_at(job, 0, base + (size_t)tap[0] * inner, first));
    }
    sums_store(&sums, output_at(job, row, first));
}

void GM_LEVEL(gm_cpu_resample_run)(const struct gm_cpu_call *call)
{
    struct job job = job_of(call, resample_piece_run);
    job_run(&job, call->inputs[1]->dims[1]);
}
