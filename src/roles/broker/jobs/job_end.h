/* The end of a job. It has a header of its own because billing may end a job, and may do nothing
   else to it. */
#ifndef GM_BROKER_JOBS_JOB_END_H
#define GM_BROKER_JOBS_JOB_END_H

#include "roles/broker/state/state.h"

/* Ends the job: removes all its tasks, and keeps only the running step's state. If the job has
   disputes, this must be called again until they have ended. */
enum gm_status gm_broker_job_end(struct gm_broker *broker, struct gm_broker_job *job,
                                 enum gm_job_state state, const char *text) GM_MUST_USE;

/* Ends a running job for its buyer at once. Work that is under way may still be delivered. */
enum gm_status gm_broker_job_cancel(struct gm_broker *broker,
                                    struct gm_broker_job *job) GM_MUST_USE;
/* Whether ending the job now would lose steps, their verification, or somebody's pay. */
bool gm_broker_job_awaits_work(const struct gm_broker *broker, const struct gm_broker_job *job);
/* Like gm_broker_job_awaits_work, but it ignores the job's segments. */
bool gm_broker_job_awaits_tasks(const struct gm_broker *broker, const struct gm_broker_job *job);
/* Returns the accepted task whose result shows that the running step diverges, or NULL. */
const struct gm_broker_task *gm_broker_job_diverged(const struct gm_broker_job *job);
/* Removes the tasks from this step on, and pays for their results that have passed a check. */
enum gm_status gm_broker_tasks_close(struct gm_broker *broker, struct gm_broker_job *job,
                                     uint32_t step) GM_MUST_USE;
/* Makes the job show as cancelled. It keeps running only until the work under way has ended. */
void gm_broker_job_closing_begin(struct gm_broker_job *job);

#endif
