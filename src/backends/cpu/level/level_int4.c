/* The operations pack_int4 and unpack_int4 on whole quantization groups, in fixed-length loops that
   the compiler vectorizes. The 4-bit values are accessed as bytes, which on a little-endian CPU are
   in the same order as in their words. */
#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_stream.h"
#include "kernels/num/int4.h"

enum { BLOCK = GM_INT4_GROUP / 2, BLOCK_WORDS = BLOCK / 8, ITEM_GROUPS = 256 };

struct job {
    float *values;
    gm_u32 *words;
    gm_u64 count; /* the number of floats in `values` */
};

/* Quantizes one block to 4-bit values, and returns its scale. */
static gm_u32 block_pack(const float *restrict x, uint8_t *restrict bytes)
{
    const gm_u32 scale = gm_int4_block_scale(x, BLOCK);
    if (scale == 0) {
        memset(bytes, 0, BLOCK / 2);
        return 0;
    }
    for (size_t i = 0; i < BLOCK / 2; i++)
        bytes[i] =
            (uint8_t)(gm_int4_code(x[2 * i], scale) | gm_int4_code(x[2 * i + 1], scale) << 4);
    return scale;
}

static void block_unpack(const uint8_t *restrict bytes, float scale, float *restrict y)
{
    for (size_t i = 0; i < BLOCK / 2; i++) {
        y[2 * i] = gm_int4_value(bytes[i], scale);
        y[2 * i + 1] = gm_int4_value((gm_u32)bytes[i] >> 4, scale);
    }
}

/* Returns the index after the last whole quantization group of a work item. */
static gm_u64 item_end(const struct job *job, size_t item)
{
    const gm_u64 end = ((gm_u64)item + 1) * ITEM_GROUPS, groups = job->count / GM_INT4_GROUP;
    return end < groups ? end : groups;
}

static void pack_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct job *job = ctx;
    for (gm_u64 g = (gm_u64)item * ITEM_GROUPS, end = item_end(job, item); g < end; g++) {
        const float *x = job->values + g * GM_INT4_GROUP;
        gm_u32 *words = job->words + g * GM_INT4_GROUP_WORDS;
        gm_stream_ahead(x, GM_INT4_GROUP);
        words[0] = block_pack(x, (uint8_t *)(words + 1)) |
                   block_pack(x + BLOCK, (uint8_t *)(words + 1 + BLOCK_WORDS)) << 16;
    }
}

static void unpack_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct job *job = ctx;
    const bool streams = job->count >= GM_STREAM_MIN &&
                         (uintptr_t)job->values % (GM_STREAM_LINE * sizeof(float)) == 0;
    float near[GM_INT4_GROUP];
    for (gm_u64 g = (gm_u64)item * ITEM_GROUPS, end = item_end(job, item); g < end; g++) {
        const gm_u32 *words = job->words + g * GM_INT4_GROUP_WORDS;
        float *y = job->values + g * GM_INT4_GROUP;
        for (size_t b = 0; b < 2; b++)
            block_unpack((const uint8_t *)(words + 1 + b * BLOCK_WORDS),
                         gm_int4_scale_read(words[0], (gm_u32)b), (streams ? near : y) + b * BLOCK);
        for (size_t i = 0; streams && i < GM_INT4_GROUP; i += GM_STREAM_LINE)
            gm_stream_line(y + i, near + i);
    }
    if (streams)
        gm_stream_end();
}

static size_t item_count(const struct job *job)
{
    return (size_t)((job->count / GM_INT4_GROUP + ITEM_GROUPS - 1) / ITEM_GROUPS);
}

void GM_LEVEL(gm_cpu_pack_int4_run)(const struct gm_cpu_call *call)
{
    struct job job = {call->in[0], call->out[0], gm_tensor_count(call->inputs[0])};
    gm_pool_run(call->pool, item_count(&job), pack_item, &job);
    const gm_u64 end = gm_int4_words(job.count);
    for (gm_u64 i = job.count / GM_INT4_GROUP * GM_INT4_GROUP_WORDS; i < end; i++)
        job.words[i] = gm_int4_word_at(job.values, job.count, i);
}

void GM_LEVEL(gm_cpu_unpack_int4_run)(const struct gm_cpu_call *call)
{
    gm_u32 *packed = call->in[0];
    struct job job = {call->out[0], packed + call->node->attrs[0], gm_tensor_count(call->outputs)};
    gm_pool_run(call->pool, item_count(&job), unpack_item, &job);
    for (gm_u64 i = job.count - job.count % GM_INT4_GROUP; i < job.count; i++)
        job.values[i] = gm_int4_element_at(job.words, i);
}
