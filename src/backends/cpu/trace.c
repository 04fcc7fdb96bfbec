#include "backends/cpu/trace.h"

#include <assert.h>
#include <stdatomic.h>

#include "foundations/trust/merkle/blob_tree.h"
#include "foundations/trust/merkle/opening.h"
#include "foundations/trust/merkle/root.h"

enum {
    PART_TILES_MIN = 64, /* about ten microseconds: less is not worth waking a thread */
    PART_TILES_MAX = 1024,
    PARTS_PER_THREAD = 4, /* so that a thread that comes late leaves its share to the others */
    PART_CHUNKS = 4096,   /* a power of two, too: of chunks whose values are there */
};

/* Tiles per part: a power of two, so that every part is a subtree. */
static uint64_t part_tiles(const struct gm_tile_layout *layout, size_t thread_count)
{
    uint64_t tiles = PART_TILES_MAX;
    while (tiles > PART_TILES_MIN && layout->tile_count / tiles < thread_count * PARTS_PER_THREAD)
        tiles /= 2;
    return tiles;
}

static uint64_t part_count(const struct gm_tile_layout *layout, size_t thread_count)
{
    uint64_t tiles = part_tiles(layout, thread_count);
    return (layout->tile_count + tiles - 1) / tiles;
}

static uint64_t part_count_max(const struct gm_cpu_device *device, const struct gm_plan *plan)
{
    uint64_t most = 0;
    for (uint32_t r = 0; r < plan->record_count; r++) {
        struct gm_tile_layout layout =
            gm_tensor_layout_of(&plan->program->values[plan->records[r].value]);
        uint64_t count = part_count(&layout, gm_pool_thread_count(device->pool));
        most = count > most ? count : most;
    }
    return most;
}

/* Of the largest value that threads may hash while they compute it. */
static uint64_t chunk_count_max(const struct gm_cpu_device *device, const struct gm_plan *plan)
{
    uint64_t most = 0;
    for (uint32_t r = 0; r < plan->record_count && gm_pool_thread_count(device->pool) > 1; r++) {
        const struct gm_plan_record *record = &plan->records[r];
        struct gm_tile_layout layout = gm_tensor_layout_of(&plan->program->values[record->value]);
        if (plan->program->nodes[record->node].op == GM_OP_MATMUL && layout.tile_count > most)
            most = layout.tile_count;
    }
    return most;
}

static uint64_t sum_chunk_count(const struct gm_cpu_device *device, const struct gm_plan *plan)
{
    const struct gm_cpu_sum sum = gm_cpu_sum_find(plan, device->ops);
    if (!sum.exists || plan->record_count == 0 || gm_pool_thread_count(device->pool) == 1)
        return 0;
    return gm_tensor_layout_of(&plan->program->values[sum.total]).tile_count;
}

uint64_t gm_cpu_trace_bytes(const struct gm_cpu_device *device, const struct gm_plan *plan)
{
    return plan->record_count * (sizeof(struct gm_tile_layout) + sizeof(struct gm_hash)) +
           (part_count_max(device, plan) + chunk_count_max(device, plan) +
            sum_chunk_count(device, plan)) *
               sizeof(struct gm_hash);
}

enum gm_status gm_cpu_trace_init(struct gm_cpu_trace *trace, struct gm_cpu_device *device,
                                 const struct gm_plan *plan, const struct gm_cpu_sum *sum,
                                 struct gm_error *err)
{
    trace->plan = plan;
    trace->sum = sum;
    GM_TRY(
        gm_cpu_memory_new(device, gm_cpu_trace_bytes(device, plan), "trace", &trace->memory, err));
    trace->layouts = trace->memory.data;
    trace->roots = (struct gm_hash *)(trace->layouts + plan->record_count);
    trace->values = trace->roots + plan->record_count;
    if (gm_pool_thread_count(device->pool) > 1) {
        trace->chunks = trace->values + part_count_max(device, plan);
        trace->sum_chunks = trace->chunks + chunk_count_max(device, plan);
    }
    for (uint32_t r = 0; r < plan->record_count; r++)
        trace->layouts[r] = gm_tensor_layout_of(&plan->program->values[plan->records[r].value]);
    return GM_OK;
}

void gm_cpu_trace_fini(struct gm_cpu_trace *trace, struct gm_cpu_device *device)
{
    gm_cpu_memory_free(device, &trace->memory);
}

/* ---- a value that is there ---- */

struct hash_job {
    const struct gm_tile_layout *layout;
    const void *tensor;
    uint64_t part_tiles;
    struct gm_hash *values;
};

static void hash_part(void *ctx, size_t item_index, size_t thread_index)
{
    const struct hash_job *job = ctx;
    (void)thread_index;
    job->values[item_index] =
        gm_tensor_part_value(job->layout, job->tensor, job->part_tiles, item_index);
}

static struct gm_hash root_of(const struct gm_cpu_trace *trace, struct gm_pool *pool,
                              const struct gm_tile_layout *layout, const void *tensor)
{
    const size_t thread_count = gm_pool_thread_count(pool);
    if (layout->tile_count <= PART_TILES_MIN)
        return gm_tensor_root(layout, tensor);
    uint64_t count = part_count(layout, thread_count);
    struct hash_job job = {layout, tensor, part_tiles(layout, thread_count), trace->values};
    gm_pool_run(pool, count, hash_part, &job);
    return gm_blob_root(trace->values, count);
}

/* ---- a value that is being computed ---- */

bool gm_cpu_trace_expects(struct gm_cpu_trace *trace, uint32_t node, const void *tensor)
{
    const struct gm_plan *plan = trace->plan;
    const struct gm_cpu_sum *sum = trace->sum;
    const bool sums = sum->exists && node == sum->part + 1 && trace->sum_begun;
    if (trace->chunks == NULL || trace->next == plan->record_count ||
        plan->records[trace->next].node != node || !trace->layouts[trace->next].tiled ||
        (plan->program->nodes[node].op != GM_OP_MATMUL && !sums))
        return false;
    trace->computed = tensor;
    trace->computed_chunks =
        sums || (sum->exists && node == sum->product) ? trace->sum_chunks : trace->chunks;
    atomic_store(&trace->told_tiles, sums ? trace->layouts[trace->next].tile_count : 0);
    return true;
}

static uint64_t tiles_over(size_t count)
{
    return (count + GM_TILE_SIDE - 1) / GM_TILE_SIDE;
}

void gm_cpu_trace_finished(void *ctx, size_t row_first, size_t row_count, size_t column_first,
                           size_t column_count)
{
    struct gm_cpu_trace *trace = ctx;
    const struct gm_tile_block block = {row_first / GM_TILE_SIDE, tiles_over(row_count),
                                        column_first / GM_TILE_SIDE, tiles_over(column_count)};
    gm_chunk_block_values(&trace->layouts[trace->next], trace->computed, &block,
                          trace->computed_chunks->bytes);
    (void)atomic_fetch_add(&trace->told_tiles, block.row_count * block.column_count);
}

struct fold_job {
    const struct gm_hash *chunks;
    uint64_t count;
    struct gm_hash *values;
};

static void fold_part(void *ctx, size_t item_index, size_t thread_index)
{
    const struct fold_job *job = ctx;
    uint64_t first = (uint64_t)item_index * PART_CHUNKS;
    uint64_t left = job->count - first;
    (void)thread_index;
    job->values[item_index] =
        gm_blob_part_value(job->chunks + first, left < PART_CHUNKS ? left : PART_CHUNKS);
}

static struct gm_hash root_of_chunks(const struct gm_cpu_trace *trace, struct gm_pool *pool,
                                     uint64_t count)
{
    uint64_t part_count = (count + PART_CHUNKS - 1) / PART_CHUNKS;
    struct fold_job job = {trace->computed_chunks, count, trace->values};
    if (part_count == 1)
        return gm_blob_root(trace->computed_chunks, count);
    gm_pool_run(pool, part_count, fold_part, &job);
    return gm_blob_root(trace->values, part_count);
}

/* ---- a run ---- */

void gm_cpu_trace_begin(struct gm_cpu_trace *trace)
{
    trace->next = 0;
    trace->computed = NULL;
    trace->sum_begun = false;
}

static struct gm_hash record_root(struct gm_cpu_trace *trace, struct gm_pool *pool, uint32_t record,
                                  const void *tensor)
{
    const struct gm_tile_layout *layout = &trace->layouts[record];
    if (trace->computed == NULL || atomic_load(&trace->told_tiles) < layout->tile_count ||
        layout->tile_count == 1)
        return root_of(trace, pool, layout, tensor);
    if (trace->computed_chunks == trace->sum_chunks)
        trace->sum_begun = true;
    return root_of_chunks(trace, pool, layout->tile_count);
}

void gm_cpu_trace_node(struct gm_cpu_trace *trace, struct gm_pool *pool, uint32_t node,
                       void *const *pointers)
{
    const struct gm_plan *plan = trace->plan;
    while (trace->next < plan->record_count && plan->records[trace->next].node == node) {
        uint32_t r = trace->next++;
        trace->roots[r] = record_root(trace, pool, r, pointers[plan->records[r].value]);
        trace->computed = NULL;
    }
}
