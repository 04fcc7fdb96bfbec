/* Attention over a KV cache. A head's scores are the product of the keys with a vector, and its
   output is the product of a vector with the values. A work item is one query in several heads that
   share their keys, so that the keys are read and transposed only once. In a prefill, a work item
   covers several tokens for the same reason. */
#include <string.h>

#include "backends/common/tc_tile.h"
#include "backends/cpu/level/level_matvec.h"
#include "backends/cpu/level/level_rows.h"
#include "foundations/base/size.h"
#include "kernels/num/dot.h"
#include "kernels/num/exp.h"
#include "kernels/num/span.h"

enum { Q, K, V, PAST_K, PAST_V, POSITIONS, FIRST };
enum { CACHE = 1, SPANS }; /* the operands of attention_cached that follow Q */
/* CHUNK floats are summed in registers at a time, and LINE floats fill a cache line. */
enum { CHUNK = 64, LINE = 16 };
enum { PREFILL_ROWS = 128, PREFILL_VECTORS = 32 };

struct job {
    const struct gm_cpu_call *call;
    size_t t_count, heads, kv_heads, head_dim;
    size_t item_heads, item_tokens;
    size_t width; /* the most keys that one query can score */
    size_t step;  /* elements from one key or value to the next */
};

/* One head's keys or values, stored as two runs of rows: `cached`, and then `new`. */
struct sequence {
    const float *cached, *new;
    size_t past; /* the number of rows in `cached` */
};

static GM_INLINE const float *row_at(const struct job *job, struct sequence rows, size_t j)
{
    return j < rows.past ? rows.cached + j * job->step : rows.new + (j - rows.past) * job->step;
}

/* Returns the size of one thread's scratch memory, which holds its attention scores and, in a
   prefill, a copy of its queries. */
static size_t scratch_floats(const struct job *job)
{
    return job->item_tokens * job->item_heads *
           (job->width + (job->item_tokens > 1 ? job->head_dim : 0));
}

static float *scores_of(const struct job *job, size_t thread_index)
{
    return (float *)(void *)job->call->scratch + thread_index * scratch_floats(job);
}

/* Computes the scores of `count` queries for keys [from, end), which must be all cached or all
   new. */
static void run_scores_make(const struct job *job, const float *q, size_t count,
                            struct sequence keys, size_t from, size_t end, float *scores)
{
    if (from >= end)
        return;
    const struct gm_matrix matrix = {(const uint8_t *)row_at(job, keys, from), GM_DTYPE_F32,
                                     end - from, job->head_dim, job->step * sizeof(float)};
    GM_LEVEL(gm_matvec_rows)(&matrix, q, count, scores + from, job->width);
}

static void scores_make(const struct job *job, const float *q, size_t count, struct sequence keys,
                        size_t from, size_t end, float *scores)
{
    run_scores_make(job, q, count, keys, from, gm_size_min(keys.past, end), scores);
    run_scores_make(job, q, count, keys, gm_size_max(from, keys.past), end, scores);
}

/* Turns scores into unnormalized softmax weights in place, and returns their sum. */
static float softmax_weights_make(float *scores, size_t from, size_t end, float scale)
{
    for (size_t j = from; j < end; j++)
        scores[j] *= scale;
    const float best = gm_row_max(scores + from, end - from);
    /* Masked keys stay in the sum as zeros, so that the order of summation does not change. */
    memset(scores, 0, from * sizeof *scores);
    for (size_t j = from; j < end; j++)
        scores[j] = gm_f32_exp(scores[j] - best);
    return gm_sum_f32(scores, end);
}

/* Computes `count` dimensions of the output, from `first` on, as the weighted mean of the
   values. */
static GM_INLINE void values_weighted_mean(const struct job *job, struct sequence values,
                                           const float *weights, size_t from, size_t end,
                                           size_t first, size_t count, float sum, float *o)
{
    float totals[CHUNK] = {0};
    for (size_t j = from; j < end;) {
        const size_t stop = gm_size_min(end, (j / GM_DOT_SEGMENT + 1) * GM_DOT_SEGMENT);
        float chains[CHUNK] = {0};
        for (; j < stop; j++) {
            const float *row = row_at(job, values, j) + first;
            for (size_t d = 0; d < count && j + 16 < values.past; d += LINE)
                __builtin_prefetch(row + 16 * job->step + d);
            for (size_t d = 0; d < count; d++)
                chains[d] = GM_FMA(weights[j], row[d], chains[d]);
        }
        for (size_t d = 0; d < count; d++)
            totals[d] += chains[d];
    }
    for (size_t d = 0; d < count; d++)
        o[first + d] = gm_f32_canonical(GM_DIV(totals[d], sum));
}

static void head_output_compute(const struct job *job, struct sequence values, float *scores,
                                size_t from, size_t end, float *o)
{
    const float sum =
        softmax_weights_make(scores, from, end, gm_attr_to_f32(job->call->node->attrs[2]));
    size_t first = 0;
    for (; first + CHUNK <= job->head_dim; first += CHUNK)
        values_weighted_mean(job, values, scores, from, end, first, CHUNK, sum, o);
    for (; first + CHUNK / 2 <= job->head_dim; first += CHUNK / 2)
        values_weighted_mean(job, values, scores, from, end, first, CHUNK / 2, sum, o);
    if (first < job->head_dim)
        values_weighted_mean(job, values, scores, from, end, first, job->head_dim - first, sum, o);
}

/* Computes one query's attention for a work item's heads, which begin at element `at` of the
   queries and of the output. */
static void heads_attend(const struct job *job, size_t at, struct sequence keys,
                         struct sequence values, size_t from, size_t end, size_t thread_index)
{
    const float *q = (const float *)job->call->in[Q] + at;
    float *scores = scores_of(job, thread_index);
    float *o = (float *)job->call->out[0] + at;
    scores_make(job, q, job->item_heads, keys, from, end, scores);
    for (size_t i = 0; i < job->item_heads; i++)
        head_output_compute(job, values, scores + i * job->width, from, end, o + i * job->head_dim);
}

static size_t kv_column(const struct job *job, size_t head)
{
    return head / (job->heads / job->kv_heads) * job->head_dim;
}

static void attention_next_item_run(void *ctx, size_t item_index, size_t thread_index)
{
    const struct job *job = ctx;
    const struct gm_cpu_call *call = job->call;
    const size_t query = item_index % job->t_count,
                 plane = item_index / job->t_count * job->item_heads;
    const size_t batch = plane / job->heads, head = plane % job->heads;
    const size_t room = job->width - job->t_count;
    const size_t past = gm_size_min(*(const uint32_t *)call->in[POSITIONS], room);
    const size_t end = past + query + 1;
    const uint32_t *firsts = call->node->input_count > FIRST ? call->in[FIRST] : NULL;
    const size_t from =
        firsts != NULL ? gm_size_min(firsts[batch * job->width + end - 1], end - 1) : 0;
    const size_t cached = batch * room * job->step + kv_column(job, head);
    const size_t new = batch * job->t_count * job->step + kv_column(job, head);
    const struct sequence keys = {(const float *)call->in[PAST_K] + cached,
                                  (const float *)call->in[K] + new, past};
    const struct sequence values = {(const float *)call->in[PAST_V] + cached,
                                    (const float *)call->in[V] + new, past};
    heads_attend(job, ((batch * job->t_count + query) * job->heads + head) * job->head_dim, keys,
                 values, from, end, thread_index);
}

/* ---- emulating tensor cores, where the KV cache holds bf16 ---- */

/* One head's keys or values in the KV cache, as the right operand of a matmul. */
struct operand {
    const uint16_t *cache;
    const struct gm_span *span;
    /* For keys, the matmul sums over dimensions and has a column per key. For values, it is the
       reverse. */
    bool keys;
};

/* Reads CHUNK rows by GM_TC_COLUMNS columns of the right operand from the KV cache, with zeros for
   masked keys and for dimensions beyond the head. */
static void panel_read(const struct job *job, const struct operand *b, size_t term, size_t column,
                       float panel[CHUNK][GM_TC_COLUMNS])
{
    const size_t first = b->keys ? column : term, dim = b->keys ? term : column;
    const size_t end = gm_size_min(first + (b->keys ? GM_TC_COLUMNS : CHUNK), b->span->end);
    const size_t dims = gm_size_min(b->keys ? CHUNK : GM_TC_COLUMNS, job->head_dim - dim);
    memset(panel, 0, CHUNK * sizeof *panel);
    for (size_t key = gm_size_max(first, b->span->first); key < end; key++) {
        const uint16_t *row = b->cache + gm_span_row(b->span, (uint32_t)key) * job->step + dim;
        for (size_t d = 0; b->keys && d < dims; d++)
            panel[d][key - first] = gm_bits_f32((uint32_t)row[d] << 16);
        for (size_t d = 0; !b->keys && d < dims; d++)
            panel[key - first][d] = gm_bits_f32((uint32_t)row[d] << 16);
    }
}

/* Multiplies queries by keys, or softmax weights by values. It computes GM_TC_COLUMNS result
   columns for each of the work item's heads. */
static void columns_multiply(const struct job *job, const float *a, const struct operand *b,
                             size_t column, float totals[GM_TC_ROWS][GM_TC_COLUMNS])
{
    const size_t end = b->keys ? job->head_dim : b->span->end;
    float panel[CHUNK][GM_TC_COLUMNS];
    struct gm_tc_tile tile = {.a_row_stride = b->keys ? job->head_dim : job->width,
                              .a_k_stride = 1,
                              .b = &panel[0][0],
                              .b_k_stride = GM_TC_COLUMNS,
                              .panels = 1,
                              .rows = job->item_heads,
                              .tc = job->call->node->tc};
    memset(totals, 0, job->item_heads * sizeof *totals);
    for (size_t term = b->keys ? 0 : b->span->first / CHUNK * CHUNK; term < end;) {
        float chains[GM_TC_ROWS][GM_TC_COLUMNS] = {{0}};
        do {
            panel_read(job, b, term, column, panel);
            tile.a = a + term;
            tile.k_count = gm_size_min(CHUNK, end - term);
            gm_tc_tile_run(&tile, chains);
            term += CHUNK;
        } while (term < end && term % GM_DOT_SEGMENT != 0);
        for (size_t head = 0; head < job->item_heads; head++) {
            for (size_t j = 0; j < GM_TC_COLUMNS; j++)
                totals[head][j] += chains[head][j];
        }
    }
}

static void heads_attend_tc(const struct job *job, size_t plane, const struct gm_span *span,
                            size_t thread_index)
{
    const struct gm_cpu_call *call = job->call;
    const struct operand keys = {
        (const uint16_t *)call->in[CACHE] + kv_column(job, plane % job->heads), span, true};
    const struct operand values = {keys.cache + job->step / 2, span, false};
    const float scale = gm_attr_to_f32(call->node->attrs[GM_CACHED_SCALE]);
    float *scores = scores_of(job, thread_index);
    float *o = (float *)call->out[0] + plane * job->head_dim;
    float totals[GM_TC_ROWS][GM_TC_COLUMNS], sums[GM_TC_ROWS];
    for (size_t key = span->first; key < span->end; key += GM_TC_COLUMNS) {
        columns_multiply(job, (const float *)call->in[Q] + plane * job->head_dim, &keys, key,
                         totals);
        for (size_t head = 0; head < job->item_heads; head++)
            memcpy(scores + head * job->width + key, totals[head],
                   gm_size_min(GM_TC_COLUMNS, span->end - key) * sizeof(float));
    }
    for (size_t head = 0; head < job->item_heads; head++)
        sums[head] =
            softmax_weights_make(scores + head * job->width, span->first, span->end, scale);
    for (size_t dim = 0; dim < job->head_dim; dim += GM_TC_COLUMNS) {
        columns_multiply(job, scores, &values, dim, totals);
        for (size_t head = 0; head < job->item_heads; head++) {
            for (size_t j = 0; j < GM_TC_COLUMNS && dim + j < job->head_dim; j++)
                o[head * job->head_dim + dim + j] =
                    gm_f32_canonical(GM_DIV(totals[head][j], sums[head]));
        }
    }
}

/* ---- splitting the operation into work items ---- */

/* Returns where a token's visible keys are in the KV cache. `plane` is token * heads + head. */
static struct gm_span cache_span_of(const struct job *job, size_t plane)
{
    return gm_span_of(job->call->in[SPANS], plane / job->heads,
                      (uint32_t)job->call->node->attrs[GM_CACHED_WINDOW]);
}

static struct sequence cached_rows(const struct job *job, size_t plane, bool values)
{
    const struct gm_span span = cache_span_of(job, plane);
    const float *first = (const float *)job->call->in[CACHE] + kv_column(job, plane % job->heads) +
                         (values ? job->step / 2 : 0);
    return (struct sequence){first + span.shared_row * job->step, first + span.own_row * job->step,
                             span.shared};
}

static void token_attend(const struct job *job, size_t plane, size_t thread_index)
{
    const struct gm_span span = cache_span_of(job, plane);
    if (span.end == 0)
        memset((float *)job->call->out[0] + plane * job->head_dim, 0,
               job->item_heads * job->head_dim * sizeof(float));
    else if (job->call->node->tc != 0)
        heads_attend_tc(job, plane, &span, thread_index);
    else
        heads_attend(job, plane * job->head_dim, cached_rows(job, plane, false),
                     cached_rows(job, plane, true), span.first, span.end, thread_index);
}

/* Whether the work item's tokens are consecutive tokens of one prompt. */
static bool is_one_prompt(const struct job *job, size_t plane)
{
    const struct gm_span first = cache_span_of(job, plane);
    bool one = job->item_tokens > 1 && first.end > 0;
    for (size_t t = 0; one && t < job->item_tokens; t++) {
        const struct gm_span span = cache_span_of(job, plane + t * job->heads);
        one = span.end == first.end + t && span.shared == first.shared &&
              span.shared_row == first.shared_row && span.own_row == first.own_row;
    }
    return one;
}

/* Computes attention for several consecutive tokens of a prompt. All tokens are scored against the
   keys of the last one in a single product, and each then uses only the keys that it may see. */
static void prompt_attend(const struct job *job, size_t plane, size_t thread_index)
{
    const size_t count = job->item_tokens * job->item_heads,
                 floats = job->item_heads * job->head_dim;
    const struct gm_span first = cache_span_of(job, plane);
    float *scores = scores_of(job, thread_index), *q = scores + count * job->width;
    for (size_t t = 0; t < job->item_tokens; t++)
        memcpy(q + t * floats,
               (const float *)job->call->in[Q] + (plane + t * job->heads) * job->head_dim,
               floats * sizeof *q);
    const struct sequence keys =
        cached_rows(job, plane + (job->item_tokens - 1) * job->heads, false);
    scores_make(job, q, count, keys, first.first, first.end + job->item_tokens - 1, scores);
    for (size_t i = 0; i < count; i++) {
        const size_t at = plane + i / job->item_heads * job->heads + i % job->item_heads;
        const struct gm_span span = cache_span_of(job, at);
        head_output_compute(job, cached_rows(job, at, true), scores + i * job->width, span.first,
                            span.end, (float *)job->call->out[0] + at * job->head_dim);
    }
}

static void attention_cached_item_run(void *ctx, size_t item_index, size_t thread_index)
{
    const struct job *job = ctx;
    const size_t head = item_index * job->item_heads % job->heads;
    const size_t plane = (item_index * job->item_heads - head) * job->item_tokens + head;
    if (is_one_prompt(job, plane)) {
        prompt_attend(job, plane, thread_index);
        return;
    }
    for (size_t t = 0; t < job->item_tokens; t++)
        token_attend(job, plane + t * job->heads, thread_index);
}

/* Returns how many heads a work item covers: as many as share their keys, but few enough that every
   thread gets an item. */
static size_t item_heads(const struct gm_cpu_call *call)
{
    const size_t heads = (size_t)call->node->attrs[0], group = heads / (size_t)call->node->attrs[1];
    const size_t all = heads * (size_t)gm_tensor_rows(call->inputs[Q]);
    size_t count = gm_size_min(group, call->node->tc != 0 ? GM_TC_ROWS : GM_MATVEC_VECTORS_MAX);
    while (count > 1 && (group % count != 0 || all / count < gm_pool_thread_count(call->pool)))
        count--;
    return gm_size_max(count, 1);
}

static size_t item_tokens(const struct gm_cpu_call *call)
{
    const size_t rows = (size_t)gm_tensor_rows(call->inputs[Q]);
    const bool prefill =
        call->node->op == GM_OP_ATTENTION_CACHED && call->node->tc == 0 && rows % PREFILL_ROWS == 0;
    size_t count = 1;
    while (prefill && 2 * count * item_heads(call) <= PREFILL_VECTORS &&
           2 * count * gm_pool_thread_count(call->pool) <= rows)
        count *= 2;
    return count;
}

static struct job job_of(const struct gm_cpu_call *call)
{
    const struct gm_tensor_desc *q = call->inputs[Q];
    const bool cached = call->node->op == GM_OP_ATTENTION_CACHED;
    return (struct job){.call = call,
                        .t_count = (size_t)q->dims[1],
                        .heads = (size_t)call->node->attrs[0],
                        .kv_heads = (size_t)call->node->attrs[1],
                        .head_dim = (size_t)(q->dims[2] / call->node->attrs[0]),
                        .item_heads = item_heads(call),
                        .item_tokens = item_tokens(call),
                        .width = (size_t)(cached ? call->node->attrs[GM_CACHED_KEYS]
                                                 : call->inputs[PAST_K]->dims[1] + q->dims[1]),
                        .step = (size_t)(q->dims[2] / call->node->attrs[0] * call->node->attrs[1]) *
                                (cached ? 2 : 1)};
}

size_t GM_LEVEL(gm_cpu_attention_next_scratch)(const struct gm_cpu_call *call)
{
    const struct job job = job_of(call);
    return gm_pool_thread_count(call->pool) * scratch_floats(&job) * sizeof(float);
}

void GM_LEVEL(gm_cpu_attention_next_run)(const struct gm_cpu_call *call)
{
    struct job job = job_of(call);
    gm_pool_run(call->pool,
                (size_t)gm_tensor_rows(call->inputs[Q]) * job.heads / job.item_heads /
                    job.item_tokens,
                call->node->op == GM_OP_ATTENTION_CACHED ? attention_cached_item_run
                                                         : attention_next_item_run,
                &job);
}
