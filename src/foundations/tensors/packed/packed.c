/* Released brokers and workers give a task only two data fields, so three lists have to share "y".
   Their only operation that can slice a u32 tensor is answer_rows: if a row begins with a large
   enough count, it drops the first SKIPPED words and returns the rest as targets. So the lists are
   interleaved in blocks, and each block is followed by the count for its list's next block:

       16 sequences, count, 16 positions, count, 16 targets, count, 0, 16 sequences, ...

   A program shifts "y" until one list's blocks lie at the ends of the rows. A single operation then
   extracts the list from the data, so that audits still cover it.

   Tasks that share prefixes use slice_cols on u32, so their lists are simply stored one after
   another. */
#include "foundations/tensors/packed/packed.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/bytes.h"
#include "foundations/base/mem.h"
#include "kernels/num/prompt_row.h"

/* The lists in "y". The first three have an entry per target, the next three one per distinct
   token, and REACHES one per position in "x". */
enum list { TARGETS, POSITIONS, SEQUENCES, IDS, OFFSETS, ORIGINS, REACHES, HEAD_LISTS = IDS };

#define BEGINS    UINT32_C(0x80000000)
#define NO_TARGET UINT32_MAX

enum {
    WORD_BYTES = 4,
    BLOCK = GM_PACKED_BLOCK,
    SKIPPED = GM_PROMPT_HEAD + 1,
    PERIOD = SKIPPED + BLOCK,
};
static_assert((BLOCK + 1) * HEAD_LISTS < PERIOD && GM_PROMPT_COUNT == 0,
              "the other lists lie in the words that are dropped");

/* Returns the offset of the list's block within each PERIOD words of the interleaved "y". */
static uint64_t list_block_offset(enum list list)
{
    return (uint64_t)(HEAD_LISTS - 1 - list) * (BLOCK + 1);
}

/* Returns the list's offset in "y", in words, for a task that shares prefixes. */
static uint64_t list_start(const struct gm_packed_shape *shape, enum list list)
{
    const uint64_t of_head = gm_u64_min(list, HEAD_LISTS);
    return of_head * shape->head + (list - of_head) * shape->distinct;
}

uint64_t gm_packed_x_words(const struct gm_packed_shape *shape)
{
    return (uint64_t)shape->rows * shape->length;
}

uint64_t gm_packed_y_word_count(const struct gm_packed_shape *shape)
{
    if (shape->distinct > 0)
        return list_start(shape, REACHES) + gm_packed_x_words(shape);
    return shape->head == 0 ? gm_packed_x_words(shape) : (uint64_t)(shape->head / BLOCK) * PERIOD;
}

uint64_t gm_packed_layer_token_count(const struct gm_packed_shape *shape)
{
    return shape->distinct > 0 ? shape->distinct : gm_packed_x_words(shape);
}

/* Extracting an interleaved list from "y" adds one block of unused entries. */
uint64_t gm_packed_head_token_count(const struct gm_packed_shape *shape)
{
    if (shape->head == 0)
        return gm_packed_layer_token_count(shape);
    return (uint64_t)shape->head + (shape->distinct > 0 ? 0 : BLOCK);
}

/* ---- writing ---- */

static uint8_t *input_word_at(const struct gm_packed_writer *writer, uint64_t position)
{
    return writer->x + WORD_BYTES * position;
}

static uint8_t *entry_at(const struct gm_packed_writer *writer, enum list list, uint64_t entry)
{
    const uint64_t word = writer->shape->distinct > 0
                              ? list_start(writer->shape, list) + entry
                              : entry / BLOCK * PERIOD + list_block_offset(list) + entry % BLOCK;
    return writer->y + WORD_BYTES * word;
}

static void counts_write(const struct gm_packed_writer *writer)
{
    for (uint32_t end = BLOCK; end <= writer->shape->head; end += BLOCK) {
        for (enum list list = 0; list < HEAD_LISTS; list++) {
            /* Extracting a list appends a block of zeros. A last count of 0 makes those read as "no
               target". */
            const bool last = list == TARGETS && end == writer->shape->head;
            gm_store_u32(entry_at(writer, list, end - 1) + WORD_BYTES, last ? 0 : BLOCK + 1);
        }
    }
}

/* Points the padding at many different tokens. Padding only adds zeros to a token's gradient, but a
   GPU does all additions for one token serially. */
static void padding_indices_spread(const struct gm_packed_writer *writer)
{
    const uint64_t words = gm_packed_x_words(writer->shape), distinct = writer->shape->distinct;
    assert(words > 0);
    for (uint64_t i = 0; i < words; i++)
        gm_store_u32(input_word_at(writer, i), BEGINS | (uint32_t)(i % distinct));
    for (uint64_t i = 0; i < distinct; i++)
        gm_store_u32(entry_at(writer, ORIGINS, i), (uint32_t)(i % words));
}

struct gm_packed_writer gm_packed_writer_begin(const struct gm_packed_shape *shape, uint8_t *x,
                                               uint8_t *y)
{
    const struct gm_packed_writer writer = {.shape = shape, .x = x, .y = y};
    assert(shape->head > 0 || shape->distinct == 0);
    for (uint64_t i = 0; i < gm_packed_x_words(shape); i++)
        gm_store_u32(x + WORD_BYTES * i, BEGINS);
    memset(y, shape->head == 0 ? 0xff : 0, WORD_BYTES * gm_packed_y_word_count(shape));
    for (uint32_t entry = 0; entry < shape->head; entry++)
        gm_store_u32(entry_at(&writer, TARGETS, entry), NO_TARGET);
    if (shape->distinct > 0)
        padding_indices_spread(&writer);
    else
        counts_write(&writer);
    return writer;
}

/* Returns the index of this token in the list of distinct tokens, and adds it there unless it is
   part of a shared prefix. */
static uint32_t distinct_token_index(struct gm_packed_writer *writer,
                                     const struct gm_packed_sequence *sequence, uint32_t offset,
                                     uint32_t id)
{
    if (offset < sequence->common) {
        const uint32_t number =
            gm_load_u32(input_word_at(writer, sequence->like + offset)) & ~BEGINS;
        assert(gm_load_u32(entry_at(writer, IDS, number)) == id &&
               gm_load_u32(entry_at(writer, OFFSETS, number)) == offset);
        return number;
    }
    assert(writer->distinct < writer->shape->distinct);
    gm_store_u32(entry_at(writer, IDS, writer->distinct), id);
    gm_store_u32(entry_at(writer, OFFSETS, writer->distinct), offset);
    gm_store_u32(entry_at(writer, ORIGINS, writer->distinct), sequence->position + offset);
    gm_store_u32(entry_at(writer, REACHES, sequence->position + offset), offset);
    return writer->distinct++;
}

static void target_add(struct gm_packed_writer *writer, uint32_t position, uint32_t target)
{
    if (writer->shape->head == 0) {
        gm_store_u32(writer->y + (size_t)WORD_BYTES * position, target);
    } else if (target != NO_TARGET) {
        assert(writer->entries < writer->shape->head);
        gm_store_u32(entry_at(writer, TARGETS, writer->entries), target);
        gm_store_u32(entry_at(writer, POSITIONS, writer->entries), position);
        gm_store_u32(entry_at(writer, SEQUENCES, writer->entries++), writer->sequences);
    }
}

void gm_packed_writer_add(struct gm_packed_writer *writer,
                          const struct gm_packed_sequence *sequence)
{
    const struct gm_packed_shape *shape = writer->shape;
    const bool shares = shape->distinct > 0;
    assert(sequence->position % shape->length + sequence->length <= shape->length);
    for (uint32_t i = 0; i < sequence->length; i++) {
        const uint32_t position = sequence->position + i;
        const uint32_t id = gm_load_u32(sequence->tokens + (size_t)WORD_BYTES * i);
        const uint32_t word = shares ? distinct_token_index(writer, sequence, i, id) : id;
        gm_store_u32(input_word_at(writer, position), i == 0 ? word | BEGINS : word);
        target_add(writer, shares ? word : position,
                   gm_load_u32(sequence->targets + (size_t)WORD_BYTES * i));
    }
    writer->sequences++;
}

/* ---- reading ---- */

static gm_value zeros_node(struct gm_builder *builder, uint64_t count)
{
    return gm_builder_node(builder, GM_OP_IOTA, 0, NULL, (uint64_t[]){1}, 1, &count);
}

static gm_value fill_node(struct gm_builder *builder, float value, uint64_t rows, uint64_t cols)
{
    return gm_builder_node(builder, GM_OP_FILL, 0, NULL, (uint64_t[]){gm_attr_from_f32(value)}, 2,
                           (uint64_t[]){rows, cols});
}

static gm_value reshape_node(struct gm_builder *builder, gm_value x, uint64_t rows, uint64_t cols)
{
    return gm_builder_node(builder, GM_OP_RESHAPE, 1, &x, NULL, 2, (uint64_t[]){rows, cols});
}

static gm_value concat_node(struct gm_builder *builder, gm_value left, gm_value right)
{
    return gm_builder_node(builder, GM_OP_CONCAT_COLS, 2, (gm_value[]){left, right}, NULL, 0, NULL);
}

/* Returns the argmax of each row of x, or x's width where all numbers are below 1/2. */
static gm_value row_argmax_node(struct gm_builder *builder, gm_value x, uint64_t rows)
{
    x = concat_node(builder, x, fill_node(builder, 0.5F, rows, 1));
    return gm_builder_node(builder, GM_OP_ARGMAX, 1, &x, NULL, 0, NULL);
}

/* Extracts `count` blocks of `size` words, the first at `start` and each further one after a gap of
   SKIPPED words. Words of `limit` or more become "no target". */
static gm_value blocks_extract(struct gm_builder *builder, gm_value words, uint64_t start,
                               uint64_t count, uint64_t size, uint64_t limit)
{
    /* This builds the constant size + 1, the count that answer_rows needs before the first
       block. */
    gm_value front = row_argmax_node(builder, fill_node(builder, 0, 1, size + 1), 1);
    front = concat_node(builder, front, zeros_node(builder, SKIPPED - start - 1));
    gm_value inputs[2];
    inputs[0] = reshape_node(builder, concat_node(builder, front, words), count, SKIPPED + size);
    inputs[1] = zeros_node(builder, count * size);
    const gm_value rows =
        gm_builder_node(builder, GM_OP_ANSWER_ROWS, 2, inputs, (uint64_t[]){limit, 0}, 0, NULL);
    return rows == GM_VALUE_NONE ? rows : rows + 1;
}

static gm_value list_extract(struct gm_builder *builder, const struct gm_packed_shape *shape,
                             gm_value y, enum list list)
{
    if (shape->distinct > 0) {
        const uint64_t end =
            list < REACHES ? list_start(shape, list + 1) : gm_packed_y_word_count(shape);
        const uint64_t range[] = {list_start(shape, list), end - list_start(shape, list)};
        return gm_builder_node(builder, GM_OP_SLICE_COLS, 1, &y, range, 0, NULL);
    }
    y = concat_node(builder, y, zeros_node(builder, list_block_offset(list) + BLOCK));
    return blocks_extract(builder, y, list_block_offset(list), shape->head / BLOCK + 1, BLOCK,
                          INT32_MAX);
}

static gm_value field_add(struct gm_builder *builder, const char *name, uint64_t rows,
                          uint64_t cols)
{
    return gm_builder_input(builder, GM_SOURCE_DATA, name,
                            gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){rows, cols}));
}

static struct gm_packed_inputs fields_read(struct gm_builder *builder,
                                           const struct gm_packed_shape *shape, gm_value x,
                                           gm_value y)
{
    const uint64_t y_words = gm_packed_y_word_count(shape);
    y = gm_builder_node(builder, GM_OP_RESHAPE, 1, &y, NULL, 1, &y_words);
    struct gm_packed_inputs inputs = {.x = reshape_node(builder, x, shape->rows, shape->length),
                                      .targets = y,
                                      .positions = GM_VALUE_NONE,
                                      .sequences = GM_VALUE_NONE,
                                      .ids = GM_VALUE_NONE,
                                      .offsets = GM_VALUE_NONE,
                                      .origins = GM_VALUE_NONE,
                                      .reaches = GM_VALUE_NONE,
                                      .longest = shape->longest};
    if (shape->head > 0) {
        inputs.targets = list_extract(builder, shape, y, TARGETS);
        inputs.positions = list_extract(builder, shape, y, POSITIONS);
    }
    if (shape->pairs > 0)
        inputs.sequences = list_extract(builder, shape, y, SEQUENCES);
    if (shape->distinct > 0) {
        inputs.ids =
            reshape_node(builder, list_extract(builder, shape, y, IDS), 1, shape->distinct);
        inputs.offsets =
            reshape_node(builder, list_extract(builder, shape, y, OFFSETS), 1, shape->distinct);
        inputs.origins =
            reshape_node(builder, list_extract(builder, shape, y, ORIGINS), 1, shape->distinct);
        inputs.reaches = reshape_node(builder, list_extract(builder, shape, y, REACHES),
                                      shape->rows, shape->length);
    }
    return inputs;
}

struct gm_packed_inputs gm_packed_inputs_add(struct gm_builder *builder,
                                             const struct gm_packed_shape *shape)
{
    const gm_value x = field_add(builder, "x", 1, gm_packed_x_words(shape));
    return fields_read(builder, shape, x,
                       field_add(builder, "y", 1, gm_packed_y_word_count(shape)));
}

struct gm_packed_inputs gm_packed_blocks_add(struct gm_builder *builder,
                                             const struct gm_packed_shape *shape)
{
    const gm_value x = field_add(builder, "x", gm_packed_x_words(shape) / BLOCK, BLOCK);
    const gm_value y = field_add(builder, "y", gm_packed_y_word_count(shape) / BLOCK, BLOCK);
    return fields_read(builder, shape, x, y);
}

bool gm_packed_shares_prefixes(const struct gm_program *program)
{
    struct gm_op_set used = {{0}}, sharing = {{0}};
    gm_op_set_add_program(&used, program);
    gm_op_set_add(&sharing, (enum gm_op)GM_OP_SET_SLICE_WORDS);
    return gm_op_set_holds(&used, &sharing);
}

/* A pair's slot is unused if no entry of `sequences` refers to its second sequence. */
gm_value gm_packed_pair_targets_build(struct gm_builder *builder,
                                      const struct gm_packed_shape *shape, gm_value sequences)
{
    const uint64_t pairs = shape->pairs;
    const gm_value inputs[] = {sequences,
                               fill_node(builder, 1, gm_packed_head_token_count(shape), 1)};
    gm_value named =
        gm_builder_node(builder, GM_OP_EMBEDDING_GRAD, 2, inputs, (uint64_t[]){2 * pairs}, 0, NULL);
    named = reshape_node(builder, named, pairs, 2);
    named = gm_builder_node(builder, GM_OP_SLICE_COLS, 1, &named, (uint64_t[]){1, 1}, 0, NULL);
    return blocks_extract(builder, row_argmax_node(builder, named, pairs), 0, 1, pairs, 1);
}
