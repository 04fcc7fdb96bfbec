/* Tells the machine's owner what the whole worker does, and why one particular device is not
   working. Both functions are pure. */
#ifndef GM_LENDING_CONDITION_H
#define GM_LENDING_CONDITION_H

#include "roles/limits/limits.h"
#include "roles/worker/server/runner.h"

enum { GM_CONDITION_WHY_SIZE = 320 };

struct gm_condition {
    /* This is "yields" (to another program), "unreadable", "hot" or "unopened", or empty if nothing
       is wrong. */
    const char *word;
    char why[GM_CONDITION_WHY_SIZE];
};

/* `order` is what the owner's limits have decided for this device, not for the whole worker.
   Reasons that apply to the whole machine, such as a pause or the schedule, are not included. */
struct gm_condition gm_device_condition_find(const struct gm_limits_order *order,
                                             const struct gm_runner_look *look, uint32_t device);

struct gm_state_facts {
    struct gm_limits_order order; /* This is the order for the whole worker. */
    struct gm_runner_look look;
    uint32_t device_count; /* It is 0 until the devices have been opened. */
    bool ended, redeems;   /* With `redeems`, the worker waits to redeem its invitation. */
    char unreachable[GM_WORKER_HINDRANCE_SIZE];
    /* Each text says why the broker's price is too low for that device, or is empty. */
    char underpaid[GM_SLOTS_MAX][GM_CONDITION_WHY_SIZE];
};

struct gm_owner_state {
    const char *word;   /* docs/reference/service.md lists these words. */
    const char *reason; /* The time in this state is counted under this name (lending/day.h). */
    bool may_work;      /* No limit or failure on this machine keeps the worker from tasks. */
    char why[GM_CONDITION_WHY_SIZE];
};

struct gm_owner_state gm_owner_state_find(const struct gm_state_facts *facts);

#endif
