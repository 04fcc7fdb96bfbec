/* Operations that treat all columns of a row alike, with the vectors along them: sums and
   resampling along an axis, and the pooling and depthwise convolution of images. */
#include <string.h>

#include "backends/cpu/level/level_fast.h"
#include "base/size.h"
#include "core/ops/node_window.h"
#include "kernels/axes.cl"

enum { PIECE = 256, ITEM_FLOATS = 1 << 14 };

static const float zeros[PIECE];

struct job;
/* Computes `count` columns of one of the result's rows, from column `first` on. */
typedef void piece_run(const struct job *job, size_t row, size_t first, size_t count);

struct job {
    const struct gm_cpu_call *call;
    piece_run *run;
    size_t rows, cols, item_rows;
    struct gm_window s;
    float *scratch;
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
                        .cols = gm_tensor_cols(call->outputs),
                        .scratch = (float *)(void *)call->scratch};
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

/* ---- along an axis ---- */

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

/* ---- pooling ---- */

static struct job image_job_of(const struct gm_cpu_call *call, piece_run *run)
{
    struct job job = job_of(call, run);
    job.s = gm_node_window(call->node, call->inputs[0], call->inputs[1], call->outputs);
    job.cols = job.s.c;
    return job;
}

static void pool_piece_run(const struct job *job, size_t row, size_t first, size_t count)
{
    const struct gm_window s = job->s;
    const struct gm_window_place at = gm_window_place_of(row, s.oh, s.ow);
    uint32_t *restrict taps = (uint32_t *)job->call->out[1] + row * job->cols + first;
    float *restrict y = output_at(job, row, first);
    gm_u32 begins = 1;
    for (uint32_t tap = 0; tap < s.kh * s.kw; tap++) {
        const int64_t pixel = gm_window_pixel(s, at, tap / s.kw, tap % s.kw);
        if (pixel < 0)
            continue;
        const float *x = input_at(job, 0, (size_t)pixel, first);
        for (size_t i = 0; i < count; i++) {
            const gm_u32 takes = begins | gm_f32_argmax_takes(y[i], x[i]);
            y[i] = gm_f32_select(takes, x[i], y[i]);
            taps[i] = gm_u32_select(takes, tap, taps[i]);
        }
        begins = 0;
    }
    for (size_t i = 0; i < count; i++)
        y[i] = gm_f32_canonical(gm_f32_max_end(y[i]));
}

static void pool_grad_piece_run(const struct job *job, size_t row, size_t first, size_t count)
{
    const struct gm_window s = job->s;
    const struct gm_window_place at = gm_window_place_of(row, s.h, s.w);
    struct sums sums;
    sums_begin(&sums, count);
    for (uint32_t tap = 0; tap < s.kh * s.kw; tap++) {
        const int64_t position = gm_window_position(s, at, tap / s.kw, tap % s.kw);
        if (position < 0)
            continue;
        const uint32_t *taps = (const uint32_t *)job->call->in[0] + (size_t)position * s.c + first;
        const float *dy = input_at(job, 1, (size_t)position, first);
        float *chains = sums_reach(&sums, tap);
        for (size_t i = 0; i < count; i++)
            chains[i] += gm_f32_select(taps[i] == tap, dy[i], 0.0f);
    }
    sums_store(&sums, output_at(job, row, first));
}

void GM_LEVEL(gm_cpu_max_pool_run)(const struct gm_cpu_call *call)
{
    struct job job =
        image_job_of(call, call->node->op == GM_OP_MAX_POOL ? pool_piece_run : pool_grad_piece_run);
    job_run(&job, (size_t)job.s.kh * job.s.kw);
}

/* ---- depthwise convolution, whose taps are one segment ---- */

static GM_INLINE void products_add(float *restrict chains, const float *a, const float *b,
                                   size_t count)
{
    for (size_t i = 0; i < count; i++)
        chains[i] = GM_FMA(a[i], b[i], chains[i]);
}

/* The scratch memory has the weights as (taps, channels). */
static void depthwise_piece_run(const struct job *job, size_t row, size_t first, size_t count)
{
    const struct gm_window s = job->s;
    const bool back = job->call->node->op == GM_OP_CONV_GRAD_X;
    const struct gm_window_place at = gm_window_place_of(row, back ? s.h : s.oh, back ? s.w : s.ow);
    const float *weights = job->scratch + first;
    const float *bias = job->call->node->input_count == 3 ? input_at(job, 2, 0, first) : zeros;
    float *y = output_at(job, row, first);
    memset(y, 0, count * sizeof *y);
    for (uint32_t i = 0; i < s.kh; i++) {
        for (uint32_t j = 0; j < s.kw; j++, weights += s.c) {
            const int64_t from =
                back ? gm_window_position(s, at, i, j) : gm_window_pixel(s, at, i, j);
            if (from != GM_WINDOW_BETWEEN)
                products_add(y, from < 0 ? zeros : input_at(job, 0, (size_t)from, first), weights,
                             count);
        }
    }
    for (size_t i = 0; i < count; i++)
        y[i] = gm_f32_canonical((0.0f + y[i]) + bias[i]);
}

/* The scratch memory gets the chains of the weights' gradient as (segments, taps, channels). */
static void depthwise_segment_run(const struct job *job, size_t segment, size_t first, size_t count)
{
    const struct gm_window s = job->s;
    const size_t end =
        gm_size_min(gm_tensor_rows(job->call->inputs[1]), (segment + 1) * GM_DOT_SEGMENT);
    float *all = job->scratch + segment * s.kh * s.kw * s.c + first;
    for (size_t tap = 0; tap < (size_t)s.kh * s.kw; tap++)
        memset(all + tap * s.c, 0, count * sizeof *all);
    for (size_t position = segment * GM_DOT_SEGMENT; position < end; position++) {
        const struct gm_window_place at = gm_window_place_of(position, s.oh, s.ow);
        float *chains = all;
        for (uint32_t i = 0; i < s.kh; i++) {
            for (uint32_t j = 0; j < s.kw; j++, chains += s.c) {
                const int64_t pixel = gm_window_pixel(s, at, i, j);
                products_add(chains, pixel < 0 ? zeros : input_at(job, 0, (size_t)pixel, first),
                             input_at(job, 1, position, first), count);
            }
        }
    }
}

static size_t segment_count(const struct gm_cpu_call *call)
{
    return call->node->op == GM_OP_CONV_GRAD_W
               ? gm_size_divide_up(gm_tensor_rows(call->inputs[1]), GM_DOT_SEGMENT)
               : 1;
}

void GM_LEVEL(gm_cpu_depthwise_run)(const struct gm_cpu_call *call)
{
    struct job job = image_job_of(call, depthwise_piece_run);
    const size_t taps = (size_t)job.s.kh * job.s.kw, count = taps * job.cols;
    if (call->node->op != GM_OP_CONV_GRAD_W) {
        for (size_t at = 0; at < count; at++)
            job.scratch[at % taps * job.cols + at / taps] = ((const float *)call->in[1])[at];
        job_run(&job, taps);
        return;
    }
    job.run = depthwise_segment_run;
    job.rows = segment_count(call);
    job_run(&job, taps * GM_DOT_SEGMENT);
    for (size_t at = 0; at < count; at++) {
        float total = 0;
        for (size_t segment = 0; segment < job.rows; segment++)
            total += job.scratch[segment * count + at % taps * job.cols + at / taps];
        ((float *)call->out[0])[at] = gm_f32_canonical(total);
    }
}

size_t GM_LEVEL(gm_cpu_depthwise_scratch)(const struct gm_cpu_call *call)
{
    const struct gm_window s = image_job_of(call, NULL).s;
    return segment_count(call) * s.kh * s.kw * s.c * sizeof(float);
}
