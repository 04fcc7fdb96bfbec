/* Runs test scenarios ("stories") of a DiLoCo job in the simulated market (simulate/simulate.h).
   The broker checks its invariants after every event, its state is compared with its store now and
   then, and the ledger must balance at the end. GM_MARKETS_LOG=1 prints the logs of the broker and
   the workers. */
#ifndef GM_MARKET_ROUNDS_H
#define GM_MARKET_ROUNDS_H

#include "roles/client/estimate.h"
#include "roles/simulate/state.h"

enum { GM_ROUNDS_WORKERS_MAX = 12, GM_ROUNDS_STEP_MS = 2000 };

struct gm_rounds_worker {
    bool liar;
    enum gm_misconduct misconduct;
    /* How many times slower this worker is than the others, or 0 if it is as fast. */
    uint32_t slow_times;
    bool boasts;    /* The worker's benchmark hides that it is slow. */
    bool unwilling; /* The worker offers no segments. */
};

enum gm_rounds_blow {
    GM_ROUNDS_CALM,
    GM_ROUNDS_KILL,    /* The first worker is killed, and restarts at once. */
    GM_ROUNDS_SILENCE, /* The first worker disappears for good. */
    GM_ROUNDS_KILL_HOUSE,
    GM_ROUNDS_CRASH,
    /* The broker is restored from a backup taken two thirds of the way to the fault. */
    GM_ROUNDS_RESTORE,
    GM_ROUNDS_CANCEL,
    GM_ROUNDS_INTERRUPT, /* The job is cancelled, and its buyer then pays for a recheck. */
    /* The first worker disappears for good, and the buyer has the rounds that it disputes
       rechecked. */
    GM_ROUNDS_ABSCOND,
};

/* The condition on which the scenario's fault is injected, once `blow_event` has passed. */
enum gm_rounds_moment {
    GM_ROUNDS_AT_ONCE,
    GM_ROUNDS_IN_CONTEST,     /* The first worker's replay has contradicted an evaluation. */
    GM_ROUNDS_AT_CLAIM,       /* A worker with an established key has reported NaN. */
    GM_ROUNDS_AT_REPLACEMENT, /* A recheck has just replaced a round's weights. */
};

/* A test scenario. Fields that are zero default to 4 replicas, 6 inner steps, 22 steps, and 5
   honest workers with new keys. */
struct gm_rounds_story {
    uint64_t seed;
    uint32_t replicas, inner_steps, steps, worker_count;
    /* Extra JSON fields for these sections of the job file. Those for `train` end with a comma. */
    const char *train, *verify;
    bool evaluates;
    bool version_3; /* The job has version 3, in which an evaluation has one task per shard. */
    bool wide; /* The model is a graph that audits can check only in part, instead of the GPT. */
    /* The trusted worker can train as fast as the others. Otherwise it runs only DiLoCo's outer
       steps. */
    bool able_house;
    struct gm_rounds_worker workers[GM_ROUNDS_WORKERS_MAX];
    uint32_t forged_ppm; /* The share of steps that a cheater forges. 0 means all. */
    /* One more than the number of the inner step that diverges, or 0 if none does. */
    uint32_t diverges;
    enum gm_rounds_blow blow;
    enum gm_rounds_moment moment;
    uint64_t blow_event; /* The fault comes after this many broker events that changed the store. */
    /* The job's budget, and the amount that is added whenever the job runs out. */
    uint64_t budget_nano, refill_nano;
    bool stormy; /* Workers and the broker crash at random, and messages are lost. */
    /* Adds another buyer's job: 1 for an ordinary job, or 2 for the same DiLoCo job. */
    uint32_t neighbour;
    uint64_t limit_ms; /* The limit of simulated time. 0 means four hours. */
};

struct gm_rounds_end {
    enum gm_job_state state;
    uint32_t round, doubtful_rounds, refills;
    /* The numbers of disputed rounds before and after the recheck of GM_ROUNDS_ABSCOND. */
    uint32_t disputed_before, disputed_after;
    bool right; /* The job's newest state equals that of a local run after as many rounds. */
    /* How many validation losses, up to the newest round, are missing or forged. */
    uint32_t losses_missing, losses_forged;
    /* How many validation losses stayed on record after their weights were replaced. */
    uint32_t losses_stale;
    bool overtook; /* An outer step finished before the previous round's evaluation did. */
    struct gm_hash hash;
    uint64_t trained_ms; /* The simulated time at which the job reached its last round. */
    uint64_t ms, events, spent_nano, given_nano, rewinds;
    uint64_t replica_flops;
    uint64_t stall_alarms;
    uint32_t owed_ppm;
    struct gm_estimate quote; /* The cost estimate is filled in only if the story sets `wide`. */
    /* These count inner steps that were replayed, and that were drawn for a replay but got none. */
    uint64_t replayed, unreplayed;
    uint64_t update_bytes, weights_bytes, up_bytes, down_bytes;
    /* The progress of the job and of the other buyer's job, in floating-point operations. */
    double progress[2];
    struct gm_rounds_pay {
        bool banned;
        uint64_t earned_flops; /* The worker's pay, at a price of one nano-credit per operation. */
        uint64_t honest_flops;
    } workers[GM_ROUNDS_WORKERS_MAX];
};

struct gm_rounds_end gm_rounds_story_run(const struct gm_rounds_story *story);
/* Asserts that the job is done with the right weights, that no honest key is banned, and that
   nobody has earned more than their honest work. */
void gm_rounds_expect_done(const struct gm_rounds_story *story, const struct gm_rounds_end *end);
/* Runs the scenario, and checks its outcome with gm_rounds_expect_done(). */
struct gm_rounds_end gm_rounds_run_to_done(const struct gm_rounds_story *story);

#endif
