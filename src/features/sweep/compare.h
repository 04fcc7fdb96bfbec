/* Comparing the jobs of a sweep (sweep/record.h): their curves, ranks, table and page. */
#ifndef GM_SWEEP_COMPARE_H
#define GM_SWEEP_COMPARE_H

#include "features/call/context.h"
#include "training/rollout/reward_history.h"
#include "training/trainer/compose/compose.h"

/* Stores fingerprints of the job's validation setup in its record, since only jobs with equal ones
   are ranked together. It warns if the swept values make this job comparable with no other. */
void gm_sweep_validation_record(struct gm_call *call, json_t *job,
                                const struct gm_composed *composed);

/* These build a job's "curves" field, from the broker's loss points (gm_job_points_get) or from
   GRPO's rewards. */
json_t *gm_sweep_loss_curves(struct gm_bytes points);
json_t *gm_sweep_reward_curves(const struct gm_reward_history *history);

/* Ranks the jobs and writes FOLDER/sweep.html. *out gets the fields "jobs" (best first), "page"
   (the file's path) and "text" (the table). */
enum gm_status gm_sweep_compare(const char *folder, json_t *jobs, json_t **out,
                                struct gm_error *err) GM_MUST_USE;

#endif
