/* The sum of squares, as fast as memory can be read: every step asks for the norm of gradients that
   no cache holds. */
#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_stream.h"
#include "foundations/base/size.h"
#include "kernels/num/bits.h"
#include "kernels/num/sum.h"

enum { ITEM_BLOCKS = 16, STREAMS = 4 };

struct squares {
    const float *x;
    float *blocks; /* what each came to */
    size_t count, block_count;
};

/* gm_sum_block_product(x, x, GM_SUM_BLOCK) of STREAMS blocks, each `gap` blocks behind the last: a
   core reads faster from several places than from one. */
static void whole_blocks(const float *x, size_t gap, float *blocks)
{
    float lane[STREAMS][GM_SUM_LANES] = {{0}};
    for (size_t i = 0; i < GM_SUM_BLOCK; i += GM_SUM_LANES) {
        for (size_t s = 0; s < STREAMS; s++) {
            const float *at = x + s * gap * GM_SUM_BLOCK + i;
            gm_stream_ahead(at, GM_SUM_LANES);
            for (size_t l = 0; l < GM_SUM_LANES; l++)
                lane[s][l] = GM_FMA(at[l], at[l], lane[s][l]);
        }
    }
    for (size_t s = 0; s < STREAMS; s++)
        blocks[s * gap] = gm_sum_combine(lane[s]);
}

static void squares_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct squares *o = ctx;
    const size_t first = item * ITEM_BLOCKS;
    const size_t end = gm_size_min(o->block_count, first + ITEM_BLOCKS);
    const size_t gap = (gm_size_min(end, o->count / GM_SUM_BLOCK) - first) / STREAMS;
    for (size_t b = first; b < first + gap; b++)
        whole_blocks(o->x + b * GM_SUM_BLOCK, gap, o->blocks + b);
    for (size_t b = first + STREAMS * gap; b < end; b++) {
        const float *x = o->x + b * GM_SUM_BLOCK;
        o->blocks[b] = gm_sum_block_product(x, x, gm_sum_block_size(o->count, b * GM_SUM_BLOCK));
    }
}

static size_t block_count(const struct gm_cpu_call *call)
{
    return (size_t)((gm_tensor_count(call->inputs[0]) + GM_SUM_BLOCK - 1) / GM_SUM_BLOCK);
}

size_t GM_LEVEL(gm_cpu_sum_squares_scratch)(const struct gm_cpu_call *call)
{
    return block_count(call) * sizeof(float);
}

void GM_LEVEL(gm_cpu_sum_squares_run)(const struct gm_cpu_call *call)
{
    struct squares o = {.x = call->in[0],
                        .blocks = (float *)call->scratch,
                        .count = (size_t)gm_tensor_count(call->inputs[0]),
                        .block_count = block_count(call)};
    gm_pool_run(call->pool, (o.block_count + ITEM_BLOCKS - 1) / ITEM_BLOCKS, squares_item, &o);
    float *y = call->out[0];
    *y = gm_f32_canonical(gm_sum_f32(o.blocks, o.block_count));
}
