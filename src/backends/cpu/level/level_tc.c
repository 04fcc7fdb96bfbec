/* GEMM micro-kernels that emulate the summation of tensor cores. gemm.c splits matmuls for them
   just as for its other kernels, with the segments of K that kernels/num/dot.h prescribes. */
#include <stdatomic.h>

#include "backends/common/cpu_level.h"
#include "backends/common/tc_tile.h"
#include "backends/cpu/gemm/gemm_level.h"
#include "kernels/num/bits.h"

enum { ROWS = GM_GEMM_ROWS_MAX, PANELS = 2 };

/* Adds one row's sums for a segment of K to its totals in C. Returns whether all totals are
   finite. */
static gm_u32 row_totals_add(const struct gm_gemm_tile *tile, const float *bias, size_t at,
                             const float *chain)
{
    const bool biased = tile->last && bias != NULL;
    const float *addend = tile->last && tile->addend != NULL ? tile->addend + at : NULL;
    float *c = tile->c + at;
    gm_u32 finite = 1;
    for (int j = 0; j < GM_TC_COLUMNS; j++) {
        float total = (tile->first ? 0.0f : c[j]) + chain[j];
        total = biased ? total + bias[j] : total;
        total = addend != NULL ? addend[j] + total : total;
        finite &= gm_f32_is_finite(total);
        c[j] = gm_f32_canonical(total);
    }
    return finite;
}

static void tile_run(const struct gm_gemm_tile *tile, size_t panels, size_t rows, uint32_t tc)
{
    float chain[PANELS * ROWS][GM_TC_COLUMNS] = {{0}};
    const struct gm_tc_tile t = {.a = tile->a,
                                 .a_row_stride = tile->a_row_stride,
                                 .a_k_stride = tile->a_k_stride,
                                 .b = tile->b,
                                 .b_k_stride = tile->b_k_stride,
                                 .panels = panels,
                                 .rows = rows,
                                 .k_count = tile->k_count,
                                 .tc = tc,
                                 .a_masked = tile->a_masked,
                                 .b_masked = tile->b_masked};
    gm_u32 finite = 1;
    for (size_t i = 0; tile->resumes && i < panels * rows; i++)
        memcpy(chain[i], tile->c + i % rows * tile->c_row_stride + i / rows * GM_TC_COLUMNS,
               sizeof chain[i]);
    gm_tc_tile_run(&t, chain);
    for (size_t i = 0; i < panels * rows; i++) {
        const size_t column = i / rows * GM_TC_COLUMNS;
        finite &= row_totals_add(tile, tile->bias == NULL ? NULL : tile->bias + column,
                                 i % rows * tile->c_row_stride + column, chain[i]);
    }
    if (finite == 0 && tile->last && tile->not_finite != NULL)
        atomic_store_explicit(tile->not_finite, true, memory_order_relaxed);
}

/* clang-format off */
#define ALL_ROWS(X, tc, p)                                                                         \
    X(tc, p, 1) X(tc, p, 2) X(tc, p, 3) X(tc, p, 4) X(tc, p, 5) X(tc, p, 6) X(tc, p, 7)            \
    X(tc, p, 8) X(tc, p, 9) X(tc, p, 10) X(tc, p, 11) X(tc, p, 12) X(tc, p, 13) X(tc, p, 14)

#define KERNEL(tc, p, rows)                                                                        \
    static void kernel_##tc##_##p##_##rows(const struct gm_gemm_tile *tile)                        \
    {                                                                                              \
        tile_run(tile, p, rows, tc);                                                               \
    }
#define KERNEL_NAME(tc, p, rows) kernel_##tc##_##p##_##rows,

ALL_ROWS(KERNEL, 1, 1)
ALL_ROWS(KERNEL, 1, 2)
ALL_ROWS(KERNEL, 2, 1)
ALL_ROWS(KERNEL, 2, 2)
ALL_ROWS(KERNEL, 3, 1)
ALL_ROWS(KERNEL, 3, 2)
ALL_ROWS(KERNEL, 4, 1)
ALL_ROWS(KERNEL, 4, 2)

#define LEVEL(tc)                                                                                  \
    {                                                                                              \
        .rows = ROWS, .rows_crowded = ROWS, .vector_width = GM_TC_COLUMNS, .vectors = PANELS,      \
        .a_panel_width = GM_TC_ROWS, .row_block = 4 * ROWS, .row_group = 64 * ROWS,                \
        .column_block = 1024, .pack = gm_gemm_pack_plain,                                          \
        .kernels = {{ALL_ROWS(KERNEL_NAME, tc, 1)}, {ALL_ROWS(KERNEL_NAME, tc, 2)}}                \
    }
/* clang-format on */

static_assert(GM_TC_24 == 4, "there is a level for every rule");

const struct gm_gemm_level GM_LEVEL(gm_gemm_tc)[4] = {LEVEL(1), LEVEL(2), LEVEL(3), LEVEL(4)};
