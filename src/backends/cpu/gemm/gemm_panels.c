/* Operands packed into panels, and panels multiplied. */
#include <string.h>

#include "backends/cpu/gemm/gemm_job.h"
#include "foundations/base/size.h"

enum {
    PACK_STEP = 16,  /* rows read side by side, few enough for the processor to foresee */
    STRIP_ROWS = 64, /* a multiple of PACK_STEP */
};

/* Columns of panel `index` that exist. */
static size_t panel_columns(const struct gm_gemm_job *job, size_t index)
{
    return gm_size_min(job->column_count - index * job->tile_width, job->tile_width);
}

/* Whole vectors of a row-major right operand need no copy. */
static bool panel_is_direct(const struct gm_gemm_job *job, size_t index)
{
    return job->b_direct && panel_columns(job, index) % job->level->vector_width == 0;
}

static bool panel_is_copied(const struct gm_gemm_job *job, size_t index)
{
    return job->b_copied && panel_columns(job, index) == job->tile_width;
}

static float *panel_area(const struct gm_gemm_job *job, size_t index)
{
    return job->b_area + index * job->tile_width * job->k_count;
}

/* Packs k_count terms of one panel, from term `k` of the segment on. */
static void pack_panel_part(const struct gm_gemm_job *job, size_t index, size_t k, size_t k_count)
{
    const struct gm_gemm_operand *b = &job->gemm->b;
    if (panel_is_direct(job, index) || panel_is_copied(job, index))
        return;
    const size_t width = job->tile_width;
    float *target = panel_area(job, index) + k * width;
    size_t columns = panel_columns(job, index);
    size_t column = job->column_first + index * width;
    size_t k_at = job->k_first + k;
    if (b->gather != NULL) {
        /* A gather fills what exists; whole vectors are read. */
        if (columns < width)
            memset(target, 0, width * k_count * sizeof *target);
        b->gather(b->gather_ctx, target, width, column, columns, k_at, k_count);
    } else {
        job->level->pack(target, width, b->data + k_at * b->row_stride + column * b->col_stride,
                         b->col_stride, b->row_stride, columns, k_count);
    }
}

static void pack_panel(void *ctx, size_t index, size_t thread_index)
{
    const struct gm_gemm_job *job = ctx;
    (void)thread_index;
    pack_panel_part(job, index, 0, job->k_count);
}

/* Terms [k, k_end) of all panels, some at a time: where columns lie side by side, panel by panel
   each step would touch another page, which costs several times the copy. */
static void pack_steps(const struct gm_gemm_job *job, size_t k, size_t k_end)
{
    size_t panels = gm_size_divide_up(job->column_count, job->tile_width);
    for (; k < k_end; k += PACK_STEP)
        for (size_t panel = 0; panel < panels; panel++)
            pack_panel_part(job, panel, k, gm_size_min(PACK_STEP, k_end - k));
}

static void pack_strip(void *ctx, size_t index, size_t thread_index)
{
    const struct gm_gemm_job *job = ctx;
    (void)thread_index;
    pack_steps(job, index * STRIP_ROWS, gm_size_min(job->k_count, (index + 1) * STRIP_ROWS));
}

void gm_gemm_pack_columns(const struct gm_gemm_job *job)
{
    if (job->gemm->b.col_stride == 1) {
        pack_steps(job, 0, job->k_count);
        return;
    }
    for (size_t panel = 0; panel * job->tile_width < job->column_count; panel++)
        pack_panel_part(job, panel, 0, job->k_count);
}

void gm_gemm_pack_right(struct gm_gemm_job *job, struct gm_pool *pool)
{
    if (job->gemm->b.col_stride == 1)
        gm_pool_run(pool, gm_size_divide_up(job->k_count, STRIP_ROWS), pack_strip, job);
    else
        gm_pool_run(pool, gm_size_divide_up(job->column_count, job->tile_width), pack_panel, job);
}

/* Returns the distance between the rows of a left panel that is gathered by rows. They take the
   panel's spare room, so that they do not all meet in one set of the cache. */
static size_t gathered_row_stride(const struct gm_gemm_job *job)
{
    enum { LINE = 16 };
    const size_t padded = gm_size_round_up(job->k_count, 2 * LINE) + LINE;
    const bool fits = padded * job->level->rows <= job->level->a_panel_width * job->k_count;
    return fits ? padded : job->k_count;
}

/* Packs row_count rows from `row` of the group on, k_count terms from `k` of the segment on; target
   holds the first of these rows' panels. */
static void pack_rows_part(const struct gm_gemm_job *job, float *target, size_t row_first,
                           size_t row_count, size_t k, size_t k_count)
{
    const struct gm_gemm_operand *a = &job->gemm->a;
    const size_t width = job->level->a_panel_width;
    const size_t k_at = job->k_first + k;
    target += k * width;
    for (size_t row = 0; row < row_count; row += job->level->rows) {
        size_t rows = gm_size_min(row_count - row, job->level->rows);
        size_t at = job->row_first + row_first + row;
        if (a->gather != NULL)
            a->gather(a->gather_ctx, target, a->by_rows ? gathered_row_stride(job) : width, at,
                      rows, k_at, k_count);
        else
            job->level->pack(target, width, a->data + at * a->row_stride + k_at * a->col_stride,
                             a->row_stride, a->col_stride, rows, k_count);
        target += width * job->k_count;
    }
}

/* Some steps of all rows of the group, for operands whose rows lie side by side. */
static void pack_left_strip(void *ctx, size_t index, size_t thread_index)
{
    const struct gm_gemm_job *job = ctx;
    (void)thread_index;
    size_t k_end = gm_size_min(job->k_count, (index + 1) * STRIP_ROWS);
    for (size_t k = index * STRIP_ROWS; k < k_end; k += PACK_STEP)
        pack_rows_part(job, job->a_area, 0, job->row_count, k, gm_size_min(PACK_STEP, k_end - k));
}

void gm_gemm_pack_group(struct gm_gemm_job *job, struct gm_pool *pool)
{
    gm_pool_run(pool, gm_size_divide_up(job->k_count, STRIP_ROWS), pack_left_strip, job);
}

void gm_gemm_pack_side_by_side(const struct gm_gemm_job *job, float *target, size_t row_first,
                               size_t row_count)
{
    for (size_t k = 0; k < job->k_count; k += PACK_STEP)
        pack_rows_part(job, target, row_first, row_count, k,
                       gm_size_min(PACK_STEP, job->k_count - k));
}

void gm_gemm_pack_rows(const struct gm_gemm_job *job, float *target, size_t row_first,
                       size_t row_count)
{
    pack_rows_part(job, target, row_first, row_count, 0, job->k_count);
}

/* A tile whose last vector is not full: computed in a copy. */
static void run_edge(const struct gm_gemm_job *job, struct gm_gemm_tile tile,
                     gm_gemm_kernel *kernel, size_t rows, size_t columns)
{
    float copy[GM_GEMM_ROWS_MAX * GM_GEMM_PANEL_MAX] = {0};
    float bias[GM_GEMM_PANEL_MAX] = {0};
    float addend[GM_GEMM_ROWS_MAX * GM_GEMM_PANEL_MAX];
    float *c = tile.c;
    size_t c_row_stride = tile.c_row_stride;
    tile.c = copy;
    tile.c_row_stride = job->tile_width;
    if (!tile.first)
        for (size_t i = 0; i < rows; i++)
            memcpy(copy + i * job->tile_width, c + i * c_row_stride, columns * sizeof *c);
    if (tile.bias != NULL) {
        memcpy(bias, tile.bias, columns * sizeof *bias);
        tile.bias = bias;
    }
    if (tile.addend != NULL) {
        memset(addend, 0, sizeof addend);
        for (size_t i = 0; i < rows; i++)
            memcpy(addend + i * job->tile_width, tile.addend + i * c_row_stride,
                   columns * sizeof *c);
        tile.addend = addend;
    }
    kernel(&tile);
    for (size_t i = 0; i < rows; i++)
        memcpy(c + i * c_row_stride, copy + i * job->tile_width, columns * sizeof *c);
}

/* The first of all rows; the others then find the panel packed. */
static void run_copying(const struct gm_gemm_job *job, struct gm_gemm_tile *tile)
{
    job->level->copying(tile);
    tile->b = tile->b_packed;
    tile->b_k_stride = job->tile_width;
}

void gm_gemm_run_panel(const struct gm_gemm_job *job, const float *a_packed, size_t row_first,
                       size_t row_count, size_t panel)
{
    const struct gm_gemm_level *level = job->level;
    const struct gm_gemm *gemm = job->gemm;
    const bool a_direct = job->left == GM_GEMM_LEFT_DIRECT, by_rows = gemm->a.by_rows;
    size_t columns = panel_columns(job, panel);
    size_t column = job->column_first + panel * job->tile_width;
    size_t vectors = gm_size_divide_up(columns, level->vector_width);
    bool whole = columns % level->vector_width == 0;
    bool copies = panel_is_copied(job, panel) && row_first == 0;
    bool in_place = copies || panel_is_direct(job, panel);
    struct gm_gemm_tile tile = {
        .a_row_stride = a_direct  ? gemm->a.row_stride
                        : by_rows ? gathered_row_stride(job)
                                  : 1,
        .a_k_stride = a_direct || by_rows ? 1 : level->a_panel_width,
        .b = in_place ? gemm->b.data + job->k_first * gemm->b.row_stride + column
                      : panel_area(job, panel),
        .b_k_stride = in_place ? gemm->b.row_stride : job->tile_width,
        .b_packed = panel_area(job, panel),
        .c_row_stride = gemm->c_row_stride,
        .bias = gemm->bias != NULL ? gemm->bias + column : NULL,
        .not_finite = gemm->not_finite,
        .k_count = job->k_count,
        .a_masked = gemm->a.masked,
        .b_masked = gemm->b.masked,
        .first = job->k_first == 0,
        .last = job->k_first + job->k_count == gemm->k,
    };
    const float *addend = tile.last ? gemm->addend : NULL;
    for (size_t row = 0; row < row_count; row += job->tile_rows) {
        size_t rows = gm_size_min(row_count - row, job->tile_rows);
        size_t at = job->row_first + row_first + row;
        if (a_direct)
            tile.a = gemm->a.data + at * gemm->a.row_stride + job->k_first * gemm->a.col_stride;
        else
            tile.a = a_packed + row / level->rows * level->a_panel_width * job->k_count;
        tile.c = gemm->c + at * gemm->c_row_stride + column;
        if (addend != NULL)
            tile.addend = addend + at * gemm->c_row_stride + column;
        gm_gemm_kernel *kernel = level->kernels[vectors - 1][rows - 1];
        if (copies && row == 0)
            run_copying(job, &tile);
        else if (whole)
            kernel(&tile);
        else
            run_edge(job, tile, kernel, rows, columns);
    }
}

void gm_gemm_run_rows(const struct gm_gemm_job *job, const float *a_packed, size_t row_first,
                      size_t row_count, size_t panel_first, size_t panel_last)
{
    for (size_t panel = panel_first; panel < panel_last; panel++)
        gm_gemm_run_panel(job, a_packed, row_first, row_count, panel);
}

/* The last two tiles share their rows evenly: few rows leave too few chains to hide latency. */
static size_t next_rows(size_t left, size_t most)
{
    return left >= 2 * most ? most : left > most ? (left + 1) / 2 : left;
}

void gm_gemm_run_tiles(const struct gm_gemm_level *level, const struct gm_gemm_tile *all,
                       size_t rows, size_t columns)
{
    struct gm_gemm_tile tile = *all;
    for (size_t column = 0; column < columns;) {
        size_t vectors = level->vectors;
        while (column + vectors * level->vector_width > columns)
            vectors--;
        tile.b = all->b + column;
        for (size_t row = 0; row < rows;) {
            const size_t count = next_rows(rows - row, level->rows);
            tile.a = all->a + row * all->a_row_stride;
            tile.c = all->c + row * all->c_row_stride + column;
            level->kernels[vectors - 1][count - 1](&tile);
            row += count;
        }
        column += vectors * level->vector_width;
    }
}
