/* Markets of the simulator (simulate/state.h) for stories, all drawn from one seed. Messages are
   lost, doubled, late and out of order; processes die at any moment and come back from what was
   stored. After every step of a broker, what must always hold is asserted (check.c). */
#ifndef GM_MARKET_SIM_H
#define GM_MARKET_SIM_H

#include "lab.h"
#include "roles/simulate/state.h"

enum { GM_SIM_MACHINES_MAX = 48, GM_SIM_LABS_MAX = 4, GM_SIM_PARTITIONS_MAX = 3 };

/* How the liars lie, and what they say when they are challenged. */
enum gm_sim_lie {
    GM_SIM_LIE_ALTERED,  /* one altered element: audits pass it */
    GM_SIM_LIE_WIDE,     /* a lie that an audit finds in options.catch_ppm; the answer opens it */
    GM_SIM_LIE_MUTE,     /* the same, and no answer where it would be found */
    GM_SIM_LIE_GARBAGE,  /* the same, and bytes that mean nothing where it would be found */
    GM_SIM_LIE_LATE,     /* the same, and an answer long after its time */
    GM_SIM_LIE_FAULT,    /* the same, and "my device was wrong" where it would be found */
    GM_SIM_LIE_SUSPEND,  /* the same, and "the machine is needed" where it would be found */
    GM_SIM_LIE_DIVERGED, /* a right task is said to diverge */
    GM_SIM_LIE_LARGE,    /* altered elements, in the largest job's tasks only */
};

/* What happens to a worker just when it is challenged. */
enum gm_sim_lid {
    GM_SIM_LID_KILLS,
    GM_SIM_LID_SLEEPS, /* for half a minute, then it goes on where it was */
    GM_SIM_LID_RESTS,  /* its owner wants the machine for a moment */
};

struct gm_sim;

/* For a test that brings its own store and its own buyers (faults.h). The first two are
   about the broker `sim->at`. */
struct gm_story_hooks {
    void (*start)(struct gm_sim *sim); /* sets store and broker, at first and after each crash */
    /* The event's decisions are stored; its replies are in `decided`, and may never be sent. */
    void (*stored)(struct gm_sim *sim, const struct gm_broker_event *event);
    void (*second)(struct gm_sim *sim);
    void *ctx;
};

struct gm_sim_options {
    uint64_t seed;
    size_t house_count, worker_count; /* keys */
    uint32_t slot_count;              /* devices of each; 0: 1 */
    bool groups;                      /* those share segments */
    /* Not every slot offers everything: of each key's slots the first is exact only, the second
       fast only, but for house workers, the third both, and so on. */
    bool mixed;
    uint32_t partition_count; /* 0: one broker, alone */
    bool segments;            /* the workers take them, and the broker gives them where it can */
    bool pool;                /* gm_sim_pool_choose */
    uint32_t pause_ppm;       /* chance per second that a card of a pool pauses, for minutes */
    size_t hopper_count;      /* The first of the workers have the cores of tensor25. */
    size_t liar_count;        /* the last of the workers */
    enum gm_sim_lie lie;
    enum gm_misconduct misconduct; /* in segments... */
    uint32_t forged_ppm;           /* ...in this share of the steps */
    bool colludes, shuns_disputes; /* as in struct gm_machine */
    bool wary;                     /* liars do well what is replayed before it counts... */
    uint32_t lie_times;   /* ...and are so many times as fast when they lie; 0: no faster */
    bool alone;           /* nobody is asked for replicas: audits find liars, or nothing does */
    uint32_t catch_ppm;   /* chance that a challenge asks for what is wrong */
    uint32_t lie_after;   /* tasks that a liar does well first */
    uint32_t loss_ppm;    /* messages that do not arrive, per direction */
    uint32_t twice_ppm;   /* requests that arrive twice */
    uint32_t yield_ppm;   /* chance per second that a game takes a provider's device for a while */
    uint32_t kill_ppm;    /* chance per second of a worker to be killed, and started again */
    uint32_t lid_ppm;     /* the same of one that owes an answer and is no liar... */
    enum gm_sim_lid lid;  /* ...and what becomes of it */
    uint32_t gone_ppm;    /* chance per task that the device is lost under it, for a while */
    uint32_t crash_ppm;   /* chance per event of the broker to die, before or after it is stored */
    uint32_t fail_ppm;    /* chance per check that the broker cannot make it */
    uint32_t clock_ppm;   /* chance per second that the broker's calendar jumps by hours */
    uint64_t work_ms;     /* about what a task takes */
    uint64_t flops_per_s; /* of chains of products, and claimed; 0: nothing is */
    uint32_t boast;       /* times as much is claimed by the liars; 0: as much */
    uint64_t prove_every_ms; /* devices are challenged anew; 0: never */
    /* As the broker's; from GM_COST_UNIT on every operation is worth a nano-credit. 0: nothing is
       paid. Jobs begin without a budget, and get some whenever they wait for it. */
    uint64_t price;
    /* With a price: the fee is shared, days pass now and then, keys put up bonds and take them
       back, name addresses on chains, and the operator settles. */
    bool economy;
    uint64_t slow_from_ms;  /* workers take 8 times as long from then on; 0: never */
    uint64_t loss_from_ms;  /* no message is lost before */
    uint64_t busy_ms;       /* so long the workers' machines have other things to do besides */
    uint32_t house_slow;    /* times as long for a house worker */
    uint32_t sick_ppm;      /* chance that the first house worker's device gets a replay wrong,
                               always in the same way */
    uint32_t rebuild_every; /* events between comparisons with a broker made of what is stored */
    uint32_t check_every;   /* events between two runs of gm_sim_check; 0: 1 */
    bool unsubmitted;       /* the story submits the jobs itself */
    bool stored_terms;      /* Twins are only in the recipe, so a job starts on a lone key. */
    bool unfed;             /* it feeds them itself */
    size_t lab_count;
    struct gm_lab *labs; /* jobs; without hooks each is submitted once at the start */
    const struct gm_story_hooks *hooks; /* NULL: the store is in memory */
};

/* ---- stories: what most of them begin with ---- */
/* A calm market of one house and three workers, and a stormy one. */
struct gm_sim_options gm_sim_calm(struct gm_lab *labs, size_t count, uint64_t seed);
struct gm_sim_options gm_sim_stormy(struct gm_lab *labs, size_t count, uint64_t seed);
/* Makes it the pool of `gradmill up`: closed, free, with even draws and a trusted CPU that takes no
   segments. The cards are 100 times as fast, come late, and pause. */
void gm_sim_pool_choose(struct gm_sim_options *options);
/* The value of an environment variable. */
uint64_t gm_sim_number(const char *variable, uint64_t otherwise);
/* Until its jobs have ended, and the house has compared all that it had to; asserts that they do.
 */
struct gm_sim *gm_sim_run_to_end(const struct gm_sim_options *options);
/* The job ended with the weights that it has alone. */
void gm_sim_expect_alone(const struct gm_sim *sim, size_t index, const struct gm_lab *lab,
                         enum gm_job_state state, uint32_t step, uint64_t seed);

/* A story that is told over `count` seeds, from 1 on, tries so many of them. What it counts on the
   way must then be more than `bound` for all `count`, or that part of it for fewer seeds. */
uint64_t gm_sim_seeds(uint64_t count);
/* The same for a story with a rare event, of which it has `counted` so many: a run of few trials
   goes on until that count is above its share of `bound`, or all seeds are tried. */
bool gm_sim_seed_due(uint64_t seed, uint64_t count, uint64_t counted, uint64_t bound);
void gm_sim_expect_more(uint64_t counted, uint64_t bound, const char *what);

struct gm_sim *gm_sim_new(const struct gm_sim_options *options);
void gm_sim_free(struct gm_sim *sim);
/* Until all jobs have ended; false when that took longer than the simulated time given. */
bool gm_sim_run(struct gm_sim *sim, uint64_t limit_ms);
/* The same, until nobody owes an answer. */
bool gm_sim_settle(struct gm_sim *sim, uint64_t limit_ms);
/* The job as the broker has it now. */
const struct gm_broker_job *gm_sim_job(const struct gm_sim *sim, size_t lab);
const struct gm_broker *gm_sim_broker(const struct gm_sim *sim);
/* In the broker's last decision. */
bool gm_sim_log_says(const struct gm_sim *sim, const char *words);
/* By number of the key, house workers first. */
bool gm_sim_banned(const struct gm_sim *sim, size_t worker);
/* What its results have earned, held back or not, in operations. */
uint64_t gm_sim_earned(const struct gm_sim *sim, size_t worker);
uint64_t gm_sim_now_ms(const struct gm_sim *sim);
/* Events that the broker took; crashes of the broker; workers killed; those that owed an answer. */
uint64_t gm_sim_events(const struct gm_sim *sim);
uint64_t gm_sim_crashes(const struct gm_sim *sim);
uint64_t gm_sim_kills(const struct gm_sim *sim);
uint64_t gm_sim_lids(const struct gm_sim *sim);
/* Devices that were lost; tasks that other slots did than the first of their key. */
uint64_t gm_sim_losses(const struct gm_sim *sim);
uint64_t gm_sim_tasks_beside(const struct gm_sim *sim);
/* The most that a device of this key has proven, in operations a second; chains computed by all. */
uint64_t gm_sim_proven(const struct gm_sim *sim, size_t worker);
uint64_t gm_sim_chains(const struct gm_sim *sim);
/* Checks that were made; those that found a lie; the proofs that were kept of it; challenges that
   liars evaded. */
uint64_t gm_sim_checks(const struct gm_sim *sim);
uint64_t gm_sim_caught(const struct gm_sim *sim);
uint64_t gm_sim_proofs(const struct gm_sim *sim);
uint64_t gm_sim_evaded(const struct gm_sim *sim);
/* Steps that began with the weights alone, before the optimizer's tensors had come; those whose
   update was computed again as they never came. */
uint64_t gm_sim_early(const struct gm_sim *sim);
uint64_t gm_sim_back(const struct gm_sim *sim);
/* Blobs that are stored and that something refers to. */
size_t gm_sim_blob_count(const struct gm_sim *sim);

#endif
