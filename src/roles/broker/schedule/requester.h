/* What requesters ask for: jobs in, what became of them out. */
#ifndef GM_BROKER_SCHEDULE_REQUESTER_H
#define GM_BROKER_SCHEDULE_REQUESTER_H

#include "roles/broker/state/state.h"

/* The blobs of a submission arrive before it: within the key's quota they are kept for a while. */
enum gm_status gm_broker_stage(struct gm_broker *broker) GM_MUST_USE;
/* Marks the staged blobs of jobs that were cancelled as spare. */
void gm_broker_stages_release(struct gm_broker *broker);
/* Removes a job that has ended, with all that is known of it. */
enum gm_status gm_broker_job_forget(struct gm_broker *broker,
                                    struct gm_broker_job *job) GM_MUST_USE;
enum gm_status gm_broker_stages_tick(struct gm_broker *broker) GM_MUST_USE;

enum gm_status gm_broker_submit(struct gm_broker *broker,
                                const struct gm_msg_submit *submit) GM_MUST_USE;
enum gm_status gm_broker_cancel(struct gm_broker *broker,
                                const struct gm_msg_cancel *cancel) GM_MUST_USE;

#endif
