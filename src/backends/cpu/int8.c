/* Cache blocking and threading for the int8 matmul. K is split into passes. In each pass, all
   threads first quantize A together. Then each work item quantizes some columns of B, straight from
   the stored weights, and multiplies its rows of A by them. Partial sums are kept in C between
   passes. */
#include "backends/cpu/int8.h"

#include <string.h>

#include "backends/cpu/gemm/gemm_level.h"
#include "base/size.h"

enum {
    LINES = GM_INT8_LINES,
    /* A pass covers few enough blocks of K that a work item's columns stay in its core's cache. */
    PASS_BLOCKS = 16,
    PANELS_MAX = 2, /* the most panels of 32 columns in one work item */
    /* A work item needs this many rows to pay off, since quantizing its columns takes as long as
       multiplying 16 rows. */
    ROWS_MIN = 4 * LINES,
    ITEMS_PER_THREAD = 4,
    SERIAL_WORK_MAX = 1 << 20,
};
_Static_assert(GM_DOT_SEGMENT % PASS_BLOCKS == 0, "segments end where rounds do");
_Static_assert(PASS_BLOCKS *GM_INT8_BLOCK >= GM_GEMM_SEGMENT, "c may be the addend up to there");
_Static_assert((int)LINES <= (int)GM_GEMM_PANEL_MAX, "operands gather that many lines");

struct job {
    const struct gm_int8_kernels *kernels;
    gm_gemm_pack *pack;
    const struct gm_gemm *gemm;
    uint8_t *a_area, *b_area;
    float *totals; /* the m by n sums of the segments of K finished so far */
    size_t blocks; /* the number of quantization blocks along K */
    size_t block_first, block_count;
    size_t item_rows, item_columns;
};

#define DECLARE(name) extern const struct gm_int8_kernels gm_int8_kernels_##name;
DECLARE(scalar)
#if defined(__x86_64__)
DECLARE(avx2)
DECLARE(avxvnni)
DECLARE(avx512)
DECLARE(avx512vnni)
#elif defined(__aarch64__)
DECLARE(neon)
DECLARE(sdot)
#endif

const struct gm_int8_kernels *gm_int8_kernels_get(enum gm_cpu_level level)
{
    switch (level) {
#if defined(__x86_64__)
    case GM_CPU_AVX2:
        return gm_cpu_has_dot(level) ? &gm_int8_kernels_avxvnni : &gm_int8_kernels_avx2;
    case GM_CPU_AVX512:
        return gm_cpu_has_dot(level) ? &gm_int8_kernels_avx512vnni : &gm_int8_kernels_avx512;
#elif defined(__aarch64__)
    case GM_CPU_NEON:
        return gm_cpu_has_dot(level) ? &gm_int8_kernels_sdot : &gm_int8_kernels_neon;
#endif
    default:
        return &gm_int8_kernels_scalar;
    }
}

static struct gm_int8_panel *panel_at(const struct job *job, uint8_t *area, size_t index,
                                      size_t block)
{
    return (void *)(area + (index * job->block_count + block) * job->kernels->panel_bytes);
}

static bool block_is_half_padding(const struct job *job, size_t block)
{
    return job->gemm->k - (job->block_first + block) * GM_INT8_BLOCK <= GM_INT8_BLOCK / 2;
}

/* Quantizes one block of the current pass, for up to 32 rows of A (if `left`) or columns of B,
   starting at `first`. */
static void quantize(const struct job *job, bool left, size_t first, size_t block,
                     struct gm_int8_panel *out)
{
    const struct gm_gemm *gemm = job->gemm;
    const struct gm_gemm_operand *from = left ? &gemm->a : &gemm->b;
    const size_t line_stride = left ? from->row_stride : from->col_stride;
    const size_t k_stride = left ? from->col_stride : from->row_stride;
    const size_t k = (job->block_first + block) * GM_INT8_BLOCK;
    const size_t lines = gm_size_min((left ? gemm->m : gemm->n) - first, LINES);
    const size_t terms = gm_size_min(gemm->k - k, GM_INT8_BLOCK);
    _Alignas(64) float x[GM_INT8_BLOCK][LINES];
    const size_t clear = lines < LINES ? 0 : terms;
    memset(x + clear, 0, (GM_INT8_BLOCK - clear) * sizeof *x);
    if (from->gather != NULL)
        from->gather(from->gather_ctx, *x, LINES, first, lines, k, terms);
    else
        job->pack(*x, LINES, from->data + first * line_stride + k * k_stride, line_stride, k_stride,
                  lines, terms);
    job->kernels->quantize(x, left, block_is_half_padding(job, block), out);
}

static void rows_quantize(void *ctx, size_t index, size_t thread_index)
{
    const struct job *job = ctx;
    const size_t panel = index / job->block_count, block = index % job->block_count;
    (void)thread_index;
    quantize(job, true, panel * LINES, block, panel_at(job, job->a_area, panel, block));
}

static bool is_last_pass(const struct job *job)
{
    return job->block_first + job->block_count == job->blocks;
}

/* Ends a segment of K for `count` accumulators of one row, by adding the earlier segments' totals
   to them. After the last segment, it also adds the bias and the addend. */
static void segment_totals_add(const struct job *job, float *chains, size_t row, size_t col,
                               size_t count)
{
    static const float zeros[LINES];
    const struct gm_gemm *gemm = job->gemm;
    const size_t at = row * gemm->n + col;
    job->kernels->add(chains, job->block_first < GM_DOT_SEGMENT ? zeros : job->totals + at, count);
    if (!is_last_pass(job)) {
        memcpy(job->totals + at, chains, count * sizeof *chains);
        return;
    }
    if (gemm->bias != NULL)
        job->kernels->add(chains, gemm->bias + col, count);
    if (gemm->addend != NULL)
        job->kernels->add(chains, gemm->addend + row * gemm->c_row_stride + col, count);
}

/* A full row has a constant size, so the compiler inlines its memcpy. */
static void row_copy(float *to, const float *from, size_t count)
{
    if (count == LINES)
        memcpy(to, from, LINES * sizeof *to);
    else
        memcpy(to, from, count * sizeof *to);
}

static void tile_run(const struct job *job, size_t row, size_t col, uint8_t *b_area, size_t b_index)
{
    const struct gm_gemm *gemm = job->gemm;
    const size_t rows = gm_size_min(gemm->m - row, LINES), cols = gm_size_min(gemm->n - col, LINES);
    const bool ends =
        is_last_pass(job) || (job->block_first + job->block_count) % GM_DOT_SEGMENT == 0;
    float *c = gemm->c + row * gemm->c_row_stride + col;
    _Alignas(64) float chains[LINES][LINES] = {{0}};
    for (size_t i = 0; i < rows; i++) {
        for (size_t j = 0; j < cols; j += 64 / sizeof *c)
            __builtin_prefetch(c + i * gemm->c_row_stride + j, 1, 2);
        if (job->block_first % GM_DOT_SEGMENT != 0)
            row_copy(chains[i], c + i * gemm->c_row_stride, cols);
    }
    for (size_t block = 0; block < job->block_count; block++)
        job->kernels->multiply(panel_at(job, job->a_area, row / LINES, block),
                               panel_at(job, b_area, b_index, block),
                               block_is_half_padding(job, block), chains);
    for (size_t i = 0; i < rows; i++) {
        if (ends)
            segment_totals_add(job, chains[i], row + i, col, cols);
        row_copy(c + i * gemm->c_row_stride, chains[i], cols);
    }
}

static size_t b_area_bytes(const struct gm_int8_kernels *kernels, size_t blocks)
{
    return PANELS_MAX * gm_size_min(blocks, PASS_BLOCKS) * kernels->panel_bytes;
}

static void item_run(void *ctx, size_t index, size_t thread_index)
{
    const struct job *job = ctx;
    const struct gm_gemm *gemm = job->gemm;
    const size_t down = gm_size_divide_up(gemm->m, job->item_rows);
    const size_t row = index % down * job->item_rows, col = index / down * job->item_columns;
    const size_t rows = gm_size_min(gemm->m - row, job->item_rows);
    const size_t cols = gm_size_min(gemm->n - col, job->item_columns);
    uint8_t *b_area = job->b_area + thread_index * b_area_bytes(job->kernels, job->blocks);
    for (size_t j = 0; j < cols; j += LINES) {
        for (size_t block = 0; block < job->block_count; block++)
            quantize(job, false, col + j, block, panel_at(job, b_area, j / LINES, block));
    }
    for (size_t i = 0; i < rows; i += LINES) {
        for (size_t j = 0; j < cols; j += LINES)
            tile_run(job, row + i, col + j, b_area, j / LINES);
    }
    if (gemm->finished != NULL && is_last_pass(job))
        gemm->finished(gemm->finished_ctx, row, rows, col, cols);
}

/* Chooses the size of the work items. Splitting the columns costs next to nothing, but every split
   of the rows means that B is quantized once more. */
static void work_item_size_choose(struct job *job, size_t thread_count)
{
    const size_t wanted = thread_count == 1 ? 1 : ITEMS_PER_THREAD * thread_count;
    const size_t panels = gm_size_divide_up(job->gemm->n, LINES);
    const size_t cuts =
        gm_size_min(gm_size_divide_up(wanted, panels), gm_size_divide_up(job->gemm->m, ROWS_MIN));
    job->item_columns = panels >= 2 * PANELS_MAX * wanted ? PANELS_MAX * LINES : LINES;
    job->item_rows = gm_size_round_up(gm_size_divide_up(job->gemm->m, cuts), LINES);
}

static size_t a_area_bytes(const struct gm_int8_kernels *kernels, size_t m, size_t blocks)
{
    return gm_size_divide_up(m, LINES) * gm_size_min(blocks, PASS_BLOCKS) * kernels->panel_bytes;
}

size_t gm_int8_workspace_bytes(const struct gm_int8_kernels *kernels, size_t thread_count,
                               const struct gm_gemm *gemm)
{
    const size_t blocks = gm_size_divide_up(gemm->k, GM_INT8_BLOCK);
    return a_area_bytes(kernels, gemm->m, blocks) + thread_count * b_area_bytes(kernels, blocks) +
           (blocks > GM_DOT_SEGMENT ? gemm->m * gemm->n * sizeof(float) : 0);
}

void gm_int8_run(const struct gm_int8_kernels *kernels, const struct gm_gemm_level *level,
                 struct gm_pool *pool, void *workspace, const struct gm_gemm *gemm)
{
    struct job job = {.kernels = kernels,
                      .pack = level->pack,
                      .gemm = gemm,
                      .a_area = workspace,
                      .blocks = gm_size_divide_up(gemm->k, GM_INT8_BLOCK)};
    if ((double)gemm->m * (double)gemm->n * (double)gemm->k <= SERIAL_WORK_MAX)
        pool = NULL;
    const size_t threads = gm_pool_thread_count(pool);
    job.b_area = job.a_area + a_area_bytes(kernels, gemm->m, job.blocks);
    job.totals = (void *)(job.b_area + threads * b_area_bytes(kernels, job.blocks));
    work_item_size_choose(&job, threads);
    const size_t items =
        gm_size_divide_up(gemm->m, job.item_rows) * gm_size_divide_up(gemm->n, job.item_columns);
    for (; job.block_first < job.blocks; job.block_first += PASS_BLOCKS) {
        job.block_count = gm_size_min(job.blocks - job.block_first, PASS_BLOCKS);
        gm_pool_run(pool, gm_size_divide_up(gemm->m, LINES) * job.block_count, rows_quantize, &job);
        gm_pool_run(pool, items, item_run, &job);
    }
}
