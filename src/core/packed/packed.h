/* The data of a task whose samples are packed, as its dataset stores it and its program reads it.

   A task is one row of each field. "x" holds `rows` rows of `length` tokens, marked as `unpack`
   expects. If the head runs on every position, "y" holds the target of each token. Otherwise it
   holds three lists with an entry for each position that the head runs on. */
#ifndef GM_CORE_PACKED_PACKED_H
#define GM_CORE_PACKED_PACKED_H

#include "core/program.h"

enum { GM_PACKED_BLOCK = 16 };

struct gm_packed_shape {
    uint32_t rows, length;
    uint32_t head;    /* entries of each list, a multiple of GM_PACKED_BLOCK; 0: no lists */
    uint32_t pairs;   /* the most preference pairs in a task; 0 for other samples */
    uint32_t longest; /* tokens of the longest sequence */
};

enum gm_packed_list {
    GM_PACKED_TARGETS,   /* an unused entry has no target; in the other lists it is 0 */
    GM_PACKED_POSITIONS, /* in "x" */
    GM_PACKED_SEQUENCES, /* numbered within the task; pair p has 2p and 2p + 1 */
    GM_PACKED_LISTS
};

uint64_t gm_packed_x_words(const struct gm_packed_shape *shape);
uint64_t gm_packed_y_words(const struct gm_packed_shape *shape);

/* Fills "y" so that nothing is learned. */
void gm_packed_y_clear(const struct gm_packed_shape *shape, uint8_t *y);
void gm_packed_entry_set(uint8_t *y, enum gm_packed_list list, uint32_t entry, uint32_t value);

/* A task's data in a program. Each list is followed by one block of unused entries. */
struct gm_packed_inputs {
    gm_value x; /* u32 (rows, length) */
    gm_value targets;
    gm_value positions, sequences; /* GM_VALUE_NONE where the shape does not need them */
};

/* Adds the inputs "x" and "y". Faults stick to the builder. */
struct gm_packed_inputs gm_packed_inputs_add(struct gm_builder *builder,
                                             const struct gm_packed_shape *shape);
/* u32 (pairs): the target 0 for each pair that the task has, and no target for the rest. */
gm_value gm_packed_pair_targets(struct gm_builder *builder, const struct gm_packed_shape *shape,
                                gm_value sequences);

#endif
