/* Strips: parts of a chunk whose elements are each dear; and single elements of any. */
#include "verification/proof/cone/cone_impl.h"

#include <inttypes.h>
#include <string.h>

enum { ELEMENT_BYTES = 4, PER_CHUNK = GM_TILE_BYTES / ELEMENT_BYTES };
enum { ATTENTION_O = 0, TERMS_DEAR = 15360 };

/* Chunks are runs of elements: of a vector, or of narrow rows. */
static bool is_linear(const struct gm_tensor_desc *desc)
{
    return gm_dtype_size_bytes(desc->dtype) == ELEMENT_BYTES &&
           (desc->rank == 1 || gm_tensor_cols(desc) < GM_TILE_SIDE);
}

static bool is_over_very_many_terms(const struct gm_program *program, gm_value value)
{
    return gm_stages_of(program, gm_stages_behind(program, value)).terms > TERMS_DEAR;
}

/* Elements in a strip: one where each takes a plane of every sample, the checkpoints of a
   head, or very many terms. */
static uint32_t strip_elements(const struct gm_program *program, gm_value value)
{
    const struct gm_node *node = gm_program_writer(program, value);
    bool dear = value >= program->input_count &&
                (node->op == GM_OP_CONV2D_GRAD_W || node->op == GM_OP_SUM_CHANNELS ||
                 node->op == GM_OP_DELTA_RULE_GRAD_GATES ||
                 (is_linear(&program->values[value]) && is_over_very_many_terms(program, value)));
    return dear ? 1 : GM_CONE_STRIP_MAX;
}

/* Strips are the rows of a tile: of attention's m and l, whose rows are heads, each with keys of
   its own; of sums over very many terms. */
static bool is_by_rows(const struct gm_program *program, gm_value value)
{
    if (value < program->input_count || is_linear(&program->values[value]))
        return false;
    const struct gm_node *node = gm_program_writer(program, value);
    bool sums = node->op == GM_OP_ATTENTION && value != node->output_first + ATTENTION_O;
    return sums || is_over_very_many_terms(program, value);
}

uint32_t gm_cone_strips(const struct gm_program *program, gm_value value, uint64_t chunk)
{
    const struct gm_tensor_desc *desc = &program->values[value];
    if (chunk >= gm_region_chunk_count(desc))
        return 1;
    if (is_by_rows(program, value))
        return (uint32_t)gm_region_of_chunk(desc, chunk).row_count;
    if (!is_linear(desc))
        return 1;
    uint64_t left = gm_tensor_count(desc) - chunk * PER_CHUNK;
    uint32_t count = left < PER_CHUNK ? (uint32_t)left : PER_CHUNK;
    uint32_t size = strip_elements(program, value);
    return (count + size - 1) / size;
}

static bool is_element(uint32_t strip)
{
    return strip >= GM_CONE_ELEMENTS && strip < GM_CONE_ELEMENTS + PER_CHUNK;
}

/* Where the chunk's 4-byte word `place` stands in the matrix; false: it is padding. */
static bool element_find(const struct gm_tensor_desc *desc, uint64_t chunk, uint32_t place,
                         struct gm_region *out)
{
    const struct gm_region tile = gm_region_of_chunk(desc, chunk);
    uint64_t row = place / GM_TILE_SIDE;
    uint64_t col = place % GM_TILE_SIDE;
    if (is_linear(desc)) {
        uint64_t at = chunk * PER_CHUNK + place;
        *out = (struct gm_region){at / gm_tensor_cols(desc), 1, at % gm_tensor_cols(desc), 1};
        return at < gm_tensor_count(desc);
    }
    *out = (struct gm_region){tile.row_first + row, 1, tile.col_first + col, 1};
    return gm_dtype_size_bytes(desc->dtype) == ELEMENT_BYTES && row < tile.row_count &&
           col < tile.col_count;
}

bool gm_cone_strip_exists(const struct gm_program *program, gm_value value, uint64_t chunk,
                          uint32_t strip)
{
    const struct gm_tensor_desc *desc = &program->values[value];
    struct gm_region region;
    if (is_element(strip))
        return chunk < gm_region_chunk_count(desc) &&
               element_find(desc, chunk, strip - GM_CONE_ELEMENTS, &region);
    return strip < gm_cone_strips(program, value, chunk);
}

struct gm_cone_words gm_cone_strip_words(const struct gm_program *program, gm_value value,
                                         uint64_t chunk, uint32_t strip)
{
    if (is_element(strip))
        return (struct gm_cone_words){strip - GM_CONE_ELEMENTS, 1};
    if (gm_cone_strips(program, value, chunk) <= 1)
        return (struct gm_cone_words){0, PER_CHUNK};
    uint32_t size = strip_elements(program, value);
    return (struct gm_cone_words){strip * size, size};
}

struct gm_region gm_cone_strip_region(const struct gm_program *program, gm_value value,
                                      uint64_t chunk, uint32_t strip)
{
    const struct gm_tensor_desc *desc = &program->values[value];
    struct gm_region region = gm_region_of_chunk(desc, chunk);
    if (strip == GM_CONE_ALL_STRIPS)
        return region;
    if (is_element(strip)) {
        (void)element_find(desc, chunk, strip - GM_CONE_ELEMENTS, &region);
        return region;
    }
    if (!is_linear(desc)) {
        region.row_first += strip;
        region.row_count = 1;
        return region;
    }
    struct gm_cone_words words = gm_cone_strip_words(program, value, chunk, strip);
    uint64_t cols = gm_tensor_cols(desc);
    uint64_t first = chunk * PER_CHUNK + words.first;
    uint64_t left = gm_tensor_count(desc) - first;
    uint64_t last = first + (left < words.count ? left : words.count) - 1;
    if (first / cols == last / cols)
        return (struct gm_region){first / cols, 1, first % cols, last - first + 1};
    return gm_part_rows(first / cols, last / cols + 1 - first / cols, cols);
}

struct gm_region gm_cone_region(const struct gm_program *program, gm_value value, uint64_t chunk,
                                uint32_t strip)
{
    bool lone = !is_element(strip) && gm_cone_strips(program, value, chunk) <= 1;
    return gm_cone_strip_region(program, value, chunk, lone ? GM_CONE_ALL_STRIPS : strip);
}

void gm_cone_strip_pack(const struct gm_cone *cone, const struct gm_region *region,
                        const void *data, uint8_t chunk[static GM_TILE_BYTES])
{
    const struct gm_tensor_desc *desc = &cone->program->values[cone->value];
    struct gm_cone_words words =
        gm_cone_strip_words(cone->program, cone->value, cone->chunk, cone->strip);
    const uint8_t *from = data;
    memset(chunk, 0, GM_TILE_BYTES);
    if (!is_linear(desc)) {
        memcpy(chunk + words.first * ELEMENT_BYTES, from, region->col_count * ELEMENT_BYTES);
        return;
    }
    uint64_t cols = gm_tensor_cols(desc);
    uint64_t first = cone->chunk * PER_CHUNK + words.first;
    for (uint64_t i = 0; i < words.count && first + i < gm_tensor_count(desc); i++) {
        uint64_t at = ((first + i) / cols - region->row_first) * region->col_count +
                      ((first + i) % cols - region->col_first);
        memcpy(chunk + (words.first + i) * ELEMENT_BYTES, from + at * ELEMENT_BYTES, ELEMENT_BYTES);
    }
}

enum gm_status gm_cone_strip_pick(const struct gm_program *program, gm_value value, uint64_t chunk,
                                  uint32_t *strip, struct gm_error *err)
{
    uint32_t strips = value < program->value_count ? gm_cone_strips(program, value, chunk) : 1;
    if (*strip != 0 &&
        (value >= program->value_count || !gm_cone_strip_exists(program, value, chunk, *strip)))
        return gm_error_set(err, GM_INVALID, "cone: strip %" PRIu32 " of %" PRIu32, *strip, strips);
    if (strips == 1 && !is_element(*strip))
        *strip = GM_CONE_ALL_STRIPS;
    return GM_OK;
}

enum gm_status gm_cone_strip_new(const struct gm_program *program, gm_value value, uint64_t chunk,
                                 uint32_t strip, struct gm_cone **out, struct gm_error *err)
{
    GM_TRY(gm_cone_strip_pick(program, value, chunk, &strip, err));
    const struct gm_cone_goal goal = {.extent = GM_PART_ALL};
    return gm_cone_make(program, value, chunk, strip, goal, out, err);
}
