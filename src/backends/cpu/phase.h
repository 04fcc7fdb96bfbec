/* The windows of a convolution with the channels last, as the rows of an implicit matmul. The
   gradient of x has one such matmul for each phase of the stride, whose pixels all meet the same
   taps. Within a phase, no address needs a division. */
#ifndef GM_CPU_PHASE_H
#define GM_CPU_PHASE_H

#include <stddef.h>

#include "foundations/base/size.h"
#include "kernels/num/window.h"

/* One axis of the windows. Row i of the phase is row `first + i * spread` of the result, and its
   tap t reads row `i * step + (shift + t * dilation) / spread` of the image, if that is whole. */
struct gm_phase_axis {
    int64_t count, first, spread, result_size;
    int64_t step, shift, dilation, image_size;
};

struct gm_phase {
    struct gm_phase_axis down, across;
    size_t rows; /* of the matmul */
    uint32_t kh, kw;
};

static inline size_t gm_phase_count(struct gm_window s, bool back)
{
    return back ? gm_size_min(s.stride_h, s.h) * gm_size_min(s.stride_w, s.w) : 1;
}

static inline struct gm_phase_axis gm_phase_axis_of(int64_t size, int64_t positions, int64_t stride,
                                                    int64_t pad, int64_t dilation, bool back,
                                                    int64_t first)
{
    if (!back)
        return (struct gm_phase_axis){positions, 0, 1, positions, stride, -pad, dilation, size};
    const int64_t count = (size - first + stride - 1) / stride;
    return (struct gm_phase_axis){count, first, stride, size, 1, first + pad, -dilation, positions};
}

/* Unless `back`, the image is x and there is only the phase 0. Otherwise the image is dy. */
static inline struct gm_phase gm_phase_of(struct gm_window s, size_t samples, bool back,
                                          size_t number)
{
    const int64_t across = (int64_t)gm_size_min(s.stride_w, s.w), at = (int64_t)number;
    struct gm_phase p = {
        .down = gm_phase_axis_of(s.h, s.oh, s.stride_h, s.pad_h, s.dilation_h, back, at / across),
        .across = gm_phase_axis_of(s.w, s.ow, s.stride_w, s.pad_w, s.dilation_w, back, at % across),
        .kh = s.kh,
        .kw = s.kw};
    p.rows = samples * (size_t)(p.down.count * p.across.count);
    return p;
}

struct gm_phase_tap {
    bool meets; /* The stride does not step over it. */
    int64_t row, col;
};

static inline struct gm_phase_tap gm_phase_tap_of(const struct gm_phase *p, size_t tap)
{
    const int64_t row = p->down.shift + (int64_t)(tap / p->kw) * p->down.dilation;
    const int64_t col = p->across.shift + (int64_t)(tap % p->kw) * p->across.dilation;
    return (struct gm_phase_tap){row % p->down.spread == 0 && col % p->across.spread == 0,
                                 row / p->down.spread, col / p->across.spread};
}

static inline struct gm_window_place gm_phase_place(const struct gm_phase *p, size_t row)
{
    return gm_window_place_of(row, (uint32_t)p->down.count, (uint32_t)p->across.count);
}

static inline void gm_phase_advance(const struct gm_phase *p, struct gm_window_place *at)
{
    if (++at->col < p->across.count)
        return;
    at->col = 0;
    if (++at->row < p->down.count)
        return;
    at->row = 0;
    at->sample++;
}

/* Returns the pixel of the image that a tap reads, or GM_WINDOW_OUTSIDE. */
static inline int64_t gm_phase_source(const struct gm_phase *p, struct gm_window_place at,
                                      struct gm_phase_tap tap)
{
    const int64_t row = at.row * p->down.step + tap.row, col = at.col * p->across.step + tap.col;
    return row < 0 || row >= p->down.image_size || col < 0 || col >= p->across.image_size
               ? GM_WINDOW_OUTSIDE
               : (at.sample * p->down.image_size + row) * p->across.image_size + col;
}

/* Returns the pixel of the result. */
static inline size_t gm_phase_target(const struct gm_phase *p, struct gm_window_place at)
{
    const int64_t row = at.sample * p->down.result_size + p->down.first + at.row * p->down.spread;
    return (size_t)(row * p->across.result_size + p->across.first + at.col * p->across.spread);
}

#endif
