/* Which slot runs which replica or evaluation of a DiLoCo job (docs/internals/diloco.md). Internal
   to this folder. */
#ifndef GM_BROKER_SEGMENT_DILOCO_PLAN_H
#define GM_BROKER_SEGMENT_DILOCO_PLAN_H

#include "broker/state/state.h"

/* The task that the slot is to run in a segment; NULL: there is none for it. `replicas`: the job
   may go on with its rounds; otherwise only evaluations are given out. */
const struct gm_broker_task *gm_broker_diloco_pick(const struct gm_broker *broker,
                                                   const struct gm_broker_job *job,
                                                   const struct gm_broker_parked *request,
                                                   bool replicas);
/* Without its share of audits. It points into the job's kept state. */
struct gm_segment gm_broker_diloco_plan(const struct gm_broker_job *job, struct gm_task_id task);

/* The segment is being leased, and its slot will have the weights that it begins with. */
void gm_broker_diloco_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                            struct gm_broker_segment *segment);
/* It has shown progress, and is not late until its next sign is due. */
void gm_broker_diloco_progress(const struct gm_broker *broker, const struct gm_broker_job *job,
                               struct gm_broker_segment *segment);
/* It has lost its race and stands still, while the winner's pay and perhaps the job wait for it. */
bool gm_broker_diloco_loser_stalls(const struct gm_broker *broker,
                                   const struct gm_broker_segment *segment);
/* Whether the next round would take twice as long if this slot were busy with a replay. */
bool gm_broker_diloco_needs(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_parked *request);

#endif
