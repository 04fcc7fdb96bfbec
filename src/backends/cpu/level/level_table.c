/* Tables and rows: embedding and its gradient, rotary positions, argmax. */
#include <stdatomic.h>
#include <string.h>

#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_rows.h"
#include "backends/cpu/level/level_stream.h"
#include "kernels/embedding.cl"

/* ---- embedding ---- */

struct lookup {
    const float *table;
    const uint16_t *halves; /* or a table of these; NULL: it is not */
    gm_u32 is_f16;
    const gm_u32 *ids;
    float *y;
    size_t samples, n, rows_per_item;
};

static void lookup_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct lookup *o = ctx;
    const size_t n = o->n;
    size_t end = (item + 1) * o->rows_per_item;
    end = end > o->samples ? o->samples : end;
    for (size_t s = item * o->rows_per_item; s < end; s++) {
        float *to = o->y + s * n;
        if (o->halves != NULL) {
            const uint16_t *row = o->halves + (size_t)o->ids[s] * n;
            GM_INDEPENDENT
            for (size_t i = 0; i < n; i++)
                to[i] = gm_f32_canonical(gm_f32_from_half(row[i], o->is_f16));
            continue;
        }
        const float *from = o->table + (size_t)o->ids[s] * n;
        GM_INDEPENDENT
        for (size_t i = 0; i < n; i++)
            to[i] = gm_f32_canonical(from[i]);
    }
}

void GM_LEVEL(gm_cpu_embedding_run)(const struct gm_cpu_call *call)
{
    const enum gm_dtype dtype = call->inputs[0]->dtype;
    struct lookup o = {.table = call->in[0],
                       .halves = gm_dtype_is_half(dtype) ? call->in[0] : NULL,
                       .is_f16 = dtype == GM_DTYPE_F16,
                       .ids = call->in[1],
                       .y = call->out[0],
                       .samples = (size_t)gm_tensor_count(call->inputs[1]),
                       .n = (size_t)gm_tensor_cols(call->inputs[0])};
    o.rows_per_item = gm_rows_per_item(o.n);
    gm_pool_run(call->pool, (o.samples + o.rows_per_item - 1) / o.rows_per_item, lookup_item, &o);
}

/* ---- its gradient: the samples of every id as a list, upwards ---- */

enum { TILE = 128, ITEMS_PER_THREAD = 16 };

struct scatter {
    const float *dy;
    const float *addend; /* (vocab, n), or NULL: nothing is added */
    float *dtable;
    _Atomic bool *not_finite; /* set when a sum is not; without an addend nobody looks */
    const gm_u32 *next;
    const gm_u32 *first;
    size_t vocab, n, rows_per_item;
    bool stream; /* past the caches; lines of the table are then lines of memory */
    const struct gm_cpu_call *call;
};

static void list_samples(const gm_u32 *ids, size_t samples, size_t vocab, gm_u32 *next,
                         gm_u32 *first)
{
    for (size_t v = 0; v < vocab; v++)
        first[v] = GM_EMBEDDING_END;
    for (size_t s = samples; s-- > 0;) {
        next[s] = first[ids[s]];
        first[ids[s]] = (gm_u32)s;
    }
}

/* What no sample names is +0 here, and still added: that may change the sign of a zero. In place it
   is left out: only totals by the dot rule lie there, which are never -0. */
static inline void add_tile(const struct scatter *o, const float *addend, float *part, size_t size)
{
    gm_u32 bad = 0;
    for (size_t i = 0; i < size; i++) {
        part[i] = gm_f32_canonical(addend[i] + part[i]);
        bad |= gm_f32_is_finite(part[i]) ^ 1;
    }
    if (bad != 0)
        atomic_store_explicit(o->not_finite, true, memory_order_relaxed);
}

static void scatter_tile(const struct scatter *o, size_t v, size_t column, size_t size)
{
    float total[TILE] = {0}, chain[TILE] = {0};
    gm_u32 segment = 0;
    for (gm_u32 s = o->first[v]; s != GM_EMBEDDING_END; s = o->next[s]) {
        if (s / GM_DOT_SEGMENT != segment) {
            for (size_t i = 0; i < size; i++) {
                total[i] += chain[i];
                chain[i] = 0.0f;
            }
            segment = s / GM_DOT_SEGMENT;
        }
        const float *dy = o->dy + s * o->n + column;
        for (size_t i = 0; i < size; i++)
            chain[i] += dy[i];
    }
    for (size_t i = 0; i < size; i++)
        total[i] = gm_f32_canonical(total[i] + chain[i]);
    if (o->addend != NULL)
        add_tile(o, o->addend + v * o->n + column, total, size);
    float *out = o->dtable + v * o->n + column;
    if (o->stream && size == TILE) {
        for (size_t i = 0; i < TILE; i += GM_STREAM_LINE)
            gm_stream_line(out + i, total + i);
    } else {
        memcpy(out, total, size * sizeof(float));
    }
}

static void scatter_row(const struct scatter *o, size_t v)
{
    for (size_t column = 0; column < o->n; column += TILE) {
        if (o->n - column >= TILE)
            scatter_tile(o, v, column, TILE);
        else
            scatter_tile(o, v, column, o->n - column);
    }
}

/* Returns whether a sample names one of the rows. */
static bool scatter_rows(const struct scatter *o, size_t v, size_t end)
{
    bool named = false;
    for (; v < end; v++) {
        named = named || o->first[v] != GM_EMBEDDING_END;
        if (o->first[v] != GM_EMBEDDING_END || (o->addend != NULL && o->addend != o->dtable))
            scatter_row(o, v);
        else if (o->addend == NULL)
            memset(o->dtable + v * o->n, 0, o->n * sizeof(float));
    }
    return named;
}

static void scatter_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct scatter *o = ctx;
    size_t end = (item + 1) * o->rows_per_item;
    end = end > o->vocab ? o->vocab : end;
    for (size_t v = item * o->rows_per_item; v < end; v += GM_GEMM_BLOCK_SIDE) {
        size_t last = end - v < GM_GEMM_BLOCK_SIDE ? end : v + GM_GEMM_BLOCK_SIDE;
        if (scatter_rows(o, v, last) && o->call->finished != NULL)
            o->call->finished(o->call->finished_ctx, v, last - v, 0, o->n);
    }
    gm_stream_end();
}

static size_t vocab_of(const struct gm_cpu_call *call)
{
    return (size_t)call->outputs[0].dims[0];
}

void GM_LEVEL(gm_cpu_embedding_grad_run)(const struct gm_cpu_call *call)
{
    size_t samples = (size_t)gm_tensor_count(call->inputs[0]);
    size_t vocab = vocab_of(call);
    gm_u32 *first = (gm_u32 *)(void *)call->scratch;
    gm_u32 *next = first + vocab;
    list_samples(call->in[0], samples, vocab, next, first);
    _Atomic bool not_finite = false;
    struct scatter o = {.dy = call->in[1],
                        .addend = call->next_in,
                        .not_finite = &not_finite,
                        .dtable = call->out[0],
                        .next = next,
                        .first = first,
                        .vocab = vocab,
                        .n = (size_t)gm_tensor_cols(call->inputs[1]),
                        .call = call};
    o.stream = vocab * o.n >= GM_STREAM_MIN && o.n % GM_STREAM_LINE == 0;
    o.rows_per_item = vocab / (gm_pool_thread_count(call->pool) * ITEMS_PER_THREAD);
    o.rows_per_item = (o.rows_per_item / GM_GEMM_BLOCK_SIDE + 1) * GM_GEMM_BLOCK_SIDE;
    gm_pool_run(call->pool, (vocab + o.rows_per_item - 1) / o.rows_per_item, scatter_item, &o);
    if (call->next != NULL && call->all_finite != NULL)
        *call->all_finite = !atomic_load(&not_finite);
}

size_t GM_LEVEL(gm_cpu_embedding_grad_scratch)(const struct gm_cpu_call *call)
{
    size_t samples = (size_t)gm_tensor_count(call->inputs[0]);
    return (samples + vocab_of(call)) * sizeof(gm_u32);
}

/* ---- rotary positions ---- */

struct rope {
    const float *x, *cosines, *sines;
    float *y;
    size_t rows, n, positions, half, rows_per_item;
    float sign;
};

/* One head: both halves are read before either is written. */
static void turn_head(const float *x, const float *cosines, const float *sines, float sign,
                      size_t half, float *y)
{
    GM_INDEPENDENT
    for (size_t i = 0; i < half; i++) {
        float c = cosines[i];
        float s = sines[i] * sign;
        float a = x[i];
        float b = x[i + half];
        y[i] = gm_f32_canonical(a * c - b * s);
        y[i + half] = gm_f32_canonical(b * c + a * s);
    }
}

static void rope_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct rope *o = ctx;
    size_t end = (item + 1) * o->rows_per_item;
    end = end > o->rows ? o->rows : end;
    for (size_t row = item * o->rows_per_item; row < end; row++) {
        size_t at = row % o->positions * o->half;
        for (size_t head = 0; head < o->n; head += 2 * o->half)
            turn_head(o->x + row * o->n + head, o->cosines + at, o->sines + at, o->sign, o->half,
                      o->y + row * o->n + head);
    }
}

void GM_LEVEL(gm_cpu_rope_run)(const struct gm_cpu_call *call)
{
    struct rope o = {.x = call->in[0],
                     .cosines = call->in[1],
                     .sines = call->in[2],
                     .y = call->out[0],
                     .rows = (size_t)gm_tensor_rows(call->inputs[0]),
                     .n = (size_t)gm_tensor_cols(call->inputs[0]),
                     .positions = (size_t)call->inputs[0]->dims[1],
                     .half = (size_t)call->node->attrs[0] / 2,
                     .sign = call->node->attrs[1] != 0 ? -1.0f : 1.0f};
    o.rows_per_item = gm_rows_per_item(o.n);
    gm_pool_run(call->pool, (o.rows + o.rows_per_item - 1) / o.rows_per_item, rope_item, &o);
}
