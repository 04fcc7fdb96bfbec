#include "foundations/trust/merkle/root.h"

#include "foundations/base/os/parallel.h"
#include <assert.h>

#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/blake3/blake3_lanes.h"
#include "foundations/trust/merkle/blob_tree.h"

enum { TILES_PER_PIECE = GM_BLOB_PIECE_BYTES / GM_TILE_BYTES };

static void hash_tiles(struct gm_blake3_tree *tree, const struct gm_tile_layout *layout,
                       const void *tensor, uint64_t first, uint64_t count)
{
    uint8_t scratch[GM_BLAKE3_LANES_MAX][GM_TILE_BYTES];
    const uint8_t *inputs[GM_BLAKE3_LANES_MAX];
    size_t strides[GM_BLAKE3_LANES_MAX];
    const size_t step_bytes = layout->tiled ? GM_TILE_ROW_BYTES : GM_TILE_BYTES;
    while (count > 0) {
        size_t n = count < GM_BLAKE3_LANES_MAX ? (size_t)count : GM_BLAKE3_LANES_MAX;
        for (size_t i = 0; i < n; i++) {
            struct gm_tile_view view = gm_tile_view(layout, tensor, first + i, scratch[i]);
            inputs[i] = view.start;
            strides[i] = view.stride;
        }
        gm_blake3_tree_chunks(tree, inputs, strides, n, step_bytes, first);
        first += n;
        count -= n;
    }
}

struct gm_hash gm_tensor_root(const struct gm_tile_layout *layout, const void *tensor)
{
    struct gm_blake3_tree tree;
    if (layout->tile_count <= 1) {
        uint8_t blob[GM_TILE_BYTES];
        gm_tile_pack(layout, tensor, 0, blob, (size_t)layout->blob_bytes);
        return gm_blake3(blob, (size_t)layout->blob_bytes);
    }
    gm_blake3_tree_init(&tree, NULL, 0);
    hash_tiles(&tree, layout, tensor, 0, layout->tile_count);
    return gm_blake3_tree_root(&tree);
}

struct gm_hash gm_tensor_piece_value(const struct gm_tile_layout *layout, const void *tensor,
                                     uint64_t index)
{
    return gm_tensor_part_value(layout, tensor, TILES_PER_PIECE, index);
}

struct gm_hash gm_tensor_part_value(const struct gm_tile_layout *layout, const void *tensor,
                                    uint64_t part_tiles, uint64_t index)
{
    struct gm_blake3_tree tree;
    uint64_t first = index * part_tiles;
    assert((part_tiles & (part_tiles - 1)) == 0);
    assert(layout->tile_count > part_tiles && first < layout->tile_count);
    uint64_t left = layout->tile_count - first;
    gm_blake3_tree_init(&tree, NULL, 0);
    hash_tiles(&tree, layout, tensor, first, left < part_tiles ? left : part_tiles);
    return gm_blake3_tree_inner(&tree);
}

enum { PARTS_MAX = 64, PART_TILES_MIN = 128 };

struct parts {
    const struct gm_tile_layout *layout;
    const void *tensor;
    uint64_t tiles;
    struct gm_hash values[PARTS_MAX];
};

static enum gm_status part_hash(void *ctx, uint64_t index, struct gm_error *)
{
    struct parts *parts = ctx;
    parts->values[index] = gm_tensor_part_value(parts->layout, parts->tensor, parts->tiles, index);
    return GM_OK;
}

struct gm_hash gm_tensor_root_shared(const struct gm_tile_layout *layout, const void *tensor,
                                     uint32_t thread_count)
{
    struct parts parts = {.layout = layout, .tensor = tensor, .tiles = PART_TILES_MIN};
    while (parts.tiles * PARTS_MAX < layout->tile_count)
        parts.tiles *= 2;
    const uint64_t count = (layout->tile_count + parts.tiles - 1) / parts.tiles;
    if (count < 2 || gm_parallel_run(thread_count, count, part_hash, &parts, NULL) != GM_OK)
        return gm_tensor_root(layout, tensor);
    return gm_blob_root(parts.values, count);
}
