/* Sums over columns: kernels/vector/columns.cl. */
#include "backends/common/lower/lower_vector.h"

enum { BLOCK_VECTORS = 4, CHAINS_MAX = 2 };

/* Chains by segment to scratch memory, then their totals: output j from chain j. */
static void lower_chains(const struct gm_tuning *tuning, struct gm_lowering *l,
                         enum gm_kernel kernel, uint32_t chain_count)
{
    uint64_t rows = gm_tensor_rows(l->inputs[0]);
    uint64_t n = gm_tensor_cols(l->inputs[0]);
    uint64_t segments = gm_lower_segments(rows);
    uint64_t block = (uint64_t)BLOCK_VECTORS * tuning->vector.width;
    uint64_t parts[CHAINS_MAX];
    for (uint32_t j = 0; j < chain_count; j++)
        parts[j] = gm_lower_scratch_new(l, segments * n);
    gm_lower_launch(l, kernel, (n + block - 1) / block, segments);
    for (uint32_t i = 0; i < l->node->input_count; i++)
        gm_lower_in(l, i);
    for (uint32_t j = 0; j < chain_count; j++)
        gm_lower_scratch(l, parts[j]);
    gm_lower_u64(l, rows);
    gm_lower_u64(l, n);
    for (uint32_t j = 0; j < chain_count; j++)
        gm_lower_totals(l, parts[j], segments, n, j);
}

bool gm_lower_vector_sum_rows(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    lower_chains(tuning, l, GM_KERNEL_vector_sum_rows, 1);
    return true;
}

bool gm_lower_vector_layernorm_grad_w(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    lower_chains(tuning, l, GM_KERNEL_vector_layernorm_grad_w, 2);
    return true;
}
