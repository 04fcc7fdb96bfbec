/* A training program reads whole sequences, but decoding has to extend many sequences by one token
   each without computing their past again.

   This module builds the forward pass for that. Each row has one token, its position, and the spans
   of the KV cache that it attends to, so rows may belong to any sequences. A prefill program only
   fills the cache, and a sampling program also computes logits and draws the next tokens.

   A recurrent (stateful) layer needs the tokens of a sequence in order. The prefill program of such
   a model therefore takes consecutive tokens of one prompt, and has a single state. */
#ifndef GM_ROLLOUT_DECODE_PROGRAM_H
#define GM_ROLLOUT_DECODE_PROGRAM_H

#include "training/model/model.h"

struct gm_decode_shape {
    enum gm_profile profile;
    uint32_t rows;             /* A batch has this many tokens. */
    uint32_t cache_rows;       /* The KV cache holds this many tokens. */
    uint32_t keys;             /* The longest sequence has this many tokens. */
    uint32_t prefill_rows_max; /* This power of two limits a prefill batch, unless it is 0. */
    bool samples;              /* If this is false, the program is a prefill. */
    float temperature;
    uint64_t seed;
};

/* These u32 inputs of the program follow the model's weights, with gm_decode_input_words words for
   each row. After them come the two tensors of each recurrent layer's state, with one row for each
   row of the batch. */
enum gm_decode_input { GM_DECODE_IDS, GM_DECODE_POSITIONS, GM_DECODE_SPANS, GM_DECODE_DRAWS };
enum { GM_DECODE_INPUTS = 4 };
extern const uint32_t gm_decode_input_words[GM_DECODE_INPUTS];

/* The program's outputs begin with each layer's KV cache, or the two tensors of its next recurrent
   state. A cache is only appended to, so its buffer must be the same in every run. If the program
   samples, each row's token and its loss follow. */
enum { GM_DECODE_TOKENS, GM_DECODE_LOSSES, GM_DECODE_RESULTS };

bool gm_decode_is_recurrent(const struct gm_model *model);

enum gm_status gm_decode_program(const struct gm_model *model, const struct gm_decode_shape *shape,
                                 struct gm_program **out, struct gm_error *err) GM_MUST_USE;

#endif
