/* Queries about a job with suspect (doubtful) steps, such as those of a worker that was later
   banned: which steps it has to recompute in a recheck, and from which checkpoint. */
#ifndef GM_BROKER_STATE_DOUBT_H
#define GM_BROKER_STATE_DOUBT_H

#include "roles/broker/state/state.h"

/* Returns the step of the job's newest state, whose weights the buyer gets. */
uint32_t gm_broker_job_head(const struct gm_broker_job *job);
/* Returns whether the job is recomputing a step that it has computed before. */
bool gm_broker_job_repeats(const struct gm_broker_job *job);
/* Returns the job's state as its buyer sees it. A job that has ended for its buyer may still run,
   to recompute suspect steps or to pay for work in progress. */
enum gm_job_state gm_broker_job_shown_state(const struct gm_broker_job *job);
/* Returns whether the job has ended for the workers too, apart from any disputes. */
bool gm_broker_job_over(const struct gm_broker_job *job);
/* Returns whether the job is running in order to recompute suspect steps. */
bool gm_broker_job_rechecking(const struct gm_broker_job *job);
/* Returns whether the job's weights depend on an unverified result, and the checkpoints for
   recomputing it still exist. */
bool gm_broker_job_recheckable(const struct gm_broker_job *job);

/* Returns whether the state after `step` steps depends on a suspect step. */
bool gm_broker_state_doubtful(const struct gm_broker_job *job, uint32_t step);

/* Returns the step of the newest checkpoint before the first suspect step. If either does not
   exist, it returns the job's newest step. */
uint32_t gm_broker_recheck_first(const struct gm_broker_job *job);
/* Returns the step at which the job should continue. The job moves there once its current step has
   ended. */
uint32_t gm_broker_job_wanted_step(const struct gm_broker_job *job);
/* Returns how many steps are still to be recomputed, assuming that no further step proves wrong. */
uint32_t gm_broker_recheck_steps(const struct gm_broker_job *job);

#endif
