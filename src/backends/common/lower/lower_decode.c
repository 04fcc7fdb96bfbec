/* Lowers the operations of token generation to kernel launches: the KV cache, attention over it,
   and sampling. */
#include "backends/common/lower/lower_gpu.h"

#include "kernels/decode.cl"

void gm_lower_cache_write(struct gm_lowering *l)
{
    const uint64_t cols = gm_tensor_cols(l->inputs[0]);
    gm_lower_launch(l, GM_KERNEL_cache_write, 2 * cols, gm_tensor_rows(l->inputs[0]));
    for (uint32_t i = 0; i < 3; i++)
        gm_lower_in(l, i);
    gm_lower_out(l, 0);
    gm_lower_u64(l, cols);
    gm_lower_u32(l, gm_tensor_cols(l->outputs) == cols);
}

enum { Q, CACHE, SPANS };

static void cache_args_append(struct gm_lowering *l, uint64_t head_dim)
{
    gm_lower_in(l, CACHE);
    gm_lower_in(l, SPANS);
    gm_lower_attr_u64(l, GM_CACHED_KEYS);
    gm_lower_attr_u32(l, GM_CACHED_HEADS);
    gm_lower_attr_u32(l, GM_CACHED_KV_HEADS);
    gm_lower_u32(l, (uint32_t)head_dim);
    gm_lower_attr_u32(l, GM_CACHED_WINDOW);
}

/* The three kernels of attention over the KV cache. One thread or thread block handles `tile` keys
   (or output dimensions) of `heads` heads. */
struct cached_kernels {
    enum gm_kernel scores, weights, values;
    uint64_t tile, heads;
};

static void cached_attention_lower(struct gm_lowering *l, struct cached_kernels with)
{
    const uint64_t heads = l->node->attrs[GM_CACHED_HEADS], keys = l->node->attrs[GM_CACHED_KEYS];
    const uint64_t queries = gm_tensor_rows(l->inputs[Q]) * heads;
    const uint64_t head_dim = gm_tensor_cols(l->inputs[Q]) / heads;
    const uint64_t scores = gm_lower_scratch_new(l, queries * keys);
    const uint64_t sums = gm_lower_scratch_new(l, queries);
    const uint64_t sharing = heads / l->node->attrs[GM_CACHED_KV_HEADS];
    const uint64_t rows = queries / sharing * ((sharing + with.heads - 1) / with.heads);
    gm_lower_launch(l, with.scores, (keys + with.tile - 1) / with.tile, rows);
    gm_lower_in(l, Q);
    gm_lower_scratch(l, scores);
    cache_args_append(l, head_dim);
    gm_lower_attr_f32(l, GM_CACHED_SCALE);

    gm_lower_launch(l, with.weights, queries, 1);
    gm_lower_in(l, SPANS);
    gm_lower_scratch(l, scores);
    gm_lower_scratch(l, sums);
    gm_lower_u64(l, keys);
    gm_lower_attr_u32(l, GM_CACHED_HEADS);
    gm_lower_attr_u32(l, GM_CACHED_WINDOW);

    gm_lower_launch(l, with.values, (head_dim + with.tile - 1) / with.tile, rows);
    gm_lower_scratch(l, scores);
    gm_lower_scratch(l, sums);
    gm_lower_out(l, 0);
    cache_args_append(l, head_dim);
}

void gm_lower_attention_cached(struct gm_lowering *l)
{
    cached_attention_lower(l, (struct cached_kernels){GM_KERNEL_cached_scores,
                                                      GM_KERNEL_cached_weights,
                                                      GM_KERNEL_cached_values, 1, 1});
}

/* The tensor core kernels load the KV cache 16 bytes at a time, so head_dim must be a multiple of
   8. */
bool gm_lower_gpu_attention_cached(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const uint64_t head_dim = gm_tensor_cols(l->inputs[Q]) / l->node->attrs[GM_CACHED_HEADS];
    const bool tensor = l->node->tc != 0;
    (void)tuning;
    if (head_dim > GM_DOT_SEGMENT || (tensor && head_dim % 8 != 0) ||
        l->node->attrs[GM_CACHED_KEYS] > (uint64_t)GM_SUM_BLOCK * GM_SUM_BLOCK)
        return false;
    cached_attention_lower(l, (struct cached_kernels){tensor ? GM_KERNEL_tensor_cached_scores
                                                             : GM_KERNEL_cached_tile_scores,
                                                      GM_KERNEL_cached_weights_lanes,
                                                      tensor ? GM_KERNEL_tensor_cached_values
                                                             : GM_KERNEL_cached_tile_values,
                                                      GM_CACHED_TILE, GM_CACHED_GROUP_HEADS});
    return true;
}

void gm_lower_sample(struct gm_lowering *l)
{
    const uint64_t rows = gm_tensor_rows(l->inputs[0]), vocab = gm_tensor_cols(l->inputs[0]);
    const uint64_t chunks = (vocab + GM_SAMPLE_CHUNK - 1) / GM_SAMPLE_CHUNK;
    const uint64_t scores = gm_lower_scratch_new(l, rows * chunks);
    const uint64_t tokens = gm_lower_scratch_new(l, rows * chunks);
    gm_lower_launch(l, GM_KERNEL_sample_chunks, chunks, rows);
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_scratch(l, scores);
    gm_lower_scratch(l, tokens);
    gm_lower_u32(l, (uint32_t)vocab);
    gm_lower_attr_u64(l, 0);
    gm_lower_attr_f32(l, 1);

    gm_lower_launch(l, GM_KERNEL_sample_rows, rows, 1);
    gm_lower_in(l, 1);
    gm_lower_scratch(l, scores);
    gm_lower_scratch(l, tokens);
    gm_lower_out(l, 1);
    gm_lower_u64(l, chunks);

    gm_lower_launch(l, GM_KERNEL_sample_tokens, rows, 1);
    gm_lower_out(l, 1);
    gm_lower_out(l, 0);
}

void gm_lower_answer_rows(struct gm_lowering *l)
{
    const uint64_t seq = gm_tensor_cols(l->outputs);
    gm_lower_launch(l, GM_KERNEL_answer_rows, seq, gm_tensor_rows(l->outputs));
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    for (uint32_t j = 0; j < 3; j++)
        gm_lower_out(l, j);
    gm_lower_u64(l, seq);
    gm_lower_attr_u32(l, 0);
    gm_lower_attr_u32(l, 1);
}
