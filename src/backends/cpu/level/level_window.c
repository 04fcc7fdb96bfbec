/* Operations that slide a window over each channel of an image alone: max pooling, depthwise
   convolution, and their gradients. The pixels that some windows read are looked up once, and then
   serve all channels. These go by in pieces of two vectors, whose chains stay in registers. */
#include <math.h>
#include <string.h>

#include "backends/cpu/lanes.h"
#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/phase.h"
#include "foundations/tensors/ops/node_window.h"
#include "kernels/num/dot.h"

enum {
    VECTORS = 2,
    WIDTH = VECTORS * GM_LANE_COUNT,
    TILE = 4, /* pixels, or taps of the weights' gradient, whose chains run side by side */
    POSITIONS = 32,
    ITEM_TERMS = 1 << 18,
    ITEMS_PER_THREAD = 2,
};

static const float ZEROS[WIDTH];

/* The vectors of a piece. Those beyond its width are not used. */
struct piece {
    gm_lane_floats v[VECTORS];
};

struct tap {
    struct gm_phase_tap at;
    uint32_t number;
    const float *pixels[TILE];
};

struct job {
    const struct gm_cpu_call *call;
    struct gm_window s;
    bool back;
    size_t taps, width, pieces;
    size_t item_size; /* lines of a phase, or for the weights' gradient, pieces */
    /* These lie in the scratch memory, at the offsets below. */
    struct piece
        *weights;      /* (pieces, taps), or the gradient's chains as (segments, pieces, taps) */
    float *outside;    /* the pixel that a tap reads beyond the image */
    struct tap *lists; /* (threads, taps) */
    size_t outside_at, lists_at, end_at;
};

static size_t segment_count(const struct gm_cpu_call *call)
{
    return call->node->op == GM_OP_CONV_GRAD_W
               ? gm_size_divide_up(gm_tensor_rows(call->inputs[1]), GM_DOT_SEGMENT)
               : gm_op_convolves(call->node->op);
}

static struct job job_of(const struct gm_cpu_call *call)
{
    const enum gm_op op = call->node->op;
    struct job job = {
        .call = call,
        .s = gm_node_window(call->node, call->inputs[0], call->inputs[1], call->outputs),
        .back = op == GM_OP_CONV_GRAD_X || op == GM_OP_MAX_POOL_GRAD};
    job.taps = (size_t)job.s.kh * job.s.kw;
    job.width = job.s.c >= WIDTH ? WIDTH : gm_size_min(job.s.c, GM_LANE_COUNT);
    job.pieces = gm_size_divide_up(job.s.c, job.width);
    job.outside_at = segment_count(call) * job.pieces * job.taps * sizeof(struct piece);
    job.lists_at = job.outside_at + gm_size_round_up(job.s.c, WIDTH) * sizeof(float);
    job.end_at = job.lists_at + gm_pool_thread_count(call->pool) * job.taps * sizeof(struct tap);
    return job;
}

/* Returns a piece's first channel. All have one width, so the last may overlap its neighbour. */
static size_t channel_of(const struct job *job, size_t piece)
{
    return gm_size_min(piece * job->width, job->s.c - job->width);
}

static const float *pixel_of(const struct job *job, const struct gm_phase *phase,
                             struct gm_window_place at, struct gm_phase_tap tap)
{
    const int64_t pixel = gm_phase_source(phase, at, tap);
    return pixel < 0 ? job->outside : (const float *)job->call->in[0] + (size_t)pixel * job->s.c;
}

/* ---- pieces ---- */

#define EACH_VECTOR(k, width)                                                                      \
    GM_UNROLL for (size_t k = 0; k < ((width) == WIDTH ? VECTORS : 1); k++)

static GM_INLINE gm_lane_floats vector_load(const float *piece, size_t k, const size_t width)
{
    gm_lane_floats v = {0};
    memcpy(&v, piece + k * GM_LANE_COUNT, gm_size_min(width, GM_LANE_COUNT) * sizeof *piece);
    return v;
}

static GM_INLINE gm_lane_floats vector_select(gm_lane_words mask, gm_lane_floats yes,
                                              gm_lane_floats no)
{
    return (gm_lane_floats)(((gm_lane_words)yes & mask) | ((gm_lane_words)no & ~mask));
}

/* Adds a term to the chains of a tile: each one's own pixel times the factor that they share. */
static GM_INLINE void products_add(struct piece chains[TILE], const float *const pixels[TILE],
                                   size_t first, const float *factor, const size_t width)
{
    GM_UNROLL
    for (size_t i = 0; i < TILE; i++) {
        EACH_VECTOR(k, width)
        {
            chains[i].v[k] = gm_lanes_fma(vector_load(pixels[i] + first, k, width),
                                          vector_load(factor, k, width), chains[i].v[k]);
        }
    }
}

static GM_INLINE void totals_store(float *y, struct piece chains, const float *bias,
                                   const size_t width)
{
    float sums[WIDTH];
    memcpy(sums, &chains, sizeof sums);
    GM_INDEPENDENT
    for (size_t c = 0; c < width; c++)
        y[c] = gm_f32_canonical((0.0f + sums[c]) + bias[c]);
}

/* ---- tiles of pixels ---- */

/* Four pixels of the result, of which the last may repeat, and the taps that meet their phase. */
struct tile {
    size_t targets[TILE]; /* their offsets in the result */
    struct tap *taps, *end;
};

static GM_INLINE void tile_convolve(const struct job *job, const struct tile *tile, size_t piece,
                                    const size_t width)
{
    const size_t first = channel_of(job, piece);
    const bool has_bias = job->call->node->input_count == 3;
    const float *bias = has_bias ? (const float *)job->call->in[2] + first : ZEROS;
    const struct piece *weights = job->weights + piece * job->taps;
    struct piece chains[TILE] = {0};
    for (const struct tap *tap = tile->taps; tap < tile->end; tap++)
        products_add(chains, tap->pixels, first, (const float *)&weights[tap->number], width);
    GM_UNROLL
    for (size_t i = 0; i < TILE; i++)
        totals_store((float *)job->call->out[0] + tile->targets[i] + first, chains[i], bias, width);
}

/* Every window has a pixel, and the first one is its maximum until another is taken, by the rule of
   gm_f32_argmax_takes. */
static GM_INLINE void pixel_pool(const struct job *job, const struct tile *tile, size_t i,
                                 size_t first, const size_t width)
{
    const struct tap *tap = tile->taps;
    struct piece best = {0}, chosen = {0};
    while (tap->pixels[i] == job->outside)
        tap++;
    EACH_VECTOR(k, width)
    {
        best.v[k] -= INFINITY;
        chosen.v[k] = (gm_lane_floats)((gm_lane_words){0} + (int32_t)tap->number);
    }
    for (; tap < tile->end; tap++) {
        const gm_lane_words number = (gm_lane_words){0} + (int32_t)tap->number;
        EACH_VECTOR(k, width)
        {
            const gm_lane_floats x = vector_load(tap->pixels[i] + first, k, width);
            const gm_lane_words takes = ~(x <= best.v[k]) & (best.v[k] >= -INFINITY);
            best.v[k] = vector_select(takes, x, best.v[k]);
            chosen.v[k] = vector_select(takes, (gm_lane_floats)number, chosen.v[k]);
        }
    }
    totals_store((float *)job->call->out[0] + tile->targets[i] + first, best, ZEROS, width);
    memcpy((uint32_t *)job->call->out[1] + tile->targets[i] + first, &chosen,
           width * sizeof(uint32_t));
}

/* The pixels are those of the chosen taps, and dy has the same layout. */
static GM_INLINE void pixel_unpool(const struct job *job, const struct tile *tile, size_t i,
                                   size_t first, const size_t width)
{
    struct piece chains = {0};
    for (const struct tap *tap = tile->taps; tap < tile->end; tap++) {
        if (tap->pixels[i] == job->outside)
            continue;
        const float *chosen = tap->pixels[i] + first;
        const float *dy =
            (const float *)job->call->in[1] + (chosen - (const float *)job->call->in[0]);
        EACH_VECTOR(k, width)
        {
            const gm_lane_words was = (gm_lane_words)vector_load(chosen, k, width);
            chains.v[k] += vector_select(was == (int32_t)tap->number, vector_load(dy, k, width),
                                         (gm_lane_floats){0});
        }
    }
    totals_store((float *)job->call->out[0] + tile->targets[i] + first, chains, ZEROS, width);
}

static GM_INLINE void tile_run(const struct job *job, const struct tile *tile, const size_t width)
{
    const enum gm_op op = job->call->node->op;
    for (size_t piece = 0; piece < job->pieces; piece++) {
        for (size_t i = 0; op == GM_OP_MAX_POOL && i < TILE; i++)
            pixel_pool(job, tile, i, channel_of(job, piece), width);
        for (size_t i = 0; op == GM_OP_MAX_POOL_GRAD && i < TILE; i++)
            pixel_unpool(job, tile, i, channel_of(job, piece), width);
        if (op == GM_OP_CONV || op == GM_OP_CONV_GRAD_X)
            tile_convolve(job, tile, piece, width);
    }
}

/* Lists the taps that meet a phase, and returns the list's end. */
static struct tap *taps_list(const struct gm_phase *phase, struct tap *list)
{
    for (uint32_t number = 0; number < phase->kh * phase->kw; number++) {
        const struct gm_phase_tap at = gm_phase_tap_of(phase, number);
        if (at.meets)
            *list++ = (struct tap){.at = at, .number = number};
    }
    return list;
}

static void pixels_run(const struct job *job, const struct gm_phase *phase,
                       struct gm_window_place at, size_t count, struct tap *list)
{
    struct tile tile = {.taps = list, .end = taps_list(phase, list)};
    for (size_t done = 0; done < count; done += TILE) {
        for (size_t i = 0; i < TILE; i++) {
            tile.targets[i] = gm_phase_target(phase, at) * job->s.c;
            for (struct tap *tap = tile.taps; tap < tile.end; tap++)
                tap->pixels[i] = pixel_of(job, phase, at, tap->at);
            if (done + i + 1 < count)
                gm_phase_advance(phase, &at);
        }
        if (job->width == WIDTH)
            tile_run(job, &tile, WIDTH);
        else if (job->width == GM_LANE_COUNT)
            tile_run(job, &tile, GM_LANE_COUNT);
        else
            tile_run(job, &tile, job->width);
    }
}

static struct gm_phase phase_of(const struct job *job, size_t number)
{
    return gm_phase_of(job->s, job->call->inputs[0]->dims[0], job->back, number);
}

/* The first phase has the most lines. */
static size_t band_count(const struct job *job)
{
    return gm_size_divide_up((size_t)phase_of(job, 0).down.count, job->item_size);
}

/* A band of a sample's lines goes through all phases, which read the same pixels. */
static void band_item_run(void *ctx, size_t item, size_t thread)
{
    const struct job *job = ctx;
    const size_t bands = band_count(job), first = item % bands * job->item_size;
    const struct gm_window_place at = {(int64_t)(item / bands), (int64_t)first, 0};
    for (size_t number = 0; number < gm_phase_count(job->s, job->back); number++) {
        const struct gm_phase phase = phase_of(job, number);
        const size_t lines = gm_size_min((size_t)phase.down.count - first, job->item_size);
        pixels_run(job, &phase, at, lines * (size_t)phase.across.count,
                   job->lists + thread * job->taps);
    }
}

static void bands_run(struct job *job)
{
    const float *weights = job->call->in[1];
    for (size_t at = 0; at < job->outside_at / sizeof *job->weights; at++) {
        float piece[WIDTH] = {0};
        for (size_t c = 0; c < job->width; c++)
            piece[c] = weights[(channel_of(job, at / job->taps) + c) * job->taps + at % job->taps];
        memcpy(&job->weights[at], piece, sizeof piece);
    }
    job->item_size = ITEM_TERMS / (job->taps * job->s.c * job->s.ow) + 1;
    gm_pool_run(job->call->pool, job->call->inputs[0]->dims[0] * band_count(job), band_item_run,
                job);
}

/* ---- the weights' gradient ---- */

/* Some positions, and what four taps read there. The last tap may repeat. */
struct positions {
    size_t first, count;
    uint32_t taps[TILE];
    const float *pixels[POSITIONS][TILE];
};

static GM_INLINE void positions_add(const struct job *job, const struct positions *p, size_t piece,
                                    const size_t width)
{
    const size_t first = channel_of(job, piece);
    const float *dy = (const float *)job->call->in[1] + p->first * job->s.c + first;
    struct piece *all =
        job->weights + (p->first / GM_DOT_SEGMENT * job->pieces + piece) * job->taps;
    struct piece chains[TILE];
    GM_UNROLL
    for (size_t i = 0; i < TILE; i++)
        chains[i] = p->first % GM_DOT_SEGMENT == 0 ? (struct piece){0} : all[p->taps[i]];
    for (size_t k = 0; k < p->count; k++, dy += job->s.c)
        products_add(chains, p->pixels[k], first, dy, width);
    GM_UNROLL
    for (size_t i = 0; i < TILE; i++)
        all[p->taps[i]] = chains[i];
}

static void positions_look_up(const struct job *job, const struct gm_phase *phase,
                              const struct tap *list, size_t tap, struct positions *p)
{
    for (size_t i = 0; i < TILE; i++) {
        struct gm_window_place at = gm_phase_place(phase, p->first);
        p->taps[i] = (uint32_t)gm_size_min(tap + i, job->taps - 1);
        for (size_t k = 0; k < p->count; k++, gm_phase_advance(phase, &at))
            p->pixels[k][i] = pixel_of(job, phase, at, list[p->taps[i]].at);
    }
}

static void segment_item_run(void *ctx, size_t item, size_t thread)
{
    const struct job *job = ctx;
    const struct gm_phase phase = phase_of(job, 0);
    const size_t strips = gm_size_divide_up(job->pieces, job->item_size);
    const size_t left = item % strips * job->item_size;
    const size_t right = gm_size_min(left + job->item_size, job->pieces);
    struct tap *list = job->lists + thread * job->taps;
    struct positions p = {.first = item / strips * GM_DOT_SEGMENT};
    (void)taps_list(&phase, list);
    for (const size_t end = gm_size_min(phase.rows, p.first + GM_DOT_SEGMENT); p.first < end;
         p.first += POSITIONS) {
        p.count = gm_size_min(end - p.first, POSITIONS);
        for (size_t tap = 0; tap < job->taps; tap += TILE) {
            positions_look_up(job, &phase, list, tap, &p);
            for (size_t piece = left; piece < right; piece++) {
                if (job->width == WIDTH)
                    positions_add(job, &p, piece, WIDTH);
                else if (job->width == GM_LANE_COUNT)
                    positions_add(job, &p, piece, GM_LANE_COUNT);
                else
                    positions_add(job, &p, piece, job->width);
            }
        }
    }
}

static void segments_run(struct job *job)
{
    const size_t segments = segment_count(job->call), size = job->pieces * job->taps;
    const size_t threads = gm_pool_thread_count(job->call->pool);
    const size_t strips = gm_size_divide_up(threads > 1 ? ITEMS_PER_THREAD * threads : 1, segments);
    float *dw = job->call->out[0];
    job->item_size = gm_size_divide_up(job->pieces, strips);
    gm_pool_run(job->call->pool, segments * gm_size_divide_up(job->pieces, job->item_size),
                segment_item_run, job);
    for (size_t at = 0; at < size; at++) {
        struct piece sums = {0};
        float totals[WIDTH];
        for (size_t i = 0; i < segments * VECTORS; i++)
            sums.v[i % VECTORS] += job->weights[i / VECTORS * size + at].v[i % VECTORS];
        totals_store(totals, sums, ZEROS, WIDTH);
        for (size_t c = 0; c < job->width; c++)
            dw[(channel_of(job, at / job->taps) + c) * job->taps + at % job->taps] = totals[c];
    }
}

/* ---- the operations ---- */

/* The chains over a window have no segments, so the plain kernels take larger ones. */
void GM_LEVEL(gm_cpu_window_run)(const struct gm_cpu_call *call)
{
    struct job job = job_of(call);
    if (job.taps > GM_DOT_SEGMENT) {
        gm_cpu_launch_all(call);
        return;
    }
    job.weights = (void *)call->scratch;
    job.outside = (void *)(call->scratch + job.outside_at);
    job.lists = (void *)(call->scratch + job.lists_at);
    for (size_t c = 0; c < job.s.c; c++)
        job.outside[c] = call->node->op == GM_OP_MAX_POOL ? -INFINITY : 0.0f;
    if (call->node->op == GM_OP_CONV_GRAD_W)
        segments_run(&job);
    else
        bands_run(&job);
}

size_t GM_LEVEL(gm_cpu_window_scratch)(const struct gm_cpu_call *call)
{
    const struct job job = job_of(call);
    return job.taps > GM_DOT_SEGMENT ? 0 : job.end_at;
}
