/* How much scratch memory a product takes, and how many rows share it. */
#include "backends/cpu/gemm/gemm_job.h"
#include "foundations/base/size.h"

size_t gm_gemm_tile_width(const struct gm_gemm_level *level)
{
    return level->vectors * level->vector_width;
}

size_t gm_gemm_a_panels_floats(const struct gm_gemm_level *level, size_t rows, size_t k)
{
    size_t panels = gm_size_divide_up(rows, level->rows);
    return gm_size_round_up(panels * level->a_panel_width * gm_size_min(k, GM_GEMM_SEGMENT), 16);
}

/* Threads share as many as there is room for with the longest segment, to meet seldom; one alone
   gains nothing by it and takes less memory. */
size_t gm_gemm_group_rows(const struct gm_gemm_level *level, size_t threads, size_t m, size_t k)
{
    size_t k_least = gm_size_max(gm_size_min(k, GM_GEMM_SEGMENT), GM_GEMM_SEGMENT / 16);
    size_t most = threads == 1 ? level->row_group : level->row_group * GM_GEMM_SEGMENT / k_least;
    return gm_size_round_up(gm_size_divide_up(m, gm_size_divide_up(m, most)), level->rows);
}

size_t gm_gemm_a_item_floats(const struct gm_gemm_level *level, size_t m, size_t k)
{
    return gm_gemm_a_panels_floats(level, gm_size_min(m, level->row_block), k);
}

size_t gm_gemm_a_area_floats(const struct gm_gemm_level *level, size_t threads, size_t m, size_t k)
{
    return gm_size_max(gm_gemm_a_panels_floats(level, gm_gemm_group_rows(level, threads, m, k), k),
                       threads * gm_gemm_a_item_floats(level, m, k));
}

static size_t b_panels_floats(const struct gm_gemm_level *level, size_t n, size_t k,
                              size_t columns_max)
{
    size_t columns = gm_size_min(gm_size_round_up(n, gm_gemm_tile_width(level)), columns_max);
    return gm_size_round_up(columns * gm_size_min(k, GM_GEMM_SEGMENT), 16);
}

size_t gm_gemm_b_area_floats(const struct gm_gemm_level *level, size_t n, size_t k)
{
    return b_panels_floats(level, n, k, level->column_block);
}

size_t gm_gemm_b_own_floats(const struct gm_gemm_level *level, size_t n, size_t k)
{
    return b_panels_floats(level, n, k, GM_GEMM_OWN_PANELS * gm_gemm_tile_width(level));
}

size_t gm_gemm_workspace_bytes(const struct gm_gemm_level *level, size_t thread_count, size_t m,
                               size_t n, size_t k)
{
    level = gm_gemm_level_for(level, n);
    size_t a_floats = gm_gemm_a_area_floats(level, thread_count, m, k);
    size_t b_floats = gm_gemm_b_area_floats(level, n, k);
    size_t b_copies = b_floats * sizeof(float) <= GM_GEMM_BATCH_B_BYTES_MAX ? thread_count : 1;
    b_floats = gm_size_max(b_copies * b_floats, thread_count * gm_gemm_b_own_floats(level, n, k));
    return (a_floats + b_floats) * sizeof(float) + GM_GEMM_ALIGN_BYTES;
}
