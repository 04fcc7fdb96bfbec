/* Released brokers and workers give a task two fields of data, so the lists have to share "y". The
   only operation that cuts a tensor of u32 is answer_rows. Of a row that begins with a large enough
   count, it drops the first SKIPPED words and returns the rest as targets. So the lists take turns
   in blocks, and each block is followed by the count for the next block of its list:

       16 sequences, count, 16 positions, count, 16 targets, count, 0, 16 sequences, ...

   A program shifts "y" until the blocks of one list end its rows. One operation then leads from the
   data to the list, which keeps the list on the trail of an audit. */
#include "core/packed/packed.h"

#include <string.h>

#include "base/bytes.h"
#include "kernels/num/prompt_row.h"

enum {
    WORD_BYTES = 4,
    BLOCK = GM_PACKED_BLOCK,
    SKIPPED = GM_PROMPT_HEAD + 1,
    PERIOD = SKIPPED + BLOCK,
};
_Static_assert((BLOCK + 1) * GM_PACKED_LISTS < PERIOD && GM_PROMPT_COUNT == 0,
               "the other lists lie in the words that are dropped");

/* Where the list's block starts in each period. */
static uint64_t block_start(enum gm_packed_list list)
{
    return (uint64_t)(GM_PACKED_LISTS - 1 - list) * (BLOCK + 1);
}

uint64_t gm_packed_x_words(const struct gm_packed_shape *shape)
{
    return (uint64_t)shape->rows * shape->length;
}

uint64_t gm_packed_y_words(const struct gm_packed_shape *shape)
{
    return shape->head == 0 ? gm_packed_x_words(shape) : (uint64_t)(shape->head / BLOCK) * PERIOD;
}

/* ---- writing ---- */

static uint8_t *entry_at(uint8_t *y, enum gm_packed_list list, uint64_t entry)
{
    return y + WORD_BYTES * (entry / BLOCK * PERIOD + block_start(list) + entry % BLOCK);
}

void gm_packed_entry_set(uint8_t *y, enum gm_packed_list list, uint32_t entry, uint32_t value)
{
    gm_store_u32(entry_at(y, list, entry), value);
}

void gm_packed_y_clear(const struct gm_packed_shape *shape, uint8_t *y)
{
    memset(y, shape->head == 0 ? 0xff : 0, WORD_BYTES * gm_packed_y_words(shape));
    for (uint32_t entry = 0; entry < shape->head; entry++)
        gm_packed_entry_set(y, GM_PACKED_TARGETS, entry, UINT32_MAX);
    for (uint32_t end = BLOCK; end <= shape->head; end += BLOCK) {
        for (enum gm_packed_list list = 0; list < GM_PACKED_LISTS; list++) {
            /* Shifting adds a block of zeros, which a count of 0 turns into no targets. */
            const bool last = list == GM_PACKED_TARGETS && end == shape->head;
            gm_store_u32(entry_at(y, list, end - 1) + WORD_BYTES, last ? 0 : BLOCK + 1);
        }
    }
}

/* ---- reading ---- */

static gm_value zeros(struct gm_builder *builder, uint64_t count)
{
    return gm_builder_node(builder, GM_OP_IOTA, 0, NULL, (uint64_t[]){1}, 1, &count);
}

static gm_value filled(struct gm_builder *builder, float value, uint64_t rows, uint64_t cols)
{
    return gm_builder_node(builder, GM_OP_FILL, 0, NULL, (uint64_t[]){gm_attr_from_f32(value)}, 2,
                           (uint64_t[]){rows, cols});
}

static gm_value matrix(struct gm_builder *builder, gm_value x, uint64_t rows, uint64_t cols)
{
    return gm_builder_node(builder, GM_OP_RESHAPE, 1, &x, NULL, 2, (uint64_t[]){rows, cols});
}

static gm_value joined(struct gm_builder *builder, gm_value left, gm_value right)
{
    return gm_builder_node(builder, GM_OP_CONCAT_COLS, 2, (gm_value[]){left, right}, NULL, 0, NULL);
}

/* Returns the argmax of each row of x, or x's width where all numbers are below 1/2. */
static gm_value column_find(struct gm_builder *builder, gm_value x, uint64_t rows)
{
    x = joined(builder, x, filled(builder, 0.5F, rows, 1));
    return gm_builder_node(builder, GM_OP_ARGMAX, 1, &x, NULL, 0, NULL);
}

/* Takes `count` blocks of `size` words, which lie SKIPPED words apart from `start` on. A word that
   is not below `limit` becomes no target. */
static gm_value blocks_take(struct gm_builder *builder, gm_value words, uint64_t start,
                            uint64_t count, uint64_t size, uint64_t limit)
{
    gm_value front = column_find(builder, filled(builder, 0, 1, size + 1), 1); /* a count */
    front = joined(builder, front, zeros(builder, SKIPPED - start - 1));
    gm_value inputs[2];
    inputs[0] = matrix(builder, joined(builder, front, words), count, SKIPPED + size);
    inputs[1] = zeros(builder, count * size);
    const gm_value rows =
        gm_builder_node(builder, GM_OP_ANSWER_ROWS, 2, inputs, (uint64_t[]){limit, 0}, 0, NULL);
    return rows == GM_VALUE_NONE ? rows : rows + 1;
}

static gm_value list_take(struct gm_builder *builder, const struct gm_packed_shape *shape,
                          gm_value y, enum gm_packed_list list)
{
    y = joined(builder, y, zeros(builder, block_start(list) + BLOCK));
    return blocks_take(builder, y, block_start(list), shape->head / BLOCK + 1, BLOCK, INT32_MAX);
}

static gm_value field_add(struct gm_builder *builder, const char *name, uint64_t words)
{
    return gm_builder_input(builder, GM_SOURCE_DATA, name,
                            gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){1, words}));
}

struct gm_packed_inputs gm_packed_inputs_add(struct gm_builder *builder,
                                             const struct gm_packed_shape *shape)
{
    const uint64_t y_words = gm_packed_y_words(shape);
    const gm_value x = field_add(builder, "x", gm_packed_x_words(shape));
    gm_value y = field_add(builder, "y", y_words);
    y = gm_builder_node(builder, GM_OP_RESHAPE, 1, &y, NULL, 1, &y_words);
    struct gm_packed_inputs inputs = {matrix(builder, x, shape->rows, shape->length), y,
                                      GM_VALUE_NONE, GM_VALUE_NONE};
    if (shape->head > 0) {
        inputs.targets = list_take(builder, shape, y, GM_PACKED_TARGETS);
        inputs.positions = list_take(builder, shape, y, GM_PACKED_POSITIONS);
    }
    if (shape->pairs > 0)
        inputs.sequences = list_take(builder, shape, y, GM_PACKED_SEQUENCES);
    return inputs;
}

/* A pair is absent if no entry names its second sequence. */
gm_value gm_packed_pair_targets(struct gm_builder *builder, const struct gm_packed_shape *shape,
                                gm_value sequences)
{
    const uint64_t pairs = shape->pairs;
    const gm_value inputs[] = {sequences, filled(builder, 1, (uint64_t)shape->head + BLOCK, 1)};
    gm_value named =
        gm_builder_node(builder, GM_OP_EMBEDDING_GRAD, 2, inputs, (uint64_t[]){2 * pairs}, 0, NULL);
    named = matrix(builder, named, pairs, 2);
    named = gm_builder_node(builder, GM_OP_SLICE_COLS, 1, &named, (uint64_t[]){1, 1}, 0, NULL);
    return blocks_take(builder, column_find(builder, named, pairs), 0, 1, pairs, 1);
}
