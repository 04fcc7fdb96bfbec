/* Which step of a job is the best one, and where early stopping ends the job. Both follow from the
   validation losses alone, so `train` and a broker agree on them. Pure. */
#ifndef GM_JOB_BEST_H
#define GM_JOB_BEST_H

#include "job/recipe.h"

/* The bits in a curve where no loss is known. An evaluation that gives NaN has other bits. */
#define GM_LOSS_UNKNOWN UINT32_MAX

/* Whether these bits are of an evaluation that gave NaN or infinity. */
bool gm_best_loss_diverged(uint32_t bits);

/* So many of the newest checkpoints of `save_every` are kept. */
enum { GM_SAVES_KEPT = 5 };

struct gm_best {
    uint32_t step; /* 0: there is none yet; the untrained weights do not compete */
    float loss;
};

/* Takes the evaluations in the order of their steps. True: this one is the best now. Among equal
   losses the earliest wins, and NaN never does. */
bool gm_best_add(struct gm_best *best, uint32_t step, float loss);
/* The step after which the job ends, unless an evaluation up to there is better. */
uint32_t gm_best_last_step(const struct gm_recipe *recipe, struct gm_best best);

/* The bits of a step's validation loss in a curve (GM_MOVE_POINT_BYTES a step, job/move.h). */
uint32_t gm_best_loss_bits(struct gm_bytes curve, uint32_t step);
float gm_best_loss(struct gm_bytes curve, uint32_t step);
/* The best of the evaluations up to step `until`. Those after the job's end do not count. */
struct gm_best gm_best_find(const struct gm_recipe *recipe, struct gm_bytes curve, uint32_t until);

/* Whether the job asks for checkpoints, which a broker then has to collect from its workers. */
bool gm_recipe_saves(const struct gm_recipe *recipe);

#endif
