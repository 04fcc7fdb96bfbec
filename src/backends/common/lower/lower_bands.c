/* Lowers the operations of tensors/op_plan.def to kernel launches. The memory planner adds most of
   them to process a tensor in bands of rows. */
#include "backends/common/lower/lower_rules.h"
#include "kernels/num/blake3.h"
#include "kernels/num/merge.h"

enum { NODE_WORDS = 8, HASH_FAN = 64 }; /* These must match kernels/hash.cl. */

void gm_lower_slice_rows(struct gm_lowering *l)
{
    gm_lower_words_copy(l, 0, gm_tensor_count(&l->outputs[0]), l->node->attrs[0], 0);
}

void gm_lower_concat_rows(struct gm_lowering *l)
{
    uint64_t first = 0;
    for (uint32_t i = 0; i < l->node->input_count; i++) {
        gm_lower_words_copy(l, i, gm_tensor_count(l->inputs[i]), 0, first);
        first += gm_tensor_count(l->inputs[i]);
    }
}

void gm_lower_row_losses(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_row_losses, 4);
    gm_lower_u64(l, gm_tensor_cols(l->inputs[0]));
}

void gm_lower_chunk_values(struct gm_lowering *l)
{
    gm_lower_launch(l, GM_KERNEL_hash_band_chunks, gm_tensor_rows(&l->outputs[0]), 1);
    gm_lower_in(l, 0);
    gm_lower_out(l, 0);
    gm_lower_attr_u64(l, 0);
    gm_lower_u64(l, gm_tensor_size_bytes(l->inputs[0]));
    gm_lower_u64(l, gm_tensor_cols(l->inputs[0]));
}

void gm_lower_tree_root(struct gm_lowering *l)
{
    uint64_t nodes = 0;
    bool leaves = true;
    for (uint64_t below = gm_tensor_rows(l->inputs[0]); below > 1; leaves = false) {
        const uint64_t count = (below + HASH_FAN - 1) / HASH_FAN;
        gm_lower_launch(l, GM_KERNEL_hash_parents, count, 1);
        if (leaves)
            gm_lower_in(l, 0);
        else
            gm_lower_scratch(l, nodes);
        nodes = gm_lower_scratch_new(l, count * NODE_WORDS);
        if (count == 1)
            gm_lower_out(l, 0);
        else
            gm_lower_scratch(l, nodes);
        gm_lower_u64(l, 0);
        gm_lower_u64(l, below);
        gm_lower_u32(l, count == 1 ? GM_BLAKE3_ROOT : 0);
        below = count;
    }
}

void gm_lower_merge_lora(struct gm_lowering *l)
{
    const uint64_t rows = gm_tensor_rows(&l->outputs[0]), cols = gm_tensor_cols(&l->outputs[0]);
    gm_lower_launch(l, GM_KERNEL_merge_lora, cols, (rows + GM_MERGE_ROWS - 1) / GM_MERGE_ROWS);
    gm_lower_in(l, 0);
    gm_lower_out(l, 0);
    gm_lower_u64(l, rows);
    gm_lower_u64(l, cols);
    gm_lower_attr_u64(l, 0);
    gm_lower_attr_f32(l, 1);
    gm_lower_attr_u32(l, 2);
}
