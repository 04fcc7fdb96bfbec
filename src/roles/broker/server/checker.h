/* Inside the runner: the threads that check answers. What they find comes back as a call. */
#ifndef GM_BROKER_SERVER_CHECKER_H
#define GM_BROKER_SERVER_CHECKER_H

#include <pthread.h>

#include "roles/broker/broker.h"
#include "training/data/blob/blob_store.h"

/* What became of a check; owned by whoever holds it. */
struct gm_broker_finding {
    struct gm_broker_checked checked; /* its views point into what follows */
    char text[GM_WIRE_TEXT_MAX];
    struct gm_buf proof;
};
void gm_broker_finding_free(struct gm_broker_finding *finding); /* NULL is allowed */

struct gm_broker_audit_job;

/* One thread of the pool, and what it used last. */
struct gm_broker_check_thread {
    struct gm_broker_checker *pool;
    pthread_t id;
    struct gm_hash program_root;
    struct gm_program *program;
    /* The same of segments: the job, if `programs.gradient` is set. */
    struct gm_hash recipe_root;
    struct gm_recipe recipe;
    struct gm_recipe_programs programs;
};

/* Checks begin in the order in which they came. The broker bounds how many there are (checks_max).
 */
struct gm_broker_checker {
    struct gm_blob_store *blobs; /* not owned */
    void *ctx;
    /* Takes the finding; from any of the threads. */
    void (*found)(void *ctx, struct gm_broker_finding *finding);
    struct gm_broker_check_thread *threads;
    size_t thread_count;
    pthread_mutex_t lock;
    pthread_cond_t filled;
    struct gm_broker_audit_job *first, **last;
    bool closed;
};

void gm_broker_checker_init(struct gm_broker_checker *checker);
/* As many threads as the machine has CPUs and memory for, and at most `threads_max`. */
enum gm_status gm_broker_checker_start(struct gm_broker_checker *checker, size_t threads_max,
                                       struct gm_error *err) GM_MUST_USE;
/* Copies the check. */
enum gm_status gm_broker_checker_put(struct gm_broker_checker *checker,
                                     const struct gm_broker_check *check) GM_MUST_USE;
/* Forgets what has not begun: who asked for it is gone. */
void gm_broker_checker_clear(struct gm_broker_checker *checker);
/* Ends the threads after the checks that run, and frees all. */
void gm_broker_checker_fini(struct gm_broker_checker *checker);

/* ---- inside the checker ---- */

/* Sets up `out`, which is to be freed after a failure too. */
enum gm_status gm_broker_checker_load(struct gm_blob_store *blobs, const struct gm_hash *root,
                                      uint64_t limit_bytes, struct gm_buf *out,
                                      struct gm_error *err) GM_MUST_USE;
enum gm_broker_outcome gm_broker_checker_outcome(enum gm_audit_outcome outcome);
/* A check that has sides. */
enum gm_status gm_broker_checker_segment(struct gm_broker_check_thread *thread,
                                         const struct gm_broker_check *check,
                                         struct gm_broker_finding *out,
                                         struct gm_error *err) GM_MUST_USE;
void gm_broker_checker_job_drop(struct gm_broker_check_thread *thread);

#endif
