/* Decides which of a job's states (weights and optimizer moments) are kept as checkpoints. */
#ifndef GM_BROKER_JOBS_CHECKPOINTS_H
#define GM_BROKER_JOBS_CHECKPOINTS_H

#include "roles/broker/state/state.h"

/* Returns the step of the checkpoint with the lowest validation loss up to `until`, or 0 if there
   is none. */
uint32_t gm_broker_checkpoints_best(const struct gm_broker_job *job, uint32_t until);
/* Drops the states that nothing needs. */
enum gm_status gm_broker_checkpoints_trim(struct gm_broker *broker,
                                          struct gm_broker_job *job) GM_MUST_USE;
/* Returns whether blobs fill more than three quarters of --disk. */
bool gm_broker_disk_is_tight(const struct gm_broker *broker);
/* When the disk is nearly full, jobs give up their checkpoints for rechecks, the oldest first. */
enum gm_status gm_broker_checkpoints_tick(struct gm_broker *broker) GM_MUST_USE;

#endif
