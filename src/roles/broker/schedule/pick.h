/* Which task of which job a slot gets next. */
#ifndef GM_BROKER_SCHEDULE_PICK_H
#define GM_BROKER_SCHEDULE_PICK_H

#include "roles/broker/state/state.h"

/* A task that the scheduler has picked for a slot. */
struct gm_broker_offer {
    struct gm_broker_job *job; /* This is NULL if there is no task. */
    struct gm_broker_task *task;
    /* For the role REDO, this is the lease with an unanswered challenge whose task is recomputed,
       or NULL for a backup run of `task`. */
    const struct gm_broker_lease *owed;
    enum gm_broker_role role;
};
/* Whether the key's slot computed the job's current state, and so has it on its device. */
bool gm_broker_made_state(const struct gm_broker_job *job, const struct gm_key_public *key,
                          uint32_t slot);
/* Whether the slot could run the job's next tasks, and already has its model. */
bool gm_broker_could_serve(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_parked *request);
/* Trusted workers get initial states, reductions and updates first, then replays of other keys'
   results, then evaluations, tasks with unanswered challenges, and gradients. Others get second
   runs, then gradients. A task must fit the slot's memory, profiles and bandwidth. The job with the
   least work done goes first. Returns false if there is no task. */
bool gm_broker_pick(const struct gm_broker *broker, const struct gm_broker_parked *request,
                    struct gm_broker_offer *out);

#endif
