#include <assert.h>
#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/blake3/blake3_lanes.h"
#include "foundations/trust/merkle/opening.h"
#include "kernels/num/blake3.h"

static const uint32_t key[8] = {GM_BLAKE3_IV0, GM_BLAKE3_IV1, GM_BLAKE3_IV2, GM_BLAKE3_IV3,
                                GM_BLAKE3_IV4, GM_BLAKE3_IV5, GM_BLAKE3_IV6, GM_BLAKE3_IV7};

/* Chunks that are hashed at once, and where they lie. */
struct company {
    size_t count;
    uint64_t numbers[GM_BLAKE3_LANES_MAX];
    const uint8_t *inputs[GM_BLAKE3_LANES_MAX];
    size_t strides[GM_BLAKE3_LANES_MAX];
    uint8_t scratch[GM_BLAKE3_LANES_MAX][GM_TILE_BYTES]; /* of those that are not whole */
};

static void company_add(struct company *company, const struct gm_tile_layout *layout,
                        const void *tensor, uint64_t number)
{
    const size_t i = company->count++;
    struct gm_tile_view view = gm_tile_view(layout, tensor, number, company->scratch[i]);
    company->numbers[i] = number;
    company->inputs[i] = view.start;
    company->strides[i] = view.stride;
}

/* Empties it. ahead_bytes: from a chunk to the one that its lane takes next; 0 if it is near. */
static void company_hash(struct company *company, const struct gm_blake3_lanes *lanes,
                         size_t ahead_bytes, uint8_t *out)
{
    struct gm_blake3_batch batch = {.inputs = company->inputs,
                                    .strides = company->strides,
                                    .count = company->count,
                                    .ahead_bytes = ahead_bytes,
                                    .block_count = GM_BLAKE3_CHUNK_BYTES / GM_BLAKE3_BLOCK_BYTES,
                                    .key = key,
                                    .counters = company->numbers,
                                    .flags_first = GM_BLAKE3_CHUNK_START,
                                    .flags_last = GM_BLAKE3_CHUNK_END};
    lanes->hash(&batch, out);
    company->count = 0;
}

void gm_chunk_values(const struct gm_tile_layout *layout, const void *tensor, uint64_t first,
                     uint64_t count, uint8_t *cvs)
{
    const struct gm_blake3_lanes *lanes = gm_blake3_lanes(gm_cpu_level_best());
    const size_t step_bytes = layout->tiled ? GM_TILE_ROW_BYTES : GM_TILE_BYTES;
    struct company company;
    company.count = 0;
    assert(first <= layout->tile_count && count <= layout->tile_count - first);
    while (count > 0) {
        size_t n = count < lanes->width ? (size_t)count : lanes->width;
        for (size_t i = 0; i < n; i++)
            company_add(&company, layout, tensor, first + i);
        company_hash(&company, lanes, lanes->width * step_bytes, cvs);
        cvs += n * GM_HASH_SIZE;
        first += n;
        count -= n;
    }
}

/* Puts every value in its chunk's place. */
static void company_settle(struct company *company, const struct gm_blake3_lanes *lanes,
                           uint8_t *cvs)
{
    uint8_t values[GM_BLAKE3_LANES_MAX * GM_HASH_SIZE];
    const size_t count = company->count;
    if (count == 0)
        return;
    company_hash(company, lanes, 0, values);
    for (size_t i = 0; i < count; i++)
        memcpy(cvs + company->numbers[i] * GM_HASH_SIZE, values + i * GM_HASH_SIZE, GM_HASH_SIZE);
}

void gm_chunk_block_values(const struct gm_tile_layout *layout, const void *tensor,
                           const struct gm_tile_block *block, uint8_t *cvs)
{
    const struct gm_blake3_lanes *lanes = gm_blake3_lanes(gm_cpu_level_best());
    struct company company;
    company.count = 0;
    assert(layout->tiled && block->column_first + block->column_count <= layout->tile_columns);
    for (uint64_t row = 0; row < block->row_count; row++) {
        uint64_t first = (block->row_first + row) * layout->tile_columns + block->column_first;
        for (uint64_t column = 0; column < block->column_count; column++) {
            company_add(&company, layout, tensor, first + column);
            if (company.count == lanes->width)
                company_settle(&company, lanes, cvs);
        }
    }
    company_settle(&company, lanes, cvs);
}
