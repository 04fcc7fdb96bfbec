/* From regions to the chunks of a blob, and back. */
#include "verification/proof/region.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/quant.h"

void gm_chunk_runs_fini(struct gm_chunk_runs *list)
{
    gm_mem_free(list->runs);
    *list = (struct gm_chunk_runs){0};
}

static enum gm_status make_room(struct gm_chunk_runs *list, struct gm_error *err)
{
    if (list->count < list->capacity)
        return GM_OK;
    if (list->capacity >= GM_CHUNK_RUNS_MAX)
        return gm_error_set(err, GM_LIMIT, "opening: over %d runs of chunks", GM_CHUNK_RUNS_MAX);
    uint32_t capacity = list->capacity == 0 ? 16 : list->capacity * 2;
    void *runs = gm_mem_resize(list->runs, capacity, sizeof *list->runs);
    if (runs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for %" PRIu32 " runs of chunks",
                            capacity);
    list->runs = runs;
    list->capacity = capacity;
    return GM_OK;
}

/* The first run that ends at `chunk` or after it. */
static uint32_t find(const struct gm_chunk_runs *list, uint64_t chunk)
{
    uint32_t low = 0, high = list->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (list->runs[middle].first + list->runs[middle].count < chunk)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

enum gm_status gm_chunk_runs_add(struct gm_chunk_runs *list, uint64_t first, uint64_t count,
                                 struct gm_error *err)
{
    if (count == 0)
        return GM_OK;
    uint64_t end = first + count;
    uint32_t at = find(list, first);
    uint32_t next = at; /* runs [at, next) touch the new one and become part of it */
    while (next < list->count && list->runs[next].first <= end) {
        uint64_t next_end = list->runs[next].first + list->runs[next].count;
        first = list->runs[next].first < first ? list->runs[next].first : first;
        end = next_end > end ? next_end : end;
        next++;
    }
    if (next == at)
        GM_TRY(make_room(list, err));
    list->chunk_count += end - first - gm_opening_chunk_count(&list->runs[at], next - at);
    list->moved_count += next == at + 1 ? 0 : list->count - next;
    memmove(&list->runs[at + 1], &list->runs[next], (list->count - next) * sizeof *list->runs);
    list->count = list->count - (next - at) + 1;
    list->runs[at] = (struct gm_chunk_run){first, end - first};
    return GM_OK;
}

/* Elements of a tensor that is not tiled, from the region's first to its last. */
static struct gm_chunk_run flat_run(const struct gm_tensor_desc *desc,
                                    const struct gm_region *region)
{
    uint64_t cols = gm_tensor_cols(desc);
    uint64_t per_chunk = GM_TILE_BYTES / gm_dtype_size_bytes(desc->dtype);
    uint64_t last_row = region->row_first + region->row_count - 1;
    uint64_t first = (region->row_first * cols + region->col_first) / per_chunk;
    uint64_t last = (last_row * cols + region->col_first + region->col_count - 1) / per_chunk;
    return (struct gm_chunk_run){first, last - first + 1};
}

/* Tiles of one row of tiles. */
static struct gm_chunk_run tile_run(const struct gm_tile_layout *layout,
                                    const struct gm_region *region, uint64_t tile_row)
{
    uint64_t first = region->col_first / layout->tile_width;
    uint64_t last = (region->col_first + region->col_count - 1) / layout->tile_width;
    return (struct gm_chunk_run){tile_row * layout->tile_columns + first, last - first + 1};
}

static uint64_t tile_row_end(const struct gm_region *region)
{
    return (region->row_first + region->row_count - 1) / GM_TILE_SIDE + 1;
}

/* The whole blocks that hold a region of a quantized tensor, as a region of its storage. */
static struct gm_region blocks_of(enum gm_dtype dtype, const struct gm_region *region)
{
    const uint64_t end = region->col_first + region->col_count + gm_quant_block(dtype) - 1;
    const uint64_t first = gm_quant_size_bytes(dtype, region->col_first) / 2;
    return (struct gm_region){region->row_first, region->row_count, first,
                              gm_quant_size_bytes(dtype, end) / 2 - first};
}

static enum gm_status stored_runs(const struct gm_tensor_desc *desc, const struct gm_region *region,
                                  struct gm_chunk_runs *out, struct gm_error *err)
{
    struct gm_tile_layout layout;
    GM_TRY(gm_tensor_layout(desc, &layout, err));
    if (!layout.tiled) {
        struct gm_chunk_run run = flat_run(desc, region);
        return gm_chunk_runs_add(out, run.first, run.count, err);
    }
    for (uint64_t t = region->row_first / GM_TILE_SIDE; t < tile_row_end(region); t++) {
        struct gm_chunk_run run = tile_run(&layout, region, t);
        GM_TRY(gm_chunk_runs_add(out, run.first, run.count, err));
    }
    return GM_OK;
}

enum gm_status gm_region_runs(const struct gm_tensor_desc *desc, const struct gm_region *region,
                              struct gm_chunk_runs *out, struct gm_error *err)
{
    if (!gm_dtype_is_quant(desc->dtype))
        return stored_runs(desc, region, out, err);
    const struct gm_tensor_desc storage = gm_quant_storage(desc);
    const struct gm_region blocks = blocks_of(desc->dtype, region);
    return stored_runs(&storage, &blocks, out, err);
}

/* ---- out of chunks ---- */

/* Goes through the list's chunks, which are asked for in ascending order. */
struct reader {
    const struct gm_chunk_runs *list;
    const uint8_t *data;
    uint32_t run;
    uint64_t before; /* chunks in the runs before this one */
};

static const uint8_t *chunk_at(struct reader *reader, uint64_t chunk)
{
    const struct gm_chunk_runs *list = reader->list;
    while (reader->run < list->count &&
           list->runs[reader->run].first + list->runs[reader->run].count <= chunk)
        reader->before += list->runs[reader->run++].count;
    if (reader->run == list->count || list->runs[reader->run].first > chunk)
        return NULL;
    return reader->data + (reader->before + chunk - list->runs[reader->run].first) * GM_TILE_BYTES;
}

static bool all_zero(const uint8_t *data, uint64_t size_bytes)
{
    for (uint64_t i = 0; i < size_bytes; i++)
        if (data[i] != 0)
            return false;
    return true;
}

static enum gm_status bad_padding(uint64_t chunk, struct gm_error *err)
{
    return gm_error_set(err, GM_INVALID, "opening: padding of chunk %" PRIu64 " is not zero",
                        chunk);
}

static enum gm_status missing(uint64_t chunk, struct gm_error *err)
{
    return gm_error_set(err, GM_INVALID, "opening: chunk %" PRIu64 " is not among those given",
                        chunk);
}

/* What one tile has of the region. */
static enum gm_status unpack_tile(const struct gm_tile_layout *layout,
                                  const struct gm_region *region, uint64_t chunk,
                                  const uint8_t *tile, uint8_t *out, struct gm_error *err)
{
    uint64_t row = chunk / layout->tile_columns * GM_TILE_SIDE;
    const uint64_t width = layout->tile_width, size_bytes = GM_TILE_ROW_BYTES / width;
    uint64_t col = chunk % layout->tile_columns * width;
    uint64_t cols = layout->columns - col < width ? layout->columns - col : width;
    uint64_t first = region->col_first > col ? region->col_first - col : 0;
    uint64_t end = region->col_first + region->col_count - col;
    end = end < cols ? end : cols;
    for (uint64_t r = 0; r < GM_TILE_SIDE; r++) {
        const uint8_t *from = tile + r * GM_TILE_ROW_BYTES;
        uint64_t used_bytes = row + r < layout->rows ? size_bytes * cols : 0;
        if (!all_zero(from + used_bytes, GM_TILE_ROW_BYTES - used_bytes))
            return bad_padding(chunk, err);
        if (row + r < region->row_first || row + r >= region->row_first + region->row_count)
            continue;
        uint64_t to =
            (row + r - region->row_first) * region->col_count + col + first - region->col_first;
        memcpy(out + size_bytes * to, from + size_bytes * first, size_bytes * (end - first));
    }
    return GM_OK;
}

static enum gm_status unpack_tiles(const struct gm_tile_layout *layout,
                                   const struct gm_region *region, struct reader *reader,
                                   uint8_t *out, struct gm_error *err)
{
    for (uint64_t t = region->row_first / GM_TILE_SIDE; t < tile_row_end(region); t++) {
        struct gm_chunk_run run = tile_run(layout, region, t);
        for (uint64_t chunk = run.first; chunk < run.first + run.count; chunk++) {
            const uint8_t *tile = chunk_at(reader, chunk);
            if (tile == NULL)
                return missing(chunk, err);
            GM_TRY(unpack_tile(layout, region, chunk, tile, out, err));
        }
    }
    return GM_OK;
}

static enum gm_status unpack_flat(const struct gm_tensor_desc *desc, const struct gm_region *region,
                                  struct reader *reader, uint8_t *out, struct gm_error *err)
{
    uint64_t cols = gm_tensor_cols(desc);
    uint64_t size_bytes = gm_dtype_size_bytes(desc->dtype);
    uint64_t data_bytes = gm_tensor_size_bytes(desc);
    struct gm_chunk_run run = flat_run(desc, region);
    for (uint64_t chunk = run.first; chunk < run.first + run.count; chunk++) {
        const uint8_t *from = chunk_at(reader, chunk);
        if (from == NULL)
            return missing(chunk, err);
        uint64_t left = data_bytes - chunk * GM_TILE_BYTES;
        uint64_t used_bytes = left < GM_TILE_BYTES ? left : GM_TILE_BYTES;
        if (!all_zero(from + used_bytes, GM_TILE_BYTES - used_bytes))
            return bad_padding(chunk, err);
        for (uint64_t b = 0; b < used_bytes; b += size_bytes) {
            uint64_t i = (chunk * GM_TILE_BYTES + b) / size_bytes;
            uint64_t row = i / cols - region->row_first;
            uint64_t col = i % cols - region->col_first; /* below 0 wraps, and is beyond */
            if (row < region->row_count && col < region->col_count)
                memcpy(out + (row * region->col_count + col) * size_bytes, from + b, size_bytes);
        }
    }
    return GM_OK;
}

static enum gm_status stored_unpack(const struct gm_tensor_desc *desc,
                                    const struct gm_region *region,
                                    const struct gm_chunk_runs *list, struct gm_bytes chunks,
                                    void *out, struct gm_error *err)
{
    struct gm_tile_layout layout;
    GM_TRY(gm_tensor_layout(desc, &layout, err));
    uint64_t given = gm_opening_chunk_count(list->runs, list->count);
    if (given > SIZE_MAX / GM_TILE_BYTES || chunks.size_bytes != given * GM_TILE_BYTES)
        return gm_error_set(err, GM_INVALID,
                            "opening: %zu bytes for %" PRIu64 " chunks of %d bytes",
                            chunks.size_bytes, given, GM_TILE_BYTES);
    struct reader reader = {.list = list, .data = chunks.data};
    if (layout.tiled)
        return unpack_tiles(&layout, region, &reader, out, err);
    return unpack_flat(desc, region, &reader, out, err);
}

enum gm_status gm_region_unpack(const struct gm_tensor_desc *desc, const struct gm_region *region,
                                const struct gm_chunk_runs *list, struct gm_bytes chunks, void *out,
                                struct gm_error *err)
{
    if (!gm_dtype_is_quant(desc->dtype))
        return stored_unpack(desc, region, list, chunks, out, err);
    const struct gm_tensor_desc storage = gm_quant_storage(desc);
    const struct gm_region blocks = blocks_of(desc->dtype, region);
    uint16_t *stored = gm_mem_new(gm_region_count(&blocks), sizeof *stored);
    if (stored == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory to decode quantized weights");
    const enum gm_status status = stored_unpack(&storage, &blocks, list, chunks, stored, err);
    for (uint64_t r = 0; r < region->row_count && status == GM_OK; r++)
        gm_quant_decode(desc->dtype, stored + r * blocks.col_count,
                        region->col_first % gm_quant_block(desc->dtype), region->col_count,
                        (uint16_t *)out + r * region->col_count);
    gm_mem_free(stored);
    return status;
}
