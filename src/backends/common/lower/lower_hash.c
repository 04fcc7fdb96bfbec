#include "backends/common/lower/lower_hash.h"

#include <assert.h>

#include "backends/common/lower/lower_rules.h"
#include "foundations/base/mem.h"
#include "foundations/trust/merkle/tile.h"
#include "kernels/num/blake3.h"

enum {
    /* As in the kernels' text. */
    PLAIN_FAN = 64,
    TREE_CHUNKS = 256,
    TREE_FAN = 512,

    /* Of vector items: few chunks are not worth a second launch; fewer per item where compute units
       would wait, and never fewer than a vector's lanes. */
    LONE_CHUNKS = 64,
    SPAN_MIN = 16,
    ITEMS_PER_UNIT = 4,
};

/* The kernels of one kind of device. */
struct texts {
    enum gm_kernel chunks, parents;
    uint64_t span; /* chunks that an item or group brings to one node */
    uint64_t fan;  /* nodes, likewise */
};

static struct texts texts_of(const struct gm_tuning *tuning, uint64_t chunks)
{
    struct texts vector = {GM_KERNEL_vector_hash_chunks, GM_KERNEL_vector_hash_parents, TREE_CHUNKS,
                           TREE_FAN};
    switch (tuning->kind) {
    case GM_TUNING_GPU:
        return (struct texts){GM_KERNEL_hash_chunks_tree, GM_KERNEL_hash_parents_tree, TREE_CHUNKS,
                              TREE_FAN};
    case GM_TUNING_VECTOR:
        while (chunks > LONE_CHUNKS && vector.span > SPAN_MIN &&
               chunks / vector.span < (uint64_t)ITEMS_PER_UNIT * tuning->compute_units)
            vector.span /= 2;
        return vector;
    case GM_TUNING_PLAIN:
        break;
    }
    return (struct texts){GM_KERNEL_hash_chunks, GM_KERNEL_hash_parents, 1, PLAIN_FAN};
}

/* Where a launch leaves its `count` nodes: the last one leaves the root. Returns their offset in
   the scratch memory. */
static uint64_t append_target(struct gm_lowering *l, uint64_t count, uint32_t root)
{
    uint64_t nodes = 0;
    if (count == 1) {
        gm_lower_roots(l);
        gm_lower_u64(l, root);
        return nodes;
    }
    nodes = gm_lower_scratch_new(l, count * GM_ROOT_WORDS);
    gm_lower_scratch(l, nodes);
    gm_lower_u64(l, 0);
    return nodes;
}

static void append_flags(struct gm_lowering *l, uint64_t count)
{
    gm_lower_u32(l, count == 1 ? GM_BLAKE3_ROOT : 0);
}

void gm_lower_hash(const struct gm_tuning *tuning, const struct gm_node *node,
                   const struct gm_tensor_desc *values, uint32_t output, uint32_t root,
                   struct gm_lowered *out)
{
    /* Not by gm_lowering_init, which would widen a matmul's weights once more. */
    struct gm_lowering l = {.node = node, .outputs = &values[node->output_first], .out = out};
    out->launch_count = 0;
    out->scratch_bytes = 0;
    struct gm_tile_layout layout = gm_tensor_layout_of(&l.outputs[output]);
    const struct texts texts = texts_of(tuning, layout.tile_count);
    uint64_t count = gm_u64_divide_up(layout.tile_count, texts.span);
    gm_lower_launch(&l, texts.chunks, count, 1);
    gm_lower_out(&l, output);
    uint64_t nodes = append_target(&l, count, root);
    if (texts.span > 1)
        gm_lower_u64(&l, layout.tile_count);
    gm_lower_u64(&l, layout.data_bytes);
    gm_lower_u64(&l, layout.tiled ? layout.columns : GM_TILE_SIDE);
    if (tuning->kind == GM_TUNING_VECTOR)
        gm_lower_u32(&l, (uint32_t)texts.span);
    append_flags(&l, count);
    while (count > 1) {
        uint64_t below = count;
        count = gm_u64_divide_up(below, texts.fan);
        gm_lower_launch(&l, texts.parents, count, 1);
        gm_lower_scratch(&l, nodes);
        nodes = append_target(&l, count, root);
        gm_lower_u64(&l, below);
        append_flags(&l, count);
    }
}
