/* AdamW line by line: what it computes is looked at for NaN and infinity while it is in registers,
   and written past the caches where tensors are large, because nothing reads it before they would
   have forgotten it. Not where it is written over what was read: such lines are in the cache, and
   pushing them out costs more than it saves. A block of lines first computed, then written would
   take half as long again: memory would rest while the processor divides. */
#include <stdatomic.h>
#include <string.h>

#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_stream.h"
#include "foundations/base/size.h"
#include "kernels/num/adamw.h"

enum {
    LINE = GM_STREAM_LINE,
    RUN_LINES = 32,          /* from one look at what they are like to the next */
    ITEM_ELEMENTS = 1 << 16, /* whole lines */
};

struct update {
    const float *p, *g, *m, *v;
    float *p_new, *m_new, *v_new;
    size_t count;
    float gradient_scale;
    struct gm_adamw adamw;
    bool stream;
    bool idles; /* is_idle may be asked */
    _Atomic bool *bad;
};

/* Where the elements of a line go. */
struct target {
    float *p, *m, *v;
};

/* ---- parameters that get no gradient any more ----

   Their first moment shrinks until it is subnormal, and then stays: beta times a few units in the
   last place rounds to as many. So it is with tokens that have become rare and with units that are
   never active. Some processors take a hundred times as long for such numbers. But they can be had
   as the whole numbers that they are, times 2^-149; and the step is so far below the parameter's
   last place that nothing need be divided for it. */

enum { EXPONENT_FIRST = 0x00800000 }; /* of normal numbers */

/* beta x, rounded as ever, where x is zero or subnormal and 0 < beta < 1. */
static inline float shrunk(float x, float beta)
{
    const float units = (float)(gm_i32)(gm_f32_bits(x) & (EXPONENT_FIRST - 1));
    const gm_u32 rounded = gm_f32_bits(GM_FMA(beta, units, 0x1p+23f)) & (EXPONENT_FIRST - 1);
    return gm_bits_f32(rounded | (gm_f32_bits(x) & GM_F32_SIGN));
}

/* Then the step of an idle parameter is about 2^-66 at most. */
static bool may_idle(const struct update *o)
{
    const struct gm_adamw *adamw = &o->adamw;
    const bool shrinks = adamw->beta1 > 0 && adamw->beta2 > 0;
    const bool decays_little = gm_f32_abs(adamw->lr * adamw->weight_decay) <= 0.5f;
    const bool steps_little = gm_f32_abs(adamw->lr) <= 0x1p+10f && adamw->eps >= 0x1p-40f &&
                              adamw->correction1 >= 0x1p-10f;
    return shrinks && decays_little && steps_little && gm_f32_is_finite(o->gradient_scale) != 0;
}

/* No gradient, no normal first moment, and a parameter of which half a unit in the last place is
   2^-65 or more, after the decay too. The sign of -0 would depend on the gradient's. */
static inline gm_u32 is_idle(float p, float g, float m, float v)
{
    const gm_u32 m_bits = gm_f32_bits(m);
    return (gm_u32)(gm_f32_abs(p) >= 0x1p-39f) & (gm_u32)(g == 0.0f) &
           (gm_u32)((m_bits & ~GM_F32_SIGN) < EXPONENT_FIRST) & (gm_u32)(m_bits != GM_F32_SIGN) &
           (gm_u32)(gm_f32_bits(v) < GM_F32_INF_BITS);
}

static inline gm_u32 is_subnormal(float x)
{
    return (gm_u32)(2 * gm_f32_bits(x) - 1 < 2 * EXPONENT_FIRST - 1); /* 0 is not; no sign */
}

static bool is_idle_line(const struct update *o, size_t first)
{
    const float *p = o->p + first, *g = o->g + first, *m = o->m + first, *v = o->v + first;
    gm_u32 idle = o->idles;
    for (size_t i = 0; i < LINE; i++)
        idle &= is_idle(p[i], g[i], m[i], v[i]);
    return idle != 0;
}

/* ---- lines ---- */

/* What was seen of the elements computed so far, apart for each place in a line. */
struct seen {
    float zero[LINE];       /* multiplied by all of them: NaN as soon as one was not finite */
    gm_u32 subnormal[LINE]; /* whether a first moment was */
};

/* With `some_idle`, a constant, subnormal moments of idle elements are kept from the arithmetic and
   put back after it. */
static GM_INLINE void next_elements(const struct update *o, struct gm_adamw adamw,
                                    const bool some_idle, size_t first, size_t count,
                                    struct target next, struct seen *seen)
{
    const float *p = o->p + first, *g = o->g + first, *m = o->m + first, *v = o->v + first;
    const float scale = o->gradient_scale;
    GM_INDEPENDENT
    for (size_t i = 0; i < count; i++) {
        const gm_u32 idle = some_idle ? is_idle(p[i], g[i], m[i], v[i]) : 0;
        const gm_u32 v_apart = idle & (gm_u32)(gm_f32_bits(v[i]) < EXPONENT_FIRST);
        struct gm_adamw_element old;
        old.p = p[i];
        old.m = gm_f32_select(idle, 0.0f, m[i]);
        old.v = gm_f32_select(v_apart, 0.0f, v[i]);
        struct gm_adamw_element y = gm_adamw_update(adamw, old, g[i] * scale);
        seen->zero[i] = seen->zero[i] * y.p * y.m * y.v;
        y.m = gm_f32_select(idle, shrunk(m[i], adamw.beta1), y.m);
        y.v = gm_f32_select(v_apart, shrunk(v[i], adamw.beta2), y.v);
        seen->subnormal[i] |= is_subnormal(y.m);
        next.p[i] = y.p;
        next.m[i] = y.m;
        next.v[i] = y.v;
    }
}

/* What that gives where all are idle. */
static GM_INLINE void next_idle(const struct update *o, size_t first, struct target next,
                                struct seen *seen)
{
    const float *p = o->p + first, *m = o->m + first, *v = o->v + first;
    const struct gm_adamw adamw = o->adamw;
    GM_INDEPENDENT
    for (size_t i = 0; i < LINE; i++) {
        const gm_u32 subnormal = (gm_u32)(gm_f32_bits(v[i]) < EXPONENT_FIRST);
        const float v_normal = gm_f32_select(subnormal, 0.0f, v[i]);
        const float p_new = GM_FMA(-(adamw.lr * adamw.weight_decay), p[i], p[i]);
        next.v[i] = gm_f32_select(subnormal, shrunk(v[i], adamw.beta2), adamw.beta2 * v_normal);
        next.m[i] = shrunk(m[i], adamw.beta1);
        next.p[i] = p_new;
        seen->zero[i] = seen->zero[i] * p_new;
    }
}

static void ahead(const struct update *o, size_t first)
{
    gm_stream_ahead(o->p + first, LINE);
    gm_stream_ahead(o->g + first, LINE);
    gm_stream_ahead(o->m + first, LINE);
    gm_stream_ahead(o->v + first, LINE);
}

/* Lines that are written past the caches are put together first. */
struct line {
    float p[LINE], m[LINE], v[LINE];
};

static inline struct target target_begin(const struct update *o, size_t first, struct line *line)
{
    return o->stream ? (struct target){line->p, line->m, line->v}
                     : (struct target){o->p_new + first, o->m_new + first, o->v_new + first};
}

static inline void target_end(const struct update *o, size_t first, const struct line *line)
{
    if (!o->stream)
        return;
    gm_stream_line(o->p_new + first, line->p);
    gm_stream_line(o->m_new + first, line->m);
    gm_stream_line(o->v_new + first, line->v);
}

/* ---- runs of lines that are idle or not ---- */

/* From an idle line to the first that is not; returns where it ended. */
static size_t update_idle(const struct update *o, size_t first, size_t end, struct seen *seen)
{
    struct line line;
    size_t i = first;
    do {
        ahead(o, i);
        next_idle(o, i, target_begin(o, i, &line), seen);
        target_end(o, i, &line);
        i += LINE;
    } while (i + LINE <= end && is_idle_line(o, i));
    return i;
}

static GM_INLINE void update_lines(const struct update *o, struct gm_adamw adamw,
                                   const bool some_idle, size_t first, size_t end,
                                   struct seen *seen)
{
    struct line line;
    for (size_t i = first; i < end; i += LINE) {
        ahead(o, i);
        next_elements(o, adamw, some_idle, i, LINE, target_begin(o, i, &line), seen);
        target_end(o, i, &line);
    }
}

/* The corrections soon are 1: with constants the compiler leaves out dividing by them. */
static GM_INLINE void update_busy(const struct update *o, const bool some_idle, size_t first,
                                  size_t end, struct seen *seen)
{
    struct gm_adamw adamw = o->adamw;
    if (adamw.correction1 != 1.0f) {
        update_lines(o, adamw, some_idle, first, end, seen);
        return;
    }
    adamw.correction1 = 1.0f;
    if (adamw.correction2 != 1.0f) {
        update_lines(o, adamw, some_idle, first, end, seen);
        return;
    }
    adamw.correction2 = 1.0f;
    update_lines(o, adamw, some_idle, first, end, seen);
}

/* Some lines of which the first is not idle. To look for subnormal numbers in them beforehand would
   take a tenth of the time; if the lines before had some, these probably have. */
static size_t update_some(const struct update *o, size_t first, size_t end, struct seen *seen)
{
    const size_t last = gm_size_min(end - (end - first) % LINE, first + RUN_LINES * LINE);
    gm_u32 some_idle = 0;
    for (size_t i = 0; i < LINE; i++) {
        some_idle |= seen->subnormal[i];
        seen->subnormal[i] = 0;
    }
    if (o->idles && some_idle != 0)
        update_busy(o, true, first, last, seen);
    else
        update_busy(o, false, first, last, seen);
    return last;
}

static bool is_finite(const float zero[LINE])
{
    gm_u32 nan = 0;
    for (size_t i = 0; i < LINE; i++)
        nan |= gm_f32_is_nan(zero[i]);
    return nan == 0;
}

static void update_rest(const struct update *o, size_t first, size_t end, struct seen *seen)
{
    const struct target next = {o->p_new + first, o->m_new + first, o->v_new + first};
    next_elements(o, o->adamw, false, first, end - first, next, seen);
}

static void make_canonical(float *x, size_t count)
{
    for (size_t i = 0; i < count; i++)
        x[i] = gm_f32_canonical(x[i]);
}

/* Once a training has diverged, its NaNs may take their time. */
static void repair_item(const struct update *o, size_t first, size_t count)
{
    make_canonical(o->p_new + first, count);
    make_canonical(o->m_new + first, count);
    make_canonical(o->v_new + first, count);
    atomic_store_explicit(o->bad, true, memory_order_relaxed);
}

static void update_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct update copy = *(const struct update *)ctx; /* no store can change it */
    const struct update *o = &copy;
    const size_t first = item * ITEM_ELEMENTS;
    const size_t end = o->count - first < ITEM_ELEMENTS ? o->count : first + ITEM_ELEMENTS;
    struct seen seen = {0};
    size_t i = first;
    while (i + LINE <= end)
        i = is_idle_line(o, i) ? update_idle(o, i, end, &seen) : update_some(o, i, end, &seen);
    update_rest(o, i, end, &seen);
    gm_stream_end();
    if (!is_finite(seen.zero))
        repair_item(o, first, end - first);
}

void GM_LEVEL(gm_cpu_adamw_run)(const struct gm_cpu_call *call)
{
    enum { LR = 4, STEP, SCALE };
    const uint64_t *attrs = call->node->attrs;
    const bool scaled = call->node->input_count > SCALE;
    const float beta1 = gm_attr_to_f32(attrs[0]);
    const float beta2 = gm_attr_to_f32(attrs[1]);
    float constants[4] = {0};
    const union gm_cpu_arg args[GM_LAUNCH_ARGS_MAX] = {
        {.p = call->in[LR]}, {.p = call->in[STEP]}, {.p = call->in[scaled ? SCALE : LR]},
        {.p = constants},    {.f32 = beta1},        {.f32 = beta2},
        {.u32 = scaled}};
    call->ops->kernels[GM_KERNEL_adamw_constants](args, &(struct gm_cpu_range){0, 1, 0, 1});
    _Atomic bool bad = false;
    struct update o = {.p = call->in[0],
                       .g = call->in[1],
                       .m = call->in[2],
                       .v = call->in[3],
                       .p_new = call->out[0],
                       .m_new = call->out[1],
                       .v_new = call->out[2],
                       .count = (size_t)gm_tensor_count(call->inputs[0]),
                       .gradient_scale = constants[3],
                       .adamw = {.lr = constants[0],
                                 .beta1 = beta1,
                                 .beta2 = beta2,
                                 .eps = gm_attr_to_f32(attrs[2]),
                                 .weight_decay = gm_attr_to_f32(attrs[3]),
                                 .correction1 = constants[1],
                                 .correction2 = constants[2]},
                       .bad = &bad};
    o.stream = o.count >= GM_STREAM_MIN && o.p_new != o.p;
    o.idles = may_idle(&o);
    gm_pool_run(call->pool, (o.count + ITEM_ELEMENTS - 1) / ITEM_ELEMENTS, update_item, &o);
    if (call->all_finite != NULL)
        *call->all_finite = !atomic_load(&bad);
}
