/* A second result of a task that has one: a house worker's replay, or another operator's replica.
   They agree, or one of them is a lie. Internal to this folder. */
#ifndef GM_BROKER_VERIFY_COMPARE_H
#define GM_BROKER_VERIFY_COMPARE_H

#include "roles/broker/jobs/lease.h"
#include "roles/broker/state/state.h"

/* The house's word. A device's alone confirms a result and accuses nobody: where it differs, the
   house's processor does the task, too. Whoever differs from that is convicted once somebody has
   given the same, be it the device; a device that differs from it is sick. */
enum gm_status gm_broker_replay_compare(struct gm_broker *broker, struct gm_broker_job *job,
                                        struct gm_broker_task *task, struct gm_broker_lease *lease,
                                        const struct gm_broker_given *given) GM_MUST_USE;
/* Whether two leases' results are the same; of no second lease it is not. */
enum gm_status gm_broker_leases_agree(const struct gm_broker_lease *lease,
                                      const struct gm_broker_lease *other, bool *agree) GM_MUST_USE;
/* The house's processor gives something else than the house did before, by `sick`. */
enum gm_status gm_broker_sick_note(struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_broker_lease *sick) GM_MUST_USE;
/* Nobody's word: when the two differ, the house decides. */
enum gm_status gm_broker_replica_compare(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_task *task, struct gm_broker_lease *lease,
                                         const struct gm_broker_given *given) GM_MUST_USE;

#endif
