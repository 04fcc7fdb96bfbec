/* The shapes of well-known models, with a rank-16 adapter on every linear layer, for measuring and
   planning without their weights. Pure. */
#ifndef GM_HW_SHAPE_H
#define GM_HW_SHAPE_H

#include "training/model/model.h"

/* The model sizes, from the smallest to the largest. */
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

/* The mixture-of-experts model type. Each token uses 8 of 32 experts, which together have the size
   of the dense MLP. */
#define GM_SHAPE_MOE "qwen3_moe"

struct gm_shape {
    const char *name, *model_type;
    uint32_t layers, hidden, intermediate, heads, kv_heads, vocab, positions;
    bool tied;
};

extern const struct gm_shape gm_shapes[GM_SHAPE_COUNT];

/* Counts the weights that each token is multiplied by: those of the linear layers and the head. */
uint64_t gm_shape_weight_count(const struct gm_shape *shape);

/* Builds a model of this shape. Its linear layers have the type `base`; the embeddings and the head
   are bf16. */
enum gm_status gm_shape_model_new(const struct gm_shape *shape, enum gm_dtype base,
                                  struct gm_model **out, struct gm_error *err) GM_MUST_USE;

#endif
