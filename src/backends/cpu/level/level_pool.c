/* Max pooling by rows of windows, with the relu before it, and its gradient by scattering. */
#include <string.h>

#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_rows.h"
#include "backends/cpu/level/level_stream.h"
#include "kernels/num/bits.h"
#include "kernels/num/dot.h"

struct pool {
    const struct gm_cpu_call *call;
    size_t planes; /* of all images */
    size_t h, w, kernel_h, kernel_w, stride_h, stride_w, oh, ow;
    /* What anything larger takes over from: minus infinity, or zero where elements have yet to go
       through relu. */
    float least;
};

static struct pool pool_of(const struct gm_cpu_call *call, const uint64_t *attrs,
                           const struct gm_tensor_desc *image, const struct gm_tensor_desc *windows)
{
    return (struct pool){.call = call,
                         .planes = (size_t)(image->dims[0] * image->dims[1]),
                         .h = (size_t)image->dims[2],
                         .w = (size_t)image->dims[3],
                         .kernel_h = (size_t)attrs[0],
                         .kernel_w = (size_t)attrs[1],
                         .stride_h = (size_t)attrs[2],
                         .stride_w = (size_t)attrs[3],
                         .oh = (size_t)windows->dims[2],
                         .ow = (size_t)windows->dims[3],
                         .least = gm_bits_f32(GM_F32_INF_BITS | GM_F32_SIGN)};
}

/* Planes up to `end` are the caller's, too, and written later. */
typedef void run_plane(const struct pool *o, size_t plane, size_t end);

struct planes_job {
    const struct pool *o;
    run_plane *run;
    size_t per_item;
};

static void planes_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct planes_job *job = ctx;
    size_t first = item * job->per_item;
    size_t left = job->o->planes - first;
    size_t end = first + (left < job->per_item ? left : job->per_item);
    for (size_t plane = first; plane < end; plane++)
        job->run(job->o, plane, end);
}

/* Threads take many planes at a time: small ones share cache lines with their neighbours. */
static void planes_run(const struct pool *o, run_plane *run)
{
    struct planes_job job = {o, run, gm_rows_per_item(o->h * o->w)};
    gm_pool_run(o->call->pool, (o->planes + job.per_item - 1) / job.per_item, planes_item, &job);
}

/* Windows side by side, and what they hold so far. */
enum { VECTOR = 16 };

struct best {
    float value[VECTOR];
    gm_u32 index[VECTOR];
};

/* Of windows that hold nothing larger the corner wins. */
static inline void begin(struct best *best, float least, gm_u32 corner, gm_u32 stride)
{
    GM_INDEPENDENT
    for (size_t i = 0; i < VECTOR; i++) {
        best->value[i] = least;
        best->index[i] = corner + (gm_u32)i * stride;
    }
}

/* Every window takes its next element; the first one's lies at `index` of the plane. */
static inline void take(struct best *best, const float *next, gm_u32 index, gm_u32 stride)
{
    GM_INDEPENDENT
    for (size_t i = 0; i < VECTOR; i++) {
        gm_u32 takes = gm_f32_argmax_takes(best->value[i], next[i]);
        best->value[i] = gm_f32_select(takes, next[i], best->value[i]);
        best->index[i] = gm_u32_select(takes, index + (gm_u32)i * stride, best->index[i]);
    }
}

static inline void columns_read(const float *x, size_t stride, size_t count, float *next)
{
    for (size_t i = 0; i < count; i++)
        next[i] = x[i * stride];
}

/* Every second column, and those between: memory is read in whole vectors. */
static inline void columns_read_pairs(const float *x, float next[2][VECTOR])
{
    GM_INDEPENDENT
    for (size_t i = 0; i < VECTOR; i++) {
        next[0][i] = x[2 * i];
        next[1][i] = x[2 * i + 1];
    }
}

/* `count` windows of a row; x is the first one's corner, at `corner` of the plane. With `whole` a
   vector of windows can be read. */
static GM_INLINE void take_all(const struct pool *o, const float *x, size_t corner, size_t count,
                               bool whole, struct best *best)
{
    const size_t stride = o->stride_w;
    const bool pairs = whole && stride == 2;
    float next[2][VECTOR] = {{0}};
    begin(best, o->least, (gm_u32)corner, (gm_u32)stride);
    for (size_t kh = 0; kh < o->kernel_h; kh++) {
        for (size_t kw = 0; kw < o->kernel_w; kw++) {
            const size_t at = kh * o->w + kw;
            if (pairs && kw % 2 == 0)
                columns_read_pairs(x + at, next);
            else if (whole && stride == 1)
                columns_read(x + at, 1, VECTOR, next[0]);
            else if (!pairs)
                columns_read(x + at, stride, count, next[0]);
            take(best, next[pairs ? kw % 2 : 0], (gm_u32)(corner + at), (gm_u32)stride);
        }
    }
    GM_INDEPENDENT
    for (size_t i = 0; i < VECTOR; i++)
        best->value[i] = gm_f32_canonical(gm_f32_max_end(best->value[i]));
}

/* The same for the usual windows, whose elements the compiler then knows. */
static void take_two_by_two(const struct pool *o, const float *x, size_t corner, struct best *best)
{
    const struct pool usual = {
        .w = o->w, .kernel_h = 2, .kernel_w = 2, .stride_w = 2, .least = o->least};
    take_all(&usual, x, corner, VECTOR, true, best);
}

/* At most a vector of windows, from `first` on in row oh. x_floats from the plane's first on can be
   read and y_floats written: where a row has fewer windows, what follows has room for the others.
 */
static void pool_run(const struct pool *o, const float *x, size_t x_floats, size_t oh, size_t first,
                     float *y, gm_u32 *index, size_t y_floats)
{
    const bool usual = o->kernel_h == 2 && o->kernel_w == 2 && o->stride_w == 2;
    const size_t corner = oh * o->stride_h * o->w + first * o->stride_w;
    const size_t reach = (o->kernel_h - 1) * o->w + VECTOR * o->stride_w + o->kernel_w;
    const size_t count = o->ow - first < VECTOR ? o->ow - first : VECTOR;
    const size_t at = oh * o->ow + first;
    struct best best;
    if (usual && corner + reach <= x_floats)
        take_two_by_two(o, x + corner, corner, &best);
    else
        take_all(o, x + corner, corner, count, corner + reach <= x_floats, &best);
    if (at + VECTOR <= y_floats) {
        memcpy(y + at, best.value, sizeof best.value);
        memcpy(index + at, best.index, sizeof best.index);
    } else {
        memcpy(y + at, best.value, count * sizeof *y);
        memcpy(index + at, best.index, count * sizeof *index);
    }
}

static void pool_plane(const struct pool *o, size_t plane, size_t end)
{
    const size_t size = o->oh * o->ow;
    const size_t x_floats = (o->planes - plane) * o->h * o->w;
    const float *x = (const float *)o->call->in[0] + plane * o->h * o->w;
    float *y = (float *)o->call->out[0] + plane * size;
    gm_u32 *index = (gm_u32 *)o->call->out[1] + plane * size;
    for (size_t oh = 0; oh < o->oh; oh++) {
        gm_stream_ahead(x + oh * o->stride_h * o->w, o->stride_h * o->w);
        for (size_t first = 0; first < o->ow; first += VECTOR)
            pool_run(o, x, x_floats, oh, first, y, index, (end - plane) * size);
    }
}

void GM_LEVEL(gm_cpu_max_pool2d_run)(const struct gm_cpu_call *call)
{
    struct pool o = pool_of(call, call->node->attrs, call->inputs[0], call->outputs);
    planes_run(&o, pool_plane);
}

void GM_LEVEL(gm_cpu_relu_run)(const struct gm_cpu_call *call)
{
    if (call->next == NULL) {
        gm_cpu_launch_all(call);
        return;
    }
    struct pool o = pool_of(call, call->next->attrs, call->inputs[0], call->outputs);
    o.least = 0.0f;
    planes_run(&o, pool_plane);
}

/* ---- gradient ---- */

/* Whether an element that is `offset` behind a window's corner is under the window. Which row it is
   in is anyone's guess, so no branch depends on it. */
static inline bool is_under(const struct pool *o, size_t offset)
{
    bool under = false;
    for (size_t row = 0; row < o->kernel_h; row++)
        under |= offset - row * o->w < o->kernel_w; /* below 0 wraps */
    return under;
}

/* Adding window by window is the dot rule's one chain, where a plane's windows lie in one segment
   or no two windows meet. An index that is not under its window counts nowhere. */
static void scatter_row(const struct pool *o, const float *dy, const gm_u32 *index, size_t corner,
                        float *dx)
{
    for (size_t ow = 0; ow < o->ow; ow++, corner += o->stride_w) {
        size_t at = index[ow];
        if (is_under(o, at - corner))
            dx[at] = gm_f32_canonical(dx[at] + dy[ow]);
    }
}

/* A row under a vector of windows of 2 by 2 that do not meet: every element asks whether it is the
   one. Zeros go behind the last of `count` windows. */
static inline void spread(const float *dy, const gm_u32 *index, gm_u32 count, gm_u32 at, float *dx)
{
    GM_INDEPENDENT
    for (gm_u32 i = 0; i < VECTOR; i++) {
        gm_u32 column = index[i] - at - 2 * i;
        float total = gm_f32_canonical(0.0f + dy[i]);
        dx[2 * i] = gm_f32_select((i < count) & (column == 0), total, 0.0f);
        dx[2 * i + 1] = gm_f32_select((i < count) & (column == 1), total, 0.0f);
    }
}

static void spread_row(const float *dy, const gm_u32 *index, size_t count, size_t at, float *dx)
{
    for (size_t i = 0; i < count; i += VECTOR)
        spread(dy + i, index + i, (gm_u32)(count - i), (gm_u32)(at + 2 * i), dx + at + 2 * i);
}

/* What is written too much is written again by later rows, which belong to the same thread. Where
   windows cover the plane, only a row that adds needs zeros first. */
static void scatter_plane(const struct pool *o, size_t plane, size_t end)
{
    const size_t size = o->oh * o->ow;
    const size_t dy_floats = (o->planes - plane) * size;
    const size_t dx_floats = (end - plane) * o->h * o->w;
    const size_t whole = (o->ow + VECTOR - 1) / VECTOR * VECTOR;
    const bool usual = o->kernel_h == 2 && o->kernel_w == 2 && o->stride_h == 2 && o->stride_w == 2;
    const gm_u32 *index = (const gm_u32 *)o->call->in[0] + plane * size;
    const float *dy = (const float *)o->call->in[1] + plane * size;
    float *dx = (float *)o->call->out[0] + plane * o->h * o->w;
    const bool covered = usual && 2 * o->oh == o->h && 2 * o->ow == o->w;
    if (!covered)
        memset(dx, 0, o->h * o->w * sizeof *dx);
    for (size_t oh = 0; oh < o->oh; oh++) {
        const size_t at = oh * o->ow;
        const size_t corner = oh * o->stride_h * o->w;
        gm_stream_ahead(dx + corner, o->stride_h * o->w);
        if (usual && at + whole <= dy_floats && corner + o->w + 2 * whole <= dx_floats) {
            spread_row(dy + at, index + at, o->ow, corner, dx);
            spread_row(dy + at, index + at, o->ow, corner + o->w, dx);
        } else {
            if (covered)
                memset(dx + corner, 0, 2 * o->w * sizeof *dx);
            scatter_row(o, dy + at, index + at, corner, dx);
        }
    }
}

/* Where windows of two segments meet, an element has two chains, so the reference redoes those few
   rows. */
static void scatter_segments(const struct pool *o, size_t plane, size_t end)
{
    const struct gm_cpu_call *call = o->call;
    union gm_cpu_arg args[GM_LAUNCH_ARGS_MAX] = {
        {.p = call->in[0]},   {.p = call->in[1]},   {.p = call->out[0]},  {.u64 = o->h},
        {.u64 = o->w},        {.u64 = o->kernel_h}, {.u64 = o->kernel_w}, {.u64 = o->stride_h},
        {.u64 = o->stride_w}, {.u64 = o->oh},       {.u64 = o->ow}};
    size_t done = 0;
    scatter_plane(o, plane, end);
    for (size_t window = GM_DOT_SEGMENT; window < o->oh * o->ow; window += GM_DOT_SEGMENT) {
        const size_t top = window / o->ow * o->stride_h;
        const size_t first = top > done ? top : done;
        done = (window - 1) / o->ow * o->stride_h + o->kernel_h;
        if (first < done)
            call->ops->kernels[GM_KERNEL_max_pool2d_grad](
                args, &(struct gm_cpu_range){first * o->w, done * o->w, plane, plane + 1});
    }
}

void GM_LEVEL(gm_cpu_max_pool2d_grad_run)(const struct gm_cpu_call *call)
{
    struct pool o = pool_of(call, call->node->attrs, call->outputs, call->inputs[1]);
    bool apart = o.stride_h >= o.kernel_h && o.stride_w >= o.kernel_w;
    planes_run(&o, apart ? scatter_plane : scatter_segments);
}
