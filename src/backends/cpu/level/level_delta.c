/* The delta rule of kernels/delta.cl, vectorized so that each SIMD lane holds one row or column (a
   line) of the state matrix. The lines stay in the L1 cache, and every pass over them does two of
   the rule's steps. */
#include "backends/common/lower/lower_delta.h"
#include "backends/cpu/level/level_fast.h"

enum { LANES = 32, CHAINS = 4, CACHE_LINE_FLOATS = 16 };

struct lines {
    alignas(64) float at[GM_DELTA_DIM_MAX][LANES];
    size_t n;     /* the elements in each row or column of the state */
    size_t count; /* the lanes in use; the others compute on zeros */
};

/* ---- passes over the state ---- */

/* How a pass updates each element of the state before taking its dot product with y. */
enum step { DECAY, ADD };

static GM_INLINE void update_and_dot_at(enum step step, float *restrict at, float x,
                                        const float *restrict factors, float y,
                                        float *restrict chain)
{
    for (size_t l = 0; l < LANES; l++) {
        at[l] = step == DECAY ? at[l] * x : fmaf(x, factors[l], at[l]);
        chain[l] = fmaf(at[l], y, chain[l]);
    }
}

static GM_INLINE void update_and_dot(enum step step, struct lines *restrict s, const float *x,
                                     const float *restrict factors, const float *y,
                                     float *restrict dots)
{
    float c[CHAINS][LANES] = {{0}};
    const size_t n = s->n, stride = step == ADD;
    size_t i = 0;
    for (; i + CHAINS <= n; i += CHAINS) {
        update_and_dot_at(step, s->at[i], x[i * stride], factors, y[i], c[0]);
        update_and_dot_at(step, s->at[i + 1], x[(i + 1) * stride], factors, y[i + 1], c[1]);
        update_and_dot_at(step, s->at[i + 2], x[(i + 2) * stride], factors, y[i + 2], c[2]);
        update_and_dot_at(step, s->at[i + 3], x[(i + 3) * stride], factors, y[i + 3], c[3]);
    }
    if (i < n)
        update_and_dot_at(step, s->at[i], x[i * stride], factors, y[i], c[0]);
    if (i + 1 < n)
        update_and_dot_at(step, s->at[i + 1], x[(i + 1) * stride], factors, y[i + 1], c[1]);
    if (i + 2 < n)
        update_and_dot_at(step, s->at[i + 2], x[(i + 2) * stride], factors, y[i + 2], c[2]);
    for (size_t l = 0; l < LANES; l++)
        dots[l] = (c[0][l] + c[1][l]) + (c[2][l] + c[3][l]);
}

static void lines_clear(struct lines *s)
{
    memset(s->at, 0, s->n * sizeof *s->at);
}

static void state_decay_and_dot(struct lines *restrict s, float decay, const float *y,
                                float *restrict dots)
{
    if (decay == 0.0f) {
        lines_clear(s);
        decay = 1.0f;
    }
    update_and_dot(DECAY, s, &decay, NULL, y, dots);
}

static void state_add_and_dot(struct lines *restrict s, const float *x,
                              const float *restrict factors, const float *y, float *restrict dots)
{
    update_and_dot(ADD, s, x, factors, y, dots);
}

static void state_subtract_and_decay(struct lines *restrict s, const float *x,
                                     const float *restrict factors, float decay)
{
    if (decay == 0.0f) {
        lines_clear(s);
        return;
    }
    for (size_t i = 0; i < s->n; i++) {
        for (size_t l = 0; l < LANES; l++)
            s->at[i][l] = fmaf(x[i], -factors[l], s->at[i][l]) * decay;
    }
}

/* ---- loading and storing the state ---- */

static void lines_init(struct lines *s, size_t n, size_t lines_left)
{
    s->n = n;
    s->count = lines_left < LANES ? lines_left : LANES;
    lines_clear(s);
}

static void lines_load(struct lines *s, const float *from, size_t line_stride, size_t stride)
{
    for (size_t i = 0; i < s->n; i++) {
        for (size_t l = 0; l < s->count; l++)
            s->at[i][l] = from[l * line_stride + i * stride];
    }
}

static void lanes_store(const struct lines *s, const float *restrict lanes, float *restrict to)
{
    for (size_t l = 0; l < s->count; l++)
        to[l] = gm_f32_canonical(lanes[l]);
}

static void columns_store(const struct lines *s, float *to, size_t stride)
{
    for (size_t i = 0; i < s->n; i++)
        lanes_store(s, s->at[i], to + i * stride);
}

/* Prefetches `count` floats. A head's consecutive tokens lie too far apart for the hardware
   prefetcher. */
static void floats_prefetch(const float *x, size_t count)
{
    for (size_t i = 0; i < count; i += CACHE_LINE_FLOATS)
        __builtin_prefetch(x + i);
}

/* ---- the operations ---- */

struct job {
    const struct gm_cpu_call *call;
    struct gm_delta z;
    size_t blocks; /* the blocks of LANES rows or columns in one head's state */
};

static void forward_chunk(const struct job *job, struct gm_delta_span span, size_t j,
                          struct lines *s)
{
    const struct gm_delta z = job->z;
    void *const *in = job->call->in, *const *out = job->call->out;
    const float *q = in[0], *k = in[1], *v = in[2], *gates = in[3];
    const uint32_t *offsets = in[4];
    float dots[LANES], e[LANES] = {0}, update[LANES];
    for (size_t row = span.first; row < span.end; row++) {
        const size_t key = gm_delta_key_at(z, row, span.head), next = row + (row + 1 < span.end);
        const size_t at = gm_delta_value_at(z, row, span.head) + j;
        const size_t gate = gm_delta_gate_at(z, row, span.head);
        const float beta = gm_f32_exp(gates[gate + z.heads]);
        floats_prefetch(q + key, z.key_dim);
        floats_prefetch(v + at, s->count);
        floats_prefetch(k + gm_delta_key_at(z, next, span.head), z.key_dim);
        state_decay_and_dot(s, gm_delta_decay(gates[gate], offsets[row]), k + key, dots);
        for (size_t l = 0; l < s->count; l++)
            e[l] = v[at + l] - dots[l];
        for (size_t l = 0; l < LANES; l++)
            update[l] = beta * e[l];
        state_add_and_dot(s, k + key, update, q + key, dots);
        lanes_store(s, dots, (float *)out[0] + at);
        lanes_store(s, e, (float *)out[3] + at);
    }
}

static void backward_chunk(const struct job *job, struct gm_delta_span span, size_t j,
                           struct lines *d)
{
    const struct gm_delta z = job->z;
    void *const *in = job->call->in;
    const float *q = in[0], *k = in[1], *d_o = in[2], *factors = in[3];
    float dv[LANES], own[LANES] = {0};
    for (size_t row = span.end; row-- > span.first;) {
        const size_t key = gm_delta_key_at(z, row, span.head), next = row - (row > span.first);
        const size_t at = gm_delta_value_at(z, row, span.head) + j;
        const size_t gate = gm_delta_gate_at(z, row, span.head);
        floats_prefetch(q + gm_delta_key_at(z, next, span.head), z.key_dim);
        floats_prefetch(k + gm_delta_key_at(z, next, span.head), z.key_dim);
        floats_prefetch(d_o + gm_delta_value_at(z, next, span.head) + j, d->count);
        memcpy(own, d_o + at, d->count * sizeof *own);
        state_add_and_dot(d, q + key, own, k + key, dv);
        for (size_t l = 0; l < LANES; l++)
            dv[l] *= factors[gate + z.heads];
        state_subtract_and_decay(d, k + key, dv, factors[gate]);
        lanes_store(d, dv, (float *)job->call->out[0] + at);
    }
}

/* Runs one work item: a block of the state's columns, for one head of one sequence. */
static void state_columns_compute(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct job *job = ctx;
    const struct gm_cpu_call *call = job->call;
    const struct gm_delta z = job->z;
    const bool forward = call->node->op == GM_OP_DELTA_RULE;
    const size_t j = item % job->blocks * LANES, head = item / job->blocks % z.heads;
    const size_t batch = item / job->blocks / z.heads, own = gm_delta_state_at(z, batch, head) + j;
    float *checkpoints = call->out[forward ? 2 : 1];
    struct lines s;
    lines_init(&s, z.key_dim, z.value_dim - j);
    if (call->node->input_count > 5)
        lines_load(&s, (const float *)call->in[5] + own, 1, z.value_dim);
    for (size_t c = batch * gm_delta_chunk_count(z); c < (batch + 1) * gm_delta_chunk_count(z);
         c++) {
        columns_store(&s, checkpoints + gm_delta_state_at(z, c, head) + j, z.value_dim);
        if (forward)
            forward_chunk(job, gm_delta_span_of(z, c, head), j, &s);
        else
            backward_chunk(job, gm_delta_span_of(z, gm_delta_chunk_reversed(z, c), head), j, &s);
    }
    if (forward)
        columns_store(&s, (float *)call->out[1] + own, z.value_dim);
}

void GM_LEVEL(gm_cpu_delta_rule_run)(const struct gm_cpu_call *call)
{
    struct job job = {call, gm_delta_dims_get(call->node, call->inputs), 0};
    job.blocks = (job.z.value_dim + LANES - 1) / LANES;
    gm_pool_run(call->pool, call->inputs[0]->dims[0] * job.z.heads * job.blocks,
                state_columns_compute, &job);
}

/* The gradients of q and k for one chunk's tokens, summed over the heads processed so far. */
struct sums {
    float dq[GM_DELTA_CHUNK][LANES], dk[GM_DELTA_CHUNK][LANES];
};

static void head_grad_qk_add(const struct job *job, size_t chunk, size_t head, size_t i,
                             struct lines *s, struct sums *sums)
{
    const struct gm_delta z = job->z;
    const struct gm_delta_span span = gm_delta_span_of(z, chunk, head);
    void *const *in = job->call->in;
    const float *q = in[0], *k = in[1], *e = in[2], *factors = in[3], *d_o = in[4], *dv = in[5];
    const float *states = in[6], *dstates = in[7];
    const size_t n = z.value_dim;
    float dots[LANES], own[LANES] = {0};
    lines_load(s, states + gm_delta_state_at(z, chunk, head) + i * n, n, 1);
    for (size_t row = span.first; row < span.end; row++) {
        const size_t key = gm_delta_key_at(z, row, head) + i, at = gm_delta_value_at(z, row, head);
        const size_t gate = gm_delta_gate_at(z, row, head);
        floats_prefetch(e + at, n);
        floats_prefetch(d_o + at, n);
        floats_prefetch(dv + gm_delta_value_at(z, row + (row + 1 < span.end), head), n);
        state_decay_and_dot(s, factors[gate], dv + at, dots);
        for (size_t l = 0; l < s->count; l++) {
            sums->dk[row - span.first][l] -= dots[l];
            own[l] = factors[gate + z.heads] * k[key + l];
        }
        state_add_and_dot(s, e + at, own, d_o + at, dots);
        for (size_t l = 0; l < LANES; l++)
            sums->dq[row - span.first][l] += dots[l];
    }
    lines_load(s, dstates + gm_delta_state_at(z, gm_delta_chunk_reversed(z, chunk), head) + i * n,
               n, 1);
    for (size_t row = span.end; row-- > span.first;) {
        const size_t key = gm_delta_key_at(z, row, head) + i, at = gm_delta_value_at(z, row, head);
        const size_t gate = gm_delta_gate_at(z, row, head);
        float *dk = sums->dk[row - span.first];
        memcpy(own, q + key, s->count * sizeof *own);
        state_add_and_dot(s, d_o + at, own, e + at, dots);
        for (size_t l = 0; l < LANES; l++)
            dk[l] = fmaf(factors[gate + z.heads], dots[l], dk[l]);
        memcpy(own, k + key, s->count * sizeof *own);
        state_subtract_and_decay(s, dv + at, own, factors[gate]);
    }
}

/* Runs one work item of the gradients of q and k: a block of the state's rows, for one key head in
   one chunk of tokens. */
static void grad_qk_rows_compute(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct job *job = ctx;
    const struct gm_delta z = job->z;
    const size_t group = z.heads / z.key_heads, chunk = item / job->blocks / z.key_heads;
    const size_t i = item % job->blocks * LANES, first = item / job->blocks % z.key_heads * group;
    const struct gm_delta_span span = gm_delta_span_of(z, chunk, first);
    struct sums sums = {{{0}}, {{0}}};
    struct lines s;
    lines_init(&s, z.value_dim, z.key_dim - i);
    for (size_t head = first; head < first + group; head++)
        head_grad_qk_add(job, chunk, head, i, &s, &sums);
    for (size_t row = span.first; row < span.end; row++) {
        const size_t key = gm_delta_key_at(z, row, first) + i;
        lanes_store(&s, sums.dq[row - span.first], (float *)job->call->out[0] + key);
        lanes_store(&s, sums.dk[row - span.first], (float *)job->call->out[1] + key);
    }
}

void GM_LEVEL(gm_cpu_delta_rule_grad_qk_run)(const struct gm_cpu_call *call)
{
    struct job job = {call, gm_delta_dims_get(call->node, call->inputs), 0};
    const size_t chunks = call->inputs[0]->dims[0] * gm_delta_chunk_count(job.z);
    job.blocks = (job.z.key_dim + LANES - 1) / LANES;
    gm_pool_run(call->pool, chunks * job.z.key_heads * job.blocks, grad_qk_rows_compute, &job);
}
