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
/* Trusted workers get initial states, reductions and updates first, then replays of other keys'
   results, then evaluations, tasks with unanswered challenges, and gradients. Others get second
   runs, then gradients. A task must fit the slot's memory, profiles and bandwidth. The job with the
   least work done goes first. Returns false if there is no task. */
bool gm_broker_pick(const struct gm_broker *broker, const struct gm_broker_parked *request,
                    struct gm_broker_offer *out);

#endif
