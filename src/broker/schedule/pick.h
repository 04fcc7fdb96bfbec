/* Which task of which job a slot gets next. */
#ifndef GM_BROKER_SCHEDULE_PICK_H
#define GM_BROKER_SCHEDULE_PICK_H

#include "broker/state/state.h"

/* What can be given to whom. */
struct gm_broker_offer {
    struct gm_broker_job *job; /* NULL: nothing */
    struct gm_broker_task *task;
    const struct gm_broker_lease *owed; /* REDO: what it is for; NULL: a backup for `task` */
    enum gm_broker_role role;
};
/* The key's slot made the running state, and so has it on its device. */
bool gm_broker_made_state(const struct gm_broker_job *job, const struct gm_key_public *key,
                          uint32_t slot);
/* Whether the slot would get the job's next tasks, and has its model. */
bool gm_broker_could_serve(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_parked *request);
/* House workers: initial states, reductions and updates first, then replays of other keys' results,
   then evaluations, what answers are owed for, and gradients; others: replicas of others' results,
   then gradients. All of it within the memory and the profiles that the slot offers, and what its
   line carries. Among jobs: the one with the least work done. False: nothing. */
bool gm_broker_pick(const struct gm_broker *broker, const struct gm_broker_parked *request,
                    struct gm_broker_offer *out);

#endif
