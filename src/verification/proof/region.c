#include "verification/proof/region.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/quant.h"

bool gm_region_equal(const struct gm_region *a, const struct gm_region *b)
{
    return gm_region_order(a, b) == 0;
}

bool gm_region_contains(const struct gm_region *outer, const struct gm_region *inner)
{
    return inner->row_first >= outer->row_first &&
           inner->row_first + inner->row_count <= outer->row_first + outer->row_count &&
           inner->col_first >= outer->col_first &&
           inner->col_first + inner->col_count <= outer->col_first + outer->col_count;
}

struct gm_region gm_region_join(const struct gm_region *a, const struct gm_region *b)
{
    struct gm_region r = {.row_first = gm_u64_min(a->row_first, b->row_first),
                          .col_first = gm_u64_min(a->col_first, b->col_first)};
    r.row_count =
        gm_u64_max(a->row_first + a->row_count, b->row_first + b->row_count) - r.row_first;
    r.col_count =
        gm_u64_max(a->col_first + a->col_count, b->col_first + b->col_count) - r.col_first;
    return r;
}

int gm_region_order(const struct gm_region *a, const struct gm_region *b)
{
    const uint64_t x[] = {a->row_first, a->col_first, a->row_count, a->col_count};
    const uint64_t y[] = {b->row_first, b->col_first, b->row_count, b->col_count};
    for (int i = 0; i < 4; i++)
        if (x[i] != y[i])
            return x[i] < y[i] ? -1 : 1;
    return 0;
}

struct gm_region gm_region_whole(const struct gm_tensor_desc *desc)
{
    return (struct gm_region){0, gm_tensor_rows(desc), 0, gm_tensor_cols(desc)};
}

uint64_t gm_region_chunk_count(const struct gm_tensor_desc *desc)
{
    return gm_tensor_layout_of(desc).tile_count;
}

/* Elements [first, last) of a tensor that is not tiled: the smallest region that holds them. */
static struct gm_region region_of_flat(uint64_t cols, uint64_t first, uint64_t last)
{
    uint64_t row = first / cols;
    uint64_t row_end = (last - 1) / cols + 1;
    if (row_end == row + 1)
        return (struct gm_region){row, 1, first - row * cols, last - first};
    return (struct gm_region){row, row_end - row, 0, cols};
}

struct gm_region gm_region_of_chunk(const struct gm_tensor_desc *desc, uint64_t chunk)
{
    struct gm_tile_layout layout = gm_tensor_layout_of(desc);
    assert(chunk < layout.tile_count && !gm_dtype_is_quant(desc->dtype));
    if (!layout.tiled) {
        uint64_t per_chunk = GM_TILE_BYTES / gm_dtype_size_bytes(desc->dtype);
        uint64_t first = chunk * per_chunk;
        return region_of_flat(gm_tensor_cols(desc), first,
                              gm_u64_min(first + per_chunk, gm_tensor_count(desc)));
    }
    uint64_t row = chunk / layout.tile_columns * GM_TILE_SIDE;
    uint64_t col = chunk % layout.tile_columns * layout.tile_width;
    return (struct gm_region){row, gm_u64_min(GM_TILE_SIDE, layout.rows - row), col,
                              gm_u64_min(layout.tile_width, layout.columns - col)};
}

static void grow(uint64_t *first, uint64_t *count, uint64_t step, uint64_t limit)
{
    uint64_t end = gm_u64_min((*first + *count + step - 1) / step * step, limit);
    *first = *first / step * step;
    *count = end - *first;
}

struct gm_region gm_region_widen(const struct gm_tensor_desc *desc, const struct gm_region *region)
{
    struct gm_region r = *region;
    /* A tile of the decoded tensor lies within one column of blocks. */
    const struct gm_tensor_desc decoded = gm_quant_decoded(desc);
    struct gm_tile_layout layout = gm_tensor_layout_of(&decoded);
    if (layout.tiled) {
        grow(&r.row_first, &r.row_count, GM_TILE_SIDE, layout.rows);
        grow(&r.col_first, &r.col_count, layout.tile_width, layout.columns);
        return r;
    }
    uint64_t cols = gm_tensor_cols(desc);
    uint64_t first = r.row_first * cols + r.col_first;
    uint64_t count = (r.row_first + r.row_count - 1) * cols + r.col_first + r.col_count - first;
    grow(&first, &count, GM_TILE_BYTES / gm_dtype_size_bytes(desc->dtype), gm_tensor_count(desc));
    uint64_t row = (first + cols - 1) / cols;
    uint64_t row_end = (first + count) / cols;
    if (row <= r.row_first && row_end >= r.row_first + r.row_count)
        return (struct gm_region){row, row_end - row, 0, cols};
    if (r.row_count > 1)
        return r;
    uint64_t begin = gm_u64_max(first, r.row_first * cols);
    uint64_t end = gm_u64_min(first + count, (r.row_first + 1) * cols);
    return (struct gm_region){r.row_first, 1, begin - r.row_first * cols, end - begin};
}

/* Where element (row, col) of the tensor stands in the region's compact bytes. */
static const uint8_t *element(const struct gm_region *region, const void *data, uint64_t row,
                              uint64_t col, size_t size_bytes)
{
    uint64_t at = (row - region->row_first) * region->col_count + (col - region->col_first);
    return (const uint8_t *)data + at * size_bytes;
}

void gm_region_pack(const struct gm_tensor_desc *desc, const struct gm_region *region,
                    const void *data, uint64_t chunk, uint8_t out[static GM_TILE_BYTES])
{
    struct gm_tile_layout layout = gm_tensor_layout_of(desc);
    size_t size_bytes = gm_dtype_size_bytes(desc->dtype);
    memset(out, 0, GM_TILE_BYTES);
    if (layout.tiled) {
        struct gm_region tile = gm_region_of_chunk(desc, chunk);
        assert(gm_region_contains(region, &tile));
        for (uint64_t r = 0; r < tile.row_count; r++)
            memcpy(out + r * GM_TILE_ROW_BYTES,
                   element(region, data, tile.row_first + r, tile.col_first, size_bytes),
                   tile.col_count * size_bytes);
        return;
    }
    uint64_t cols = gm_tensor_cols(desc);
    uint64_t per_chunk = GM_TILE_BYTES / size_bytes;
    uint64_t first = chunk * per_chunk;
    uint64_t last = gm_u64_min(first + per_chunk, gm_tensor_count(desc));
    for (uint64_t i = first; i < last; i++)
        memcpy(out + (i - first) * size_bytes,
               element(region, data, i / cols, i % cols, size_bytes), size_bytes);
}
