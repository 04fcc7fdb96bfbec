/* The decisions that a pool's supervisor makes, such as when to restart a process. These functions
   are pure. */
#ifndef GM_POOL_RULES_H
#define GM_POOL_RULES_H

#include <jansson.h>
#include <stdint.h>

/* From where an address is probably reachable, judging only by its text. */
enum gm_reach { GM_REACH_MACHINE, GM_REACH_NETWORK, GM_REACH_ANYWHERE };

/* Returns the widest reach among the list's addresses. */
enum gm_reach gm_addresses_widest_reach(const char *addresses);

/* The backoff for restarting a process. It starts zeroed. */
struct gm_restart {
    uint32_t failures; /* This counts consecutive failures without a stable run between them. */
    uint64_t due_ms;
};

/* Sets `due_ms` for a process that has just ended. */
void gm_restart_plan(struct gm_restart *restart, uint64_t now_ms);
/* Returns whether to restart a broker after this exit code. One that was told to stop, or whose
   options, files or key are wrong, is not restarted. */
bool gm_restart_may_fix_exit_code(int exit_code);

/* While a host's tunnel is down, the broker extends deadlines as if it were down itself. A host
   could stall every job that way, so each has this allowance. It regains one minute for every four
   without an outage. */
enum { GM_OUTAGE_ALLOWANCE_MS = 15 * 60000 };

/* One host's use of its outage allowance. It starts zeroed. */
struct gm_outage {
    uint64_t used_ms;  /* This much of GM_OUTAGE_ALLOWANCE_MS is used. */
    uint64_t until_ms; /* The outage is excused until this time. */
};

/* Returns whether to tell the broker of an outage now. The host has last answered at `heard_ms`;
   0 means that no worker runs there. */
bool gm_outage_should_report(struct gm_outage *outage, uint64_t heard_ms, uint64_t now_ms);

struct gm_roster_change {
    const char *key, *label; /* The label is untrusted text from the worker, and may be empty. */
    const char *why;         /* This is the reason for a departure, if it is known. */
    bool arrived;
};

/* Calls `tell` for each machine that has joined or left between two results of
   gradmill_broker_workers. `before` may be NULL. A machine that only pauses has not left. */
void gm_roster_compare(const json_t *before, const json_t *after,
                       void (*tell)(void *ctx, const struct gm_roster_change *change), void *ctx);

#endif
