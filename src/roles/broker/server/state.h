/* Inside the runner: queues, the set of held blobs, blobs that are arriving.

   Locks, in the order in which they are taken: `core` guards the broker and the held set;
   `arriving` guards uploads; the queues have their own and are taken last. Nobody who has one waits
   for the disk or hashes a blob. Only a step that takes up a new job reads what it consists of. */
#ifndef GM_BROKER_SERVER_STATE_H
#define GM_BROKER_SERVER_STATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "networking/wire/server.h"
#include "roles/broker/server/blobs/base_thread.h"
#include "roles/broker/server/blobs/s3_mirror.h"
#include "roles/broker/server/blobs/uploaders.h"
#include "roles/broker/server/checker.h"
#include "roles/broker/server/runner.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/server/store/partition_mail.h"
#include "roles/broker/server/store/store.h"
#include "training/data/blob/blob_store.h"

enum {
    GM_BROKER_BLOB_THREADS = 4,
    GM_BROKER_THREADS =
        GM_BROKER_BLOB_THREADS + 5, /* for syncing, status reads, rescans, bases and the clock */
    GM_BROKER_OPEN_BYTES_MAX = 256 << 20,
    GM_BROKER_FULL_RETRY_MS = 5000,
    GM_BROKER_IDLE_MS = 60000, /* a thread without work looks around so often */
};

#define GM_BROKER_FRAUD_FOLDER "fraud"

/* A blob thread's wait for a decision about a submission's blob. */
struct gm_broker_wait {
    pthread_mutex_t lock;
    pthread_cond_t done;
    size_t open; /* answers that are still to come */
    enum gm_status status;
    uint64_t retry_ms;
    char text[GM_WIRE_TEXT_MAX];
    enum gm_reason reason;
};

/* A request on its way through the core; its address is the handle. */
struct gm_broker_call {
    struct gm_broker_call *next;                   /* in the queue */
    struct gm_broker_call *open_next, *open_prior; /* among those without an answer */
    struct gm_request *request;                    /* NULL: a STAGE, answered to `wait` */
    struct gm_broker_wait *wait;
    struct gm_broker_finding *finding; /* owned; what a check found: nobody waits for an answer */
    struct gm_key_public peer;
    struct gm_hash root;
    uint64_t size_bytes;
    bool held; /* STAGE: all of it was brought */
};

struct gm_broker_queue {
    pthread_mutex_t lock;
    pthread_cond_t filled;
    struct gm_broker_call *first, **last;
    bool closed;
};

void gm_broker_queue_init(struct gm_broker_queue *queue);
void gm_broker_queue_fini(struct gm_broker_queue *queue);
/* False when the queue is closed. */
bool gm_broker_queue_put(struct gm_broker_queue *queue, struct gm_broker_call *call);
/* The same of a request that came; when it is closed, who asked is told to come back. */
void gm_broker_call_put(struct gm_broker_queue *queue, struct gm_broker_call *call);
/* Up to `max` calls as a list; waits until there is one, wait_ms have passed, or it is closed. */
struct gm_broker_call *gm_broker_queue_take(struct gm_broker_queue *queue, size_t max,
                                            uint64_t wait_ms);
void gm_broker_queue_close(struct gm_broker_queue *queue);

/* The blobs that this process holds in the store, each once; sorted. */
struct gm_broker_holds {
    struct gm_hash *roots;
    size_t count, capacity;
};
/* The blobs of jobs. Each job has holds of its own, so that a sweep can pass it by. */
struct gm_broker_archive {
    struct gm_broker_job_holds *running;
    size_t running_count, running_capacity;
    uint64_t sweep_count;
    struct gm_broker_job_holds *jobs; /* the finished ones, by number */
    size_t count, incomplete_count;
    uint64_t serial; /* the broker's, when they were listed */
    bool current;    /* false: they were listed for another broker, or not at all */
};
void gm_broker_archive_fini(struct gm_broker_archive *archive);
/* The store's hold of the caller becomes the set's, or is given back when the set has one. */
enum gm_status gm_broker_holds_take(struct gm_broker_holds *holds, struct gm_blob_store *store,
                                    const struct gm_hash *root) GM_MUST_USE;
/* Holds exactly what the broker refers to, as far as it is there. Holds of others go to `gone`, to
   be released: with the last one goes a file. */
enum gm_status gm_broker_holds_update(struct gm_broker_holds *holds,
                                      struct gm_broker_archive *archive,
                                      struct gm_blob_store *store, const struct gm_broker *broker,
                                      struct gm_broker_holds *gone) GM_MUST_USE;

/* An upload in pieces, of which several may come at once. */
struct gm_broker_arrival {
    struct gm_hash root;
    uint64_t size_bytes;
    struct gm_blob_partial *partial; /* NULL: what is there of it is being checked */
    unsigned users;                  /* threads that are at work on it */
    bool closing;
    bool anonymous; /* such a key has opened it */
    uint64_t used_ms;
};

/* The chaining values of a blob's pieces, kept: computing them reads all of it. */
struct gm_broker_tree {
    struct gm_hash root;
    struct gm_hash *values;
    uint64_t count;
};

enum { GM_BROKER_ARRIVALS_MAX = 256, GM_BROKER_TREES_MAX = 1024 };

/* The status page, and what is made once for all who look at it. */
struct gm_broker_pages {
    struct gm_http *http;
    bool ready;
    pthread_mutex_t lock; /* guards what follows; taken before `core` */
    struct gm_broker_cached_json {
        struct gm_buf text;
        uint64_t made_ms;
    } overview, public_page;
};

struct gm_broker_runner {
    struct gm_broker_runner_config config;
    struct gm_blob_store *blobs;
    struct gm_s3_mirror *mirror; /* NULL: there is none */
    struct gm_store *store;
    struct gm_partition_mail *mailbox;    /* NULL: there is no other broker */
    char *folder, *blobs_url, *given_log; /* of the partition; NULL: as they were given */
    _Atomic uint64_t kept_ms;             /* when the store was known to be ours last */
    struct gm_server *server;
    struct gm_broker_queue control; /* to be decided */
    struct gm_broker_queue
        vouched;                  /* the same, once the blobs that they count on are on the disk */
    struct gm_broker_queue looks; /* to be answered beside it */
    struct gm_broker_queue blob_queue;
    struct gm_broker_queue rescans; /* stays empty: closing it wakes the threads that rest */
    pthread_t threads[GM_BROKER_THREADS];
    size_t thread_count;
    struct gm_broker_checker checker;
    struct gm_broker_bases bases;
    struct gm_broker_ledger_mirror second;
    struct gm_broker_pages pages;
    _Atomic uint64_t alive_ms;                      /* when it decided last */
    _Atomic uint64_t blob_in_bytes, blob_out_bytes; /* that came and went since the start */
    char *log_folder;
    atomic_bool stopped;
    atomic_bool cut_off;            /* for the next tick */
    uint64_t database_until_ms;     /* a write to PostgreSQL failed: no leases before */
    _Atomic uint64_t full_until_ms; /* something did not fit the disk: no leases before */

    pthread_mutex_t core;
    struct gm_broker *broker;
    bool ahead; /* it holds decisions that are not stored yet, or is half-changed */
    struct gm_broker_holds holds, gone;
    struct gm_broker_archive archive;
    char trouble[GM_ERROR_TEXT_SIZE]; /* that was told last... */
    uint64_t trouble_ms;              /* ...and heard of last then */
    struct gm_buf looked_up;          /* of the broker's lookup */

    pthread_mutex_t arriving;
    pthread_cond_t arrived; /* an upload has closed */
    struct gm_broker_arrival *arrivals[GM_BROKER_ARRIVALS_MAX];
    size_t arrival_count, arrivals_max;
    size_t large_count; /* large ones that open */
    struct gm_broker_tree trees[GM_BROKER_TREES_MAX];
    size_t tree_count, tree_next;
    struct gm_uploaders bearers;
    uint64_t echo_bytes, echo_start_ms; /* answered in the minute that began then */

    /* Of the thread that runs the core. */
    struct gm_broker_out out;
    struct gm_broker_call *open; /* all calls without an answer */
    uint64_t tick_ms;
    uint64_t losses; /* connections that had ended when it was last looked who waits in vain */
    bool paused;
};

/* Reads of the blob store for the broker's decisions. */
void gm_broker_runner_blobs(struct gm_broker_runner *runner, struct gm_broker_blobs *out);
/* A broker from what is stored takes the place of the one that is there; a store that has diverged
   is first brought level with ledger.db. Waits for what passes; GM_CANCELLED: it was stopped
   meanwhile. */
enum gm_status gm_broker_runner_load(struct gm_broker_runner *runner,
                                     struct gm_error *err) GM_MUST_USE;
/* Opens ledger.db, or does so again, and brings it and the store level. The broker is loaded;
 *changed: it has to be again. */
enum gm_status gm_broker_ledger_open(struct gm_broker_runner *runner, bool *changed,
                                     struct gm_error *err) GM_MUST_USE;
/* Where ledger.db and the database have different histories, posts the operator's credits of the
   former again and moves it aside; the bans of both are kept. The broker is loaded, and has to be
   again if *changed; ledger.db is closed. GM_UNTRUSTED: they have nothing in common. */
enum gm_status gm_broker_fork_resolve(struct gm_broker_runner *runner, bool *changed,
                                      struct gm_error *err) GM_MUST_USE;
/* Writes the step's fraud proofs, each whole or not at all: FOLDER/fraud/<lease>.fraud. */
enum gm_status gm_broker_proofs_write(const struct gm_broker_runner *runner,
                                      struct gm_error *err) GM_MUST_USE;
/* Pages are served until they are closed, which comes before all that they show. */
enum gm_status gm_broker_pages_open(struct gm_broker_runner *runner,
                                    struct gm_error *err) GM_MUST_USE;
void gm_broker_pages_close(struct gm_broker_runner *runner);
/* The server's handler. */
void gm_broker_runner_receive(void *runner, struct gm_request *request);

/* What passes (gm_broker_passes) is logged once, however often it is met. `what` goes before it. */
void gm_broker_outage_tell(struct gm_broker_runner *runner, const char *what,
                           const struct gm_error *err);
/* Logs the store's warning, if it has one. */
void gm_broker_store_tell(struct gm_broker_runner *runner);
/* What did not fit the disk pauses leasing: work that cannot be stored would be for nothing. */
void gm_broker_full_note(struct gm_broker_runner *runner);
/* Refuses with the status and text; of what passes, whoever asked is told to come back. */
void gm_broker_turn_away(struct gm_broker_runner *runner, struct gm_request *request,
                         enum gm_status status, const struct gm_error *err);

/* Threads' bodies, until their queues are closed: for the blob port, for syncing blobs
   (blobs/sync_thread.c), for status reads (status_reads.c), for missing blobs and for the clock. */
void *gm_broker_blob_thread(void *runner);
void *gm_broker_sync_thread(void *runner);
void *gm_broker_status_thread(void *runner);
void *gm_broker_rescan_thread(void *runner);
void *gm_broker_clock_thread(void *runner);
/* Closes uploads that nobody went on with. Their pieces stay. */
void gm_broker_arrivals_close(struct gm_broker_runner *runner, uint64_t unused_since_ms);
/* The first counts suspensions too, so the functions of broker.h must get the second. */
uint64_t gm_broker_now_ms(void);
struct gm_broker_time gm_broker_time_now(void);

/* Tells the wire what the sender's key is worth. The lock `core` is held. */
void gm_broker_request_rank(const struct gm_broker_runner *runner, struct gm_request *request);

#endif
