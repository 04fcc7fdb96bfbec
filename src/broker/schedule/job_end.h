/* The end of a job. It has a header of its own because billing may end a job, and may do nothing
   else to it. */
#ifndef GM_BROKER_SCHEDULE_JOB_END_H
#define GM_BROKER_SCHEDULE_JOB_END_H

#include "broker/state/state.h"

/* Ends the job: no task is left, only the running step's state is kept. */
enum gm_status gm_broker_job_end(struct gm_broker *broker, struct gm_broker_job *job,
                                 enum gm_job_state state, const char *text) GM_MUST_USE;

/* Ends a running job for its buyer at once. Paid work that is under way may still be delivered. */
enum gm_status gm_broker_job_cancel(struct gm_broker *broker,
                                    struct gm_broker_job *job) GM_MUST_USE;

#endif
