/* Convolutions with the channels last, as implicit matmuls. The matmul packs its operands in small
   blocks anyway, and here that step unfolds the image, by copying runs of channels. */
#include <string.h>

#include "backends/cpu/int8_conv.h"
#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/phase.h"
#include "foundations/tensors/ops/node_window.h"

enum { ITEM_FLOATS = 1 << 14, LINE = 16 };

/* A tap that meets the phase. It begins a run of `adjacent` taps that read one pixel after another.
 */
struct met {
    uint32_t number, adjacent;
    struct gm_phase_tap tap;
};

struct job {
    const struct gm_cpu_call *call;
    struct gm_window s;
    bool back, of_weights; /* These stand for the gradients of x and of the weights. */
    size_t ins, outs; /* the channels of a group on the side that is unfolded, and on the other */
    size_t taps, group;
    struct gm_phase phase;
    /* The scratch memory begins with the weights or their gradient, in the order of the terms.
       Then come the taps that meet the phase, and the phase's rows of dx. */
    float *weights, *results; /* These are NULL while the workspace is being measured. */
    struct met *met;
    size_t workspace_at, workspace_bytes;
};

static struct job job_of(const struct gm_cpu_call *call)
{
    const struct gm_window s =
        gm_node_window(call->node, call->inputs[0], call->inputs[1], call->outputs);
    const bool back = call->node->op == GM_OP_CONV_GRAD_X;
    struct job job = {.call = call,
                      .s = s,
                      .back = back,
                      .of_weights = call->node->op == GM_OP_CONV_GRAD_W,
                      .ins = (back ? s.o : s.c) / s.groups,
                      .outs = (back ? s.c : s.o) / s.groups,
                      .taps = (size_t)s.kh * s.kw,
                      .phase = gm_phase_of(s, call->inputs[0]->dims[0], back, 0)};
    const bool scatters = gm_phase_count(s, back) > 1 && !call->node->int8;
    const size_t met_at = gm_size_round_up(job.taps * s.o * (s.c / s.groups), LINE);
    const size_t results_at =
        met_at + gm_size_round_up(job.taps * sizeof *job.met / sizeof(float), LINE);
    job.workspace_at =
        results_at + gm_size_round_up(scatters ? job.phase.rows * job.outs : 0, LINE);
    if (call->in[0] != NULL) {
        job.weights = (float *)(void *)call->scratch;
        job.met = (struct met *)(void *)(job.weights + met_at);
        job.results = scatters ? job.weights + results_at : NULL;
    }
    return job;
}

/* ---- the operands ---- */

/* Runs are short, so they are copied in moves of fixed sizes, of which the last may overlap. */
static GM_INLINE void floats_copy(float *restrict to, const float *restrict from, size_t count)
{
    if (count >= LINE) {
        for (size_t i = 0; i + LINE < count; i += LINE)
            memcpy(to + i, from + i, LINE * sizeof *to);
        memcpy(to + count - LINE, from + count - LINE, LINE * sizeof *to);
        return;
    }
    GM_UNROLL
    for (size_t size = LINE / 2; size > 0; size /= 2) {
        if (count >= size) {
            memcpy(to, from, size * sizeof *to);
            memcpy(to + count - size, from + count - size, size * sizeof *to);
            return;
        }
    }
}

/* Copies `count` terms, which begin at `channel` of a tap. They may go on through the following
   pixels, of which some then lie outside. */
static void edge_unfold(const struct job *job, struct gm_window_place at, struct gm_phase_tap tap,
                        size_t channel, size_t count, float *to)
{
    const float *image = (const float *)job->call->in[0] + job->group * job->ins;
    for (size_t run; count > 0; count -= run, to += run, channel = 0, tap.col++) {
        const int64_t pixel = gm_phase_source(&job->phase, at, tap);
        run = gm_size_min(job->ins - channel, count);
        if (pixel < 0)
            memset(to, 0, run * sizeof *to);
        else
            floats_copy(to, image + (size_t)pixel * job->ins * job->s.groups + channel, run);
    }
}

/* Terms that lie side by side in the image, from `channel` of a tap on. */
struct run {
    struct gm_phase_tap tap;
    size_t channel, count;
};

/* Writes a run for `rows` windows, from `at` on. Only those at the image's edges need care. */
static void run_unfold(const struct job *job, struct run run, struct gm_window_place at,
                       size_t rows, float *to, size_t stride)
{
    const struct gm_phase *phase = &job->phase;
    const int64_t step = phase->across.step;
    const int64_t last = run.tap.col + (int64_t)((run.channel + run.count - 1) / job->ins);
    const int64_t high = (phase->across.image_size - last + step - 1) / step;
    const int64_t end = high < phase->across.count ? high : phase->across.count;
    const size_t pitch = job->ins * job->s.groups;
    const float *image = (const float *)job->call->in[0] + job->group * job->ins + run.channel;
    for (size_t count; rows > 0; rows -= count, gm_phase_advance(phase, &at)) {
        const int64_t pixel = gm_phase_source(phase, at, run.tap);
        if (pixel < 0 || at.col >= end) {
            edge_unfold(job, at, run.tap, run.channel, run.count, to);
            to += stride;
            count = 1;
            continue;
        }
        const float *from = image + (size_t)pixel * pitch;
        count = gm_size_min((size_t)(end - at.col), rows);
        for (size_t i = 0; i < count; i++, to += stride)
            floats_copy(to, from + i * (size_t)step * pitch, run.count);
        at.col += (int64_t)count - 1;
    }
}

/* Writes rows [first, + rows) and terms [k, + terms) of the unfolded image, row by row. */
static void rows_unfold(const void *ctx, float *target, size_t stride, size_t first, size_t rows,
                        size_t k, size_t terms)
{
    const struct job *job = ctx;
    const struct gm_window_place at = gm_phase_place(&job->phase, first);
    const struct met *met = job->met + k / job->ins;
    for (size_t channel = k % job->ins; terms > 0; channel = 0, met += met->adjacent) {
        const size_t count = gm_size_min(met->adjacent * job->ins - channel, terms);
        run_unfold(job, (struct run){met->tap, channel, count}, at, rows, target, stride);
        terms -= count;
        target += count;
    }
}

/* The weights' gradient multiplies the transpose of the unfolded image. */
static void columns_unfold(const void *ctx, float *target, size_t stride, size_t k, size_t terms,
                           size_t first, size_t rows)
{
    rows_unfold(ctx, target, stride, first, rows, k, terms);
}

/* For the gradient of x, a term is a tap and an output channel. */
static void weights_gather(const void *ctx, float *target, size_t stride, size_t first,
                           size_t columns, size_t k, size_t terms)
{
    const struct job *job = ctx;
    for (size_t tap = k / job->ins, out = k % job->ins; terms > 0; terms--, target += stride) {
        const size_t row = (job->group * job->ins + out) * job->taps + job->met[tap].number;
        floats_copy(target, job->weights + row * job->outs + first, columns);
        out = out + 1 < job->ins ? out + 1 : 0;
        tap += out == 0;
    }
}

static struct gm_gemm_operand weights_of(const struct job *job)
{
    const size_t terms = job->taps * job->ins;
    if (job->back)
        return (struct gm_gemm_operand){.gather = weights_gather, .gather_ctx = job};
    return (struct gm_gemm_operand){
        .data = job->weights == NULL ? NULL : job->weights + job->group * job->outs * terms,
        .row_stride = 1,
        .col_stride = terms};
}

/* ---- copies ---- */

struct copies {
    const struct job *job;
    void (*copy)(const struct job *job, size_t row);
    size_t count, each;
};

static void copies_item_run(void *ctx, size_t item, size_t)
{
    const struct copies *c = ctx;
    for (size_t row = item * c->each; row < gm_size_min(c->count, (item + 1) * c->each); row++)
        c->copy(c->job, row);
}

static void copies_run(const struct job *job, void (*copy)(const struct job *, size_t),
                       size_t count, size_t row_floats)
{
    struct copies c = {job, copy, count, ITEM_FLOATS / row_floats + 1};
    if (job->weights != NULL)
        gm_pool_run(job->call->pool, gm_size_divide_up(count, c.each), copies_item_run, &c);
}

/* Puts the weights of an output channel into the order (tap, input channel). */
static void weights_row_turn(const struct job *job, size_t out)
{
    const size_t channels = job->s.c / job->s.groups, at = out * channels * job->taps;
    const float *from = (const float *)job->call->in[1] + at;
    float *to = job->weights + at;
    for (size_t tap = 0; tap < job->taps; tap++) {
        for (size_t i = 0; i < channels; i++)
            *to++ = from[i * job->taps + tap];
    }
}

/* The gradient was computed as (tap, input channel, output channel). This stores the weights of the
   output channels in one line of the cache. */
static void gradient_line_turn(const struct job *job, size_t line)
{
    const size_t size = job->ins * job->taps, count = gm_size_min(job->s.o - line * LINE, LINE);
    float *to = (float *)job->call->out[0] + line * LINE * size;
    for (size_t i = 0; i < job->ins; i++) {
        for (size_t tap = 0; tap < job->taps; tap++, to++) {
            const float *from = job->weights + (tap * job->ins + i) * job->s.o + line * LINE;
            for (size_t out = 0; out < count; out++)
                to[out * size] = from[out];
        }
    }
}

static void results_row_scatter(const struct job *job, size_t row)
{
    const size_t pixel = gm_phase_target(&job->phase, gm_phase_place(&job->phase, row));
    floats_copy((float *)job->call->out[0] + pixel * job->s.c + job->group * job->outs,
                job->results + row * job->outs, job->outs);
}

/* ---- the products ---- */

static float *offset(void *data, size_t count)
{
    return data == NULL ? NULL : (float *)data + count;
}

static void product_run(struct job *job, const struct gm_gemm *gemm)
{
    const struct gm_cpu_call *call = job->call;
    const struct gm_int8_kernels *int8 = gm_int8_kernels_get(call->ops->level);
    const size_t threads = gm_pool_thread_count(call->pool);
    float *workspace = offset(job->weights, job->workspace_at);
    if (workspace == NULL)
        job->workspace_bytes =
            gm_size_max(job->workspace_bytes,
                        call->node->int8 ? gm_int8_workspace_bytes(int8, threads, gemm, true)
                                         : gm_gemm_workspace_bytes(call->gemm, threads, gemm->m,
                                                                   gemm->n, gemm->k));
    else if (call->node->int8)
        gm_int8_run(int8, call->gemm, call->pool, workspace, gemm, true);
    else
        gm_gemm_run(call->gemm, call->pool, workspace, gemm);
}

/* Lists the taps that meet the phase, or `all`, and returns the number of their terms. */
static size_t taps_list(const struct job *job, bool all)
{
    const bool joins = !job->back && job->s.groups == 1 && job->s.dilation_w == 1;
    size_t count = 0;
    for (uint32_t number = 0; number < job->taps; number++) {
        const struct gm_phase_tap tap = gm_phase_tap_of(&job->phase, number);
        if (job->met != NULL)
            job->met[count] = (struct met){number, joins ? job->s.kw - number % job->s.kw : 1, tap};
        count += all || tap.meets;
    }
    return count * job->ins;
}

static void weights_gradient_run(struct job *job)
{
    const size_t first = job->group * job->outs;
    product_run(job, &(struct gm_gemm){.m = taps_list(job, true),
                                       .n = job->outs,
                                       .k = job->phase.rows,
                                       .a = {.gather = columns_unfold, .gather_ctx = job},
                                       .b = {.data = offset(job->call->in[1], first),
                                             .row_stride = job->s.o,
                                             .col_stride = 1},
                                       .c = offset(job->weights, first),
                                       .c_row_stride = job->s.o});
}

static void phase_run(struct job *job)
{
    const struct gm_cpu_call *call = job->call;
    const size_t first = job->group * job->outs;
    const bool scatters = job->results != NULL;
    product_run(job, &(struct gm_gemm){
                         .m = job->phase.rows,
                         .n = job->outs,
                         .k = taps_list(job, false),
                         .a = {.gather = rows_unfold, .gather_ctx = job, .by_rows = true},
                         .b = weights_of(job),
                         .c = scatters ? job->results : offset(call->out[0], first),
                         .c_row_stride = job->outs * (scatters ? 1 : job->s.groups),
                         .bias = call->node->input_count == 3 ? offset(call->in[2], first) : NULL});
    if (scatters)
        copies_run(job, results_row_scatter, job->phase.rows, job->outs);
}

static void int8_run(struct job *job)
{
    const struct gm_cpu_call *call = job->call;
    const struct gm_int8_conv conv = {.kernels = gm_int8_kernels_get(call->ops->level),
                                      .level = call->gemm,
                                      .s = job->s,
                                      .samples = call->inputs[0]->dims[0],
                                      .back = job->back,
                                      .image = call->in[0],
                                      .bias = call->node->input_count == 3 ? call->in[2] : NULL,
                                      .weights = weights_of(job),
                                      .result = call->out[0]};
    (void)taps_list(job, true);
    if (job->weights == NULL)
        job->workspace_bytes =
            gm_int8_conv_workspace_bytes(&conv, gm_pool_thread_count(call->pool));
    else
        gm_int8_conv_run(&conv, call->pool, job->weights + job->workspace_at);
}

static void job_run(struct job *job)
{
    if (job->of_weights) {
        for (job->group = 0; job->group < job->s.groups; job->group++)
            weights_gradient_run(job);
        copies_run(job, gradient_line_turn, gm_size_divide_up(job->s.o, LINE),
                   LINE * job->ins * job->taps);
        return;
    }
    copies_run(job, weights_row_turn, job->s.o, job->s.c / job->s.groups * job->taps);
    if (job->call->node->int8) {
        int8_run(job);
        return;
    }
    for (size_t number = 0; number < gm_phase_count(job->s, job->back); number++) {
        job->phase = gm_phase_of(job->s, job->call->inputs[0]->dims[0], job->back, number);
        for (job->group = 0; job->group < job->s.groups; job->group++)
            phase_run(job);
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
        GM_LEVEL(gm_cpu_window_run)(call);
    else
        job_run(&job);
}

size_t GM_LEVEL(gm_cpu_conv_scratch)(const struct gm_cpu_call *call)
{
    struct gm_cpu_call sizes = *call;
    sizes.in[0] = NULL;
    struct job job = job_of(&sizes);
    if (is_by_channels(&job))
        return GM_LEVEL(gm_cpu_window_scratch)(call);
    job_run(&job);
    return job.workspace_at * sizeof(float) + job.workspace_bytes;
}
