/* A model of a host of --ssh and of what befalls it, which carries out the orders of a host's life
   as host_attend.c and host.sh do. test_supervision.sh puts the real ones through the same
   troubles. */
#ifndef GM_TESTS_SSH_LIFE_MODEL_H
#define GM_TESTS_SSH_LIFE_MODEL_H

#include "pool/host_life.h"

enum { NODES_MAX = 3, MINUTE_MS = 60000, LIMIT_MS = 12 * 60 * MINUTE_MS };

enum oracle { HOLDS, STEPS_LOST, NO_LIMIT, FALSE_CLAIM, GIVEN_UP_EARLY };

/* What a life has run into. A trouble counts when an order meets it, and not when it is drawn. */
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

/* Faults that a test plants, to show that the oracles notice them. */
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
    struct node *recorded, *origin; /* the nodes of the task's record and of the last start */
    uint32_t recorded_boot;
    uint64_t seen_ms;
    uint32_t expired_count; /* of other runs' folders */
};

struct node {
    char name[8];
    uint32_t boot;
    struct home *home;
    bool has_worker, has_janitor, was_killed;
    bool is_earlier;    /* its worker is of a command that has crashed */
    uint64_t tunnel_ms; /* when its worker last had a tunnel */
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

    struct node *login; /* NULL: there is none */
    bool has_tunnel;
    uint64_t cut_until_ms, refused_until_ms, full_until_ms, crashing_until_ms, end_ms;
    uint64_t calm_ms; /* since when no trouble has kept a login from the worker */
    bool has_new_key, is_banned, is_serving, has_arrived, is_leaving;
    enum gm_hosts_end end;

    uint32_t removed_count; /* by the last order */
    enum oracle broken;
    char why[2 * GM_ERROR_TEXT_SIZE + 100];
};

void world_draw(struct world *world, uint64_t seed, enum plant plant, unsigned *met);
/* Lets time pass, with its troubles. */
void world_pass(struct world *world, uint64_t span_ms);
void world_obey(struct world *world, const struct gm_life_orders *orders,
                struct gm_life_event *out);
bool world_has_worker(const struct world *world);
/* Notes the first oracle that does not hold. */
void world_expect(struct world *world, bool holds, enum oracle oracle, const char *why);

#endif
