/* The plain kernels, with matmuls in tiles. Compiled once per instruction level. */
#include "verification/proof/kernels.h"

#include "backends/common/cpu_level.h"
#include "backends/common/tc_tile.h"
#include "kernels/num/int8.h"

/* Products of a chunk have few items and long sums: a chain per item in turn would wait for every
   multiply-add. Sixteen columns at a time their chains run side by side, each in its own order. */
enum { COLUMNS = GM_TC_COLUMNS, ROWS = GM_TC_ROWS, DEPTH = 256 };

struct tile {
    const float *a, *b;
    float *y;
    gm_u64 rows, columns; /* at most ROWS and COLUMNS */
    gm_u64 n, k_count;
    gm_u64 a_row, a_col, b_row, b_col;
    gm_u32 tc; /* 0: by the dot rule */
};

/* Terms [first, + count) of all chains, count at most DEPTH. */
static void tile_terms(const struct tile *t, gm_u64 first, gm_u64 count, float chain[ROWS][COLUMNS])
{
    float b[DEPTH][COLUMNS] = {{0}};
    for (gm_u64 k = 0; k < count; k++)
        for (gm_u64 j = 0; j < t->columns; j++)
            b[k][j] = t->b[(first + k) * t->b_row + j * t->b_col];
    if (t->tc != 0) {
        gm_tc_tile_run(&(struct gm_tc_tile){.a = t->a + first * t->a_col,
                                            .a_row_stride = t->a_row,
                                            .a_k_stride = t->a_col,
                                            .b = b[0],
                                            .b_k_stride = COLUMNS,
                                            .panels = 1,
                                            .rows = t->rows,
                                            .k_count = count,
                                            .tc = t->tc},
                       chain);
        return;
    }
    for (gm_u64 i = 0; i < t->rows; i++) {
        const float *a = t->a + i * t->a_row + first * t->a_col;
        float open[COLUMNS];
        for (int j = 0; j < COLUMNS; j++)
            open[j] = chain[i][j];
        for (gm_u64 k = 0; k < count; k++)
            for (int j = 0; j < COLUMNS; j++)
                open[j] = GM_FMA(a[k * t->a_col], b[k][j], open[j]);
        for (int j = 0; j < COLUMNS; j++)
            chain[i][j] = open[j];
    }
}

/* One block of a line, of which `count` terms exist. Returns its scale. */
static float block_quantize(const float *x, gm_u64 stride, gm_u64 count, gm_u32 *words)
{
    float v[GM_INT8_BLOCK] = {0};
    for (gm_u64 k = 0; k < count && k < GM_INT8_BLOCK; k++)
        v[k] = x[k * stride];
    return gm_int8_block(v, words);
}

/* The same in int8. The auditor quantizes the committed values itself. */
static void tile_blocks(const struct tile *t, gm_u64 first, gm_u64 end, float chain[ROWS][COLUMNS])
{
    for (gm_u64 k = first; k < end; k += GM_INT8_BLOCK) {
        gm_u32 a[GM_INT8_WORDS], b[COLUMNS][GM_INT8_WORDS];
        float b_scales[COLUMNS];
        for (gm_u64 j = 0; j < t->columns; j++)
            b_scales[j] =
                block_quantize(t->b + k * t->b_row + j * t->b_col, t->b_row, end - k, b[j]);
        for (gm_u64 i = 0; i < t->rows; i++) {
            const float scale =
                block_quantize(t->a + i * t->a_row + k * t->a_col, t->a_col, end - k, a);
            for (gm_u64 j = 0; j < t->columns; j++)
                chain[i][j] =
                    gm_int8_term(chain[i][j], (float)gm_int8_sum(a, b[j]), scale, b_scales[j]);
        }
    }
}

static void tile_run(const struct tile *t)
{
    float total[ROWS][COLUMNS] = {{0}};
    for (gm_u64 first = 0; first < t->k_count; first += GM_DOT_SEGMENT) {
        gm_u64 last = t->k_count - first < GM_DOT_SEGMENT ? t->k_count : first + GM_DOT_SEGMENT;
        float chain[ROWS][COLUMNS] = {{0}};
        for (gm_u64 k = first; k < last; k += DEPTH)
            tile_terms(t, k, last - k < DEPTH ? last - k : DEPTH, chain);
        for (gm_u64 i = 0; i < t->rows; i++)
            for (int j = 0; j < COLUMNS; j++)
                total[i][j] += chain[i][j];
    }
    for (gm_u64 i = 0; i < t->rows; i++)
        for (gm_u64 j = 0; j < t->columns; j++)
            t->y[i * t->n + j] = gm_f32_canonical(total[i][j]);
}

static void run_tiles(const union gm_cpu_arg *args, const struct gm_cpu_range *range, gm_u32 tc)
{
    enum { A, B, Y, M, N, K, A_ROW, A_COL, A_SIZE, B_ROW, B_COL, B_SIZE };
    gm_u64 m = args[M].u64;
    gm_u64 row_end = range->row_last;
    gm_u64 end = range->last;
    struct tile t = {.n = args[N].u64,
                     .k_count = args[K].u64,
                     .a_row = args[A_ROW].u64,
                     .a_col = args[A_COL].u64,
                     .b_row = args[B_ROW].u64,
                     .b_col = args[B_COL].u64,
                     .tc = tc};
    for (gm_u64 row = range->row_first; row < row_end; row += t.rows) {
        gm_u64 left = m - row % m < row_end - row ? m - row % m : row_end - row;
        t.rows = left < ROWS ? left : ROWS;
        t.a = (const float *)args[A].p + row / m * args[A_SIZE].u64 + row % m * t.a_row;
        for (gm_u64 j = range->first; j < end; j += COLUMNS) {
            t.columns = end - j < COLUMNS ? end - j : COLUMNS;
            t.b = (const float *)args[B].p + row / m * args[B_SIZE].u64 + j * t.b_col;
            t.y = (float *)args[Y].p + row * t.n + j;
            tile_run(&t);
        }
    }
}

/* Of few columns a tile would be mostly empty. */
void GM_LEVEL(gm_proof_kernel)(enum gm_kernel kernel, const union gm_cpu_arg *args,
                               const struct gm_cpu_range *range)
{
    enum { TC = 12 };
    const gm_u64 columns = range->last - range->first;
    if (kernel == GM_KERNEL_matmul && columns >= COLUMNS / 4)
        run_tiles(args, range, 0);
    else if (kernel == GM_KERNEL_matmul_tc && columns > 1)
        run_tiles(args, range, args[TC].u32);
    else
        GM_LEVEL(gm_cpu_kernels)[kernel](args, range);
}

void GM_LEVEL(gm_proof_chains)(const struct gm_proof_chains *c, float *state)
{
    for (gm_u64 row = 0; row < c->rows; row += ROWS) {
        for (gm_u64 col = 0; col < c->cols; col += COLUMNS) {
            const struct tile t = {.a = c->a + row * c->a_row,
                                   .b = c->b + col * c->b_col,
                                   .rows = c->rows - row < ROWS ? c->rows - row : ROWS,
                                   .columns = c->cols - col < COLUMNS ? c->cols - col : COLUMNS,
                                   .a_row = c->a_row,
                                   .a_col = c->a_term,
                                   .b_row = c->b_term,
                                   .b_col = c->b_col,
                                   .tc = c->tc};
            float chain[ROWS][COLUMNS] = {{0}};
            float *at = state + row * c->cols + col;
            for (gm_u64 i = 0; i < t.rows; i++)
                for (gm_u64 j = 0; j < t.columns; j++)
                    chain[i][j] = at[i * c->cols + j];
            if (c->int8)
                tile_blocks(&t, 0, c->terms, chain);
            for (gm_u64 k = 0; !c->int8 && k < c->terms; k += DEPTH)
                tile_terms(&t, k, c->terms - k < DEPTH ? c->terms - k : DEPTH, chain);
            for (gm_u64 i = 0; i < t.rows; i++)
                for (gm_u64 j = 0; j < t.columns; j++)
                    at[i * c->cols + j] = chain[i][j];
        }
    }
}
