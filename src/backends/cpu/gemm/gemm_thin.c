/* Matmuls with one short dimension, such as a LoRA adapter's. They are limited by memory bandwidth,
   so the work is split to traverse their one large matrix in memory order. */
#include <math.h>
#include <stdatomic.h>
#include <stdint.h>

#include "backends/cpu/gemm/gemm_job.h"
#include "foundations/base/size.h"

enum {
    LINE = 16,      /* the floats in a cache line, and in the widest vector */
    TERMS_MAX = 64, /* the largest K that counts as short */
    THIN_MAX = 32,  /* the largest M or N that counts as short */
    LONG_MIN = 128, /* the smallest size that counts as long */
};

static const union {
    uint32_t bits;
    float number;
} NAN_CANONICAL = {0x7fc00000};

/* ---- short K: the result is the large matrix ---- */

/* A work item has enough rows to fill all SIMD lanes when the `finished` callback hashes them. */
enum { ITEM_ROWS = 4 * GM_GEMM_BLOCK_SIDE };

/* Computes one tile's height of result rows, across all the packed columns of B. */
static void row_strip_run(const struct gm_gemm_job *job, size_t row, size_t rows)
{
    const struct gm_gemm *gemm = job->gemm;
    const struct gm_gemm_level *level = job->level;
    const size_t at = row * gemm->c_row_stride + job->column_first;
    struct gm_gemm_tile tile = {.a = gemm->a.data + row * gemm->a.row_stride,
                                .a_row_stride = gemm->a.row_stride,
                                .a_k_stride = 1,
                                .b_k_stride = job->tile_width,
                                .c_row_stride = gemm->c_row_stride,
                                .not_finite = gemm->not_finite,
                                .k_count = gemm->k,
                                .first = true,
                                .last = true,
                                .a_masked = gemm->a.masked,
                                .b_masked = gemm->b.masked};
    for (size_t column = 0; column < job->column_count; column += job->tile_width) {
        const size_t left = job->column_count - column;
        const size_t vectors = left < job->tile_width ? left / level->vector_width : level->vectors;
        tile.b = job->b_area + column * gemm->k;
        tile.c = gemm->c + at + column;
        tile.addend = gemm->addend != NULL ? gemm->addend + at + column : NULL;
        level->kernels[vectors - 1][rows - 1](&tile);
    }
}

static void run_rows_item(void *ctx, size_t index, size_t thread_index)
{
    const struct gm_gemm_job *job = ctx;
    const struct gm_gemm *gemm = job->gemm;
    const size_t first = index * ITEM_ROWS, end = gm_size_min(first + ITEM_ROWS, gemm->m);
    /* Rows of the result can also map to the same L1 cache set, so use the smaller tile height. */
    const size_t rows = job->level->rows_crowded;
    (void)thread_index;
    for (size_t row = first; row < end; row += rows)
        row_strip_run(job, row, gm_size_min(end - row, rows));
    if (gemm->finished != NULL)
        gemm->finished(gemm->finished_ctx, first, end - first, job->column_first,
                       job->column_count);
}

static bool has_short_k(const struct gm_gemm *gemm, size_t thread_count)
{
    return gemm->k <= TERMS_MAX && gemm->n >= LONG_MIN && gemm->n % LINE == 0 &&
           gemm->m >= 2 * thread_count * ITEM_ROWS && gm_gemm_is_row_major(&gemm->a);
}

static void run_short_k(struct gm_gemm_job *job, struct gm_pool *pool)
{
    const struct gm_gemm *gemm = job->gemm;
    const size_t blocks = gm_size_divide_up(gemm->n, job->level->column_block / LINE * LINE);
    const size_t columns = gm_size_round_up(gm_size_divide_up(gemm->n, blocks), LINE);
    job->b_direct = false;
    job->k_count = gemm->k;
    for (; job->column_first < gemm->n; job->column_first += columns) {
        job->column_count = gm_size_min(gemm->n - job->column_first, columns);
        gm_gemm_pack_columns(job);
        gm_pool_run(pool, gm_size_divide_up(gemm->m, ITEM_ROWS), run_rows_item, job);
    }
}

/* ---- short M or N, where both operands are stored with K as the row index ---- */

/* A work item processes so few rows of K at a time that the hardware prefetcher can follow each of
   them. Its accumulators carry over from one such piece to the next. */
enum { PIECE_TERMS = 32, PIECE_WIDTH = 256, CHAINS_PITCH = PIECE_WIDTH + LINE };

/* The matmul as (rows, k) . (k, columns) with few rows. If `turned`, this is its transpose. */
struct thin {
    const struct gm_gemm *gemm;
    const struct gm_gemm_level *level;
    bool turned;
    size_t rows, columns;
    const float *small, *large;
    size_t small_stride, large_stride; /* the strides along K */
    size_t item_columns;
};

/* Adds the sums of one segment of K to the totals in C. The last segment also adds the addend. */
static void add_segment(const struct thin *thin, size_t column, size_t width, const float *chains,
                        bool first, bool last)
{
    const struct gm_gemm *gemm = thin->gemm;
    const float *addend = last ? gemm->addend : NULL;
    const size_t row_step = thin->turned ? 1 : gemm->c_row_stride;
    const size_t column_step = thin->turned ? gemm->c_row_stride : 1;
    bool finite = true;
    for (size_t i = 0; i < thin->rows; i++) {
        for (size_t j = 0; j < width; j++) {
            const size_t at = i * row_step + (column + j) * column_step;
            float total = (first ? 0.0f : gemm->c[at]) + chains[i * CHAINS_PITCH + j];
            if (addend != NULL)
                total += addend[at];
            finite &= isfinite(total) != 0;
            gemm->c[at] = isnan(total) ? NAN_CANONICAL.number : total;
        }
    }
    if (!finite && gemm->not_finite != NULL)
        atomic_store_explicit(gemm->not_finite, true, memory_order_relaxed);
}

static void run_columns_item(void *ctx, size_t index, size_t thread_index)
{
    const struct thin *thin = ctx;
    const struct gm_gemm *gemm = thin->gemm;
    const size_t column = index * thin->item_columns;
    const size_t width = gm_size_min(thin->columns - column, thin->item_columns);
    alignas(GM_GEMM_ALIGN_BYTES) float chains[THIN_MAX * CHAINS_PITCH];
    (void)thread_index;
    for (size_t k = 0; k < gemm->k; k += PIECE_TERMS) {
        const size_t end = gm_size_min(k + PIECE_TERMS, gemm->k);
        const struct gm_gemm_tile all = {.a = thin->small + k * thin->small_stride,
                                         .a_row_stride = 1,
                                         .a_k_stride = thin->small_stride,
                                         .b = thin->large + k * thin->large_stride + column,
                                         .b_k_stride = thin->large_stride,
                                         .c = chains,
                                         .c_row_stride = CHAINS_PITCH,
                                         .k_count = end - k,
                                         .first = true,
                                         .resumes = k % GM_GEMM_SEGMENT != 0};
        gm_gemm_run_tiles(thin->level, &all, thin->rows, width);
        if (end % GM_GEMM_SEGMENT == 0 || end == gemm->k)
            add_segment(thin, column, width, chains, end <= GM_GEMM_SEGMENT, end == gemm->k);
    }
    if (gemm->finished != NULL && thin->turned)
        gemm->finished(gemm->finished_ctx, column, width, 0, gemm->n);
    else if (gemm->finished != NULL)
        gemm->finished(gemm->finished_ctx, 0, gemm->m, column, width);
}

static bool has_thin_result(const struct gm_gemm *gemm)
{
    const size_t longer = gm_size_max(gemm->m, gemm->n);
    return gm_size_min(gemm->m, gemm->n) <= THIN_MAX && longer >= LONG_MIN && longer % LINE == 0 &&
           gemm->k >= LONG_MIN && gemm->a.gather == NULL && gemm->a.row_stride == 1 &&
           gm_gemm_is_row_major(&gemm->b) && !gemm->a.masked && !gemm->b.masked;
}

static void run_thin_result(const struct gm_gemm_job *job, struct gm_pool *pool)
{
    const struct gm_gemm *gemm = job->gemm;
    const bool turned = gemm->n < gemm->m;
    struct thin thin = {
        .gemm = gemm,
        .level = gm_gemm_level_for(job->level, LINE),
        .turned = turned,
        .rows = turned ? gemm->n : gemm->m,
        .columns = turned ? gemm->m : gemm->n,
        .small = turned ? gemm->b.data : gemm->a.data,
        .large = turned ? gemm->a.data : gemm->b.data,
        .small_stride = turned ? gemm->b.row_stride : gemm->a.col_stride,
        .large_stride = turned ? gemm->a.col_stride : gemm->b.row_stride,
    };
    const size_t threads = gm_pool_thread_count(pool);
    const size_t items = gm_size_round_up(gm_size_divide_up(thin.columns, PIECE_WIDTH), threads);
    thin.item_columns = gm_size_round_up(gm_size_divide_up(thin.columns, items), LINE);
    gm_pool_run(pool, gm_size_divide_up(thin.columns, thin.item_columns), run_columns_item, &thin);
}

bool gm_gemm_run_thin(struct gm_gemm_job *job, struct gm_pool *pool)
{
    if (job->gemm->bias != NULL)
        return false;
    if (has_short_k(job->gemm, gm_pool_thread_count(pool)))
        run_short_k(job, pool);
    else if (has_thin_result(job->gemm))
        run_thin_result(job, pool);
    else
        return false;
    return true;
}
