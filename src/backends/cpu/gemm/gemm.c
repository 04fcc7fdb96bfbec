/* Blocking and threads, the same for every level. The right operand is packed into panels as wide
   as a tile, k is cut into segments of the dot rule, and threads take items from a shared counter.
   What gemm_thin.c and gemm_own.c do not take is cut into blocks of columns; for each block and
   segment all threads pack the panels together, then items are tiles' worth of rows, each packing
   its own rows of the left operand where that pays. Totals wait in c between segments: a
   single-precision number stored and loaded is the same number. */
#include <assert.h>
#include <stdint.h>

#include "backends/cpu/gemm/gemm_job.h"
#include "foundations/base/size.h"

enum {
    /* Below this many multiplications per thread, and in all, waking others costs more than it
       saves. */
    SERIAL_WORK_EACH = 1 << 16,
    SERIAL_WORK_MAX = 1 << 19,
    /* A row-major right operand is read where it lies if a segment of it spans at most so many
       floats, a core's first cache: where its rows are farther apart they crowd in few of that
       cache's sets. Or if there are so few rows that packing is most of the work. */
    DIRECT_B_SPAN_MAX = 1 << 13,
    DIRECT_B_ROWS_MAX = 28,
    /* Floats between rows that all meet in one set of the first cache. */
    CROWDED_STRIDE = 1024,
};

static void run_item(void *ctx, size_t index, size_t thread_index)
{
    const struct gm_gemm_job *job = ctx;
    size_t row_first = index % job->row_item_count * job->rows_per_item;
    size_t row_count = gm_size_min(job->row_count - row_first, job->rows_per_item);
    size_t panel_first = index / job->row_item_count * job->panels_per_item;
    size_t panel_last = gm_size_min(gm_size_divide_up(job->column_count, job->tile_width),
                                    panel_first + job->panels_per_item);
    float *a_packed = job->a_area;
    if (job->left == GM_GEMM_LEFT_SHARED) {
        a_packed += row_first / job->level->rows * job->level->a_panel_width * job->k_count;
    } else if (job->left == GM_GEMM_LEFT_ITEM) {
        a_packed += thread_index * job->a_item_floats;
        gm_gemm_pack_rows(job, a_packed, row_first, row_count);
    }
    gm_gemm_run_rows(job, a_packed, row_first, row_count, panel_first, panel_last);
}

/* A micro-kernel reads its operands in place as fast as packed, as long as the left one's rows, and
   few enough of the right one's pages, follow each other in memory. */
static void choose_paths(struct gm_gemm_job *job, bool may_share)
{
    const struct gm_gemm *gemm = job->gemm;
    const struct gm_gemm_operand *a = &gemm->a;
    const struct gm_gemm_operand *b = &gemm->b;
    size_t b_span = gm_size_min(gemm->k, GM_GEMM_SEGMENT) * b->row_stride;
    job->left = GM_GEMM_LEFT_ITEM;
    if (gm_gemm_is_row_major(a)) {
        job->left = GM_GEMM_LEFT_DIRECT;
        if (a->row_stride % CROWDED_STRIDE == 0)
            job->tile_rows = job->level->rows_crowded;
    } else if (a->gather == NULL && a->row_stride == 1 && may_share) {
        job->left = GM_GEMM_LEFT_SHARED;
    }
    job->b_direct =
        gm_gemm_is_row_major(b) && (gemm->m <= DIRECT_B_ROWS_MAX || b_span <= DIRECT_B_SPAN_MAX);
}

/* One thread takes whole blocks. Several need enough items to end together: first smaller blocks
   of rows, which cost next to nothing, then groups of panels. */
static void choose_items(struct gm_gemm_job *job, size_t thread_count)
{
    const struct gm_gemm_level *level = job->level;
    const size_t m = job->row_count;
    size_t panels = gm_size_divide_up(job->column_count, job->tile_width);
    size_t wanted = thread_count * 2 * GM_GEMM_ITEMS_PER_THREAD;
    job->rows_per_item = level->row_block;
    job->panels_per_item = panels;
    if (thread_count > 1) {
        size_t least = 2 * level->rows;
        while (job->rows_per_item > least && gm_size_divide_up(m, job->rows_per_item) < wanted)
            job->rows_per_item -= level->rows;
        size_t row_items = gm_size_divide_up(m, job->rows_per_item);
        size_t groups =
            gm_size_min(gm_size_divide_up(wanted, row_items), gm_size_divide_up(panels, 4));
        job->panels_per_item = gm_size_divide_up(panels, groups);
    }
    job->row_item_count = gm_size_divide_up(m, job->rows_per_item);
}

/* One segment, one block of columns: pack the right operand, then group by group of rows. A group
   that is all rows stays packed from block to block. */
static void run_block(struct gm_gemm_job *job, struct gm_pool *pool)
{
    const size_t m = job->gemm->m;
    const size_t threads = gm_pool_thread_count(pool);
    const size_t group = job->left == GM_GEMM_LEFT_SHARED
                             ? gm_gemm_group_rows(job->level, threads, m, job->gemm->k)
                             : m;
    gm_gemm_pack_right(job, pool);
    for (job->row_first = 0; job->row_first < m; job->row_first += group) {
        job->row_count = gm_size_min(m - job->row_first, group);
        choose_items(job, gm_pool_thread_count(pool));
        if (job->left == GM_GEMM_LEFT_SHARED && (m > group || job->column_first == 0))
            gm_gemm_pack_group(job, pool);
        size_t panels = gm_size_divide_up(job->column_count, job->tile_width);
        gm_pool_run(pool, job->row_item_count * gm_size_divide_up(panels, job->panels_per_item),
                    run_item, job);
    }
}

/* Without may_share, a_area has room for one item's rows only. */
static void run_blocks(const struct gm_gemm_level *level, struct gm_pool *pool, float *a_area,
                       float *b_area, bool may_share, const struct gm_gemm *gemm)
{
    struct gm_gemm_job job = {
        .level = level,
        .gemm = gemm,
        .a_area = a_area,
        .a_item_floats = gm_gemm_a_item_floats(level, gemm->m, gemm->k),
        .b_area = b_area,
        .tile_width = gm_gemm_tile_width(level),
        .tile_rows = level->rows,
    };
    choose_paths(&job, may_share);
    if (gm_gemm_run_thin(&job, pool) || gm_gemm_run_own(&job, pool))
        return;
    do { /* an empty sum is one empty segment */
        job.k_count = gm_size_min(gemm->k - job.k_first, GM_GEMM_SEGMENT);
        for (size_t column = 0; column < gemm->n; column += level->column_block) {
            job.column_first = column;
            job.column_count = gm_size_min(gemm->n - column, level->column_block);
            run_block(&job, pool);
        }
        job.k_first += job.k_count;
    } while (job.k_first < gemm->k);
}

static bool is_small(const struct gm_gemm *gemm, size_t thread_count)
{
    size_t most = gm_size_min(thread_count * SERIAL_WORK_EACH, SERIAL_WORK_MAX);
    return (double)gemm->m * (double)gemm->n * (double)gemm->k <= (double)most;
}

static float *aligned(void *workspace)
{
    return (float *)(((uintptr_t)workspace + GM_GEMM_ALIGN_BYTES - 1) &
                     ~(uintptr_t)(GM_GEMM_ALIGN_BYTES - 1));
}

void gm_gemm_run(const struct gm_gemm_level *level, struct gm_pool *pool, void *workspace,
                 const struct gm_gemm *gemm)
{
    if (gemm->m == 0 || gemm->n == 0)
        return;
    level = gm_gemm_level_for(level, gemm->n);
    if (is_small(gemm, gm_pool_thread_count(pool)))
        pool = NULL;
    float *a_area = aligned(workspace);
    float *b_area =
        a_area + gm_gemm_a_area_floats(level, gm_pool_thread_count(pool), gemm->m, gemm->k);
    run_blocks(level, pool, a_area, b_area, true, gemm);
}

/* A batch of products that are each computed by one thread. */
struct batch_job {
    const struct gm_gemm_level *level;
    const struct gm_gemm_batch *batch;
    float *a_area, *b_area;
    size_t a_item_floats, b_area_floats;
};

static struct gm_gemm batch_member(const struct gm_gemm_batch *batch, size_t index)
{
    struct gm_gemm gemm = batch->first;
    if (gemm.a.gather == NULL)
        gemm.a.data += index * batch->a_stride;
    if (gemm.b.gather == NULL)
        gemm.b.data += index * batch->b_stride;
    gemm.c += index * batch->c_stride;
    return gemm;
}

static void run_member(void *ctx, size_t index, size_t thread_index)
{
    const struct batch_job *job = ctx;
    struct gm_gemm gemm = batch_member(job->batch, index);
    run_blocks(job->level, NULL, job->a_area + thread_index * job->a_item_floats,
               job->b_area + thread_index * job->b_area_floats, false, &gemm);
}

void gm_gemm_run_batch(const struct gm_gemm_level *level, struct gm_pool *pool, void *workspace,
                       const struct gm_gemm_batch *batch)
{
    const struct gm_gemm *first = &batch->first;
    assert(first->addend == NULL);
    if (first->m == 0 || first->n == 0)
        return;
    level = gm_gemm_level_for(level, first->n);
    size_t threads = gm_pool_thread_count(pool);
    size_t b_floats = gm_gemm_b_area_floats(level, first->n, first->k);
    bool whole = batch->count >= threads && b_floats * sizeof(float) <= GM_GEMM_BATCH_B_BYTES_MAX;
    if (!whole) {
        for (size_t i = 0; i < batch->count; i++) {
            struct gm_gemm gemm = batch_member(batch, i);
            gm_gemm_run(level, pool, workspace, &gemm);
        }
        return;
    }
    float *a_area = aligned(workspace);
    struct batch_job job = {
        .level = level,
        .batch = batch,
        .a_area = a_area,
        .b_area = a_area + gm_gemm_a_area_floats(level, threads, first->m, first->k),
        .a_item_floats = gm_gemm_a_item_floats(level, first->m, first->k),
        .b_area_floats = b_floats,
    };
    if (is_small(&(struct gm_gemm){.m = first->m * batch->count, .n = first->n, .k = first->k},
                 threads))
        pool = NULL;
    gm_pool_run(pool, batch->count, run_member, &job);
}
