/* Attention behind a KV cache. A head's scores are a product of the keys with a vector, and its
   output one of a vector with the values. An item is one query in several heads that share their
   keys, which are then read and transposed once. */
#include <string.h>

#include "backends/cpu/level_matvec.h"
#include "backends/cpu/level_rows.h"
#include "base/size.h"
#include "kernels/num/dot.h"
#include "kernels/num/exp.h"

enum { Q, K, V, PAST_K, PAST_V, POSITIONS, FIRST };
enum { CHUNK = 64, LINE = 16 }; /* floats: that are summed in registers, and in a line of cache */

struct job {
    const struct gm_cpu_call *call;
    size_t t_count, heads, kv_heads, head_dim;
    size_t item_heads;
    size_t room, past; /* rows of the cache, and those that are in use */
    size_t step;       /* floats from one key or value to the next */
};

/* One head's keys or values: rows before `past` are in the cache, the others are new. */
struct sequence {
    const float *cached, *new;
};

static struct sequence sequence_of(const struct job *job, size_t cached, size_t new, size_t batch,
                                   size_t head)
{
    const size_t column = head / (job->heads / job->kv_heads) * job->head_dim;
    return (struct sequence){
        (const float *)job->call->in[cached] + batch * job->room * job->step + column,
        (const float *)job->call->in[new] + batch * job->t_count * job->step + column};
}

static GM_INLINE const float *row_at(const struct job *job, struct sequence rows, size_t j)
{
    return j < job->past ? rows.cached + j * job->step : rows.new + (j - job->past) * job->step;
}

/* Of keys [from, end), which are all cached or all new. */
static void scores_make(const struct job *job, const float *q, struct sequence keys, size_t from,
                        size_t end, float *scores)
{
    if (from >= end)
        return;
    const struct gm_matrix matrix = {(const uint8_t *)row_at(job, keys, from), GM_DTYPE_F32,
                                     end - from, job->head_dim, job->step * sizeof(float)};
    GM_LEVEL(gm_matvec_rows)(&matrix, q, job->item_heads, scores + from, job->room + job->t_count);
}

/* Turns scores into weights, and returns their sum. */
static float weights_make(float *scores, size_t from, size_t end, float scale)
{
    for (size_t j = from; j < end; j++)
        scores[j] *= scale;
    const float best = gm_row_max(scores + from, end - from);
    memset(scores, 0, from * sizeof *scores); /* hidden keys keep their places in the sum */
    for (size_t j = from; j < end; j++)
        scores[j] = gm_f32_exp(scores[j] - best);
    return gm_sum_f32(scores, end);
}

/* `count` dimensions of the output, from `first` on. */
static GM_INLINE void values_mix(const struct job *job, struct sequence values,
                                 const float *weights, size_t from, size_t end, size_t first,
                                 size_t count, float sum, float *o)
{
    float totals[CHUNK] = {0};
    for (size_t j = from; j < end;) {
        const size_t stop = gm_size_min(end, (j / GM_DOT_SEGMENT + 1) * GM_DOT_SEGMENT);
        float chains[CHUNK] = {0};
        for (; j < stop; j++) {
            const float *row = row_at(job, values, j) + first;
            for (size_t d = 0; d < count && j + 16 < job->past; d += LINE)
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

static void head_finish(const struct job *job, struct sequence values, float *scores, size_t from,
                        size_t end, float *o)
{
    const float sum = weights_make(scores, from, end, gm_attr_to_f32(job->call->node->attrs[2]));
    size_t first = 0;
    for (; first + CHUNK <= job->head_dim; first += CHUNK)
        values_mix(job, values, scores, from, end, first, CHUNK, sum, o);
    if (first < job->head_dim)
        values_mix(job, values, scores, from, end, first, job->head_dim - first, sum, o);
}

static void heads_item(void *ctx, size_t item_index, size_t thread_index)
{
    const struct job *job = ctx;
    const struct gm_cpu_call *call = job->call;
    const size_t query = item_index % job->t_count,
                 plane = item_index / job->t_count * job->item_heads;
    const size_t batch = plane / job->heads, head = plane % job->heads;
    const size_t width = job->room + job->t_count, end = job->past + query + 1;
    const size_t at = ((batch * job->t_count + query) * job->heads + head) * job->head_dim;
    const uint32_t *firsts = call->node->input_count > FIRST ? call->in[FIRST] : NULL;
    const size_t from = firsts != NULL ? gm_size_min(firsts[batch * width + end - 1], end - 1) : 0;
    const struct sequence keys = sequence_of(job, PAST_K, K, batch, head);
    const struct sequence values = sequence_of(job, PAST_V, V, batch, head);
    const float *q = (const float *)call->in[Q] + at;
    float *scores = (float *)(void *)call->scratch + thread_index * job->item_heads * width;
    float *o = (float *)call->out[0] + at;

    scores_make(job, q, keys, from, job->past, scores);
    scores_make(job, q, keys, from > job->past ? from : job->past, end, scores);
    for (size_t i = 0; i < job->item_heads; i++)
        head_finish(job, values, scores + i * width, from, end, o + i * job->head_dim);
}

/* As many as leave every thread an item. */
static size_t item_heads(const struct gm_cpu_call *call)
{
    const size_t heads = (size_t)call->node->attrs[0], group = heads / (size_t)call->node->attrs[1];
    const size_t all = heads * (size_t)gm_tensor_rows(call->inputs[Q]);
    size_t count = gm_size_min(group, GM_MATVEC_VECTORS_MAX);
    while (count > 1 && (group % count != 0 || all / count < gm_pool_thread_count(call->pool)))
        count--;
    return gm_size_max(count, 1);
}

size_t GM_LEVEL(gm_cpu_attention_next_scratch)(const struct gm_cpu_call *call)
{
    const size_t width = (size_t)(call->inputs[PAST_K]->dims[1] + call->inputs[Q]->dims[1]);
    return gm_pool_thread_count(call->pool) * item_heads(call) * width * sizeof(float);
}

void GM_LEVEL(gm_cpu_attention_next_run)(const struct gm_cpu_call *call)
{
    const struct gm_tensor_desc *q = call->inputs[Q];
    if (gm_tensor_count(q) == 0)
        return;
    struct job job = {.call = call,
                      .t_count = (size_t)q->dims[1],
                      .heads = (size_t)call->node->attrs[0],
                      .kv_heads = (size_t)call->node->attrs[1],
                      .head_dim = (size_t)(q->dims[2] / call->node->attrs[0]),
                      .item_heads = item_heads(call),
                      .room = (size_t)call->inputs[PAST_K]->dims[1],
                      .step = (size_t)call->inputs[K]->dims[2]};
    job.past = gm_size_min(*(const uint32_t *)call->in[POSITIONS], job.room);
    gm_pool_run(call->pool, (size_t)q->dims[0] * job.heads / job.item_heads * job.t_count,
                heads_item, &job);
}
