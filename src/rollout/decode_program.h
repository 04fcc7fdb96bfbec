/* The program that takes one token in each of its rows, of any sequences, through a model.

   A recurrent (stateful) layer needs the tokens of a sequence in order. So the prefill program of
   such a model takes consecutive tokens of one prompt, and has a single state. */
#ifndef GM_ROLLOUT_DECODE_PROGRAM_H
#define GM_ROLLOUT_DECODE_PROGRAM_H

#include "model/model.h"

struct gm_decode_shape {
    enum gm_profile profile;
    uint32_t rows;             /* tokens at a time */
    uint32_t cache_rows;       /* tokens whose keys and values are kept */
    uint32_t keys;             /* of the longest sequence */
    uint32_t prefill_rows_max; /* a power of two, where memory is short; 0: no limit */
    bool samples;              /* otherwise it is a prefill, which computes no logits */
    float temperature;
    uint64_t seed;
};

/* Inputs of u32 that follow the model's values, with so many words for each row. After them come
   the two parts of each stateful layer's state, in which row i belongs to row i of the batch. */
enum gm_decode_input { GM_DECODE_IDS, GM_DECODE_POSITIONS, GM_DECODE_SPANS, GM_DECODE_DRAWS };
enum { GM_DECODE_INPUTS = 4 };
extern const uint32_t gm_decode_input_words[GM_DECODE_INPUTS];

/* The outputs begin with each layer's cache or the two parts of its next state. A cache is only
   added to, so its buffer must be the same in every run. If the program samples, each row's token
   and its loss follow. */
enum { GM_DECODE_TOKENS, GM_DECODE_LOSSES, GM_DECODE_RESULTS };

bool gm_decode_is_recurrent(const struct gm_model *model);

enum gm_status gm_decode_program(const struct gm_model *model, const struct gm_decode_shape *shape,
                                 struct gm_program **out, struct gm_error *err) GM_MUST_USE;

#endif
