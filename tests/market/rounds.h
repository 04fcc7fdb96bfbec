/* Stories of a DiLoCo job in the simulated market (simulate/simulate.h). The broker holds every
   step to its invariants, its state is compared with its store now and then, and the books must
   balance at the end. GM_MARKETS_LOG=1 prints what the broker and the workers log. */
#ifndef GM_MARKET_ROUNDS_H
#define GM_MARKET_ROUNDS_H

#include "client/estimate.h"
#include "simulate/state.h"

enum { GM_ROUNDS_WORKERS_MAX = 12, GM_ROUNDS_STEP_MS = 2000 };

struct gm_rounds_worker {
    bool liar;
    enum gm_misconduct misconduct;
    uint32_t slow_times; /* 0: as fast as the others */
    bool boasts;         /* its benchmark does not show that */
    bool old;            /* it lacks GM_FEATURE_DILOCO, or in such a story version 3 */
};

enum gm_rounds_blow {
    GM_ROUNDS_CALM,
    GM_ROUNDS_KILL,    /* the first worker, which starts again at once */
    GM_ROUNDS_SILENCE, /* the first worker is gone for good */
    GM_ROUNDS_KILL_HOUSE,
    GM_ROUNDS_CRASH,
    GM_ROUNDS_RESTORE, /* of a backup from two thirds of that time */
    GM_ROUNDS_CANCEL,
    GM_ROUNDS_INTERRUPT, /* the job is cancelled, and its buyer then pays for a recheck */
    GM_ROUNDS_ABSCOND, /* the first worker goes for good, and the buyer rechecks what it disputes */
};

/* When the blow falls, once `blow_event` has passed. */
enum gm_rounds_moment {
    GM_ROUNDS_AT_ONCE,
    GM_ROUNDS_IN_CONTEST,     /* the first worker's replay has contradicted an evaluation */
    GM_ROUNDS_AT_CLAIM,       /* an established key has claimed NaN */
    GM_ROUNDS_AT_REPLACEMENT, /* a recheck has just given a round other weights */
};

/* Zeros stand for 4 replicas, 6 inner steps, 22 steps, and 5 honest workers with new keys. */
struct gm_rounds_story {
    uint64_t seed;
    uint32_t replicas, inner_steps, steps, worker_count;
    const char *train, *verify; /* further fields of these sections, those of `train` with commas */
    bool evaluates;
    bool version_3;  /* an evaluation has a task for each shard */
    bool wide;       /* as in struct gm_lab_rounds */
    bool able_house; /* the trusted worker is as fast as the others; else it only takes outer steps
                      */
    struct gm_rounds_worker workers[GM_ROUNDS_WORKERS_MAX];
    uint32_t forged_ppm; /* 0: all steps */
    uint32_t diverges;   /* + 1: the step of the inner recipe that does */
    enum gm_rounds_blow blow;
    enum gm_rounds_moment moment;
    uint64_t blow_event; /* after so many of the broker's decisions that changed its store */
    uint64_t budget_nano, refill_nano; /* the second is added whenever the job waits for it */
    bool stormy;                       /* workers and the broker die, and messages are lost */
    uint32_t neighbour;                /* another buyer's job: 1 an ordinary one, 2 the same */
    uint64_t limit_ms;                 /* 0: four hours */
};

struct gm_rounds_end {
    enum gm_job_state state;
    uint32_t round, doubtful_rounds, refills;
    uint32_t disputed_before, disputed_after; /* rounds, when that recheck begins and ends */
    bool right; /* its newest state is the one that it has alone after so many rounds */
    uint32_t losses_missing, losses_forged; /* validation losses, up to its newest round */
    uint32_t losses_stale; /* that stayed on record when their weights were replaced */
    bool overtook; /* an outer step has ended before the evaluation of the round before it */
    struct gm_hash hash;
    uint64_t trained_ms; /* when it reached its last round */
    uint64_t ms, events, spent_nano, given_nano, rewinds;
    uint64_t replica_flops;
    uint64_t stall_alarms;
    uint32_t owed_ppm;
    struct gm_estimate quote;      /* only of a wide job */
    uint64_t replayed, unreplayed; /* inner steps */
    uint64_t update_bytes, weights_bytes, up_bytes, down_bytes;
    double progress[2]; /* of the job and its neighbour, in operations */
    struct gm_rounds_pay {
        bool banned;
        uint64_t earned_flops; /* its pay: an operation costs a nano-credit */
        uint64_t honest_flops;
    } workers[GM_ROUNDS_WORKERS_MAX];
};

struct gm_rounds_end gm_rounds_story_run(const struct gm_rounds_story *story);
/* Asserts that the job is done with the right weights, that no honest key is banned, and that
   nobody has earned more than their honest work. */
void gm_rounds_expect_done(const struct gm_rounds_story *story, const struct gm_rounds_end *end);
/* Both. */
struct gm_rounds_end gm_rounds_run_to_done(const struct gm_rounds_story *story);

#endif
