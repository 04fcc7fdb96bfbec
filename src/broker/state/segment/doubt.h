/* Where a job stands whose provenance is in doubt: what it has to recompute, and from where. */
#ifndef GM_BROKER_STATE_DOUBT_H
#define GM_BROKER_STATE_DOUBT_H

#include "broker/state/state.h"

/* The step of its newest state, whose weights the buyer gets. */
uint32_t gm_broker_job_head(const struct gm_broker_job *job);
/* The running step was computed before. */
bool gm_broker_job_repeats(const struct gm_broker_job *job);
/* A job that has ended for its buyer may still run: for a recheck, or to pay for work under way. */
enum gm_job_state gm_broker_job_shown_state(const struct gm_broker_job *job);
/* It has ended for everybody; at most its disputes go on. */
bool gm_broker_job_over(const struct gm_broker_job *job);
/* It runs, and will not rest before its doubts are resolved. */
bool gm_broker_job_rechecking(const struct gm_broker_job *job);
/* Its weights depend on an unverified result, and the states for recomputing that are kept. */
bool gm_broker_job_recheckable(const struct gm_broker_job *job);

/* The state after so many steps depends on a doubtful one. */
bool gm_broker_state_doubtful(const struct gm_broker_job *job, uint32_t step);

/* The newest checkpoint before the first doubtful step; the head, if either does not exist. */
uint32_t gm_broker_recheck_first(const struct gm_broker_job *job);
/* The step at which the job has to go on. It moves there when its running step has ended. */
uint32_t gm_broker_job_wanted_step(const struct gm_broker_job *job);
/* The steps that are still to be recomputed, if those that have not yet proved wrong are right. */
uint32_t gm_broker_recheck_steps(const struct gm_broker_job *job);

#endif
