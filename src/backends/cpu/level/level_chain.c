/* Chains of elementwise operations, with broadcasting and sums over rows. A small block of elements
   goes through all of them while it is in the L1 cache, and values that nobody else reads never
   leave it. */
#include <string.h>

#include "backends/common/fusion.h"
#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_span.h"
#include "foundations/base/size.h"
#include "kernels/axes.cl"
#include "kernels/num/gelu.h"
#include "kernels/num/relu.h"
#include "kernels/num/silu.h"

enum {
    BLOCK = 2 * GM_SPAN,
    ITEM_ELEMENTS = 1 << 14,
    AHEAD_ELEMENTS = 1 << 9,
    ITEMS_PER_THREAD = 2
};

/* A value lies in memory, or only in the block of the stage that computes it. */
struct place {
    float *memory;
    uint32_t stage;
};

/* The smaller operand of a stage, as kernels/num/broadcast.h describes it. */
struct broadcast {
    const float *v; /* This is NULL if the stage has none. */
    size_t count, inner, rows;
    bool narrow;
};

struct stage {
    enum gm_op op; /* Operations that broadcast have become the ones that do not. */
    struct place a, b, y;
    struct broadcast v; /* It takes the place of b. */
    float factor;
    uint32_t outcomes;
    float *chains; /* A sum has these as (segments, cols). */
};

struct chain {
    size_t rows, cols;
    size_t item_rows, item_cols;
    size_t ahead; /* the distance in elements to what is prefetched */
    bool has_activation, has_rows, has_sums;
    uint32_t stage_count, stream_count;
    struct stage stages[GM_FUSION_NODES_MAX];
    const float *streams[3 * GM_FUSION_NODES_MAX]; /* the distinct arrays, for prefetching */
};

/* A block has several rows only if they are whole, so it is contiguous. */
struct block {
    size_t row, rows, col, cols;
};

struct blocks {
    alignas(64) float results[GM_FUSION_NODES_MAX][BLOCK];
    float operands[GM_FUSION_NODES_MAX][BLOCK];
};

/* ---- one block ---- */

static GM_INLINE float element_compute(const enum gm_op op, float a, float b, uint32_t outcomes)
{
    switch (op) {
    case GM_OP_ADD:
        return a + b;
    case GM_OP_SUB:
        return a - b;
    case GM_OP_MUL:
        return a * b;
    case GM_OP_DIV:
        return GM_DIV(a, b);
    case GM_OP_REPEAT:
        return b;
    case GM_OP_COMPARE:
        return gm_f32_compare(a, b, outcomes);
    case GM_OP_COMBINE:
        return gm_f32_combine(a, b, GM_COMBINE_KEEP);
    case GM_OP_RELU:
        return gm_f32_relu(a);
    case GM_OP_RELU_GRAD:
        return gm_f32_relu_grad(a, b);
    case GM_OP_SILU:
        return gm_f32_silu(a);
    case GM_OP_SILU_GRAD:
        return b * gm_f32_silu_grad(a);
    case GM_OP_GELU:
        return gm_f32_gelu(a);
    case GM_OP_GELU_GRAD:
        return b * gm_f32_gelu_grad(a);
    case GM_OP_GELU_TANH:
        return gm_f32_gelu_tanh(a);
    default:
        return b * gm_f32_gelu_tanh_grad(a);
    }
}

static GM_INLINE bool is_activation(const enum gm_op op)
{
    return op == GM_OP_SILU || op == GM_OP_SILU_GRAD || op == GM_OP_GELU || op == GM_OP_GELU_GRAD ||
           op == GM_OP_GELU_TANH || op == GM_OP_GELU_TANH_GRAD;
}

static GM_INLINE void elements_compute(const enum gm_op op, const float *a, const float *b,
                                       float *y, size_t count, uint32_t outcomes)
{
    if (is_activation(op) && count == GM_SPAN) {
        GM_SPAN_FOR(i)
        {
            y[i] = gm_f32_canonical(element_compute(op, a[i], b[i], outcomes));
        }
        return;
    }
    GM_INDEPENDENT
    for (size_t i = 0; i < count; i++)
        y[i] = gm_f32_canonical(element_compute(op, a[i], b[i], outcomes));
}

static void stage_compute(const struct stage *stage, const float *a, const float *b, float *y,
                          size_t count)
{
#define CASE(NAME)                                                                                 \
    case GM_OP_##NAME:                                                                             \
        elements_compute(GM_OP_##NAME, a, b, y, count, stage->outcomes);                           \
        break
    switch (stage->op) {
        CASE(ADD);
        CASE(SUB);
        CASE(MUL);
        CASE(DIV);
        CASE(REPEAT);
        CASE(COMPARE);
        CASE(COMBINE);
        CASE(RELU);
        CASE(RELU_GRAD);
        CASE(SILU);
        CASE(SILU_GRAD);
        CASE(GELU);
        CASE(GELU_GRAD);
        CASE(GELU_TANH);
    default:
        elements_compute(GM_OP_GELU_TANH_GRAD, a, b, y, count, 0);
    }
#undef CASE
}

static void rows_add(float *restrict chains, const float *restrict x, struct block at)
{
    for (size_t row = 0; row < at.rows; row++, x += at.cols) {
        for (size_t i = 0; i < at.cols; i++)
            chains[i] += x[i];
    }
}

/* Returns what a block's elements meet of v. An item's first block is its largest, so `copy` may
   still have what the others need. */
static const float *broadcast_get(const struct chain *chain, const struct broadcast *v,
                                  struct block at, bool is_first, float *copy)
{
    const bool stays = v->rows == 1 && (v->narrow || at.cols == chain->cols);
    for (size_t row = 0; row < at.rows && (is_first || !stays); row++) {
        const size_t from = gm_broadcast_row(at.row + row, v->count, v->inner, v->rows);
        if (!v->narrow && !stays && at.rows == 1)
            return v->v + from * chain->cols + at.col;
        for (size_t i = 0; v->narrow && i < at.cols; i++)
            copy[row * at.cols + i] = v->v[from];
        if (!v->narrow)
            memcpy(copy + row * at.cols, v->v + from * chain->cols, at.cols * sizeof *copy);
    }
    return copy;
}

static float *place_get(struct place place, size_t first, struct blocks *blocks)
{
    return place.memory != NULL ? place.memory + first : blocks->results[place.stage];
}

static void block_run(const struct chain *chain, struct block at, bool is_first,
                      struct blocks *blocks)
{
    const size_t first = at.row * chain->cols + at.col;
    for (size_t done = 0; done < at.rows * at.cols; done += GM_SPAN) {
        for (uint32_t i = 0; i < chain->stream_count; i++)
            gm_span_ahead(chain->streams[i] + first + done, chain->ahead);
    }
    for (uint32_t i = 0; i < chain->stage_count; i++) {
        const struct stage *stage = &chain->stages[i];
        const float *b = stage->v.v != NULL
                             ? broadcast_get(chain, &stage->v, at, is_first, blocks->operands[i])
                             : place_get(stage->b, first, blocks);
        const float *a = stage->op == GM_OP_REPEAT ? b : place_get(stage->a, first, blocks);
        if (stage->chains != NULL)
            rows_add(stage->chains + at.row / GM_DOT_SEGMENT * chain->cols + at.col, a, at);
        else
            stage_compute(stage, a, b, place_get(stage->y, first, blocks), at.rows * at.cols);
    }
}

/* An activation's block is one span, since its loop is unrolled for that. */
static void item_run(void *ctx, size_t item, size_t)
{
    const struct chain *chain = ctx;
    const size_t strips = gm_size_divide_up(chain->cols, chain->item_cols);
    const size_t top = item / strips * chain->item_rows, left = item % strips * chain->item_cols;
    const size_t bottom = gm_size_min(top + chain->item_rows, chain->rows);
    const size_t right = gm_size_min(left + chain->item_cols, chain->cols);
    const size_t size = chain->has_activation ? GM_SPAN : BLOCK;
    const size_t rows = strips == 1 ? gm_size_max(size / chain->cols, 1) : 1;
    struct blocks blocks;
    for (size_t row = top; row < bottom; row += rows) {
        for (size_t col = left; col < right; col += size) {
            const struct block at = {row, gm_size_min(bottom - row, rows), col,
                                     gm_size_min(right - col, size)};
            block_run(chain, at, row == top && col == left, &blocks);
        }
    }
}

/* ---- the chain ---- */

static size_t segment_count(const struct gm_tensor_desc *x)
{
    return gm_size_divide_up(gm_tensor_rows(x), GM_DOT_SEGMENT);
}

/* A fill has none, and its result stands in. */
static gm_value last_operand(const struct gm_node *node)
{
    return node->input_count > 0 ? node->inputs[node->input_count - 1] : node->output_first;
}

/* `memory` is where the plan has put the value. */
static struct place place_of(struct chain *chain, const struct gm_cpu_call *call, gm_value value,
                             void *memory)
{
    for (uint32_t i = 0; call->group != NULL && i < call->group_count; i++) {
        if (call->group[i].output_first == value && (call->group_unstored >> i & 1) != 0)
            return (struct place){NULL, i};
    }
    uint32_t known = 0;
    while (known < chain->stream_count && chain->streams[known] != memory)
        known++;
    chain->streams[known] = memory;
    chain->stream_count += known == chain->stream_count;
    return (struct place){memory, 0};
}

/* Gives a stage the smaller operand `v`, and the operation that then remains. */
static void broadcast_set(struct stage *stage, const struct gm_node *node,
                          const struct gm_tensor_desc *values, const float *v)
{
    static const enum gm_op HOW[] = {[GM_COMBINE_ADD] = GM_OP_ADD,
                                     [GM_COMBINE_MUL] = GM_OP_MUL,
                                     [GM_COMBINE_DIV] = GM_OP_DIV,
                                     [GM_COMBINE_KEEP] = GM_OP_COMBINE};
    const uint64_t *attrs = node->attrs;
    if (node->op == GM_OP_ADD_ROW) {
        stage->op = GM_OP_ADD;
        stage->v = (struct broadcast){.v = v, .rows = 1};
    } else if (node->op == GM_OP_SCALE || node->op == GM_OP_FILL) {
        stage->op = node->op == GM_OP_SCALE ? GM_OP_MUL : GM_OP_REPEAT;
        stage->factor = gm_attr_to_f32(attrs[0]);
        stage->v = (struct broadcast){.v = &stage->factor, .rows = 1, .narrow = true};
    } else {
        const bool narrow = attrs[GM_BROADCAST_NARROW] != 0;
        const size_t width = narrow ? 1 : gm_tensor_cols(&values[node->output_first]);
        stage->op = node->op == GM_OP_COMBINE ? HOW[attrs[GM_BROADCAST_HOW]] : node->op;
        stage->outcomes = node->op == GM_OP_COMPARE ? (uint32_t)attrs[GM_BROADCAST_HOW] : 0;
        stage->v = (struct broadcast){v, attrs[GM_BROADCAST_COUNT], attrs[GM_BROADCAST_INNER],
                                      gm_tensor_count(&values[last_operand(node)]) / width, narrow};
    }
}

/* `a` and `b` are the node's first and last operand in memory. */
static void stage_add(struct chain *chain, const struct gm_cpu_call *call,
                      const struct gm_node *node, void *a, void *b, void *y)
{
    struct stage *stage = &chain->stages[chain->stage_count++];
    const gm_value last = last_operand(node);
    const bool is_smaller =
        gm_fusion_broadcasts(node->op) &&
        gm_tensor_count(&call->values[last]) != gm_tensor_count(&call->values[node->output_first]);
    stage->op = node->op;
    if (node->op == GM_OP_SCALE || node->op == GM_OP_FILL || gm_fusion_broadcasts(node->op))
        broadcast_set(stage, node, call->values, is_smaller ? b : NULL);
    if (stage->v.v == NULL)
        stage->b = place_of(chain, call, last, b);
    if (stage->op != GM_OP_REPEAT)
        stage->a = place_of(chain, call, node->inputs[0], a);
    stage->y = node->op == GM_OP_SUM_ROWS ? (struct place){y, 0}
                                          : place_of(chain, call, node->output_first, y);
    chain->has_activation |= is_activation(node->op);
    chain->has_rows |= stage->v.v != NULL && !(stage->v.narrow && stage->v.rows == 1);
    chain->has_sums |= node->op == GM_OP_SUM_ROWS;
}

/* A sum's item is a segment of the dot rule, so further items must divide the columns. */
static void items_choose(struct chain *chain, const struct gm_tensor_desc *shape, size_t threads)
{
    const bool is_flat = !chain->has_rows && !chain->has_sums;
    chain->rows = is_flat ? 1 : gm_tensor_rows(shape);
    chain->cols = is_flat ? gm_tensor_count(shape) : gm_tensor_cols(shape);
    chain->item_cols = gm_size_min(chain->cols, ITEM_ELEMENTS);
    chain->item_rows = chain->has_sums ? GM_DOT_SEGMENT : ITEM_ELEMENTS / chain->item_cols;
    if (chain->has_sums && threads > 1) {
        const size_t strips = gm_size_divide_up(ITEMS_PER_THREAD * threads, segment_count(shape));
        chain->item_cols = gm_size_round_up(gm_size_divide_up(chain->item_cols, strips), GM_SPAN);
    }
    chain->ahead = chain->item_cols < gm_size_min(chain->cols, ITEM_ELEMENTS)
                       ? gm_size_divide_up(AHEAD_ELEMENTS, chain->item_cols) * chain->cols
                       : AHEAD_ELEMENTS;
}

static void chains_begin(struct chain *chain, float *scratch, size_t floats)
{
    for (uint32_t i = 0; i < chain->stage_count; i++) {
        if (chain->stages[i].op != GM_OP_SUM_ROWS)
            continue;
        chain->stages[i].chains = memset(scratch, 0, floats * sizeof *scratch);
        scratch += floats;
    }
}

/* The sums are stored last, since they may lie where an operand of the chain did. */
static void totals_store(const struct chain *chain, size_t segments)
{
    for (const struct stage *s = chain->stages; s < chain->stages + chain->stage_count; s++) {
        if (s->chains == NULL)
            continue;
        memset(s->y.memory, 0, chain->cols * sizeof(float));
        rows_add(s->y.memory, s->chains, (struct block){.rows = segments, .cols = chain->cols});
        for (size_t i = 0; i < chain->cols; i++)
            s->y.memory[i] = gm_f32_canonical(s->y.memory[i]);
    }
}

void GM_LEVEL(gm_cpu_chain_run)(const struct gm_cpu_call *call)
{
    const struct gm_tensor_desc *shape = gm_fusion_shape(call->node, call->values);
    struct chain chain = {0};
    if (gm_tensor_count(shape) == 0) {
        gm_cpu_launch_all(call);
        return;
    }
    if (call->group == NULL)
        stage_add(&chain, call, call->node, call->in[0], call->in[call->node->input_count - 1],
                  call->out[0]);
    for (const struct gm_node *node = call->group;
         node != NULL && chain.stage_count < call->group_count; node++)
        stage_add(&chain, call, node,
                  call->pointers[node->input_count > 0 ? node->inputs[0] : node->output_first],
                  call->pointers[last_operand(node)], call->pointers[node->output_first]);
    items_choose(&chain, shape, gm_pool_thread_count(call->pool));
    chains_begin(&chain, (float *)(void *)call->scratch, segment_count(shape) * chain.cols);
    gm_pool_run(call->pool,
                gm_size_divide_up(chain.rows, chain.item_rows) *
                    gm_size_divide_up(chain.cols, chain.item_cols),
                item_run, &chain);
    totals_store(&chain, segment_count(shape));
}

/* Each sum asks for the room of all that one chain may have. */
size_t GM_LEVEL(gm_cpu_chain_scratch)(const struct gm_cpu_call *call)
{
    const struct gm_tensor_desc *x = call->inputs[0];
    const size_t sums = gm_tensor_rows(x) < GM_FUSION_SUM_ROWS_MIN ? 1 : GM_FUSION_SUMS_MAX;
    return sums * gm_size_max(segment_count(x), 1) * gm_tensor_cols(x) * sizeof(float);
}
