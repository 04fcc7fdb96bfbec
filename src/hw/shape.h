/* The shapes of well-known models, with a rank-16 adapter on every linear layer, for measuring and
   planning without their weights. Pure. */
#ifndef GM_HW_SHAPE_H
#define GM_HW_SHAPE_H

#include "model/model.h"

/* From the smallest to the largest. */
enum gm_shape_id {
    GM_SHAPE_135M,
    GM_SHAPE_1B,
    GM_SHAPE_3B,
    GM_SHAPE_8B,
    GM_SHAPE_14B,
    GM_SHAPE_32B,
    GM_SHAPE_70B,
    GM_SHAPE_COUNT
};

/* With this model type, a token takes 8 of 32 experts, which together have the size of the MLP. */
#define GM_SHAPE_MOE "qwen3_moe"

struct gm_shape {
    const char *name, *model_type;
    uint32_t layers, hidden, intermediate, heads, kv_heads, vocab, positions;
    bool tied;
};

extern const struct gm_shape gm_shapes[GM_SHAPE_COUNT];

/* The weights that a token is multiplied by: those of the linear layers and the head. */
uint64_t gm_shape_weight_count(const struct gm_shape *shape);

/* The linear layers are of type `base`, and the embeddings and the head bf16. */
enum gm_status gm_shape_model_new(const struct gm_shape *shape, enum gm_dtype base,
                                  struct gm_model **out, struct gm_error *err) GM_MUST_USE;

#endif
