/* Builds gradient programs for models from their config alone, without weights. Any error ends the
   process. */
#ifndef GM_TESTS_BACKEND_SHAPES_H
#define GM_TESTS_BACKEND_SHAPES_H

#include "foundations/tensors/program.h"

struct shape {
    const char *config;
    uint64_t batch, seq;
    uint32_t rank;      /* the LoRA rank on all linear layers, or 0 to train the whole model */
    enum gm_dtype base; /* the type of the frozen linear layers; other matrices are bf16 */
};

extern const char shape_llama_8b[]; /* Llama 3.1 8B's config */

struct gm_program *shape_program(const struct shape *shape);
/* `batch` counts preference pairs here. */
struct gm_program *shape_dpo_program(const struct shape *shape);

#endif
