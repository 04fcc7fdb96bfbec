/* Products whose items are cut one way only: by columns, or by rows where there are more of these
   or the terms are few.
   An item's thread packs its part of one operand for itself and takes it through all of the other:
   it is still in its cache, and threads meet once per product. So items finish whole blocks of the
   result, too, and can tell of them. */
#include "backends/cpu/gemm/gemm_job.h"
#include "backends/cpu/pool_halt.h"
#include "foundations/base/size.h"

enum {
    /* Blocks of rows that a thread packs for itself: side by side, they read whole lines. */
    TALL_BLOCKS = 4,
    TALL_TERMS_MIN = 16, /* fewer are not worth packing apart */
    /* With so few terms moving the result takes as long as computing it. The weight gradients of
       small batches are such: optimizers take them by rows. */
    FEW_TERMS_MAX = 128,
    /* Who is told of finished blocks hears of so many lines at once: enough for all of a hash's
       lanes, few enough for the second cache. */
    TOLD_ROWS = 4 * GM_GEMM_BLOCK_SIDE,
    TOLD_COLUMNS = 16 * GM_GEMM_BLOCK_SIDE,
};

/* Of `finished` lines out of `count` those that may be told: steps of whole blocks, or all. */
static size_t whole_steps(size_t finished, size_t count, size_t step)
{
    return finished == count ? count : finished / step * step;
}

static void tell(const struct gm_gemm_job *job, size_t row_first, size_t row_last,
                 size_t column_first, size_t column_last)
{
    const struct gm_gemm *gemm = job->gemm;
    if (row_first < row_last && column_first < column_last)
        gemm->finished(gemm->finished_ctx, row_first, row_last - row_first, column_first,
                       column_last - column_first);
}

/* The job's segment is the last one, and items of so many lines begin where blocks do. */
static bool may_tell(const struct gm_gemm_job *job, size_t lines)
{
    return job->gemm->finished != NULL && job->k_first + job->k_count == job->gemm->k &&
           lines % GM_GEMM_BLOCK_SIDE == 0;
}

/* One segment of every row against the item's panels. */
static void run_wide_segment(const struct gm_gemm_job *own)
{
    const struct gm_gemm_level *level = own->level;
    const bool tells = may_tell(own, own->panels_per_item * own->tile_width);
    size_t told = 0;
    for (size_t row = 0; row < own->row_count && !gm_pool_is_halted(own->pool);
         row += level->row_block) {
        size_t rows = gm_size_min(own->row_count - row, level->row_block);
        gm_gemm_run_rows(own, own->a_area + row / level->rows * level->a_panel_width * own->k_count,
                         row, rows, 0, gm_size_divide_up(own->column_count, own->tile_width));
        if (!tells)
            continue;
        size_t whole = whole_steps(row + rows, own->row_count, TOLD_ROWS);
        tell(own, told, whole, own->column_first, own->column_first + own->column_count);
        told = whole;
    }
}

/* Every row against some panels, over the job's segments. */
static void run_wide_item(void *ctx, size_t index, size_t thread_index)
{
    const struct gm_gemm_job *job = ctx;
    struct gm_gemm_job own = *job;
    own.column_first = index * job->panels_per_item * job->tile_width;
    own.column_count =
        gm_size_min(job->column_count - own.column_first, job->panels_per_item * job->tile_width);
    own.b_area += thread_index * gm_gemm_b_own_floats(job->level, job->gemm->n, job->gemm->k);
    const size_t k_end = job->k_first + job->k_count;
    do {
        own.k_count = gm_size_min(k_end - own.k_first, GM_GEMM_SEGMENT);
        gm_gemm_pack_columns(&own);
        run_wide_segment(&own);
        own.k_first += own.k_count;
    } while (own.k_first < k_end);
}

/* How long the thread with most items works when each takes `panels` panels: 16 for one of these,
   and 1 for the item itself. */
static size_t wide_time(size_t panel_count, size_t panels, size_t thread_count)
{
    size_t items = gm_size_divide_up(panel_count, panels);
    return gm_size_divide_up(items, thread_count) * (16 * panels + 1);
}

/* Few panels to an item let threads end together, but each item reads all rows once more: that is
   cheap while these stay in a cache. Where somebody is told of blocks, items begin with one. */
static size_t wide_panels(const struct gm_gemm_job *job, size_t panel_count, size_t thread_count)
{
    const bool few_rows = job->gemm->m <= job->level->row_group;
    const size_t items = thread_count * GM_GEMM_ITEMS_PER_THREAD * (few_rows ? 2 : 1);
    const size_t most = gm_size_min(gm_size_divide_up(panel_count, items), GM_GEMM_OWN_PANELS);
    size_t step = few_rows ? 1 : most;
    while (job->gemm->finished != NULL && step < GM_GEMM_OWN_PANELS &&
           step * job->tile_width % GM_GEMM_BLOCK_SIDE != 0)
        step++;
    size_t best = step;
    for (size_t panels = best + step; panels <= most; panels += step)
        if (wide_time(panel_count, panels, thread_count) <=
            wide_time(panel_count, best, thread_count))
            best = panels;
    return best;
}

/* An item goes through all rows, so the first of them can copy what lies row by row. */
static bool may_copy(const struct gm_gemm_job *job)
{
    const struct gm_gemm_level *level = job->level;
    return level->copying != NULL && !job->b_direct && gm_gemm_is_row_major(&job->gemm->b) &&
           job->tile_rows == level->rows && job->gemm->m >= level->rows;
}

/* A left operand in place is there for all segments at once, a packed one for one. */
static void run_wide(struct gm_gemm_job *job, struct gm_pool *pool)
{
    const struct gm_gemm *gemm = job->gemm;
    const bool packed = job->left == GM_GEMM_LEFT_SHARED;
    const size_t panels = gm_size_divide_up(gemm->n, job->tile_width);
    job->column_count = gemm->n;
    job->row_count = gemm->m;
    job->b_copied = may_copy(job);
    job->panels_per_item = wide_panels(job, panels, gm_pool_thread_count(pool));
    do {
        job->k_count = gm_size_min(gemm->k - job->k_first, packed ? GM_GEMM_SEGMENT : gemm->k);
        if (packed)
            gm_gemm_pack_group(job, pool);
        gm_pool_run(pool, gm_size_divide_up(panels, job->panels_per_item), run_wide_item, job);
        job->k_first += job->k_count;
    } while (job->k_first < gemm->k);
}

/* Several threads, columns for all of them, and a left operand that is there whole: in place, or in
   one group of packed rows that are not more than the columns. One thread would gain too, by
   hashing results while they are in its cache, but that takes memory which a worker with a tight
   limit lacks. */
static bool is_wide(const struct gm_gemm_job *job, size_t thread_count)
{
    const struct gm_gemm *gemm = job->gemm;
    bool whole = job->left == GM_GEMM_LEFT_DIRECT ||
                 (job->left == GM_GEMM_LEFT_SHARED && gemm->m <= gemm->n &&
                  gemm->m <= gm_gemm_group_rows(job->level, thread_count, gemm->m, gemm->k));
    /* Weights that are widened by a rule have strides; a convolution's patches do not. */
    bool stored = gemm->b.gather == NULL || gemm->b.col_stride != 0;
    return whole && thread_count > 1 && stored &&
           gemm->n / job->tile_width >= thread_count * GM_GEMM_ITEMS_PER_THREAD;
}

/* Some rows, which the item packs, against every panel. */
static void run_tall_item(void *ctx, size_t index, size_t thread_index)
{
    const struct gm_gemm_job *job = ctx;
    const size_t row_first = index * job->rows_per_item;
    const size_t row_count = gm_size_min(job->row_count - row_first, job->rows_per_item);
    const bool tells = may_tell(job, job->rows_per_item);
    float *a_packed = job->a_area + thread_index * job->a_item_floats;
    size_t told = 0;
    gm_gemm_pack_side_by_side(job, a_packed, row_first, row_count);
    for (size_t panel = 0; panel * job->tile_width < job->column_count; panel++) {
        gm_gemm_run_panel(job, a_packed, row_first, row_count, panel);
        if (!tells)
            continue;
        size_t finished = gm_size_min((panel + 1) * job->tile_width, job->column_count);
        size_t whole = whole_steps(finished, job->column_count, TOLD_COLUMNS);
        tell(job, row_first, row_first + row_count, told, whole);
        told = whole;
    }
}

static bool has_few_terms(const struct gm_gemm *gemm)
{
    return gemm->k <= FEW_TERMS_MAX;
}

/* Few terms: whole blocks, some for each thread. Else as many as there is room for, one tile less
   for what rounding adds per thread. */
static size_t tall_rows(const struct gm_gemm_job *job, size_t thread_count)
{
    const struct gm_gemm_level *level = job->level;
    if (has_few_terms(job->gemm)) {
        size_t most =
            gm_size_min(job->gemm->m / (thread_count * GM_GEMM_ITEMS_PER_THREAD), level->row_block);
        return gm_size_max(most / GM_GEMM_BLOCK_SIDE, 1) * GM_GEMM_BLOCK_SIDE;
    }
    size_t room =
        gm_gemm_group_rows(level, thread_count, job->gemm->m, job->gemm->k) / thread_count;
    size_t tiles = room / level->rows;
    size_t rows = tiles > 0 ? (tiles - 1) * level->rows : 0;
    return gm_size_max(gm_size_min(rows, TALL_BLOCKS * level->row_block), level->row_block);
}

/* The mirror image of run_wide, for more rows than columns. */
static void run_tall(struct gm_gemm_job *job, struct gm_pool *pool)
{
    const struct gm_gemm *gemm = job->gemm;
    job->column_count = gemm->n;
    job->row_count = gemm->m;
    job->rows_per_item = tall_rows(job, gm_pool_thread_count(pool));
    job->a_item_floats = gm_gemm_a_panels_floats(job->level, job->rows_per_item, gemm->k);
    do {
        job->k_count = gm_size_min(gemm->k - job->k_first, GM_GEMM_SEGMENT);
        gm_gemm_pack_right(job, pool);
        gm_pool_run(pool, gm_size_divide_up(gemm->m, job->rows_per_item), run_tall_item, job);
        job->k_first += job->k_count;
    } while (job->k_first < gemm->k);
}

/* Several threads, rows for all of them, and all columns in one block. */
static bool is_tall(const struct gm_gemm_job *job, size_t thread_count)
{
    const struct gm_gemm *gemm = job->gemm;
    bool suits = gemm->m > gemm->n || has_few_terms(gemm);
    return job->left == GM_GEMM_LEFT_SHARED && suits && thread_count > 1 &&
           gemm->n <= job->level->column_block && gemm->k >= TALL_TERMS_MIN &&
           gemm->m / tall_rows(job, thread_count) >= thread_count * GM_GEMM_ITEMS_PER_THREAD;
}

bool gm_gemm_run_own(struct gm_gemm_job *job, struct gm_pool *pool)
{
    const size_t thread_count = gm_pool_thread_count(pool);
    job->pool = pool;
    if (is_tall(job, thread_count))
        run_tall(job, pool);
    else if (is_wide(job, thread_count))
        run_wide(job, pool);
    else
        return false;
    return true;
}
