/* What both directions of attention share. A strip is a block of queries (or keys) against all keys
   (or queries) of one head: O(T) memory per thread, and both of its products with other tensors are
   matrix multiplications by the dot rule. Only the part of a strip that the mask leaves is
   computed. */
#ifndef GM_CPU_LEVEL_ATTENTION_H
#define GM_CPU_LEVEL_ATTENTION_H

#include "backends/cpu/level.h"
#include "backends/cpu/ops.h"
#include "kernels/attention.cl"

struct gm_strip_shape {
    size_t batch, t, heads, kv_heads, d;
    uint32_t causal; /* as the plain kernels take it */
    uint32_t *first; /* (B, T), or NULL */
    float scale;
    size_t block; /* lines of a strip */
    size_t row;   /* floats from one line of a strip to the next */
};

/* Lines so many that packing is repaid, so few that the strip stays in a core's cache. As keys or
   queries are terms, too, strips begin where a step of tensor cores does. */
static inline struct gm_strip_shape gm_strip_shape(const struct gm_cpu_call *call)
{
    enum { STRIP_FLOATS = 1 << 17, LINES_MAX = 64, LINES_MIN = GM_TC_TERMS, ROW_MULTIPLE = 16 };
    const struct gm_tensor_desc *q = call->inputs[0];
    struct gm_strip_shape s = {.batch = (size_t)q->dims[0],
                               .t = (size_t)q->dims[1],
                               .heads = (size_t)call->node->attrs[0],
                               .kv_heads = (size_t)call->node->attrs[1],
                               .causal = call->node->attrs[2] != 0,
                               .scale = gm_attr_to_f32(call->node->attrs[3])};
    if (gm_node_has_first(call->node)) {
        s.causal = GM_ATTENTION_FROM_FIRST;
        s.first = call->in[call->node->input_count - 1];
    }
    s.d = (size_t)q->dims[2] / s.heads;
    s.block = STRIP_FLOATS / s.t / LINES_MIN * LINES_MIN;
    s.block = s.block > LINES_MAX ? LINES_MAX : s.block < LINES_MIN ? LINES_MIN : s.block;
    s.block = s.block > s.t ? s.t : s.block;
    s.row = (s.t + ROW_MULTIPLE - 1) / ROW_MULTIPLE * ROW_MULTIPLE;
    return s;
}

static inline size_t gm_strip_blocks(const struct gm_strip_shape *s)
{
    return (s->t + s->block - 1) / s->block;
}

/* Offset of row t of head `head` of `heads` in a tensor (B, T, heads * D). */
static inline size_t gm_strip_at(const struct gm_strip_shape *s, size_t heads, size_t batch,
                                 size_t head, size_t t)
{
    return ((batch * s->t + t) * heads + head) * s->d;
}

static inline size_t gm_strip_first_key(const struct gm_strip_shape *s, size_t batch, size_t query)
{
    return s->first == NULL ? 0
                            : (size_t)gm_attention_first(s->first, batch * s->t, query, s->causal);
}

/* Positions [first, last). */
struct gm_strip_span {
    size_t first, last;
};

/* The keys that any of queries [first, last) sees, from where a step of tensor cores begins. */
static inline struct gm_strip_span gm_strip_keys(const struct gm_strip_shape *s, size_t batch,
                                                 size_t first, size_t last)
{
    size_t least = first;
    for (size_t i = first; i < last; i++) {
        const size_t key = gm_strip_first_key(s, batch, i);
        least = key < least ? key : least;
    }
    return (struct gm_strip_span){least / GM_TC_TERMS * GM_TC_TERMS, s->causal ? last : s->t};
}

/* The queries that see any of keys [first, last). */
static inline struct gm_strip_span gm_strip_queries(const struct gm_strip_shape *s, size_t batch,
                                                    size_t first, size_t last)
{
    size_t end = s->t;
    while (gm_strip_first_key(s, batch, end - 1) >= last)
        end--;
    return (struct gm_strip_span){s->causal ? first : 0, end};
}

/* Bytes of a strip's results for one head. */
static inline size_t gm_strip_head_bytes(const struct gm_strip_shape *s)
{
    return (s->block * s->d * sizeof(float) + 63) / 64 * 64;
}

/* Bytes of workspace for any product of a strip on one thread. */
static inline size_t gm_strip_workspace(const struct gm_cpu_call *call,
                                        const struct gm_strip_shape *s)
{
    size_t across = gm_gemm_workspace_bytes(call->gemm, 1, s->block, s->t, s->d);
    size_t along = gm_gemm_workspace_bytes(call->gemm, 1, s->block, s->d, s->t);
    size_t most = across > along ? across : along;
    return gm_strip_head_bytes(s) + (most + 63) / 64 * 64;
}

/* rows (m, k) . cols (n, k)^T, both with lines of `stride` floats; c has lines of c_row. */
static inline void gm_strip_across(const struct gm_cpu_call *call, void *workspace, const float *a,
                                   size_t a_stride, size_t m, const float *b, size_t b_stride,
                                   size_t n, size_t k, float *c, size_t c_row)
{
    struct gm_gemm gemm = {.m = m, .n = n, .k = k, .c = c, .c_row_stride = c_row};
    gemm.a = (struct gm_gemm_operand){.data = a, .row_stride = a_stride, .col_stride = 1};
    gemm.b = (struct gm_gemm_operand){.data = b, .row_stride = 1, .col_stride = b_stride};
    gm_gemm_run(call->gemm, NULL, workspace, &gemm);
}

/* strip (m, T) . lines (T, D) over `terms`, lines of b_stride floats. The dot rule's segments count
   from position 0, so terms that begin within a segment are multiplied a segment at a time. */
static inline void gm_strip_along(const struct gm_cpu_call *call, const struct gm_strip_shape *s,
                                  void *workspace, const float *strip, size_t m, const float *b,
                                  size_t b_stride, struct gm_strip_span terms, float *c,
                                  size_t c_row)
{
    float *part = workspace;
    for (size_t at = terms.first, end; at < terms.last; at = end) {
        const bool is_first = at == terms.first;
        end = (at / GM_DOT_SEGMENT + 1) * GM_DOT_SEGMENT;
        if (end > terms.last || terms.first % GM_DOT_SEGMENT == 0)
            end = terms.last;
        struct gm_gemm gemm = {.m = m,
                               .n = s->d,
                               .k = end - at,
                               .c = is_first ? c : part,
                               .c_row_stride = is_first ? c_row : s->d};
        gemm.a = (struct gm_gemm_operand){
            .data = strip + at, .row_stride = s->row, .col_stride = 1, .masked = true};
        gemm.b = (struct gm_gemm_operand){
            .data = b + at * b_stride, .row_stride = b_stride, .col_stride = 1};
        gm_gemm_run(call->gemm, NULL, (unsigned char *)workspace + gm_strip_head_bytes(s), &gemm);
        for (size_t i = 0; !is_first && i < m; i++) {
            for (size_t j = 0; j < s->d; j++)
                c[i * c_row + j] = gm_f32_canonical(c[i * c_row + j] + part[i * s->d + j]);
        }
    }
}

/* The transpose of a strip (k, m) . lines (k, n). */
static inline void gm_strip_down(const struct gm_cpu_call *call, void *workspace,
                                 const float *strip, size_t strip_row, size_t m, const float *b,
                                 size_t b_stride, size_t n, size_t k, float *c, size_t c_row)
{
    struct gm_gemm gemm = {.m = m, .n = n, .k = k, .c = c, .c_row_stride = c_row};
    gemm.a = (struct gm_gemm_operand){
        .data = strip, .row_stride = 1, .col_stride = strip_row, .masked = true};
    gemm.b = (struct gm_gemm_operand){.data = b, .row_stride = b_stride, .col_stride = 1};
    gm_gemm_run(call->gemm, NULL, workspace, &gemm);
}

/* Of a line's terms in `all` those before `first` and from `last` on are hidden. */
static inline void gm_strip_mask(const struct gm_cpu_call *call, float *line, size_t first,
                                 size_t last, struct gm_strip_span all)
{
    const float absent = gm_cpu_absent(call);
    for (size_t i = all.first; i < first; i++)
        line[i] = absent;
    for (size_t i = first; call->node->tc != 0 && i < last; i++)
        line[i] = gm_f32_canonical(line[i]); /* no NaN is taken for an absent term */
    for (size_t i = last; i < all.last; i++)
        line[i] = absent;
}

/* Whether a line is to be computed again by the reference, which leaves masked terms out: it holds
   NaN, as zero times an infinity that the mask hides does (gm_cpu_absent). */
static inline bool gm_strip_is_doubtful(const struct gm_cpu_call *call, const float *x,
                                        size_t count)
{
    int found = 0;
    if (call->node->tc != 0)
        return false;
    for (size_t i = 0; i < count; i++)
        found |= x[i] != x[i];
    return found != 0;
}

#endif
