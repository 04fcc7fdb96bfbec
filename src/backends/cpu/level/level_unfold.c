/* Convolutions with the channels last, as matmuls. A band of the image is unfolded at a time, which
   only copies runs of channels. The gradient of x takes one matmul for each phase of the stride. */
#include <string.h>

#include "backends/cpu/level/level_fast.h"
#include "base/size.h"
#include "core/ops/node_window.h"
#include "kernels/num/bits.h"

enum { BAND_FLOATS = 1 << 20, BAND_ROWS_MIN = 256, BAND_ROWS_MAX = 8192 };
enum { ITEM_FLOATS = 1 << 14, LINE = 16 };

struct job {
    const struct gm_cpu_call *call;
    struct gm_window s;
    bool back;        /* The band's rows are pixels of x, and it unfolds dy. */
    size_t ins, outs; /* the channels of a group on the side that is unfolded, and on the other */
    size_t band_max;
    float *weights, *band, *results; /* These are NULL while the workspace is being measured. */
    size_t workspace_at, workspace_bytes;

    /* The phase consists of rows by cols pixels of each sample, and is met by `taps` taps. */
    struct gm_window_place phase;
    size_t rows, cols, taps;
    size_t group, first, count; /* the band */
};

static size_t terms_of(const struct job *job)
{
    return job->taps * job->ins;
}

static struct job job_of(const struct gm_cpu_call *call)
{
    const struct gm_window s =
        gm_node_window(call->node, call->inputs[0], call->inputs[1], call->outputs);
    const bool back = call->node->op == GM_OP_CONV_GRAD_X;
    struct job job = {.call = call,
                      .s = s,
                      .back = back,
                      .ins = (back ? s.o : s.c) / s.groups,
                      .outs = (back ? s.c : s.o) / s.groups,
                      .rows = s.oh,
                      .cols = s.ow,
                      .taps = (size_t)s.kh * s.kw};
    const bool of_weights = call->node->op == GM_OP_CONV_GRAD_W;
    const size_t fitting = gm_size_max(BAND_FLOATS / terms_of(&job), BAND_ROWS_MIN);
    job.band_max = gm_size_min(gm_tensor_rows(of_weights ? call->inputs[1] : call->outputs),
                               of_weights ? GM_GEMM_SEGMENT : gm_size_min(fitting, BAND_ROWS_MAX));
    const size_t band_at = gm_size_round_up(job.outs * terms_of(&job), LINE);
    const size_t results_at = band_at + gm_size_round_up(job.band_max * terms_of(&job), LINE);
    job.workspace_at = results_at + gm_size_round_up(back ? job.band_max * job.outs : 0, LINE);
    if (call->in[0] != NULL) {
        job.weights = (float *)(void *)call->scratch;
        job.band = job.weights + band_at;
        job.results = job.weights + results_at;
    }
    return job;
}

static void product_run(struct job *job, const struct gm_gemm *gemm)
{
    const struct gm_cpu_call *call = job->call;
    if (job->weights != NULL) {
        gm_gemm_run(call->gemm, call->pool, job->weights + job->workspace_at, gemm);
        return;
    }
    job->workspace_bytes = gm_size_max(
        job->workspace_bytes, gm_gemm_workspace_bytes(call->gemm, gm_pool_thread_count(call->pool),
                                                      gemm->m, gemm->n, gemm->k));
}

/* ---- copies ---- */

typedef void row_copy(const struct job *job, size_t row);

struct copies {
    const struct job *job;
    row_copy *copy;
    size_t count, each;
};

static void copies_item_run(void *ctx, size_t item, size_t)
{
    const struct copies *c = ctx;
    for (size_t row = item * c->each; row < gm_size_min(c->count, (item + 1) * c->each); row++)
        c->copy(c->job, row);
}

static void copies_run(const struct job *job, row_copy *copy, size_t count)
{
    struct copies c = {job, copy, count, ITEM_FLOATS / (terms_of(job) + 1) + 1};
    if (job->weights != NULL)
        gm_pool_run(job->call->pool, gm_size_divide_up(count, c.each), copies_item_run, &c);
}

static struct gm_window_place place_of(const struct job *job, size_t row)
{
    struct gm_window_place at =
        gm_window_place_of(job->first + row, (uint32_t)job->rows, (uint32_t)job->cols);
    if (job->back) {
        at.row = job->phase.row + at.row * job->s.stride_h;
        at.col = job->phase.col + at.col * job->s.stride_w;
    }
    return at;
}

static void band_row_unfold(const struct job *job, size_t row)
{
    const struct gm_window s = job->s;
    const struct gm_window_place at = place_of(job, row);
    const float *from = (const float *)job->call->in[0] + job->group * job->ins;
    float *to = job->band + row * terms_of(job);
    for (uint32_t i = 0; i < s.kh; i++) {
        for (uint32_t j = 0; j < s.kw; j++) {
            const int64_t source =
                job->back ? gm_window_position(s, at, i, j) : gm_window_pixel(s, at, i, j);
            if (source == GM_WINDOW_BETWEEN)
                continue;
            if (source == GM_WINDOW_OUTSIDE)
                memset(to, 0, job->ins * sizeof *to);
            else
                memcpy(to, from + (size_t)source * job->ins * s.groups, job->ins * sizeof *to);
            to += job->ins;
        }
    }
}

static bool meets_phase(const struct job *job, size_t tap)
{
    return !job->back || gm_window_position(job->s, job->phase, (uint32_t)(tap / job->s.kw),
                                            (uint32_t)(tap % job->s.kw)) != GM_WINDOW_BETWEEN;
}

/* Puts the weights of one of the result's channels into the order of the terms. */
static void weights_row_pack(const struct job *job, size_t out)
{
    const size_t taps = (size_t)job->s.kh * job->s.kw, step = job->back ? job->outs * taps : taps;
    const float *from = (const float *)job->call->in[1] + job->group * job->ins * job->outs * taps +
                        out * (job->back ? taps : job->ins * taps);
    float *to = job->weights + out * terms_of(job);
    for (size_t tap = 0; tap < taps; tap++) {
        for (size_t i = 0, count = meets_phase(job, tap) ? job->ins : 0; i < count; i++)
            *to++ = from[i * step + tap];
    }
}

static void weights_row_unpack(const struct job *job, size_t out)
{
    const float *from = job->weights + out * terms_of(job);
    float *to = (float *)job->call->out[0] + (job->group * job->outs + out) * terms_of(job);
    for (size_t i = 0; i < job->ins; i++) {
        for (size_t tap = 0; tap < job->taps; tap++)
            *to++ = from[tap * job->ins + i];
    }
}

static void results_row_scatter(const struct job *job, size_t row)
{
    const struct gm_window_place at = place_of(job, row);
    const size_t pixel = (size_t)((at.sample * job->s.h + at.row) * job->s.w + at.col);
    float *to = (float *)job->call->out[0] + pixel * job->s.c + job->group * job->outs;
    if (job->taps == 0)
        memset(to, 0, job->outs * sizeof *to);
    else
        memcpy(to, job->results + row * job->outs, job->outs * sizeof *to);
}

/* ---- products ---- */

static const float *offset(const void *data, size_t count)
{
    return data == NULL ? NULL : (const float *)data + count;
}

/* A band of positions is one segment of the weights' gradient, which it is added to. */
static void band_multiply(struct job *job)
{
    const struct gm_cpu_call *call = job->call;
    const size_t terms = terms_of(job), at = job->first * job->s.o + job->group * job->outs;
    const struct gm_gemm_operand band = {.data = job->band, .row_stride = terms, .col_stride = 1};
    struct gm_gemm gemm = {.m = job->count,
                           .n = job->outs,
                           .k = terms,
                           .a = band,
                           .b = {.data = job->weights, .row_stride = 1, .col_stride = terms},
                           .c = job->results,
                           .c_row_stride = job->outs};
    if (call->node->op == GM_OP_CONV) {
        gemm.c = (float *)offset(call->out[0], at);
        gemm.c_row_stride = job->s.o;
        gemm.bias = call->node->input_count == 3 ? offset(call->in[2], at % job->s.o) : NULL;
    } else if (call->node->op == GM_OP_CONV_GRAD_W) {
        gemm = (struct gm_gemm){
            .m = job->outs,
            .n = terms,
            .k = job->count,
            .a = {.data = offset(call->in[1], at), .row_stride = 1, .col_stride = job->s.o},
            .b = band,
            .c = job->weights,
            .c_row_stride = terms,
            .addend = job->first > 0 ? job->weights : NULL};
    }
    if (terms > 0)
        product_run(job, &gemm);
}

static void phase_run(struct job *job)
{
    const bool of_weights = job->call->node->op == GM_OP_CONV_GRAD_W;
    const size_t all = job->call->inputs[0]->dims[0] * job->rows * job->cols;
    for (job->group = 0; job->group < job->s.groups; job->group++) {
        if (!of_weights)
            copies_run(job, weights_row_pack, job->outs);
        for (job->first = 0; job->first < all; job->first += job->band_max) {
            job->count = gm_size_min(all - job->first, job->band_max);
            copies_run(job, band_row_unfold, job->count);
            band_multiply(job);
            if (job->back)
                copies_run(job, results_row_scatter, job->count);
        }
        if (of_weights)
            copies_run(job, weights_row_unpack, job->outs);
    }
}

static void job_run(struct job *job)
{
    const struct gm_window s = job->s;
    if (!job->back) {
        phase_run(job);
        return;
    }
    for (uint32_t row = 0; row < s.stride_h && row < s.h; row++) {
        for (uint32_t col = 0; col < s.stride_w && col < s.w; col++) {
            job->phase = (struct gm_window_place){0, row, col};
            job->rows = gm_size_divide_up(s.h - row, s.stride_h);
            job->cols = gm_size_divide_up(s.w - col, s.stride_w);
            job->taps = 0;
            for (size_t tap = 0; tap < (size_t)s.kh * s.kw; tap++)
                job->taps += meets_phase(job, tap);
            phase_run(job);
        }
    }
}

/* A matmul would have a single column. */
static bool is_by_channels(const struct job *job)
{
    return job->s.groups > 1 && job->ins == 1 && job->outs == 1 && job->taps <= GM_GEMM_SEGMENT;
}

void GM_LEVEL(gm_cpu_conv_run)(const struct gm_cpu_call *call)
{
    struct job job = job_of(call);
    if (is_by_channels(&job))
        GM_LEVEL(gm_cpu_depthwise_run)(call);
    else
        job_run(&job);
}

size_t GM_LEVEL(gm_cpu_conv_scratch)(const struct gm_cpu_call *call)
{
    struct gm_cpu_call sizes = *call;
    sizes.in[0] = NULL;
    struct job job = job_of(&sizes);
    if (is_by_channels(&job))
        return GM_LEVEL(gm_cpu_depthwise_scratch)(call);
    job_run(&job);
    return job.workspace_at * sizeof(float) + job.workspace_bytes;
}
