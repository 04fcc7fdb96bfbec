/* The data of a task whose samples are packed, as its dataset stores it and its program reads it.

   A task is one row of each field. "x" holds `rows` rows of `length` tokens, marked as `unpack`
   expects. If the head runs on every position, "y" holds the target of each token. Otherwise it
   holds three lists with an entry for each position that the head runs on.

   A task can also share prefixes: it then computes a token only once for all sequences that are
   equal up to it. "y" lists these distinct tokens too, and "x" holds their numbers instead of ids.
   Only attention and recurrent layers still work on the rows. */
#ifndef GM_CORE_PACKED_PACKED_H
#define GM_CORE_PACKED_PACKED_H

#include "core/program.h"

enum { GM_PACKED_BLOCK = 16 };

struct gm_packed_shape {
    uint32_t rows, length;
    uint32_t head;     /* entries of each list, a multiple of GM_PACKED_BLOCK; 0: no lists */
    uint32_t pairs;    /* the most preference pairs in a task; 0 for other samples */
    uint32_t longest;  /* tokens of the longest sequence */
    uint32_t distinct; /* tokens of a task that shares prefixes, which needs lists; otherwise 0 */
};

uint64_t gm_packed_x_words(const struct gm_packed_shape *shape);
uint64_t gm_packed_y_words(const struct gm_packed_shape *shape);
/* The tokens that pass through the layers, and those that the head runs on, with padding. */
uint64_t gm_packed_computed_tokens(const struct gm_packed_shape *shape);
uint64_t gm_packed_head_tokens(const struct gm_packed_shape *shape);

/* ---- writing ---- */

struct gm_packed_writer {
    const struct gm_packed_shape *shape;
    uint8_t *x, *y;
    uint32_t entries, sequences, distinct; /* so far; pair p is the sequences 2p and 2p + 1 */
};

struct gm_packed_sequence {
    const uint8_t *tokens, *targets; /* `length` little-endian words each */
    uint32_t length;
    uint32_t position; /* in "x"; the sequence must end within that row */
    /* Its first `common` tokens equal those of the earlier sequence at position `like`. A shape
       that shares nothing ignores both. */
    uint32_t common, like;
};

/* Fills the fields with padding, from which nothing is learned. */
struct gm_packed_writer gm_packed_writer_begin(const struct gm_packed_shape *shape, uint8_t *x,
                                               uint8_t *y);
/* The shape must have room for the sequence. */
void gm_packed_writer_add(struct gm_packed_writer *writer,
                          const struct gm_packed_sequence *sequence);

/* ---- reading ---- */

/* A task's data in a program. What the shape does not need is GM_VALUE_NONE. */
struct gm_packed_inputs {
    gm_value x; /* u32 (rows, length) */
    /* These are u32 (gm_packed_head_tokens). Positions count the computed tokens. */
    gm_value targets, positions, sequences;
    /* These are u32 (1, distinct): each distinct token's id, its position in its sequence, and its
       first position in "x". */
    gm_value ids, offsets, origins;
    /* u32 (rows, length): how far back a position attends. That is 0 for a repeated token, which is
       needed only as a key, so that kernels skip its query. */
    gm_value reaches;
    uint32_t longest; /* as in the shape */
};

/* Adds the inputs "x" and "y". Faults stick to the builder. */
struct gm_packed_inputs gm_packed_inputs_add(struct gm_builder *builder,
                                             const struct gm_packed_shape *shape);
/* Adds the same inputs of a task that shares prefixes, but in rows of GM_PACKED_BLOCK words, so
   that fields of different sizes can be slices of one blob. All sizes must be multiples of that. */
struct gm_packed_inputs gm_packed_blocks_add(struct gm_builder *builder,
                                             const struct gm_packed_shape *shape);
/* Whether the program reads a task that shares prefixes. */
bool gm_packed_shares_prefixes(const struct gm_program *program);
/* u32 (pairs): the target 0 for each pair that the task has, and no target for the rest. */
gm_value gm_packed_pair_targets(struct gm_builder *builder, const struct gm_packed_shape *shape,
                                gm_value sequences);

#endif
