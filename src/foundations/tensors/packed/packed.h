/* The layout of a task's data when several samples are packed into each row. The dataset writes it,
   and the task's program reads it.

   A task has two fields. "x" holds `rows` rows of `length` tokens, with each sample's start marked
   as the `unpack` operation expects. If the model's head runs on every position, "y" holds each
   token's target. Otherwise it holds three lists, with an entry for each position that the head
   runs on.

   A task can also share prefixes: it then computes a token only once for all sequences that are
   equal up to it. "y" lists these distinct tokens too, and "x" holds indices into that list instead
   of token ids. Only attention and recurrent layers still work on the rows. */
#ifndef GM_TENSORS_PACKED_PACKED_H
#define GM_TENSORS_PACKED_PACKED_H

#include "foundations/tensors/program.h"

enum { GM_PACKED_BLOCK = 16 };

struct gm_packed_shape {
    uint32_t rows, length;
    /* The positions that the model's head runs on, a multiple of GM_PACKED_BLOCK. If 0, it runs on
       all of them and "y" has no lists. */
    uint32_t head;
    uint32_t pairs;   /* the most preference pairs in a task, or 0 if the samples are not pairs */
    uint32_t longest; /* tokens of the longest sequence */
    /* The distinct tokens of a task that shares prefixes, which requires head > 0. It is 0 if
       nothing is shared. */
    uint32_t distinct;
};

uint64_t gm_packed_x_words(const struct gm_packed_shape *shape);
uint64_t gm_packed_y_word_count(const struct gm_packed_shape *shape);
/* These return how many tokens pass through the layers, and through the head, including padding. */
uint64_t gm_packed_layer_token_count(const struct gm_packed_shape *shape);
uint64_t gm_packed_head_token_count(const struct gm_packed_shape *shape);

/* ---- writing ---- */

struct gm_packed_writer {
    const struct gm_packed_shape *shape;
    uint8_t *x, *y;
    /* The counts written so far. Preference pair p consists of sequences 2p and 2p + 1. */
    uint32_t entries, sequences, distinct;
};

struct gm_packed_sequence {
    const uint8_t *tokens, *targets; /* `length` little-endian words each */
    uint32_t length;
    uint32_t position; /* where the sequence starts in "x"; it must end in the same row */
    /* The sequence's first `common` tokens equal those of the earlier sequence that starts at
       position `like`. Both are ignored unless the shape shares prefixes. */
    uint32_t common, like;
};

/* Starts writing a task, by filling `x` and `y` with padding that adds nothing to the loss. */
struct gm_packed_writer gm_packed_writer_begin(const struct gm_packed_shape *shape, uint8_t *x,
                                               uint8_t *y);
/* Adds a sequence to the task. The caller must have chosen a shape with room for it. */
void gm_packed_writer_add(struct gm_packed_writer *writer,
                          const struct gm_packed_sequence *sequence);

/* ---- reading ---- */

/* The program values that hold a task's data. Those that the shape does not need are
   GM_VALUE_NONE. */
struct gm_packed_inputs {
    gm_value x; /* u32 (rows, length) */
    /* Each is a u32 vector of gm_packed_head_token_count entries. `positions` indexes the tokens
       that pass through the layers. */
    gm_value targets, positions, sequences;
    /* These are u32 (1, distinct): each distinct token's id, its position in its sequence, and its
       first position in "x". */
    gm_value ids, offsets, origins;
    /* u32 (rows, length): how far back a position attends. That is 0 for a repeated token, which is
       needed only as a key, so that kernels skip its query. */
    gm_value reaches;
    uint32_t longest; /* the tokens of the longest sequence, copied from the shape */
};

/* Adds the inputs "x" and "y" to the program, and unpacks them. The builder records any error. */
struct gm_packed_inputs gm_packed_inputs_add(struct gm_builder *builder,
                                             const struct gm_packed_shape *shape);
/* Like gm_packed_inputs_add for a task that shares prefixes, but the inputs have rows of
   GM_PACKED_BLOCK words, so that fields of different sizes can be slices of one blob. All sizes
   must be multiples of GM_PACKED_BLOCK. */
struct gm_packed_inputs gm_packed_blocks_add(struct gm_builder *builder,
                                             const struct gm_packed_shape *shape);
/* Whether the program reads a task that shares prefixes. */
bool gm_packed_shares_prefixes(const struct gm_program *program);
/* Returns a u32 vector of shape->pairs targets: 0 for each preference pair that the task contains,
   and "no target" for the unused slots. */
gm_value gm_packed_pair_targets_build(struct gm_builder *builder,
                                      const struct gm_packed_shape *shape, gm_value sequences);

#endif
