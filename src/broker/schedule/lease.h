/* Leases: given, ended, forgotten; and the requests that wait for one. Internal to this folder. */
#ifndef GM_BROKER_SCHEDULE_LEASE_H
#define GM_BROKER_SCHEDULE_LEASE_H

#include "broker/state/state.h"

/* The lease that a request becomes: a function of who asks, for which slot, and the request's id,
   so that a repeated request finds what it got. */
struct gm_broker_id gm_broker_lease_id(const struct gm_key_public *key, uint32_t slot,
                                       const uint8_t request[static GM_ID_BYTES]);

/* What can be given to whom. */
struct gm_broker_offer {
    struct gm_broker_job *job; /* NULL: nothing */
    struct gm_broker_task *task;
    const struct gm_broker_lease *owed; /* REDO: what it is for; NULL: a backup for `task` */
    enum gm_broker_role role;
};
/* House workers: initial states, reductions and updates first, then replays of other keys' results,
   then evaluations, what answers are owed for, and gradients; others: replicas of others' results,
   then gradients. All of it within the memory and the profiles that the slot offers, and what its
   line carries. Among jobs: the one with the least work done. False: nothing. */
bool gm_broker_pick(const struct gm_broker *broker, const struct gm_broker_parked *request,
                    struct gm_broker_offer *out);
/* Whether the slot would get the job's next tasks, and has its model. */
bool gm_broker_could_serve(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_parked *request);
/* The key's slot made the running state, and so has it on its device. */
bool gm_broker_made_state(const struct gm_broker_job *job, const struct gm_key_public *key,
                          uint32_t slot);
/* A live lease of the job for this request, which its caller fills. */
enum gm_status gm_broker_lease_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                     const struct gm_broker_parked *request,
                                     struct gm_broker_lease **out) GM_MUST_USE;
/* Some job has waited for what only a trusted worker does. */
bool gm_broker_house_is_needed(const struct gm_broker *broker);
/* Leases the task and replies with the lease. */
enum gm_status gm_broker_grant(struct gm_broker *broker, const struct gm_broker_offer *offer,
                               const struct gm_broker_parked *request) GM_MUST_USE;
/* Replies with a lease that was given before. */
enum gm_status gm_broker_lease_reply(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                     uint64_t handle) GM_MUST_USE;

/* The operations that the asking slot computes: what it says, or those of the first release. */
struct gm_op_set gm_broker_operations(const struct gm_msg_lease_ask *ask);
/* Serves LEASE_ASK: an old lease, a new one, a wait, or none. */
enum gm_status gm_broker_lease_ask(struct gm_broker *broker,
                                   const struct gm_msg_lease_ask *ask) GM_MUST_USE;
/* LEASE_NONE. */
enum gm_status gm_broker_none_reply(struct gm_broker *broker, uint64_t handle, uint64_t retry_ms,
                                    const char *reason) GM_MUST_USE;
/* To a request that was answered before: with the same lease, if that can still be worked on. */
enum gm_status gm_broker_repeated_reply(struct gm_broker *broker,
                                        const struct gm_broker_lease *lease) GM_MUST_USE;
/* Gives tasks to those who wait; tells those whose time is over that there is none. */
enum gm_status gm_broker_parked_serve(struct gm_broker *broker) GM_MUST_USE;
void gm_broker_parked_gone(struct gm_broker *broker, uint64_t handle);

/* Where it stands what the slot has shown under this profile; 0: nothing yet. */
uint64_t *gm_broker_shown(struct gm_broker_worker *worker, uint32_t slot, enum gm_profile profile);
/* What the slot claims, or has proven if that is less; 0: unknown. */
uint64_t gm_broker_rate_claimed(const struct gm_broker *broker, const struct gm_key_public *key,
                                uint32_t slot, enum gm_profile profile);
/* What the slot has shown under this profile, in floating-point operations per second; what it
   claims, or has proven, when that is less: a slot may have another device since its worker was
   started anew. 0: unknown. */
uint64_t gm_broker_rate(const struct gm_broker *broker, const struct gm_key_public *key,
                        uint32_t slot, enum gm_profile profile);

/* The time the lease has left; 0: its deadline or its heartbeat passed. */
uint64_t gm_broker_lease_left_ms(const struct gm_broker *broker,
                                 const struct gm_broker_lease *lease, uint64_t mono_ms);
/* It has some left only because its answer may still come: who finds no other work gets its task.
 */
bool gm_broker_lease_late(const struct gm_broker *broker, const struct gm_broker_lease *lease);
/* Its worker has brought this output. */
bool gm_broker_output_brought(const struct gm_broker_lease *lease, uint32_t output);
/* Whether one of its outputs [first, end) is not there; then the reply is written. */
enum gm_status gm_broker_outputs_missing(struct gm_broker *broker, const struct gm_hash *roots,
                                         const struct gm_broker_lease *lease, uint32_t first,
                                         uint32_t end, bool *missing) GM_MUST_USE;
/* Ends an open lease without a result: its task is ready again, the job counts it. */
enum gm_status gm_broker_lease_end(struct gm_broker *broker, struct gm_broker_lease *lease,
                                   const char *why) GM_MUST_USE;
/* The task is not wanted any more: verdict VOID, unless there is a final one. Leaves the task
   alone. */
enum gm_status gm_broker_lease_void(struct gm_broker *broker,
                                    const struct gm_broker_id *id) GM_MUST_USE;
/* Ends leases whose time is over, forgets the oldest ended ones. */
enum gm_status gm_broker_leases_tick(struct gm_broker *broker) GM_MUST_USE;
/* The task is under that one of the job's two tensor profiles which, by the slot's own word, its
   tensor cores do not compute. */
bool gm_broker_for_other_cores(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_task *task,
                               const struct gm_broker_parked *request);

#endif
