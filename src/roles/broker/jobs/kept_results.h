/* Results that are kept for the buyer, who draws some and redoes them: those of steps whose state
   is kept. */
#ifndef GM_BROKER_JOBS_KEPT_RESULTS_H
#define GM_BROKER_JOBS_KEPT_RESULTS_H

#include "roles/broker/state/state.h"

/* Removes a task that is done with; its result is kept where its step's state is. */
enum gm_status gm_broker_task_retire(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_task *task) GM_MUST_USE;
/* Forgets the results of steps first...last. */
enum gm_status gm_broker_past_forget(struct gm_broker *broker, struct gm_broker_job *job,
                                     uint32_t first, uint32_t last) GM_MUST_USE;
/* Results of this step are kept for the buyer while its state is: of checkpoints, as the job may
   still go back to them, and of the last step, which gives the job's weights. */
bool gm_broker_step_shown(const struct gm_broker_job *job, uint32_t step);
/* The newest step of which a result is kept; UINT32_MAX: none is. */
uint32_t gm_broker_past_newest(const struct gm_broker_job *job);

/* Serve JOB_AUDIT_ASK, KEPT_ASK and RESULT_ASK. */
enum gm_status gm_broker_job_audit_ask(struct gm_broker *broker,
                                       const struct gm_msg_job_audit_ask *ask) GM_MUST_USE;
enum gm_status gm_broker_kept_ask(struct gm_broker *broker,
                                  const struct gm_msg_kept_ask *ask) GM_MUST_USE;
enum gm_status gm_broker_result_ask(struct gm_broker *broker,
                                    const struct gm_msg_result_ask *ask) GM_MUST_USE;

#endif
