/* Cache blocking and threading for the int8 matmul. K is split into passes. In each pass, all
   threads first quantize one operand together, the shared one. Then each work item quantizes some
   lines (rows of A or columns of B) of the other operand, its own, and multiplies them by the
   shared lines. Partial sums are kept in C between passes. */
#include "backends/cpu/int8.h"

#include <assert.h>
#include <string.h>

#include "backends/cpu/gemm/gemm_level.h"
#include "foundations/base/size.h"

enum {
    LINES = GM_INT8_LINES,
    /* A pass covers few enough blocks of K that a work item's own lines stay in the L2 cache. */
    PASS_BLOCKS = 16,
    OWN_BYTES = 192 << 10, /* about the most that those lines take */
    /* A work item needs this many shared lines to pay off, since quantizing its own takes as long
       as multiplying them by a few dozen. */
    SHARED_LINES_MIN = 4 * LINES,
    ITEMS_PER_THREAD = 4,
    SERIAL_WORK_MAX = 1 << 20,
    CACHE_LINE = 64,
    AHEAD_LINES_MAX = 48, /* A longer burst of prefetches would stall the CPU. */
};
static_assert(GM_DOT_SEGMENT % PASS_BLOCKS == 0, "segments end where passes do");
static_assert(GM_DOT_SEGMENT == GM_GEMM_SEGMENT, "c may be the addend up to the shortest pass");
static_assert((int)LINES <= (int)GM_GEMM_PANEL_MAX, "operands gather that many lines");

struct job {
    const struct gm_int8_kernels *kernels;
    const struct gm_gemm_level *level;
    const struct gm_gemm *gemm;
    bool owns_rows; /* whether B is the shared operand, rather than A */
    size_t shared_lines, own_lines, thread_count;
    uint8_t *shared_area, *own_areas;
    /* The m by n sums of the segments of K finished so far. Where a pass is a whole segment, C is
       not needed for partial sums, and holds these. */
    float *totals;
    size_t totals_stride;
    size_t segment_blocks, pass_blocks;
    size_t blocks; /* the number of quantization blocks along K */
    size_t block_first, block_count;
    size_t shared_parts, own_parts; /* a work item takes one part of each operand's lines */
};

/* The lines from `first` to before `end`. */
struct part {
    size_t first, end;
};

static const float ZEROS[LINES]; /* with a stride of 0, a tile of zeros */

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

void gm_int8_panel_make(const struct gm_int8_kernels *kernels, const struct gm_gemm_level *level,
                        struct gm_int8_block block, struct gm_int8_panel *out)
{
    const struct gm_gemm_operand *from = block.from;
    const size_t line_stride = block.left ? from->row_stride : from->col_stride;
    const size_t k_stride = block.left ? from->col_stride : from->row_stride;
    const size_t lines = gm_size_min(block.line_count, LINES);
    const size_t terms = gm_size_min(block.k_count, GM_INT8_BLOCK);
    alignas(64) float x[GM_INT8_BLOCK][LINES];
    const size_t clear = lines < LINES ? 0 : terms;
    memset(x + clear, 0, (GM_INT8_BLOCK - clear) * sizeof *x);
    if (from->gather != NULL)
        from->gather(from->gather_ctx, *x, LINES, block.line_first, lines, block.k_first, terms);
    else
        level->pack(*x, LINES,
                    from->data + block.line_first * line_stride + block.k_first * k_stride,
                    line_stride, k_stride, lines, terms);
    kernels->quantize(x, block.left, gm_int8_is_half(terms), out);
}

static size_t terms_from(const struct job *job, size_t block)
{
    return job->gemm->k - (job->block_first + block) * GM_INT8_BLOCK;
}

/* Quantizes one block of the current pass, for up to 32 rows of A (if `left`) or columns of B,
   starting at `first`. */
static void quantize(const struct job *job, bool left, size_t first, size_t block,
                     struct gm_int8_panel *out)
{
    const struct gm_gemm *gemm = job->gemm;
    const size_t lines = (left ? gemm->m : gemm->n) - first, terms = terms_from(job, block);
    gm_int8_panel_make(job->kernels, job->level,
                       (struct gm_int8_block){left ? &gemm->a : &gemm->b, left, first, lines,
                                              gemm->k - terms, terms},
                       out);
}

static void shared_quantize(void *ctx, size_t index, size_t thread_index)
{
    const struct job *job = ctx;
    const size_t panel = index / job->block_count, block = index % job->block_count;
    (void)thread_index;
    quantize(job, !job->owns_rows, panel * LINES, block,
             panel_at(job, job->shared_area, panel, block));
}

static bool is_last_pass(const struct job *job)
{
    return job->block_first + job->block_count == job->blocks;
}

/* Ends a segment of K for one tile, by adding the earlier segments' totals to its accumulators.
   After the last segment, it also adds the bias and the addend, and the last addition stores C. */
static void segment_end(const struct job *job, float chains[LINES][LINES], size_t row, size_t rows,
                        size_t col, size_t cols)
{
    const struct gm_gemm *gemm = job->gemm;
    const size_t in_totals = row * job->totals_stride + col, in_c = row * gemm->c_row_stride + col;
    const bool is_first = job->block_first < job->segment_blocks;
    const float *x = is_first ? ZEROS : job->totals + in_totals;
    size_t x_stride = is_first ? 0 : job->totals_stride;
    if (!is_last_pass(job)) {
        job->kernels->add(job->totals + in_totals, job->totals_stride, chains, x, x_stride, rows,
                          cols);
        return;
    }
    if (gemm->bias != NULL) {
        job->kernels->add(*chains, LINES, chains, x, x_stride, rows, cols);
        x = gemm->bias + col;
        x_stride = 0;
    }
    if (gemm->addend != NULL) {
        job->kernels->add(*chains, LINES, chains, x, x_stride, rows, cols);
        x = gemm->addend + in_c;
        x_stride = gemm->c_row_stride;
    }
    job->kernels->add(gemm->c + in_c, gemm->c_row_stride, chains, x, x_stride, rows, cols);
}

/* A full row has a constant size, so the compiler inlines its memcpy. */
static void row_copy(float *to, const float *from, size_t count)
{
    if (count == LINES)
        memcpy(to, from, LINES * sizeof *to);
    else
        memcpy(to, from, count * sizeof *to);
}

/* Prefetches up to `count` rows of a tile in C, or in a matrix with the same layout. */
static void tile_rows_prefetch(const struct gm_gemm *gemm, const float *matrix, size_t row,
                               size_t count, size_t col)
{
    for (size_t i = row; i < gm_size_min(row + count, gemm->m); i++) {
        const uintptr_t at = (uintptr_t)(matrix + i * gemm->c_row_stride + col);
        __builtin_prefetch((const void *)at, 0, 2);
        __builtin_prefetch((const void *)(at + 64), 0, 2);
    }
}

/* What a thread will probably quantize next. It is fetched from memory bit by bit while the thread
   multiplies, since the copy would otherwise wait for most of its lines. */
struct ahead {
    uintptr_t row;
    size_t row_stride_bytes, row_bytes, at_bytes;
    size_t left, each; /* cache lines in all, and for one block of a tile */
};

static void ahead_prefetch(struct ahead *ahead)
{
    for (size_t count = gm_size_min(ahead->each, ahead->left); count > 0; count--, ahead->left--) {
        __builtin_prefetch((const void *)(ahead->row + ahead->at_bytes), 0, 2);
        ahead->at_bytes += CACHE_LINE;
        if (ahead->at_bytes >= ahead->row_bytes) {
            ahead->at_bytes = 0;
            ahead->row += ahead->row_stride_bytes;
        }
    }
}

/* Multiplies 32 rows by 32 columns for the current pass. `a` and `b` are their first panels. */
static void tile_run(const struct job *job, size_t row, void *a, size_t col, void *b,
                     struct ahead *next)
{
    const struct gm_gemm *gemm = job->gemm;
    const size_t rows = gm_size_min(gemm->m - row, LINES), cols = gm_size_min(gemm->n - col, LINES);
    const bool resumes = job->block_first % job->segment_blocks != 0;
    const bool ends =
        is_last_pass(job) || (job->block_first + job->block_count) % job->segment_blocks == 0;
    float *c = gemm->c + row * gemm->c_row_stride + col;
    alignas(64) float chains[LINES][LINES];
    if (resumes && (rows < LINES || cols < LINES))
        memset(chains, 0, sizeof chains);
    for (size_t i = 0; resumes && i < rows; i++)
        row_copy(chains[i], c + i * gemm->c_row_stride, cols);
    /* C is prefetched a few rows before each block, since the CPU would stall on all at once. */
    const size_t ahead = gm_size_divide_up(LINES, job->block_count);
    for (size_t block = 0; block < job->block_count; block++) {
        const bool is_first = block == 0 && !resumes;
        tile_rows_prefetch(gemm, gemm->c, row + block * ahead, ahead, col);
        if (gemm->addend != NULL)
            tile_rows_prefetch(gemm, gemm->addend, row + block * ahead, ahead, col);
        ahead_prefetch(next);
        job->kernels->multiply(panel_at(job, a, 0, block), panel_at(job, b, 0, block),
                               gm_int8_is_half(terms_from(job, block)), is_first ? ZEROS : *chains,
                               is_first ? 0 : LINES, chains);
    }
    if (ends)
        segment_end(job, chains, row, rows, col, cols);
    for (size_t i = 0; !ends && i < rows; i++)
        row_copy(c + i * gemm->c_row_stride, chains[i], cols);
}

/* Returns the size of 32 quantized lines in the longest pass. */
static size_t pass_bytes(const struct job *job)
{
    return gm_size_min(job->blocks, job->pass_blocks) * job->kernels->panel_bytes;
}

static size_t own_panels_max(const struct job *job)
{
    return gm_size_min(gm_size_divide_up(OWN_BYTES, pass_bytes(job)),
                       gm_size_divide_up(job->own_lines, LINES));
}

static size_t own_area_bytes(const struct job *job)
{
    return own_panels_max(job) * pass_bytes(job);
}

static size_t shared_area_bytes(const struct job *job)
{
    return gm_size_divide_up(job->shared_lines, LINES) * pass_bytes(job);
}

/* Divides `lines` as evenly as whole panels allow, and returns the part number `index`. */
static struct part part_of(size_t lines, size_t parts, size_t index)
{
    const size_t panels = gm_size_divide_up(lines, LINES);
    return (struct part){index * panels / parts * LINES,
                         gm_size_min((index + 1) * panels / parts * LINES, lines)};
}

/* Describes the own lines of work item `index`, to be fetched during so many tiles. */
static struct ahead ahead_of(const struct job *job, size_t index, size_t tiles)
{
    const struct gm_gemm_operand *from = job->owns_rows ? &job->gemm->a : &job->gemm->b;
    if (from->gather != NULL || index >= job->own_parts * job->shared_parts)
        return (struct ahead){0};
    const struct part own = part_of(job->own_lines, job->own_parts, index / job->shared_parts);
    const size_t line_stride = job->owns_rows ? from->row_stride : from->col_stride;
    const size_t k_stride = job->owns_rows ? from->col_stride : from->row_stride;
    const size_t terms = gm_size_min(terms_from(job, 0), job->block_count * GM_INT8_BLOCK);
    const size_t lines = own.end - own.first;
    struct ahead ahead = {.row = (uintptr_t)(from->data + own.first * line_stride +
                                             job->block_first * GM_INT8_BLOCK * k_stride),
                          .row_stride_bytes = gm_size_max(line_stride, k_stride) * sizeof(float),
                          .row_bytes = (k_stride == 1 ? terms : lines) * sizeof(float)};
    ahead.left = (k_stride == 1 ? lines : terms) * gm_size_divide_up(ahead.row_bytes, CACHE_LINE);
    ahead.each =
        gm_size_min(gm_size_divide_up(ahead.left, tiles * job->block_count), AHEAD_LINES_MAX);
    return ahead;
}

static void item_run(void *ctx, size_t index, size_t thread_index)
{
    const struct job *job = ctx;
    const struct gm_gemm *gemm = job->gemm;
    assert(job->block_count > 0);
    const struct part own = part_of(job->own_lines, job->own_parts, index / job->shared_parts);
    const struct part shared =
        part_of(job->shared_lines, job->shared_parts, index % job->shared_parts);
    uint8_t *own_area = job->own_areas + thread_index * own_area_bytes(job);
    for (size_t j = own.first; j < own.end; j += LINES) {
        for (size_t block = 0; block < job->block_count; block++)
            quantize(job, job->owns_rows, j, block,
                     panel_at(job, own_area, (j - own.first) / LINES, block));
    }
    struct ahead next = ahead_of(job, index + job->thread_count,
                                 gm_size_divide_up(own.end - own.first, LINES) *
                                     gm_size_divide_up(shared.end - shared.first, LINES));
    for (size_t i = shared.first; i < shared.end; i += LINES) {
        void *shared_panel = panel_at(job, job->shared_area, i / LINES, 0);
        for (size_t j = own.first; j < own.end; j += LINES) {
            void *own_panel = panel_at(job, own_area, (j - own.first) / LINES, 0);
            if (job->owns_rows)
                tile_run(job, j, own_panel, i, shared_panel, &next);
            else
                tile_run(job, i, shared_panel, j, own_panel, &next);
        }
    }
    const struct part rows = job->owns_rows ? own : shared, cols = job->owns_rows ? shared : own;
    if (gemm->finished != NULL && is_last_pass(job))
        gemm->finished(gemm->finished_ctx, rows.first, rows.end - rows.first, cols.first,
                       cols.end - cols.first);
}

/* The shared operand travels between the cores' caches, so it should be the smaller one. B is
   preferred, because the operations before and after a matmul divide their work by rows too. */
static struct job job_of(const struct gm_int8_kernels *kernels, const struct gm_gemm *gemm,
                         bool short_segments)
{
    const bool owns_rows = gemm->n <= 2 * gemm->m;
    const size_t segment = gm_int8_segment_blocks(short_segments ? GM_INT8_SHORT_SEGMENTS : 0);
    return (struct job){.kernels = kernels,
                        .gemm = gemm,
                        .owns_rows = owns_rows,
                        .segment_blocks = segment,
                        .pass_blocks = gm_size_min(segment, PASS_BLOCKS),
                        .shared_lines = owns_rows ? gemm->n : gemm->m,
                        .own_lines = owns_rows ? gemm->m : gemm->n,
                        .blocks = gm_size_divide_up(gemm->k, GM_INT8_BLOCK)};
}

/* Dividing the own lines costs next to nothing, but every part of the shared lines means that the
   own ones are quantized once more. */
static void parts_choose(struct job *job, size_t thread_count)
{
    const size_t wanted = thread_count == 1 ? 1 : ITEMS_PER_THREAD * thread_count;
    const size_t panels = gm_size_divide_up(job->own_lines, LINES);
    const size_t fitting = gm_size_divide_up(panels, own_panels_max(job));
    job->own_parts = gm_size_min(gm_size_round_up(fitting, wanted), panels);
    job->shared_parts = gm_size_min(gm_size_divide_up(wanted, panels),
                                    gm_size_divide_up(job->shared_lines, SHARED_LINES_MIN));
}

size_t gm_int8_workspace_bytes(const struct gm_int8_kernels *kernels, size_t thread_count,
                               const struct gm_gemm *gemm, bool short_segments)
{
    const struct job job = job_of(kernels, gemm, short_segments);
    return shared_area_bytes(&job) + thread_count * own_area_bytes(&job) +
           (!short_segments && job.blocks > job.segment_blocks ? gemm->m * gemm->n * sizeof(float)
                                                               : 0);
}

void gm_int8_run(const struct gm_int8_kernels *kernels, const struct gm_gemm_level *level,
                 struct gm_pool *pool, void *workspace, const struct gm_gemm *gemm,
                 bool short_segments)
{
    struct job job = job_of(kernels, gemm, short_segments);
    if ((double)gemm->m * (double)gemm->n * (double)gemm->k <= SERIAL_WORK_MAX)
        pool = NULL;
    const size_t threads = gm_pool_thread_count(pool);
    job.level = level;
    job.thread_count = threads;
    job.shared_area = workspace;
    job.own_areas = job.shared_area + shared_area_bytes(&job);
    job.totals =
        short_segments ? gemm->c : (void *)(job.own_areas + threads * own_area_bytes(&job));
    job.totals_stride = short_segments ? gemm->c_row_stride : gemm->n;
    parts_choose(&job, threads);
    for (; job.block_first < job.blocks; job.block_first += job.pass_blocks) {
        job.block_count = gm_size_min(job.blocks - job.block_first, job.pass_blocks);
        gm_pool_run(pool, gm_size_divide_up(job.shared_lines, LINES) * job.block_count,
                    shared_quantize, &job);
        gm_pool_run(pool, job.shared_parts * job.own_parts, item_run, &job);
    }
}
