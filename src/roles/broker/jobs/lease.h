/* A lease from its beginning to its end: its replies, its deadline, and ending it without a result.
 */
#ifndef GM_BROKER_JOBS_LEASE_H
#define GM_BROKER_JOBS_LEASE_H

#include "roles/broker/state/state.h"
#include "roles/broker/state/tokens.h"

/* A function of who asks, for which slot, and the request's id. The id of the lease that the
   request gets begins like it, so that a repeated request finds its lease. */
struct gm_broker_id gm_broker_lease_id(const struct gm_key_public *key, uint32_t slot,
                                       const uint8_t request[static GM_ID_BYTES]);
/* NULL if the request has got none. */
const struct gm_broker_lease *gm_broker_lease_granted(const struct gm_broker *broker,
                                                      const struct gm_broker_parked *request);

/* A live lease of the job for this request, which its caller fills. */
enum gm_status gm_broker_lease_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                     const struct gm_broker_parked *request,
                                     struct gm_broker_lease **out) GM_MUST_USE;
/* Replies with a lease that was given before. */
enum gm_status gm_broker_lease_reply(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                     uint64_t handle) GM_MUST_USE;

/* LEASE_NONE. */
enum gm_status gm_broker_none_reply(struct gm_broker *broker, uint64_t handle, uint64_t retry_ms,
                                    const char *reason) GM_MUST_USE;
/* To a request that was answered before: with the same lease, if that can still be worked on. */
enum gm_status gm_broker_repeated_reply(struct gm_broker *broker,
                                        const struct gm_broker_lease *lease) GM_MUST_USE;

/* The time the lease has left; 0: its deadline or its heartbeat passed. */
uint64_t gm_broker_lease_left_ms(const struct gm_broker *broker,
                                 const struct gm_broker_lease *lease, uint64_t mono_ms);
/* It has some left only because its answer may still come: who finds no other work gets its task.
 */
bool gm_broker_lease_late(const struct gm_broker *broker, const struct gm_broker_lease *lease);
/* Ends an open lease without a result: its task is ready again, the job counts it. */
enum gm_status gm_broker_lease_end(struct gm_broker *broker, struct gm_broker_lease *lease,
                                   const char *why) GM_MUST_USE;
/* Ends an open lease without blaming its worker, even if a challenge awaits its answer. */
enum gm_status gm_broker_lease_withdraw(struct gm_broker *broker, struct gm_broker_lease *lease,
                                        const char *why) GM_MUST_USE;
/* The task is not wanted any more: verdict VOID, unless there is a final one. Leaves the task
   alone. */
enum gm_status gm_broker_lease_void(struct gm_broker *broker,
                                    const struct gm_broker_id *id) GM_MUST_USE;
/* LEASE_NONE that may also send the worker to another partition, or ask for its HELLO. */
enum gm_status gm_broker_none_send(struct gm_broker *broker, uint64_t handle, uint64_t retry_ms,
                                   const char *reason, uint32_t partition, bool hello) GM_MUST_USE;

/* A result, as it was attested. */
struct gm_broker_given {
    struct gm_broker_said said;
    const struct gm_hash *roots;
    uint32_t root_count;
};

/* The lease's result becomes the task's. */
enum gm_status gm_broker_result_take(struct gm_broker_task *task,
                                     const struct gm_broker_lease *lease,
                                     const struct gm_broker_given *given) GM_MUST_USE;

#endif
