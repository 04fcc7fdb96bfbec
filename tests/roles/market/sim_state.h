/* What the tests keep beside a simulated market. */
#ifndef GM_MARKET_SIM_STATE_H
#define GM_MARKET_SIM_STATE_H

#include "blobs.h"
#include "gm_test.h"
#include "sim.h"

#define GM_SIM_CHECK(sim, holds, what)                                                             \
    cr_assert(holds, "seed %llu, event %llu: %s", (unsigned long long)(sim)->options.seed,         \
              (unsigned long long)(sim)->figures.decisions, what)
/* The call has `&err` among its arguments. */
#define GM_SIM_MUST(sim, call)                                                                     \
    do {                                                                                           \
        struct gm_error err = {.text = #call};                                                     \
        const enum gm_status must_status = (call);                                                 \
        GM_SIM_CHECK(sim, must_status == GM_OK, err.text);                                         \
    } while (0)

/* Where a job was after the last event. */
struct gm_sim_step {
    uint32_t step;
    bool repeats; /* the update before it is computed again */
};

/* What a site said for a sum of results that nobody sees. */
enum { GM_SIM_HELPS_MAX = 1024 };
struct gm_sim_help {
    const struct gm_machine *site; /* its first device; NULL: none */
    struct gm_hash round, task;
};

struct gm_sim {
    struct gm_sim_options options;
    struct gm_market_sim market;
    struct gm_simulated figures;
    struct gm_sim_broker *at; /* the broker that decided last, or that a test is dealing with */
    struct gm_simulate_job jobs[GM_SIM_LABS_MAX];
    struct gm_hash files[GM_SIM_LABS_MAX][GM_LAB_FILES_MAX];

    int64_t clock_error_ms; /* of the brokers' calendar */
    /* By partition: some blobs that its state names are gone. */
    bool blobs_missing[GM_SIM_PARTITIONS_MAX];
    bool restored;           /* a broker has gone back to an earlier state */
    struct gm_blob_set paid; /* leases that a posting paid, as hashes */
    uint64_t task_counts[GM_SIM_MACHINES_MAX];
    uint64_t kill_count, lid_count, check_count, caught_count, proof_count, chain_count;
    struct gm_sim_step steps[GM_SIM_LABS_MAX];
    uint64_t early_count, back_count;
    struct gm_sim_help helps[GM_SIM_HELPS_MAX];
};

/* ---- the market (sim.c) ---- */
uint64_t gm_sim_random(struct gm_sim *sim);
bool gm_sim_chance(struct gm_sim *sim, uint32_t ppm);
void gm_sim_random_bytes(struct gm_sim *sim, uint8_t *out, size_t size_bytes);
/* The number of its key, trusted workers first. */
size_t gm_sim_key_of(const struct gm_sim *sim, const struct gm_machine *machine);
/* That of the last key, which is a liar's if there is one. */
const struct gm_machine *gm_sim_last(const struct gm_sim *sim);
bool *gm_sim_blobs_missing(struct gm_sim *sim); /* of `at` */
/* False: it was not over within the simulated time given. */
bool gm_sim_run_until(struct gm_sim *sim, uint64_t limit_ms, bool (*over)(const struct gm_sim *));
/* To `at`, until it answers. The reply is good until its next event. */
const struct gm_message *gm_sim_ask(struct gm_sim *sim, const struct gm_key *sender,
                                    const struct gm_message *message);
/* To `at`, by the requester. */
void gm_sim_submit(struct gm_sim *sim, size_t lab);
/* Adds those that `from` has. */
void gm_sim_blobs_add(struct gm_blob_table *to, const struct gm_blob_table *from);

/* ---- how workers behave, and what befalls them (conduct.c) ---- */
void gm_sim_machines_cast(struct gm_sim *sim);
void gm_sim_task_conduct(void *ctx, uint32_t hand, const struct gm_task *task, bool by_cpu);
/* Once a second. */
void gm_sim_workers_disturb(struct gm_sim *sim);

/* ---- pools, and brokers that sleep (pool.c) ---- */
/* Before the broker starts, once the workers have, and once a second. */
void gm_sim_pool_make(struct gm_sim *sim);
void gm_sim_pool_begin(struct gm_sim *sim);
void gm_sim_pool_disturb(struct gm_sim *sim);
/* Makes the key a member, if the market is a pool. */
void gm_sim_admit(struct gm_sim *sim, const struct gm_key *key, uint64_t roles);
/* Suspends the only broker, and returns for how many milliseconds nobody can reach it. */
uint64_t gm_sim_broker_suspend(struct gm_sim *sim);
/* Cuts the tunnels of a pool with --ssh, and returns for how long. */
uint64_t gm_sim_tunnel_cut(struct gm_sim *sim);
bool gm_sim_broker_is_away(const struct gm_sim *sim);

/* ---- credits (purse.c) ---- */
/* Gives the requester more than it will need. */
void gm_sim_credit(struct gm_sim *sim);
/* A job that waits for credits gets some. */
void gm_sim_top_up(struct gm_sim *sim, size_t lab);
/* Something that keys or the operator do with credits. */
void gm_sim_treasure(struct gm_sim *sim);
/* Notes what was paid by the event that was just stored. */
void gm_sim_paid_note(struct gm_sim *sim);
/* The ledger adds up, and pays all that was accepted, once. */
void gm_sim_ledger_check(struct gm_sim *sim);

/* ---- what must always hold (check.c) ---- */
/* What became of leases agrees with the tokens that say so. */
void gm_sim_tokens_check(const struct gm_sim *sim);
/* A site helps to see one sum of a round: it refuses another one, for which only a broker
   that has lost its state may ask. */
bool gm_sim_help_note(struct gm_sim *sim, uint32_t hand, const struct gm_task *task);
/* What the last event has sent. */
void gm_sim_decision_check(struct gm_sim *sim);
void gm_sim_check(struct gm_sim *sim);
/* Whether the broker holds just what its store has. */
bool gm_sim_is_stored(const struct gm_sim_broker *at, const struct gm_broker *broker);

#endif
