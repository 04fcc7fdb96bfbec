/* How many bytes and elements a reach of a value has (commit_reach.h). */
#include "foundations/tensors/commit_reach.h"
#include "foundations/trust/merkle/tile.h"

enum { SIBLING_BYTES = 32 };

static uint64_t depth(uint64_t count)
{
    uint64_t levels = 0;
    while (count > 1) {
        count = (count + 1) / 2;
        levels++;
    }
    return levels;
}

uint64_t gm_reach_bytes(const struct gm_tensor_desc *desc, enum gm_reach reach)
{
    struct gm_tile_layout layout = gm_tensor_layout_of(desc);
    const uint64_t path_bytes = depth(layout.tile_count) * SIBLING_BYTES;
    uint64_t strip_bytes = gm_tensor_cols(desc) * GM_TILE_SIDE * gm_dtype_size_bytes(desc->dtype);
    if (reach == GM_REACH_NONE)
        return 0;
    if (reach == GM_REACH_WHOLE || layout.tile_count <= 1 || desc->rank == 1)
        return reach == GM_REACH_TILE ? GM_TILE_BYTES + path_bytes : layout.blob_bytes;
    if (reach == GM_REACH_TILE)
        return GM_TILE_BYTES + path_bytes;
    if (!layout.tiled) /* narrow rows lie side by side */
        return reach == GM_REACH_COLUMNS || strip_bytes > layout.blob_bytes
                   ? layout.blob_bytes
                   : strip_bytes + GM_TILE_BYTES + path_bytes;
    if (reach == GM_REACH_ROWS)
        return layout.tile_columns * GM_TILE_BYTES + path_bytes;
    return layout.tile_count / layout.tile_columns *
           (GM_TILE_BYTES + depth(layout.tile_columns) * SIBLING_BYTES);
}

uint64_t gm_reach_elements(const struct gm_tensor_desc *desc, enum gm_reach reach)
{
    uint64_t all = gm_tensor_count(desc);
    uint64_t cols = gm_tensor_cols(desc);
    uint64_t rows = all / cols;
    uint64_t some = all;
    if (reach == GM_REACH_TILE)
        some = GM_TILE_BYTES / 4;
    else if (reach == GM_REACH_ROWS)
        some = rows > GM_TILE_SIDE ? cols * GM_TILE_SIDE : all;
    else if (reach == GM_REACH_COLUMNS)
        some = cols > GM_TILE_SIDE ? rows * GM_TILE_SIDE : all;
    return some < all ? some : all;
}
