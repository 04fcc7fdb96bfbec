/* The known answers of the start-up test: one operation each, its inputs, and the digest of what
   comes out. */
#ifndef GM_BACKENDS_COMMON_SELFTEST_SELFTEST_ANSWERS_H
#define GM_BACKENDS_COMMON_SELFTEST_SELFTEST_ANSWERS_H

#include "foundations/tensors/program.h"

enum { GM_SELFTEST_INPUTS_MAX = 7 };

struct gm_selftest_input {
    uint32_t rank; /* 0: there is none */
    uint64_t dims[3];
    uint32_t span, centre; /* f32, as gm_selftest_fill says */
    bool positive;
    bool widened;          /* pairs of words are f32 that were widened to binary64 */
    uint32_t limit;        /* not 0: u32 below it */
    enum gm_dtype weights; /* not 0: of this type, in whole words */
};

struct gm_selftest_answer {
    const char *name;  /* for people: "division" */
    uint64_t expected; /* gm_selftest_digest over all outputs, frozen with the profile */
    enum gm_op op;
    struct gm_selftest_input inputs[GM_SELFTEST_INPUTS_MAX];
    uint64_t attrs[GM_OP_ATTRS_MAX];
    uint8_t tc; /* as in struct gm_node */
    bool int8;  /* likewise */
    /* The output of a planned operation is u32 of this shape, or else like its first input. */
    uint32_t dim_count;
    uint64_t dims[GM_RANK_MAX];
};

/* Inputs are drawn by an answer's place, so moving one changes its digest. The answers in this
   range are matmuls that a GPU also runs with each size of tile. */
enum { GM_SELFTEST_TILED_FIRST = 62, GM_SELFTEST_TILED_END = 65 };
extern const struct gm_selftest_answer gm_selftest_answers[];
extern const uint32_t gm_selftest_answer_count; /* at most GM_SELFTEST_ANSWERS_MAX */

#endif
