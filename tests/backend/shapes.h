/* Gradient programs of models that are given by their config alone. Faults end the process. */
#ifndef GM_TESTS_BACKEND_SHAPES_H
#define GM_TESTS_BACKEND_SHAPES_H

#include "core/program.h"

struct shape {
    const char *config;
    uint64_t batch, seq;
    uint32_t rank;      /* of an adapter on all linear layers; 0: the whole model is trained */
    enum gm_dtype base; /* of those layers; the base's other matrices are bf16 */
};

extern const char shape_llama_8b[]; /* Llama 3.1 8B's config */

struct gm_program *shape_program(const struct shape *shape);
struct gm_program *shape_dpo_program(const struct shape *shape); /* the batch is of pairs */

#endif
