/* The loss of Direct Preference Optimization (Rafailov et al., 2023), with TRL's sigmoid loss:

       reward = beta * (log p(answer) - log p_reference(answer))
       loss   = log(1 + exp(reward of the rejected answer - reward of the chosen one))

   Every task runs the reference model itself, so a buyer needs no device to prepare a job. */
#ifndef GM_MODEL_DPO_H
#define GM_MODEL_DPO_H

#include "foundations/tensors/packed/packed.h"
#include "training/model/model.h"

struct gm_dpo {
    double beta;
    /* The reference model has its own frozen copy of the trained parameters. Otherwise it is the
       base model without the adapter. */
    bool reference_copy;
    /* Under int8/1, the reference's copy is multiplied in f32, as the trained parameters are.
       Otherwise policy and reference would differ from the start. */
    bool copy_in_f32;
};

struct gm_dpo_loss {
    /* This is the loss summed over the pairs. The graph's next value is their count. */
    gm_value loss;
    gm_value objective; /* Gradients are taken of this value. */
    gm_value rewards;   /* (pairs, 2): chosen, rejected */
};

/* Builds the DPO loss. After the model's own inputs it adds the reference's copy, if there is one,
   and then "x" and "y". These are u32 (pairs, 2 * seq), and each row has a chosen sequence followed
   by a rejected one. Errors are recorded in the builder. */
struct gm_dpo_loss gm_dpo_loss(const struct gm_dpo *dpo, const struct gm_model *model,
                               struct gm_builder *builder, const gm_value *params, uint64_t pairs,
                               uint64_t seq);
/* Works like gm_dpo_loss, for the "x" and "y" of a packed task. Unused pairs have rewards of 0. */
struct gm_dpo_loss gm_dpo_loss_packed(const struct gm_dpo *dpo, const struct gm_model *model,
                                      struct gm_builder *builder, const gm_value *params,
                                      const struct gm_packed_shape *shape);

#endif
