/* Convolution forward and its gradient for images: per image, weights times windows of a frame. The
   frame holds the image's planes with the room around them that windows reach into, so that a
   window needs no look at edges.

   A vector holds planes of the result where there are enough. Else it holds positions: where
   windows move by one, their rows follow one another in the frame as well, and a part of the matrix
   of patches is a copy of a run of it; what such a run computes between two rows is left behind. */
#include "backends/cpu/level/level_conv.h"

#include <stddef.h>
#include <string.h>

#include "backends/cpu/gemm/gemm_level.h"
#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_stream.h"
#include "foundations/base/size.h"
#include "kernels/conv.cl"

enum {
    ALIGN_FLOATS = 16,
    PLANES_MIN = 16, /* for vectors of planes */
};

/* One product per image: result (planes, positions) = weights (planes, k) . patches (k, positions),
   k = (source plane, kh, kw), or its transpose. */
struct windows {
    struct gm_conv v;
    enum gm_kernel kernel; /* the reference */
    const float *weights;
    size_t result_stride, source_stride; /* from plane to plane, in weights */
    const float *source;
    const float *bias; /* NULL: none */
    float *result;
    size_t source_planes, result_planes;
    size_t h, w;               /* of a source plane */
    ptrdiff_t top, left;       /* of its first element in the frame; beyond it: cut off */
    size_t spread_h, spread_w; /* from one of its rows or columns to the next, in the frame */
    size_t rows, cols;         /* of the frame */
    size_t stride_h, stride_w; /* of windows */
    size_t out_h, out_w;       /* positions */
    bool turned;               /* weight (0, 0) meets the window's last element */
    bool across;               /* vectors of planes: the transpose is computed */
    bool flat;                 /* all positions are one run of the frame */
    size_t positions;          /* of a plane, with `flat` what is between rows included */
    size_t run, run_stride;    /* positions that are wanted together, and to the next ones */
    size_t planes_stride, positions_stride; /* whole vectors of them */
    size_t frame_floats, wide_floats;
    size_t area_floats; /* of one image at work: frame, results, their transpose, workspace */
    bool by_image;      /* images go to threads whole */
    float *by_k;        /* weights as (k, planes) */
    size_t *places;     /* (k): what a weight meets in the first window, in the frame */
    float *areas;
};

static size_t round_up(size_t count)
{
    return (count + ALIGN_FLOATS - 1) / ALIGN_FLOATS * ALIGN_FLOATS;
}

static size_t k_count(const struct windows *s)
{
    return s->source_planes * s->v.kh * s->v.kw;
}

/* ---- windows ---- */

/* The rest follows from what is set already. Returns the bytes for the whole call. */
static size_t windows_size(struct windows *s)
{
    const struct gm_gemm_level *level = s->v.call->gemm;
    size_t threads = gm_pool_thread_count(s->v.call->pool);
    s->across = s->result_planes >= PLANES_MIN;
    s->flat = !s->across && s->stride_h == 1 && s->stride_w == 1;
    s->run = s->flat ? s->out_w : s->out_h * s->out_w;
    s->run_stride = s->flat ? s->cols : s->run;
    s->positions = s->flat ? (s->out_h - 1) * s->cols + s->out_w : s->run;
    s->planes_stride = round_up(s->result_planes);
    s->positions_stride = round_up(s->positions);
    s->frame_floats = round_up(s->source_planes * s->rows * s->cols);
    s->wide_floats = s->planes_stride * s->positions_stride;
    s->by_image = s->v.n >= 2 * threads;
    const size_t workspace_bytes = gm_gemm_workspace_bytes(
        level, s->by_image ? 1 : threads, s->across ? s->positions : s->result_planes,
        s->across ? s->result_planes : s->positions, k_count(s));
    s->area_floats = s->frame_floats + (1 + s->across) * s->wide_floats +
                     round_up(workspace_bytes / sizeof(float) + 1);
    s->by_k = (float *)(void *)s->v.call->scratch;
    s->areas = s->by_k + k_count(s) * s->planes_stride;
    float *end = s->areas + s->area_floats * (s->by_image ? threads : 1);
    s->places = (size_t *)(void *)end;
    return (size_t)((unsigned char *)(s->places + k_count(s)) - s->v.call->scratch);
}

/* The weights of one plane of the source: those for a plane of the result go side by side. */
static void weights_turn(void *ctx, size_t plane, size_t thread)
{
    (void)thread;
    const struct windows *s = ctx;
    const size_t window = s->v.kh * s->v.kw;
    size_t *places = s->places + plane * window;
    for (size_t i = 0; i < window; i++) {
        size_t at = s->turned ? window - 1 - i : i;
        places[i] = (plane * s->rows + at / s->v.kw) * s->cols + at % s->v.kw;
    }
    s->v.call->gemm->pack(s->by_k + plane * window * s->planes_stride, s->planes_stride,
                          s->weights + plane * s->source_stride, s->result_stride, 1,
                          s->result_planes, window);
}

/* One row of an image into one of the frame; what lies beyond its ends is cut off. */
static void row_fill(const struct windows *s, const float *from, float *to)
{
    for (size_t i = 0; i < s->w; i++) {
        size_t col = i * s->spread_w + (size_t)s->left; /* below 0 wraps: beyond the frame */
        if (col < s->cols)
            to[col] = gm_f32_canonical(from[i]);
    }
}

static void frame_fill(const struct windows *s, const float *source, float *frame)
{
    const bool whole = s->spread_h == 1 && s->spread_w == 1 && s->top >= 0 && s->left >= 0 &&
                       (size_t)s->top + s->h <= s->rows && (size_t)s->left + s->w <= s->cols;
    gm_conv_clear(s->v.call, frame, s->frame_floats);
    for (size_t plane = 0; plane < s->source_planes; plane++) {
        if (whole) {
            size_t corner = (plane * s->rows + (size_t)s->top) * s->cols + (size_t)s->left;
            gm_conv_lay_rows(s->v.call, frame + corner, s->cols, source + plane * s->h * s->w, s->w,
                             s->h, s->w);
            continue;
        }
        for (size_t r = 0; r < s->h; r++) {
            size_t row = r * s->spread_h + (size_t)s->top;
            if (row < s->rows)
                row_fill(s, source + (plane * s->h + r) * s->w,
                         frame + (plane * s->rows + row) * s->cols);
        }
    }
}

struct patches {
    const struct windows *s;
    const float *frame;
};

/* Positions that lie side by side in a row of windows. */
struct run {
    size_t at; /* of the first, in the frame */
    size_t count;
};

/* Cuts positions [first, + count) into runs; returns how many there are. */
static size_t runs_cut(const struct windows *s, size_t first, size_t count,
                       struct run runs[GM_GEMM_PANEL_MAX])
{
    if (s->flat) {
        runs[0] = (struct run){first, count};
        return 1;
    }
    size_t run_count = 0;
    for (size_t i = 0; i < count; run_count++) {
        size_t row = (first + i) / s->out_w;
        size_t col = (first + i) % s->out_w;
        size_t left = s->out_w - col < count - i ? s->out_w - col : count - i;
        runs[run_count] = (struct run){row * s->stride_h * s->cols + col * s->stride_w, left};
        i += left;
    }
    return run_count;
}

/* A run for every k. */
static inline void halves_copy(const float *from, const size_t *places, size_t k_count, size_t half,
                               size_t count, float *target, size_t target_stride)
{
    for (size_t k = 0; k < k_count; k++, target += target_stride)
        gm_conv_copy_halves(target, from + places[k], half, count);
}

static void run_copy(const float *from, const size_t *places, size_t k_count, size_t stride,
                     size_t count, float *target, size_t target_stride)
{
    if (stride == 1 && count > 16 && count <= 32)
        halves_copy(from, places, k_count, 16, count, target, target_stride);
    else if (stride == 1 && count > 8 && count <= 16)
        halves_copy(from, places, k_count, 8, count, target, target_stride);
    else if (stride == 1 && count > 4 && count <= 8)
        halves_copy(from, places, k_count, 4, count, target, target_stride);
    else
        for (size_t k = 0; k < k_count; k++)
            for (size_t i = 0; i < count; i++)
                target[k * target_stride + i] = from[places[k] + i * stride];
}

static void gather_patches(const void *ctx, float *target, size_t target_stride, size_t line_first,
                           size_t line_count, size_t k_first, size_t k_count)
{
    const struct patches *p = ctx;
    const struct windows *s = p->s;
    struct run runs[GM_GEMM_PANEL_MAX];
    const size_t run_count = runs_cut(s, line_first, line_count, runs);
    for (size_t r = 0; r < run_count; target += runs[r++].count)
        run_copy(p->frame + runs[r].at, s->places + k_first, k_count, s->stride_w, runs[r].count,
                 target, target_stride);
}

/* The reference for every element of a plane that is NaN, and its bias. */
static void redo_nan(const struct windows *s, size_t plane, float bias)
{
    const struct gm_conv *v = &s->v;
    const struct gm_cpu_call *call = v->call;
    const size_t size = s->out_h * s->out_w;
    float *y = s->result + plane * size;
    union gm_cpu_arg args[GM_LAUNCH_ARGS_MAX] = {
        {.p = call->in[0]},   {.p = call->in[1]}, {.p = call->out[0]}, {.u64 = v->c},
        {.u64 = v->h},        {.u64 = v->w},      {.u64 = v->o},       {.u64 = v->kh},
        {.u64 = v->kw},       {.u64 = v->oh},     {.u64 = v->ow},      {.u64 = v->stride_h},
        {.u64 = v->stride_w}, {.u64 = v->pad_h},  {.u64 = v->pad_w}};
    for (size_t i = 0; i < size; i++) {
        if (y[i] == y[i])
            continue;
        call->ops->kernels[s->kernel](args, &(struct gm_cpu_range){i, i + 1, plane, plane + 1});
        if (s->bias != NULL)
            y[i] = gm_f32_canonical(y[i] + bias);
    }
}

/* y[i] = wide[i] + bias; whether any is NaN. */
static inline gm_u32 run_finish(float *y, const float *wide, size_t count, bool biased, float bias)
{
    gm_u32 nan = 0;
    GM_INDEPENDENT
    for (size_t i = 0; i < count; i++) {
        float total = biased ? wide[i] + bias : wide[i];
        nan |= total != total;
        y[i] = gm_f32_canonical(total);
    }
    return nan;
}

/* From runs of positions to a plane of the result, with its bias. Runs are written in whole vectors
   where the next ones, which are written later, have room for what is too much. */
static void plane_finish(const struct windows *s, const float *wide, size_t image, size_t plane)
{
    const size_t index = image * s->result_planes + plane;
    const size_t size = s->out_h * s->out_w;
    const size_t whole = round_up(s->run);
    const bool biased = s->bias != NULL;
    const float bias = biased ? s->bias[plane] : 0.0f;
    float *y = s->result + index * size;
    gm_u32 nan = 0;
    gm_stream_ahead(y, size);
    for (size_t at = 0; at < size; at += s->run, wide += s->run_stride)
        nan |= run_finish(y + at, wide, at + whole <= size ? whole : s->run, biased, bias);
    if (nan != 0 && s->v.call->node->tc == 0)
        redo_nan(s, index, bias);
}

/* The product of an image; c has what is left of its area. */
static void image_multiply(const struct windows *s, const float *frame, struct gm_pool *pool,
                           float *c)
{
    struct patches patches = {s, frame};
    const struct gm_gemm_operand gathered = {
        .gather = gather_patches, .gather_ctx = &patches, .masked = true};
    struct gm_gemm gemm = {.k = k_count(s), .c = c};
    if (s->across) {
        gemm.m = s->positions;
        gemm.n = s->result_planes;
        gemm.a = gathered;
        gemm.b = (struct gm_gemm_operand){
            .data = s->by_k, .row_stride = s->planes_stride, .col_stride = 1};
        gemm.c_row_stride = s->planes_stride;
    } else {
        gemm.m = s->result_planes;
        gemm.n = s->positions;
        gemm.a = (struct gm_gemm_operand){
            .data = s->by_k, .row_stride = 1, .col_stride = s->planes_stride};
        gemm.b = gathered;
        gemm.c_row_stride = s->positions_stride;
    }
    gm_gemm_run(s->v.call->gemm, pool, c + s->wide_floats, &gemm);
}

static void image_run(const struct windows *s, size_t image, struct gm_pool *pool, float *area)
{
    float *frame = area;
    float *wide = frame + s->frame_floats;
    frame_fill(s, s->source + image * s->source_planes * s->h * s->w, frame);
    if (s->across) {
        float *turned = wide + s->wide_floats;
        image_multiply(s, frame, pool, turned);
        s->v.call->gemm->pack(wide, s->positions_stride, turned, s->planes_stride, 1, s->positions,
                              s->result_planes);
    } else {
        image_multiply(s, frame, pool, wide);
    }
    for (size_t plane = 0; plane < s->result_planes; plane++)
        plane_finish(s, wide + plane * s->positions_stride, image, plane);
}

static void image_item(void *ctx, size_t image, size_t thread)
{
    const struct windows *s = ctx;
    image_run(s, image, NULL, s->areas + thread * s->area_floats);
}

static void windows_run(struct windows *s)
{
    gm_pool_run(s->v.call->pool, s->source_planes, weights_turn, s);
    if (s->by_image)
        gm_pool_run(s->v.call->pool, s->v.n, image_item, s);
    for (size_t i = 0; !s->by_image && i < s->v.n; i++)
        image_run(s, i, s->v.call->pool, s->areas);
}

/* ---- forward ---- */

static struct windows forward_of(const struct gm_cpu_call *call, size_t *scratch_bytes)
{
    struct gm_conv v = gm_conv_of(call, call->inputs[0], call->inputs[1], call->outputs);
    struct windows s = {
        .v = v,
        .kernel = GM_KERNEL_conv2d,
        .weights = call->in[1],
        .result_stride = v.c * v.kh * v.kw,
        .source_stride = v.kh * v.kw,
        .source = call->in[0],
        .bias = call->node->input_count == 3 ? call->in[2] : NULL,
        .result = call->out[0],
        .source_planes = v.c,
        .result_planes = v.o,
        .h = v.h,
        .w = v.w,
        .top = (ptrdiff_t)v.pad_h,
        .left = (ptrdiff_t)v.pad_w,
        .spread_h = 1,
        .spread_w = 1,
        .rows = (v.oh - 1) * v.stride_h + v.kh,
        .cols = (v.ow - 1) * v.stride_w + v.kw,
        .stride_h = v.stride_h,
        .stride_w = v.stride_w,
        .out_h = v.oh,
        .out_w = v.ow,
    };
    *scratch_bytes = windows_size(&s);
    return s;
}

void GM_LEVEL(gm_cpu_conv2d_run)(const struct gm_cpu_call *call)
{
    size_t scratch_bytes;
    struct windows s = forward_of(call, &scratch_bytes);
    windows_run(&s);
}

size_t GM_LEVEL(gm_cpu_conv2d_scratch)(const struct gm_cpu_call *call)
{
    size_t scratch_bytes;
    (void)forward_of(call, &scratch_bytes);
    return scratch_bytes;
}

/* ---- the images' gradient ---- */

/* Windows as large as the weights go over dy, spread as far as the strides, and meet the weights
   from the other end. */
static struct windows grad_of(const struct gm_cpu_call *call, size_t *scratch_bytes)
{
    struct gm_conv v = gm_conv_of(call, call->outputs, call->inputs[0], call->inputs[1]);
    struct windows s = {
        .v = v,
        .kernel = GM_KERNEL_conv2d_grad_x,
        .weights = call->in[0],
        .result_stride = v.kh * v.kw,
        .source_stride = v.c * v.kh * v.kw,
        .source = call->in[1],
        .result = call->out[0],
        .source_planes = v.o,
        .result_planes = v.c,
        .h = v.oh,
        .w = v.ow,
        .top = (ptrdiff_t)v.kh - 1 - (ptrdiff_t)v.pad_h,
        .left = (ptrdiff_t)v.kw - 1 - (ptrdiff_t)v.pad_w,
        .spread_h = v.stride_h,
        .spread_w = v.stride_w,
        .rows = v.h + v.kh - 1,
        .cols = v.w + v.kw - 1,
        .stride_h = 1,
        .stride_w = 1,
        .out_h = v.h,
        .out_w = v.w,
        .turned = true,
    };
    *scratch_bytes = windows_size(&s);
    return s;
}

void GM_LEVEL(gm_cpu_conv2d_grad_x_run)(const struct gm_cpu_call *call)
{
    size_t scratch_bytes;
    struct windows s = grad_of(call, &scratch_bytes);
    windows_run(&s);
}

size_t GM_LEVEL(gm_cpu_conv2d_grad_x_scratch)(const struct gm_cpu_call *call)
{
    size_t scratch_bytes;
    (void)grad_of(call, &scratch_bytes);
    return scratch_bytes;
}
