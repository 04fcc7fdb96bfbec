/* Which slot runs which replica or evaluation of a DiLoCo job (docs/internals/diloco.md). Internal
   to this folder. */
#ifndef GM_BROKER_SEGMENT_DILOCO_PLAN_H
#define GM_BROKER_SEGMENT_DILOCO_PLAN_H

#include "roles/broker/state/state.h"

/* Returns the task that the slot should run as a segment, or NULL. Unless `replicas` is set, the
   job cannot go on with its rounds, and only evaluations are given out. */
const struct gm_broker_task *gm_broker_diloco_pick(const struct gm_broker *broker,
                                                   const struct gm_broker_job *job,
                                                   const struct gm_broker_parked *request,
                                                   bool replicas);
/* Returns the segment plan for a task, without its audit rate. The plan points into the job's
   checkpoint. */
struct gm_segment gm_broker_diloco_plan(const struct gm_broker_job *job, struct gm_task_id task);

/* Records that the segment is being leased, and that its slot will therefore have the round's
   weights. */
void gm_broker_diloco_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                            struct gm_broker_segment *segment);
/* Records that the run has shown progress, and sets the time by which it must show more or count as
   late. */
void gm_broker_diloco_due_time_renew(const struct gm_broker *broker,
                                     const struct gm_broker_job *job,
                                     struct gm_broker_segment *segment);
/* Whether a run that lost the race for its replica has stalled, while the winner's pay and perhaps
   the job wait for it. */
bool gm_broker_diloco_replay_is_stalled(const struct gm_broker *broker,
                                        const struct gm_broker_segment *segment);
/* Whether the next round would take twice as long if this slot were busy with a replay. */
bool gm_broker_diloco_round_needs_slot(const struct gm_broker *broker,
                                       const struct gm_broker_job *job,
                                       const struct gm_broker_parked *request);

#endif
