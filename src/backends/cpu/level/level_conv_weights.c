/* The weights' gradient: dw(o, l) = sum over k = (n, oh, ow) of dy(o, k) x(l, k), l = (c, kh, kw).

   A thread computes a segment of k for a block of channels: it lays out the rows of images that the
   segment's windows touch, with the room around them that windows reach into; writes the elements
   that meet one weight as a line, which is a copy of runs; and multiplies lines with dy, whose
   outputs lie side by side. Segments that were computed at a time are added in order afterwards. */
#include "backends/cpu/level/level_conv.h"

#include <string.h>

#include "backends/cpu/gemm/gemm_level.h"
#include "backends/cpu/level/level_fast.h"
#include "foundations/base/size.h"
#include "kernels/num/bits.h"
#include "kernels/num/dot.h"

enum {
    VECTOR = 16, /* floats that are copied at a time, some too many */
    /* No multiple of 1,024: lines would meet in one set of the first cache. */
    LINE_FLOATS = GM_GEMM_SEGMENT + VECTOR,
    RUNS_MAX = GM_GEMM_SEGMENT,
    CHANNELS_MAX = 32, /* of a block: its images and dy fit a core's second cache */
    IMAGES_FLOATS_MAX = 1 << 16,
    SEGMENTS_PER_THREAD = 4,     /* at a time, so that a slow thread leaves some to the others */
    TOTALS_FLOATS_MAX = 1 << 22, /* of all segments at a time, unless one needs more */
};

/* Positions of a segment that lie in one row of windows. */
struct run {
    size_t at;    /* of the first window in the images laid out */
    size_t k;     /* of the segment */
    size_t count; /* positions */
};

struct weights {
    struct gm_conv v;
    const struct gm_gemm_level *level;
    size_t lines;      /* weights of one output */
    size_t row_floats; /* outputs, whole vectors of them */
    size_t rows, cols; /* of a channel's images, laid out */
    size_t channels;   /* of a block */
    size_t block_count;
    size_t k_count, segment_count;
    size_t segment_first; /* of those at a time */
    size_t at_a_time;
    size_t totals_floats; /* of one segment: (lines, row_floats) */
    size_t images_floats, dy_floats;
    float *totals; /* the first: sums over all segments so far */
    float *areas;  /* a thread's: images, dy, lines */
    size_t area_floats;
};

/* Returns the floats of scratch memory for all of it. */
static size_t weights_size(struct weights *w)
{
    const struct gm_conv *v = &w->v;
    const struct gm_gemm_level *level = gm_gemm_level_for(v->call->gemm, v->o);
    const size_t threads = gm_pool_thread_count(v->call->pool);
    const size_t size = v->oh * v->ow;
    w->level = level;
    w->lines = v->c * v->kh * v->kw;
    w->row_floats = gm_size_round_up(v->o, VECTOR);
    w->k_count = v->n * size;
    w->segment_count = gm_size_divide_up(w->k_count, GM_GEMM_SEGMENT);
    w->cols = (v->ow - 1) * v->stride_w + v->kw;
    w->rows = gm_size_min(v->n * v->oh, GM_GEMM_SEGMENT / v->ow + 2) * v->stride_h +
              gm_size_min(v->n, GM_GEMM_SEGMENT / size + 2) * v->kh;
    w->channels =
        gm_size_min(gm_size_min(v->c, CHANNELS_MAX), IMAGES_FLOATS_MAX / (w->rows * w->cols));
    w->channels += w->channels == 0;
    w->block_count = gm_size_divide_up(v->c, w->channels);
    w->totals_floats = w->lines * w->row_floats;
    w->at_a_time = gm_size_min(w->segment_count, threads * SEGMENTS_PER_THREAD);
    w->at_a_time = gm_size_min(w->at_a_time, TOTALS_FLOATS_MAX / w->totals_floats);
    w->at_a_time += w->at_a_time == 0;
    w->images_floats = gm_size_round_up(w->channels * w->rows * w->cols + VECTOR, VECTOR);
    w->dy_floats = gm_size_round_up(v->o, level->vectors * level->vector_width) * GM_GEMM_SEGMENT;
    w->area_floats = w->images_floats + w->dy_floats + GM_GEMM_ROWS_MAX * LINE_FLOATS;
    return w->at_a_time * w->totals_floats + threads * w->area_floats;
}

/* Rows of windows [oh, oh_end) of an image, for a block of channels, from `row` of `images` on,
   where zeros lie. Returns how many rows they take. */
static size_t image_lay(const struct weights *w, size_t image, size_t channel, size_t oh,
                        size_t oh_end, float *images, size_t row)
{
    const struct gm_conv *v = &w->v;
    const size_t count = (oh_end - oh - 1) * v->stride_h + v->kh;
    const size_t channel_count = gm_size_min(v->c - channel, w->channels);
    const size_t top = oh * v->stride_h; /* of the image with its padding */
    const size_t first = gm_size_max(top, v->pad_h);
    const size_t end = gm_size_min(top + count, v->pad_h + v->h);
    const float *x = (const float *)v->call->in[0] + (image * v->c + channel) * v->h * v->w;
    for (size_t c = 0; c < channel_count && first < end && v->pad_w < w->cols; c++)
        gm_conv_lay_rows(v->call, images + (c * w->rows + row + first - top) * w->cols + v->pad_w,
                         w->cols, x + (c * v->h + first - v->pad_h) * v->w, v->w, end - first,
                         gm_size_min(v->w, w->cols - v->pad_w));
    return count;
}

/* Lays out what the windows of a segment touch; returns how many runs there are. */
static size_t segment_lay(const struct weights *w, size_t k_first, size_t k_end, size_t channel,
                          float *images, struct run runs[RUNS_MAX])
{
    const struct gm_conv *v = &w->v;
    const size_t size = v->oh * v->ow;
    size_t run_count = 0;
    gm_conv_clear(v->call, images, w->images_floats);
    for (size_t k = k_first, row = 0; k < k_end;) {
        const size_t image_end = gm_size_min((k / size + 1) * size, k_end);
        const size_t oh = k % size / v->ow;
        const size_t oh_end = (image_end - 1) % size / v->ow + 1;
        const size_t image = k / size;
        for (size_t i = oh; i < oh_end; i++) {
            const size_t ow = k % v->ow;
            const size_t count = gm_size_min(v->ow - ow, image_end - k);
            runs[run_count++] =
                (struct run){.at = (row + (i - oh) * v->stride_h) * w->cols + ow * v->stride_w,
                             .k = k - k_first,
                             .count = count};
            k += count;
        }
        row += image_lay(w, image, channel, oh, oh_end, images, row);
    }
    return run_count;
}

/* Elements that meet one weight, `from` being the first of the images that does. */
static void line_fill(const struct weights *w, const float *from, const struct run *runs,
                      size_t run_count, float *line)
{
    const size_t stride = w->v.stride_w;
    for (size_t r = 0; r < run_count; r++) {
        const float *source = from + runs[r].at;
        float *target = line + runs[r].k;
        for (size_t i = 0; stride == 1 && i < runs[r].count; i += VECTOR)
            memcpy(target + i, source + i, VECTOR * sizeof *target);
        for (size_t i = 0; stride != 1 && i < runs[r].count; i++)
            target[i] = source[i * stride];
    }
}

/* dy of a segment: panels as wide as a tile, outputs side by side. */
static void dy_pack(const struct weights *w, size_t k_first, size_t k_end, float *packed)
{
    const struct gm_conv *v = &w->v;
    const struct gm_gemm_level *level = w->level;
    const size_t width = level->vectors * level->vector_width;
    const size_t size = v->oh * v->ow;
    const float *dy = v->call->in[1];
    for (size_t o = 0; o < v->o; o += width, packed += width * GM_GEMM_SEGMENT) {
        for (size_t k = k_first; k < k_end;) {
            size_t count = gm_size_min(size - k % size, k_end - k);
            level->pack(packed + (k - k_first) * width, width,
                        dy + (k / size * v->o + o) * size + k % size, size, 1,
                        gm_size_min(v->o - o, width), count);
            k += count;
        }
    }
}

/* Lines times dy, for all outputs. */
static void lines_multiply(const struct weights *w, const float *lines, size_t line_count,
                           const float *packed, size_t k_count, bool first, float *totals)
{
    const struct gm_gemm_level *level = w->level;
    const size_t width = level->vectors * level->vector_width;
    struct gm_gemm_tile tile = {.a = lines,
                                .a_row_stride = LINE_FLOATS,
                                .a_k_stride = 1,
                                .b = packed,
                                .b_k_stride = width,
                                .c = totals,
                                .c_row_stride = w->row_floats,
                                .k_count = k_count,
                                .first = first,
                                .a_masked = true};
    for (size_t o = 0; o < w->v.o; o += width) {
        size_t vectors = gm_size_divide_up(gm_size_min(w->v.o - o, width), level->vector_width);
        level->kernels[vectors - 1][line_count - 1](&tile);
        tile.b += width * GM_GEMM_SEGMENT;
        tile.c += width;
    }
}

/* One segment, one block of channels. */
static void segment_item(void *ctx, size_t item, size_t thread)
{
    const struct weights *w = ctx;
    const size_t window = w->v.kh * w->v.kw;
    const size_t channel = item % w->block_count * w->channels;
    const size_t place = item / w->block_count;
    const size_t k_first = (w->segment_first + place) * GM_GEMM_SEGMENT;
    const size_t k_end = gm_size_min(w->k_count, k_first + GM_GEMM_SEGMENT);
    const size_t line_end = gm_size_min(w->v.c - channel, w->channels) * window;
    float *images = w->areas + thread * w->area_floats;
    float *packed = images + w->images_floats;
    float *lines = packed + w->dy_floats;
    float *totals = w->totals + place * w->totals_floats + channel * window * w->row_floats;
    struct run runs[RUNS_MAX];
    size_t run_count = segment_lay(w, k_first, k_end, channel, images, runs);
    dy_pack(w, k_first, k_end, packed);
    for (size_t line = 0; line < line_end;) {
        size_t count = gm_size_min(line_end - line, w->level->rows);
        for (size_t i = 0; i < count; i++) {
            size_t row = (line + i) / window * w->rows + (line + i) % window / w->v.kw;
            line_fill(w, images + row * w->cols + (line + i) % w->v.kw, runs, run_count,
                      lines + i * LINE_FLOATS);
        }
        lines_multiply(w, lines, count, packed, k_end - k_first, place > 0 || k_first == 0,
                       totals + line * w->row_floats);
        line += count;
    }
}

/* One weight of all outputs, over the segments at a time. */
static void total_item(void *ctx, size_t line, size_t thread)
{
    (void)thread;
    const struct weights *w = ctx;
    const size_t count = gm_size_min(w->segment_count - w->segment_first, w->at_a_time);
    float *total = w->totals + line * w->row_floats;
    for (size_t place = 1; place < count; place++) {
        const float *segment = total + place * w->totals_floats;
        GM_INDEPENDENT
        for (size_t o = 0; o < w->row_floats; o++)
            total[o] += segment[o];
    }
}

/* One weight, term by term. */
static float weight_grad(const struct gm_conv *v, size_t weight)
{
    const size_t window = v->kh * v->kw;
    const size_t o = weight / (v->c * window);
    const size_t c = weight / window % v->c;
    const size_t size = v->oh * v->ow;
    const float *x = v->call->in[0];
    const float *dy = v->call->in[1];
    struct gm_dot dot;
    gm_dot_begin(&dot);
    for (size_t k = 0; k < v->n * size; k++) {
        size_t row = k % size / v->ow * v->stride_h + weight % window / v->kw - v->pad_h;
        size_t col = k % v->ow * v->stride_w + weight % v->kw - v->pad_w;
        if (row < v->h && col < v->w)
            gm_dot_term(&dot, k, x[((k / size * v->c + c) * v->h + row) * v->w + col],
                        dy[(k / size * v->o + o) * size + k % size]);
    }
    return gm_f32_canonical(gm_dot_end(&dot));
}

/* All weights of one output, out of the totals. */
static void output_item(void *ctx, size_t o, size_t thread)
{
    (void)thread;
    const struct weights *w = ctx;
    float *dw = (float *)w->v.call->out[0] + o * w->lines;
    for (size_t line = 0; line < w->lines; line++) {
        dw[line] = gm_f32_canonical(w->totals[line * w->row_floats + o]);
        if (dw[line] != dw[line] && w->v.call->node->tc == 0)
            dw[line] = weight_grad(&w->v, o * w->lines + line);
    }
}

static struct weights weights_of(const struct gm_cpu_call *call, size_t *scratch_floats)
{
    struct weights w = {.v = gm_conv_of(call, call->inputs[0], call->outputs, call->inputs[1])};
    *scratch_floats = weights_size(&w);
    w.totals = (float *)(void *)call->scratch;
    w.areas = w.totals + w.at_a_time * w.totals_floats;
    return w;
}

void GM_LEVEL(gm_cpu_conv2d_grad_w_run)(const struct gm_cpu_call *call)
{
    size_t scratch_floats;
    struct weights w = weights_of(call, &scratch_floats);
    for (; w.segment_first < w.segment_count; w.segment_first += w.at_a_time) {
        size_t count = gm_size_min(w.segment_count - w.segment_first, w.at_a_time);
        gm_pool_run(call->pool, count * w.block_count, segment_item, &w);
        if (count > 1)
            gm_pool_run(call->pool, w.lines, total_item, &w);
    }
    gm_pool_run(call->pool, w.v.o, output_item, &w);
}

size_t GM_LEVEL(gm_cpu_conv2d_grad_w_scratch)(const struct gm_cpu_call *call)
{
    size_t scratch_floats;
    (void)weights_of(call, &scratch_floats);
    return scratch_floats * sizeof(float);
}
