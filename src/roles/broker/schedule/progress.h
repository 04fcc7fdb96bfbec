/* What becomes of a job after an event: it moves on, waits for credits, or ends. */
#ifndef GM_BROKER_SCHEDULE_PROGRESS_H
#define GM_BROKER_SCHEDULE_PROGRESS_H

#include "roles/broker/state/state.h"

/* Ends the job if it is done or has diverged, and drops the checkpoints that nothing needs. */
enum gm_status gm_broker_job_settle(struct gm_broker *broker,
                                    struct gm_broker_job *job) GM_MUST_USE;
/* Ends jobs whose budget has kept them waiting for a month. */
enum gm_status gm_broker_budgets_tick(struct gm_broker *broker) GM_MUST_USE;

#endif
