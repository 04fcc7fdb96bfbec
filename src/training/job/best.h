/* Which step of a job is the best one, and where early stopping ends the job. Both follow from the
   validation losses alone, so `train` and a broker agree on them. Pure. */
#ifndef GM_JOB_BEST_H
#define GM_JOB_BEST_H

#include "training/job/recipe.h"

/* The bit pattern for a step without a loss in a loss curve. An evaluation that gives NaN has other
   bits. */
#define GM_LOSS_UNKNOWN UINT32_MAX

/* Returns whether the bits of a loss are those of an evaluation that gave NaN or infinity. */
bool gm_best_loss_diverged(uint32_t bits);

/* The number of newest checkpoints that a job with `save_every` keeps. */
enum { GM_SAVES_KEPT = 5 };

struct gm_best {
    uint32_t step; /* 0 until a step has been evaluated; the untrained weights do not count. */
    float loss;
};

/* Adds an evaluation, in step order, and returns whether it is the new best. Among equal losses the
   earliest wins, and NaN never does. */
bool gm_best_update_if_lower(struct gm_best *best, uint32_t step, float loss);
/* Returns the step after which the job ends, unless an evaluation before then improves on
   `best`. */
uint32_t gm_best_last_step(const struct gm_recipe *recipe, struct gm_best best);

/* Returns the bits of a step's validation loss from a loss curve, which has GM_MOVE_POINT_BYTES for
   each step (job/move.h). */
uint32_t gm_best_loss_bits(struct gm_bytes curve, uint32_t step);
float gm_best_loss(struct gm_bytes curve, uint32_t step);
/* Finds the best evaluation up to step `until`. Those after the job's early stop do not count. */
struct gm_best gm_best_find(const struct gm_recipe *recipe, struct gm_bytes curve, uint32_t until);

/* Whether the job asks for checkpoints, which a broker then has to collect from its workers. */
bool gm_recipe_saves(const struct gm_recipe *recipe);

#endif
