/* Builds the programs that DiLoCo adds to a job. job/diloco.h has the layout of their tensors, and
   model/programs/train_programs.h the inner update.

   Below, <p> stands for every parameter in canonical order. An update is one u32 tensor, which
   concatenates the pack_int4 words of all parameters. */
#ifndef GM_MODEL_DILOCO_PROGRAMS_H
#define GM_MODEL_DILOCO_PROGRAMS_H

#include "training/model/programs/train_programs.h"

enum { GM_OUTER_REPLICAS_MAX = 64, GM_OUTER_UPDATES_KEPT = 4 };
/* A replica's loss is clamped to this value, which also replaces NaN. */
#define GM_OUTER_LOSS_MAX 1e30f

struct gm_outer_config {
    uint64_t replicas;
    double lr, momentum;
};

/* Builds the program that initializes the outer state. It outputs the parameters <p> unless they
   are given, and zeros for the rounding errors "e.<p>", the momenta "b.<p>" and "update.0" to
   "update.3". */
enum gm_status gm_diloco_outer_init_program(const struct gm_model *model, bool params_given,
                                            struct gm_program **out,
                                            struct gm_error *err) GM_MUST_USE;
/* Builds the program that initializes a replica's state. It outputs zeros for the optimizer's
   state, "steps" and "loss_sum". */
enum gm_status gm_diloco_inner_init_program(const struct gm_model *model, enum gm_optimizer kind,
                                            struct gm_program **out,
                                            struct gm_error *err) GM_MUST_USE;
/* Builds the program that makes a replica's result from <p>, "steps", "loss_sum" and the round's
   initial weights "start.<p>". It outputs the mean "loss", and the packed "update", which is start
   minus the parameters. */
enum gm_status gm_diloco_pack_program(const struct gm_model *model, struct gm_program **out,
                                      struct gm_error *err) GM_MUST_USE;
/* Builds the program that takes the parameters <p> and a packed "update", and outputs their sum. */
enum gm_status gm_diloco_apply_program(const struct gm_model *model, struct gm_program **out,
                                       struct gm_error *err) GM_MUST_USE;
/* Builds the outer step. It takes the state, and then "0.loss", "0.update", "1.loss" and so on. It
   outputs the state, "mean_loss" and "grad_squares", which are all finite whatever bits the
   replicas sent. With d[k] for the update of replica k:
     g = mean of min(1, lower median of all |d| / |d[k]|) d[k]
     b = momentum b + g
     e = e - lr (g + momentum b)
     update = pack(e), which is added to the weights; e keeps the quantization error */
enum gm_status gm_diloco_outer_program(const struct gm_model *model,
                                       const struct gm_outer_config *config,
                                       struct gm_program **out, struct gm_error *err) GM_MUST_USE;

#endif
