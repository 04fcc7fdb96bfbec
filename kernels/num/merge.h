/* The layout of merge_lora's input, which adds scale * left . right to a matrix (rows, cols). First
   comes the factor `right` in binary64, as (cols, rank). Then comes `left` in binary64, in blocks
   of 8 rows that are each (rank, 8), and last the matrix itself. */
#ifndef GM_KERNELS_NUM_MERGE_H
#define GM_KERNELS_NUM_MERGE_H

#include "kernels/dialect.h"

#define GM_MERGE_ROWS 8u

GM_FN gm_u64 gm_merge_left_at(gm_u64 cols, gm_u64 rank, gm_u64 row, gm_u64 k)
{
    return cols * rank + (row / GM_MERGE_ROWS * rank + k) * GM_MERGE_ROWS + row % GM_MERGE_ROWS;
}

GM_FN gm_u64 gm_merge_factor_count(gm_u64 rows, gm_u64 cols, gm_u64 rank)
{
    return (cols + (rows + GM_MERGE_ROWS - 1) / GM_MERGE_ROWS * GM_MERGE_ROWS) * rank;
}

#endif
