/* The loss of Direct Preference Optimization (Rafailov et al., 2023), with TRL's sigmoid loss:

       reward = beta * (log p(answer) - log p_reference(answer))
       loss   = log(1 + exp(reward of the rejected answer - reward of the chosen one))

   Every task runs the reference model itself, so a buyer needs no device to prepare a job. */
#ifndef GM_MODEL_DPO_H
#define GM_MODEL_DPO_H

#include "core/packed/packed.h"
#include "model/model.h"

struct gm_dpo {
    double beta;
    /* The reference has its own frozen copy of the trained parameters. Otherwise it is an
       adapter's base. */
    bool reference_copy;
    /* That copy is multiplied in f32 under int8/1, as the trained parameters are. Otherwise policy
       and reference would differ from the start. */
    bool copy_in_f32;
};

struct gm_dpo_loss {
    gm_value loss;      /* the sum over the pairs; their count is the next value */
    gm_value objective; /* what is differentiated */
    gm_value rewards;   /* (pairs, 2): chosen, rejected */
};

/* Adds the inputs that follow the model's own: the reference's copy, if there is one, then "x" and
   "y", u32 (pairs, 2 * seq), each row a chosen sequence followed by a rejected one. Faults stick to
   the builder. */
struct gm_dpo_loss gm_dpo_loss(const struct gm_dpo *dpo, const struct gm_model *model,
                               struct gm_builder *builder, const gm_value *params, uint64_t pairs,
                               uint64_t seq);
/* The same with the "x" and "y" of a packed task. The pairs that it lacks have rewards of 0. */
struct gm_dpo_loss gm_dpo_loss_packed(const struct gm_dpo *dpo, const struct gm_model *model,
                                      struct gm_builder *builder, const gm_value *params,
                                      const struct gm_packed_shape *shape);

#endif
