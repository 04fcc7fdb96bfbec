/* Operations that slide a window over each channel of an image alone: max pooling, depthwise
   convolution, and their gradients. A tile of some channels and four pixels, or four taps of the
   weights' gradient, keeps its chains in registers. */
#include <math.h>
#include <string.h>

#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/phase.h"
#include "core/ops/node_window.h"
#include "kernels/num/bits.h"
#include "kernels/num/dot.h"

#if defined(__AVX512F__)
enum { WIDTH = 32 };
#else
enum { WIDTH = 16 };
#endif
enum { TILE = 4, ITEM_TERMS = 1 << 17 };

struct tap {
    struct gm_phase_tap at;
    uint32_t number;
};

struct job {
    const struct gm_cpu_call *call;
    struct gm_phase phase;
    size_t channels, item_rows;
    /* The scratch memory has the taps that meet the phase, and then the weights as (taps, channels)
       or the chains of their gradient as (segments, taps, channels). */
    struct tap *taps;
    size_t tap_count;
    float *weights;
    float outside[WIDTH]; /* what a tap reads beyond the image */
};

/* Four rows of the phase, of which the last may repeat, and `width` channels from `first` on. */
struct tile {
    struct gm_window_place at[TILE];
    size_t first;
};

static GM_INLINE const void *source_of(const struct job *job, uint32_t input,
                                       struct gm_window_place at, struct tap tap, size_t first)
{
    const int64_t pixel = gm_phase_source(&job->phase, at, tap.at);
    return pixel < 0 ? job->outside
                     : (const float *)job->call->in[input] + (size_t)pixel * job->channels + first;
}

static GM_INLINE void *target_of(const struct job *job, uint32_t output, const struct tile *tile,
                                 size_t i)
{
    return (float *)job->call->out[output] +
           gm_phase_target(&job->phase, tile->at[i]) * job->channels + tile->first;
}

/* ---- tiles of pixels ---- */

static GM_INLINE void tile_convolve(const struct job *job, const struct tile *tile,
                                    const size_t width)
{
    const bool has_bias = job->call->node->input_count == 3;
    const float *bias = has_bias ? (const float *)job->call->in[2] + tile->first : job->outside;
    float chains[TILE][WIDTH] = {{0}};
    for (const struct tap *tap = job->taps; tap < job->taps + job->tap_count; tap++) {
        const float *weights = job->weights + tap->number * job->channels + tile->first;
        GM_UNROLL
        for (size_t i = 0; i < TILE; i++) {
            const float *x = source_of(job, 0, tile->at[i], *tap, tile->first);
            GM_INDEPENDENT
            for (size_t c = 0; c < width; c++)
                chains[i][c] = GM_FMA(x[c], weights[c], chains[i][c]);
        }
    }
    GM_UNROLL
    for (size_t i = 0; i < TILE; i++) {
        float *y = target_of(job, 0, tile, i);
        GM_INDEPENDENT
        for (size_t c = 0; c < width; c++)
            y[c] = gm_f32_canonical((0.0f + chains[i][c]) + bias[c]);
    }
}

/* Every window has a pixel, and the first one is its maximum until another is greater. */
static GM_INLINE void pixel_pool(const struct job *job, const struct tile *tile, size_t i,
                                 const size_t width)
{
    const struct tap *tap = job->taps;
    float best[WIDTH];
    uint32_t chosen[WIDTH];
    while (gm_phase_source(&job->phase, tile->at[i], tap->at) < 0)
        tap++;
    for (size_t c = 0; c < width; c++) {
        best[c] = -INFINITY;
        chosen[c] = tap->number;
    }
    for (; tap < job->taps + job->tap_count; tap++) {
        const float *x = source_of(job, 0, tile->at[i], *tap, tile->first);
        GM_INDEPENDENT
        for (size_t c = 0; c < width; c++) {
            const gm_u32 takes = gm_f32_argmax_takes(best[c], x[c]);
            best[c] = gm_f32_select(takes, x[c], best[c]);
            chosen[c] = gm_u32_select(takes, tap->number, chosen[c]);
        }
    }
    for (size_t c = 0; c < width; c++)
        best[c] = gm_f32_canonical(gm_f32_max_end(best[c]));
    memcpy(target_of(job, 0, tile, i), best, width * sizeof *best);
    memcpy(target_of(job, 1, tile, i), chosen, width * sizeof *chosen);
}

static GM_INLINE void pixel_unpool(const struct job *job, const struct tile *tile, size_t i,
                                   const size_t width)
{
    float chains[WIDTH] = {0};
    for (const struct tap *tap = job->taps; tap < job->taps + job->tap_count; tap++) {
        const float *dy = source_of(job, 1, tile->at[i], *tap, tile->first);
        if (dy == job->outside)
            continue;
        const uint32_t *chosen = source_of(job, 0, tile->at[i], *tap, tile->first);
        GM_INDEPENDENT
        for (size_t c = 0; c < width; c++)
            chains[c] += gm_f32_select(chosen[c] == tap->number, dy[c], 0.0f);
    }
    float *dx = target_of(job, 0, tile, i);
    for (size_t c = 0; c < width; c++)
        dx[c] = gm_f32_canonical(0.0f + chains[c]);
}

static GM_INLINE void tile_run(const struct job *job, const struct tile *tile, const size_t width)
{
    const enum gm_op op = job->call->node->op;
    for (size_t i = 0; op == GM_OP_MAX_POOL && i < TILE; i++)
        pixel_pool(job, tile, i, width);
    for (size_t i = 0; op == GM_OP_MAX_POOL_GRAD && i < TILE; i++)
        pixel_unpool(job, tile, i, width);
    if (gm_op_convolves(op))
        tile_convolve(job, tile, width);
}

/* Returns the width of a tile. All have the same, so the last one may overlap its neighbour. */
static size_t width_of(const struct job *job)
{
    return job->channels >= WIDTH ? WIDTH : gm_size_min(job->channels, WIDTH / 2);
}

static void pixels_item_run(void *ctx, size_t item, size_t)
{
    const struct job *job = ctx;
    const size_t end = gm_size_min(job->phase.rows, (item + 1) * job->item_rows);
    const size_t width = width_of(job);
    struct gm_window_place at = gm_phase_place(&job->phase, item * job->item_rows);
    for (size_t row = item * job->item_rows; row < end; row += TILE) {
        struct tile tile;
        for (size_t i = 0; i < TILE; i++) {
            tile.at[i] = at;
            if (row + i + 1 < end)
                gm_phase_advance(&job->phase, &at);
        }
        for (size_t first = 0; first < job->channels; first += width) {
            tile.first = gm_size_min(first, job->channels - width);
            if (width == WIDTH)
                tile_run(job, &tile, WIDTH);
            else if (width == WIDTH / 2)
                tile_run(job, &tile, WIDTH / 2);
            else
                tile_run(job, &tile, width);
        }
    }
}

/* ---- the weights' gradient ---- */

/* Adds up one segment for four taps from `tap` on, and stores the channels from `kept` on. */
static GM_INLINE void taps_add(const struct job *job, size_t segment, size_t tap, size_t first,
                               size_t kept, const size_t width)
{
    const size_t end = gm_size_min(job->phase.rows, (segment + 1) * GM_DOT_SEGMENT);
    struct gm_window_place at = gm_phase_place(&job->phase, segment * GM_DOT_SEGMENT);
    struct tap taps[TILE];
    float chains[TILE][WIDTH] = {{0}};
    for (size_t i = 0; i < TILE; i++)
        taps[i] = job->taps[gm_size_min(tap + i, job->tap_count - 1)];
    for (size_t row = segment * GM_DOT_SEGMENT; row < end; row++) {
        const float *dy = (const float *)job->call->in[1] + row * job->channels + first;
        GM_UNROLL
        for (size_t i = 0; i < TILE; i++) {
            const float *x = source_of(job, 0, at, taps[i], first);
            GM_INDEPENDENT
            for (size_t c = 0; c < width; c++)
                chains[i][c] = GM_FMA(x[c], dy[c], chains[i][c]);
        }
        gm_phase_advance(&job->phase, &at);
    }
    float sums[TILE][WIDTH];
    memcpy(sums, chains, sizeof sums);
    for (size_t i = 0; i < TILE; i++)
        memcpy(job->weights + (segment * job->tap_count + taps[i].number) * job->channels + kept,
               sums[i] + (kept - first), (first + width - kept) * sizeof **sums);
}

static void segment_item_run(void *ctx, size_t item, size_t)
{
    const struct job *job = ctx;
    const size_t width = width_of(job), tiles = gm_size_divide_up(job->channels, width);
    const size_t kept = item % tiles * width, first = gm_size_min(kept, job->channels - width);
    for (size_t tap = 0; tap < job->tap_count; tap += TILE) {
        if (width == WIDTH)
            taps_add(job, item / tiles, tap, first, kept, WIDTH);
        else if (width == WIDTH / 2)
            taps_add(job, item / tiles, tap, first, kept, WIDTH / 2);
        else
            taps_add(job, item / tiles, tap, first, kept, width);
    }
}

static size_t segment_count(const struct gm_cpu_call *call)
{
    return call->node->op == GM_OP_CONV_GRAD_W
               ? gm_size_divide_up(gm_tensor_rows(call->inputs[1]), GM_DOT_SEGMENT)
               : gm_op_convolves(call->node->op);
}

static void weights_gradient_run(struct job *job)
{
    const size_t segments = segment_count(job->call), taps = job->tap_count;
    gm_pool_run(job->call->pool, segments * gm_size_divide_up(job->channels, width_of(job)),
                segment_item_run, job);
    for (size_t segment = 1; segment < segments; segment++) {
        for (size_t at = 0; at < taps * job->channels; at++)
            job->weights[at] += job->weights[segment * taps * job->channels + at];
    }
    float *dw = job->call->out[0];
    for (size_t c = 0; c < job->channels; c++) {
        for (size_t tap = 0; tap < taps; tap++)
            *dw++ = gm_f32_canonical(0.0f + job->weights[tap * job->channels + c]);
    }
}

/* ---- the operations ---- */

static struct gm_window window_of(const struct gm_cpu_call *call)
{
    return gm_node_window(call->node, call->inputs[0], call->inputs[1], call->outputs);
}

static void taps_list(struct job *job)
{
    job->tap_count = 0;
    for (uint32_t number = 0; number < job->phase.kh * job->phase.kw; number++) {
        const struct gm_phase_tap at = gm_phase_tap_of(&job->phase, number);
        if (at.meets)
            job->taps[job->tap_count++] = (struct tap){at, number};
    }
}

/* The chains have no segments, so the plain kernels take larger windows. */
void GM_LEVEL(gm_cpu_window_run)(const struct gm_cpu_call *call)
{
    const struct gm_window s = window_of(call);
    const enum gm_op op = call->node->op;
    const bool back = op == GM_OP_CONV_GRAD_X || op == GM_OP_MAX_POOL_GRAD;
    const size_t taps = (size_t)s.kh * s.kw;
    if (taps > GM_DOT_SEGMENT) {
        gm_cpu_launch_all(call);
        return;
    }
    struct job job = {.call = call, .channels = s.c, .taps = (void *)call->scratch};
    job.weights = (void *)(job.taps + taps);
    job.item_rows = gm_size_round_up(ITEM_TERMS / (taps * s.c) + 1, TILE);
    for (size_t c = 0; op == GM_OP_MAX_POOL && c < WIDTH; c++)
        job.outside[c] = -INFINITY;
    for (size_t c = 0; (op == GM_OP_CONV || op == GM_OP_CONV_GRAD_X) && c < s.c; c++) {
        for (size_t tap = 0; tap < taps; tap++)
            job.weights[tap * s.c + c] = ((const float *)call->in[1])[c * taps + tap];
    }
    for (size_t number = 0; number < gm_phase_count(s, back); number++) {
        job.phase = gm_phase_of(s, call->inputs[0]->dims[0], back, number);
        taps_list(&job);
        if (op == GM_OP_CONV_GRAD_W)
            weights_gradient_run(&job);
        else
            gm_pool_run(call->pool, gm_size_divide_up(job.phase.rows, job.item_rows),
                        pixels_item_run, &job);
    }
}

size_t GM_LEVEL(gm_cpu_window_scratch)(const struct gm_cpu_call *call)
{
    const struct gm_window s = window_of(call);
    const size_t taps = (size_t)s.kh * s.kw;
    return taps > GM_DOT_SEGMENT
               ? 0
               : taps * (sizeof(struct tap) + segment_count(call) * s.c * sizeof(float));
}
