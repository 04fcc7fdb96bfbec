/* Comparing the jobs of a sweep (sweep/record.h): their curves, ranks, table and page. */
#ifndef GM_SWEEP_COMPARE_H
#define GM_SWEEP_COMPARE_H

#include "call/context.h"
#include "rollout/reward_history.h"
#include "train/compose/compose.h"

/* Notes in the job's record what its validation measures, and so with which others it can be
   ranked. It warns if the sweep's values leave this job nothing to be ranked with. */
void gm_sweep_validation_note(struct gm_call *call, json_t *job,
                              const struct gm_composed *composed);

/* A job's "curves": from the broker's points (gm_job_points_get), or from GRPO's rewards. */
json_t *gm_sweep_loss_curves(struct gm_bytes points);
json_t *gm_sweep_reward_curves(const struct gm_reward_history *history);

/* Writes FOLDER/sweep.html. *out gets "jobs", the best first, "page", and the table as "text". */
enum gm_status gm_sweep_compare(const char *folder, json_t *jobs, json_t **out,
                                struct gm_error *err) GM_MUST_USE;

#endif
