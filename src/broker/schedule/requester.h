/* What requesters ask for: jobs in, what became of them out. Internal to this folder. */
#ifndef GM_BROKER_SCHEDULE_REQUESTER_H
#define GM_BROKER_SCHEDULE_REQUESTER_H

#include "broker/state/state.h"

/* The blobs of a submission arrive before it: within the key's quota they are kept for a while. */
enum gm_status gm_broker_stage(struct gm_broker *broker) GM_MUST_USE;
/* Marks the staged blobs of jobs that were cancelled as spare. */
void gm_broker_stages_release(struct gm_broker *broker);
/* Removes a job that has ended, with all that is known of it. */
enum gm_status gm_broker_job_forget(struct gm_broker *broker,
                                    struct gm_broker_job *job) GM_MUST_USE;
enum gm_status gm_broker_stages_tick(struct gm_broker *broker) GM_MUST_USE;

/* Whether the peer has brought the blob, or has a job that names it. */
bool gm_broker_may_name(const struct gm_broker *broker, const struct gm_hash *root);
/* The same of all blobs that the recipe names. */
bool gm_broker_recipe_brought(const struct gm_broker *broker, const struct gm_recipe *recipe);
/* Whether a job of this key names the blob: among its files and data, or as a state of it. */
bool gm_broker_jobs_name(const struct gm_broker *broker, const struct gm_key_public *key,
                         const struct gm_hash *root);
enum gm_status gm_broker_submit(struct gm_broker *broker,
                                const struct gm_msg_submit *submit) GM_MUST_USE;
enum gm_status gm_broker_job_ask(struct gm_broker *broker,
                                 const struct gm_msg_job_ask *ask) GM_MUST_USE;
enum gm_status gm_broker_job_list(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_cancel(struct gm_broker *broker,
                                const struct gm_msg_cancel *cancel) GM_MUST_USE;
enum gm_status gm_broker_state_ask(struct gm_broker *broker,
                                   const struct gm_msg_state_ask *ask) GM_MUST_USE;
enum gm_status gm_broker_info_ask(struct gm_broker *broker) GM_MUST_USE;
/* How many workers the peer may ask about, and the next of them (operator.c). */
uint64_t gm_broker_workers_known(const struct gm_broker *broker);
enum gm_status gm_broker_worker_ask(struct gm_broker *broker,
                                    const struct gm_msg_worker_ask *ask) GM_MUST_USE;
/* The next device that is offered to everybody (offers.c). */
enum gm_status gm_broker_offer_ask(struct gm_broker *broker,
                                   const struct gm_msg_offer_ask *ask) GM_MUST_USE;
/* Removes jobs that ended long ago. */
enum gm_status gm_broker_jobs_tick(struct gm_broker *broker) GM_MUST_USE;

/* Workers with a device that was heard within three heartbeats, or waits for a task. */
uint64_t gm_broker_workers_heard(const struct gm_broker *broker, uint64_t mono_ms);
/* A job of this key; everybody's, for a house key and the broker's own. */
bool gm_broker_job_visible(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key);
/* The job, if the peer may see it, else NULL. */
const struct gm_broker_job *gm_broker_job_seen(const struct gm_broker *broker,
                                               const uint8_t bytes[static GM_ID_BYTES]);
/* What the job does or waits for, as a sentence. */
/* Returns the same as a set of reasons. */
uint64_t gm_broker_job_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                            uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX]);

#endif
