/* A simulated --ssh host with random failures. It carries out the orders of the state machine that
   supervises a host (its "life"), as host_attend.c and host.sh do. test_supervision.sh subjects the
   real ones to the same failures. */
#ifndef GM_TESTS_SSH_LIFE_MODEL_H
#define GM_TESTS_SSH_LIFE_MODEL_H

#include "features/pool/host_life.h"

enum { NODES_MAX = 3, MINUTE_MS = 60000, LIMIT_MS = 12 * 60 * MINUTE_MS };

enum oracle { HOLDS, STEPS_LOST, NO_LIMIT, FALSE_CLAIM, GIVEN_UP_EARLY };

/* Coverage counters for the failures that the state machine has run into. A failure counts only
   when an order meets it, not when it is drawn. */
enum met {
    MET_CUT,
    MET_REFUSAL,
    MET_REFUSAL_OUTLASTED,
    MET_REBOOT,
    MET_FULL_DISK,
    MET_FULL_DISK_OUTLIVED,
    MET_LOGIND,
    MET_CRASH,
    MET_OTHER_NODE,
    MET_NODE_FOUND_AGAIN,
    MET_EVICTION,
    MET_STRAY,
    MET_EXPIRED,
    MET_NEW_HOST_KEY,
    MET_BAN,
    MET_GIVEN_UP,
    MET_DRAIN,
    MET_LOST_BUT_DRAINED,
    MET_FAILED_REMOVAL,
    MET_COUNT,
};

/* Deliberate bugs that a test can enable, to show that the test's checks (oracles) notice them. */
enum plant {
    PLANT_NONE,
    PLANT_NO_DRAIN,
    PLANT_BLIND_TO_NODES,
    PLANT_GREETING_NEEDS_SPACE,
    PLANT_ONLY_JANITOR_LIMITS,
    PLANT_SILENT_REMOVAL,
    PLANT_FAILURE_IS_A_CUT,
    PLANT_ONE_NAME_FOR_ALL,
    PLANT_FAST_CLOCK,
    PLANT_NOT_LASTING,
};

struct home {
    bool has_folder, has_program;
    /* The node that the task's record names, and the node of the last start. */
    struct node *recorded, *origin;
    uint32_t recorded_boot;
    uint64_t seen_ms;
    uint32_t expired_count; /* The number of other runs' folders that have expired. */
};

struct node {
    char name[8];
    uint32_t boot;
    struct home *home;
    bool has_worker, has_janitor, was_killed;
    bool is_earlier;    /* The node's worker was started by an earlier command that has crashed. */
    uint64_t tunnel_ms; /* The last time at which the node's worker had a tunnel. */
    uint64_t heard_ms;  /* and was last watched, which is where gm_outage_should_report begins */
};

struct world {
    uint64_t random, now_ms;
    enum plant plant;
    unsigned *met;

    struct node nodes[NODES_MAX];
    struct home homes[NODES_MAX];
    uint32_t node_count, trouble_ticks;
    bool logind_kills, removal_fails;

    struct node *login; /* The node of the current SSH login, or NULL. */
    bool has_tunnel;
    uint64_t cut_until_ms, refused_until_ms, full_until_ms, crashing_until_ms, end_ms;
    /* The time since which no failure has kept a login from reaching the worker. */
    uint64_t calm_ms;
    bool has_new_key, is_banned, is_serving, has_arrived, is_leaving;
    enum gm_hosts_end end;

    uint32_t removed_count; /* The number of expired folders that the last order removed. */
    enum oracle broken;
    char why[2 * GM_ERROR_TEXT_SIZE + 100];
};

void world_init_random(struct world *world, uint64_t seed, enum plant plant, unsigned *met);
/* Advances the simulated time, injecting random failures. */
void world_time_advance(struct world *world, uint64_t span_ms);
void world_orders_execute(struct world *world, const struct gm_life_orders *orders,
                          struct gm_life_event *out);
bool world_has_worker(const struct world *world);
/* Records `oracle` as violated unless `holds`. Only the first violation is kept. */
void world_expect(struct world *world, bool holds, enum oracle oracle, const char *why);

#endif
