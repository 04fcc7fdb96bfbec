#include "training/model/programs/dpo.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"

/* Every pair gets at least this weight in the gradient. The sigmoid of a large margin is exactly 0,
   so a worker could otherwise skip the whole backward pass by forging one activation, which an
   audit would rarely sample. The value is far below the rounding error of any pair that matters. */
static const float WEIGHT_MIN = 0x1p-40F;

static gm_value op_node_add(struct gm_builder *builder, enum gm_op op, gm_value a, gm_value b)
{
    return gm_builder_node(builder, op, b == GM_VALUE_NONE ? 1 : 2, (gm_value[]){a, b}, NULL, 0,
                           NULL);
}

static gm_value scale_node_add(struct gm_builder *builder, gm_value x, float factor)
{
    return gm_builder_node(builder, GM_OP_SCALE, 1, &x, (uint64_t[]){gm_attr_from_f32(factor)}, 0,
                           NULL);
}

static gm_value reshape_node_add(struct gm_builder *builder, gm_value x, uint32_t rank,
                                 const uint64_t *dims)
{
    return gm_builder_node(builder, GM_OP_RESHAPE, 1, &x, NULL, rank, dims);
}

static gm_value column_slice_add(struct gm_builder *builder, gm_value x, uint64_t index)
{
    return gm_builder_node(builder, GM_OP_SLICE_COLS, 1, &x, (uint64_t[]){index, 1}, 0, NULL);
}

/* Returns the reference model's values: `params`, with a frozen input in place of each trained
   parameter. The caller frees the array. */
static gm_value *reference_params_input(const struct gm_dpo *dpo, const struct gm_model *model,
                                        struct gm_builder *builder, const gm_value *params)
{
    gm_value *copy = gm_mem_new(gm_model_value_count(model), sizeof *copy);
    if (copy == NULL) {
        gm_builder_fail(builder, GM_NO_MEMORY, "not enough memory to build a program");
        return NULL;
    }
    memcpy(copy, params, gm_model_value_count(model) * sizeof *copy);
    for (uint32_t i = 0; i < model->param_count; i++) {
        char name[GM_PROGRAM_NAME_MAX + 1];
        (void)snprintf(name, sizeof name, "ref.%s", model->params[i].name);
        copy[i] = gm_builder_input(builder, GM_SOURCE_FROZEN, name, model->params[i].desc);
    }
    for (uint32_t i = 0; dpo->copy_in_f32 && i < model->param_count; i++)
        copy[i] = gm_builder_node(builder, GM_OP_COPY, 1, &copy[i], NULL, 0, NULL);
    return copy;
}

static gm_value sequence_pairs_input_add(struct gm_builder *builder, const char *name,
                                         uint64_t pairs, uint64_t seq)
{
    const struct gm_tensor_desc desc =
        gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){pairs, 2 * seq});
    return reshape_node_add(builder, gm_builder_input(builder, GM_SOURCE_DATA, name, desc), 2,
                            (uint64_t[]){2 * pairs, seq});
}

struct batch {
    /* This is NULL if the batch is not packed, and each sequence has its own row. */
    const struct gm_packed_shape *shape;
    struct gm_packed_inputs data;
    uint64_t pairs;
};

static gm_value token_losses(const struct gm_model *model, struct gm_builder *builder,
                             const gm_value *params, const struct batch *batch)
{
    const struct gm_packed_inputs *data = &batch->data;
    const gm_value logits = batch->shape == NULL
                                ? gm_model_forward(model, builder, params, data->x)
                                : gm_model_forward_packed(model, builder, params, data);
    return op_node_add(builder, GM_OP_TOKEN_LOSSES, logits, data->targets);
}

/* Returns log p - log p_reference for each token. Subtracting two long sums instead would lose
   precision. */
static gm_value log_ratios_build(const struct gm_model *model, struct gm_builder *builder,
                                 const gm_value *params, const gm_value *copy,
                                 const struct batch *batch)
{
    if (batch->data.x == GM_VALUE_NONE)
        return GM_VALUE_NONE;
    /* The reference runs first, so that its activations are freed before the policy's are kept for
       the backward pass. */
    const gm_value reference =
        copy != NULL ? token_losses(model, builder, copy, batch)
                     : token_losses(model->base, builder, params + model->param_count, batch);
    return op_node_add(builder, GM_OP_SUB, reference, token_losses(model, builder, params, batch));
}

/* Builds the loss from `gains`, each sequence's log p - log p_reference. log(1 + exp(z)) is
   computed as the cross-entropy of the logits (0, z) with target 0. */
static struct gm_dpo_loss loss_build(const struct gm_dpo *dpo, struct gm_builder *builder,
                                     gm_value gains, const struct batch *batch)
{
    const uint64_t pairs = batch->pairs;
    const gm_value rewards = reshape_node_add(
        builder, scale_node_add(builder, gains, (float)dpo->beta), 2, (uint64_t[]){pairs, 2});
    const gm_value chosen = column_slice_add(builder, rewards, 0);
    const gm_value z =
        op_node_add(builder, GM_OP_SUB, column_slice_add(builder, rewards, 1), chosen);
    const gm_value zero = gm_builder_node(
        builder, GM_OP_FILL, 0, NULL, (uint64_t[]){gm_attr_from_f32(0)}, 2, (uint64_t[]){pairs, 1});
    const gm_value target =
        batch->shape != NULL
            ? gm_packed_pair_targets_build(builder, batch->shape, batch->data.sequences)
            : gm_builder_node(builder, GM_OP_IOTA, 0, NULL, (uint64_t[]){1}, 1, &pairs);
    const gm_value loss = op_node_add(builder, GM_OP_CROSS_ENTROPY,
                                      op_node_add(builder, GM_OP_CONCAT_COLS, zero, z), target);
    const gm_value least =
        scale_node_add(builder, op_node_add(builder, GM_OP_SUM, z, GM_VALUE_NONE), WEIGHT_MIN);
    return (struct gm_dpo_loss){loss, op_node_add(builder, GM_OP_ADD, loss, least), rewards};
}

struct gm_dpo_loss gm_dpo_loss(const struct gm_dpo *dpo, const struct gm_model *model,
                               struct gm_builder *builder, const gm_value *params, uint64_t pairs,
                               uint64_t seq)
{
    gm_value *copy =
        dpo->reference_copy ? reference_params_input(dpo, model, builder, params) : NULL;
    struct batch batch = {.pairs = pairs};
    batch.data.x = sequence_pairs_input_add(builder, "x", pairs, seq);
    batch.data.targets = sequence_pairs_input_add(builder, "y", pairs, seq);
    gm_value gains = log_ratios_build(model, builder, params, copy, &batch);
    gm_mem_free(copy);
    gains = reshape_node_add(builder, gains, 3, (uint64_t[]){1, 2 * pairs, seq});
    return loss_build(dpo, builder, op_node_add(builder, GM_OP_SUM_CHANNELS, gains, GM_VALUE_NONE),
                      &batch);
}

struct gm_dpo_loss gm_dpo_loss_packed(const struct gm_dpo *dpo, const struct gm_model *model,
                                      struct gm_builder *builder, const gm_value *params,
                                      const struct gm_packed_shape *shape)
{
    gm_value *copy =
        dpo->reference_copy ? reference_params_input(dpo, model, builder, params) : NULL;
    const struct batch batch = {shape, gm_packed_inputs_add(builder, shape), shape->pairs};
    gm_value gains = log_ratios_build(model, builder, params, copy, &batch);
    gm_mem_free(copy);
    gains = reshape_node_add(builder, gains, 2, (uint64_t[]){gm_packed_head_token_count(shape), 1});
    /* Sum the tokens of each sequence with the embedding's gradient, which adds up the rows that
       share an index. */
    gains =
        gm_builder_node(builder, GM_OP_EMBEDDING_GRAD, 2, (gm_value[]){batch.data.sequences, gains},
                        (uint64_t[]){2 * batch.pairs}, 0, NULL);
    return loss_build(dpo, builder, gains, &batch);
}
