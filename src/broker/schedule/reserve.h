/* Reservations. Being first in line is not enough for a job with few shards: while it waits for its
   audits and its update, other buyers' tasks take the workers, and its next tasks wait for those.
   So a slot may be held for it briefly. docs/reference/quotas.md states the rules. */
#ifndef GM_BROKER_SCHEDULE_RESERVE_H
#define GM_BROKER_SCHEDULE_RESERVE_H

#include "broker/schedule/pick.h"

/* One of the two jobs that a slot is wanted for. */
struct gm_reserve_side {
    double served;    /* its buyer's recent work, divided by the buyer's weight */
    double flops;     /* of a gradient */
    uint64_t task_ms; /* that a gradient usually takes; 0: unknown */
};

/* A slot could start a task of `rival` now, or wait for one of `job`. */
struct gm_reserve_case {
    struct gm_reserve_side job, rival;
    uint64_t busy_ms;    /* that the slot would compute a gradient of the rival */
    uint64_t step_ms;    /* that a step of the job usually takes; 0: unknown */
    uint64_t elapsed_ms; /* of its running step */
    double slowness;     /* of the slot at the job, as a multiple of the fastest one's time */
    uint64_t shards;
    uint64_t slots;   /* that compute for the job, or are held for its buyer */
    uint64_t pool;    /* slots that could compute for the job */
    bool trusted;     /* the slot is a trusted worker's, and no other such slot is held */
    uint64_t debt_ms; /* until the slot has made up for the time that it was held */
};
/* For how long at most the slot is held; 0: it takes the rival's task. */
uint64_t gm_reserve_ms(const struct gm_reserve_case *c);

/* Whether the request should wait instead of getting this offer. Notes that in the request, whose
   hold must have been ended. */
bool gm_broker_hold_begin(const struct gm_broker *broker, struct gm_broker_parked *request,
                          const struct gm_broker_offer *offer);
/* Charges the request's slot for the time that it was held, if it was. */
void gm_broker_hold_end(struct gm_broker *broker, struct gm_broker_parked *request);

#endif
