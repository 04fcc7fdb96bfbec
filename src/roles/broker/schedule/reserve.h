/* Reservations. Being first in line is not enough for a job with few shards: while it waits for its
   audits and its update, other buyers' tasks take the workers, and its next tasks have to wait for
   them. So a slot may be kept idle (held) for it briefly. docs/reference/quotas.md states the
   rules. */
#ifndef GM_BROKER_SCHEDULE_RESERVE_H
#define GM_BROKER_SCHEDULE_RESERVE_H

#include "roles/broker/schedule/pick.h"

/* One of the two jobs that compete for a slot. */
struct gm_reserve_side {
    double served; /* This is the recent work for the job's buyer, divided by the buyer's weight. */
    double flops;  /* One gradient task has this many operations. */
    uint64_t task_ms; /* A gradient task usually takes this long, or 0 if that is unknown. */
};

/* A slot could start a task of `rival` now, or wait for one of `job`. */
struct gm_reserve_case {
    struct gm_reserve_side job, rival;
    uint64_t busy_ms;    /* The slot would need this long for a gradient of `rival`. */
    uint64_t step_ms;    /* A step of `job` usually takes this long, or 0 if that is unknown. */
    uint64_t elapsed_ms; /* The current step of `job` has run this long. */
    double slowness;     /* The slot takes this many times as long for `job` as the fastest slot. */
    uint64_t shards;
    uint64_t slots; /* This many slots compute for `job`, or are held for its buyer. */
    uint64_t pool;  /* This many slots could compute for `job`. */
    bool trusted;   /* the slot is a trusted worker's, and no other such slot is held */
    /* The slot needs this long to make up for the time that it was held idle before. */
    uint64_t debt_ms;
};
/* Returns how long at most the slot is kept idle for `job`, or 0 if it takes the rival's task. */
uint64_t gm_reserve_duration_ms(const struct gm_reserve_case *c);

/* Whether the slot should stay idle for another job instead of getting this offer. If so, that is
   recorded in the request, whose earlier hold must have been ended. */
bool gm_broker_hold_begin(const struct gm_broker *broker, struct gm_broker_parked *request,
                          const struct gm_broker_offer *offer);
/* Ends the request's reservation, if it has one, and charges the idle time to its slot. */
void gm_broker_hold_end(struct gm_broker *broker, struct gm_broker_parked *request);

#endif
