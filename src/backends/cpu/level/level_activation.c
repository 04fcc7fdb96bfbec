/* Activations and their gradients, fused with the elementwise additions and multiplications around
   them. A short span of elements goes through all the operations while it is in the L1 cache, and
   the next spans are prefetched while the CPU computes the activation. */
#include "backend/fusion.h"
#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_span.h"
#include "base/size.h"
#include "kernels/num/gelu.h"
#include "kernels/num/silu.h"

enum { ITEM_ELEMENTS = 1 << 14, AHEAD_ELEMENTS = 1 << 9 };

struct stage {
    enum gm_op op;
    const float *a, *b; /* b equals a for a unary operation */
    float *y;
};

struct chain {
    size_t count;
    uint32_t stage_count, place_count;
    struct stage stages[GM_FUSION_NODES_MAX];
    /* the distinct arrays that are read or written, for prefetching */
    const float *places[3 * GM_FUSION_NODES_MAX];
};

static GM_INLINE float element_compute(const enum gm_op op, float a, float b)
{
    switch (op) {
    case GM_OP_ADD:
        return a + b;
    case GM_OP_MUL:
        return a * b;
    case GM_OP_SILU:
        return gm_f32_silu(a);
    case GM_OP_SILU_GRAD:
        return b * gm_f32_silu_grad(a);
    case GM_OP_GELU_TANH:
        return gm_f32_gelu_tanh(a);
    default:
        return b * gm_f32_gelu_tanh_grad(a);
    }
}

static GM_INLINE void span_op_apply(const enum gm_op op, const struct stage *stage, size_t at,
                                    size_t count)
{
    const float *a = stage->a + at, *b = stage->b + at;
    float *y = stage->y + at;
    if (count == GM_SPAN) {
        GM_SPAN_FOR(i)
        {
            y[i] = gm_f32_canonical(element_compute(op, a[i], b[i]));
        }
        return;
    }
    GM_INDEPENDENT
    for (size_t i = 0; i < count; i++)
        y[i] = gm_f32_canonical(element_compute(op, a[i], b[i]));
}

static void stage_run(const struct stage *stage, size_t at, size_t count)
{
    if (stage->op == GM_OP_ADD)
        span_op_apply(GM_OP_ADD, stage, at, count);
    else if (stage->op == GM_OP_MUL)
        span_op_apply(GM_OP_MUL, stage, at, count);
    else if (stage->op == GM_OP_SILU)
        span_op_apply(GM_OP_SILU, stage, at, count);
    else if (stage->op == GM_OP_SILU_GRAD)
        span_op_apply(GM_OP_SILU_GRAD, stage, at, count);
    else if (stage->op == GM_OP_GELU_TANH)
        span_op_apply(GM_OP_GELU_TANH, stage, at, count);
    else
        span_op_apply(GM_OP_GELU_TANH_GRAD, stage, at, count);
}

static void chain_item_run(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct chain *chain = ctx;
    const size_t end = gm_size_min(chain->count, (item + 1) * ITEM_ELEMENTS);
    for (size_t at = item * ITEM_ELEMENTS; at < end; at += GM_SPAN) {
        for (uint32_t i = 0; i < chain->place_count; i++)
            gm_span_ahead(chain->places[i] + at, AHEAD_ELEMENTS);
        for (uint32_t i = 0; i < chain->stage_count; i++)
            stage_run(&chain->stages[i], at, gm_size_min(end - at, GM_SPAN));
    }
}

static void prefetch_array_add(struct chain *chain, const float *place)
{
    for (uint32_t i = 0; i < chain->place_count; i++)
        if (chain->places[i] == place)
            return;
    chain->places[chain->place_count++] = place;
}

static void stage_add(struct chain *chain, struct stage stage)
{
    chain->stages[chain->stage_count++] = stage;
    prefetch_array_add(chain, stage.a);
    prefetch_array_add(chain, stage.b);
    prefetch_array_add(chain, stage.y);
}

void GM_LEVEL(gm_cpu_activation_run)(const struct gm_cpu_call *call)
{
    struct chain chain = {.count = (size_t)gm_tensor_count(call->outputs)};
    if (call->group == NULL)
        stage_add(&chain, (struct stage){call->node->op, call->in[0],
                                         call->in[call->node->input_count - 1], call->out[0]});
    for (uint32_t i = 0; call->group != NULL && i < call->group_count; i++) {
        const struct gm_node *node = &call->group[i];
        stage_add(&chain, (struct stage){node->op, call->pointers[node->inputs[0]],
                                         call->pointers[node->inputs[node->input_count - 1]],
                                         call->pointers[node->output_first]});
    }
    gm_pool_run(call->pool, gm_size_divide_up(chain.count, ITEM_ELEMENTS), chain_item_run, &chain);
}
