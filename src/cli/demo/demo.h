/* The demonstration's stage: a folder with keys, a job, processes. demo.c tells the story. */
#ifndef GM_CLI_DEMO_DEMO_H
#define GM_CLI_DEMO_DEMO_H

#include <pthread.h>

#include "cli/buyer/watch.h"
#include "features/pool/executable.h"

enum { GM_DEMO_WORKERS_MAX = 32, GM_DEMO_PATH_MAX = 1024 };

/* A worker of the demonstration. */
struct gm_demo_worker {
    char name[32]; /* "worker-1", "house", "liar" */
    struct gm_child child;
    struct gm_key_public key;
    uint64_t earned_nano; /* at the end */
};

struct gm_demo {
    char folder[GM_DEMO_PATH_MAX];
    uint64_t worker_count;
    uint64_t steps;
    uint64_t seed;
    const char *device; /* The workers and the liar share this device. */
    bool json;
    atomic_bool *stop; /* the user has asked for it, or the broker has died */
    char address[64];
    char page[128]; /* where the broker shows what it does; empty: nothing here can */
    struct gm_key_public broker_key;
    struct gm_child broker;
    /* A request waits long for a broker that is only stopped, so a thread watches for its end. */
    pthread_t watcher;
    int64_t watched; /* 0: there is no such thread */
    atomic_bool ending, broker_died;
    struct gm_demo_worker house;
    struct gm_demo_worker liar;
    struct gm_demo_worker workers[GM_DEMO_WORKERS_MAX];
    struct gm_market market;   /* as the requester */
    struct gm_market operator; /* as the broker's owner */
    bool market_open, operator_open;
};

/* Credits that mean nothing: so many are the buyer's, and one TFLOPS-hour costs so many. */
#define GM_DEMO_BUDGET_NANO (10000 * GM_CREDIT_NANO)
#define GM_DEMO_PRICE       "10000"

/* "folder/name", or "folder/name/more" when `more` is not NULL. */
enum gm_status gm_demo_path(const struct gm_demo *demo, const char *name, const char *more,
                            char out[static GM_DEMO_PATH_MAX], struct gm_error *err) GM_MUST_USE;

/* Makes a new folder (`wanted`, or with -2, -3... when it is taken), keys, and the job's files. */
enum gm_status gm_demo_stage(struct gm_demo *demo, const char *wanted,
                             struct gm_error *err) GM_MUST_USE;
/* Starts broker, house worker and workers, and connects as the requester. */
enum gm_status gm_demo_start(struct gm_demo *demo, struct gm_error *err) GM_MUST_USE;
/* One worker more; `drill` is NULL for an honest one. */
enum gm_status gm_demo_worker_start(struct gm_demo *demo, struct gm_demo_worker *worker,
                                    const char *drill, struct gm_error *err) GM_MUST_USE;
/* The trusted worker, and the others from number `first` on. */
enum gm_status gm_demo_workers_start(struct gm_demo *demo, uint64_t first,
                                     struct gm_error *err) GM_MUST_USE;
/* Ends all workers, which finish or give back what they hold. */
void gm_demo_workers_stop(struct gm_demo *demo);
enum gm_status gm_demo_budget_add(struct gm_demo *demo, const uint8_t job[static GM_ID_BYTES],
                                  uint64_t nano, struct gm_error *err) GM_MUST_USE;
/* The broker's proof of a lie, as a short pattern, "folder/broker/fraud/4f1c*"; false: it has none.
 */
bool gm_demo_proof(const struct gm_demo *demo, char out[static GM_DEMO_PATH_MAX]);
/* Whether the worker has ended by its own crash, and not by somebody's signal. */
bool gm_demo_crashed(const struct gm_demo *demo, const struct gm_demo_worker *worker);
/* What the worker has earned; 0 if nobody answers. */
uint64_t gm_demo_earned_nano(struct gm_demo *demo, const struct gm_demo_worker *worker);
/* Ends all processes. */
void gm_demo_stop(struct gm_demo *demo);

#endif
