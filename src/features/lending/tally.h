/* Counts the work and the pay of this machine alone, since the broker's ledger only has totals per
   key.

   The counts are a sum over the worker's receipts: a lease states the price, the attestation the
   operations, and the verdict whether they were accepted. The file "tally.json" in the worker's
   folder stores that sum, how far each file of receipts has been read, the leases that await their
   verdict, the energy used, and how the last day was spent. A thread writes it once a minute, so a
   worker that is killed loses a minute's record of energy and of returned leases, but none of its
   pay.

   The counts are for one key at one broker, and in that broker's currency. The file names both, and
   if either changes, the counts are rebuilt from the receipts of the new pair. */
#ifndef GM_LENDING_TALLY_H
#define GM_LENDING_TALLY_H

#include "features/lending/earnings_feed.h"
#include "features/lending/lending.h"

enum gm_tally_count {
    GM_TALLY_PAID,     /* leases that had a price, and were accepted */
    GM_TALLY_UNPAID,   /* leases that had no price, and were accepted */
    GM_TALLY_VOID,     /* leases that were computed, but not accepted */
    GM_TALLY_RETURNED, /* leases that the worker gave back */
    GM_TALLY_PAY,      /* the pay before the broker's fee, in nano-credits */
    GM_TALLY_REST,     /* the fraction of a nano-credit that gm_cost_nano carries over */
    GM_TALLY_METERED,  /* the part of the pay that is for work whose energy was counted */
    GM_TALLY_EXPIRED,  /* results that were forgotten after a month without a verdict */
    GM_TALLY_COUNTS,
};

/* Leases that the broker has accepted, with their operations and their device time. */
struct gm_tally_work {
    uint64_t accepted, operations, busy_ns;
};

/* Receives the totals of this run. It is called under the tally's lock, from any thread. */
typedef void gm_tally_watcher(void *ctx, const struct gm_tally_work *work);

struct gm_tally {
    struct gm_lending *lending; /* The first eight fields are borrowed pointers. */
    struct gm_earnings_feed *feed;
    const struct gm_log *log;
    const char *folder;
    const struct gm_key_public *key, *broker;
    /* This callback runs every second, without the lock, and names what the time is spent on. */
    const char *(*tick)(void *ctx);
    void *tick_ctx;
    uint64_t start_s; /* This process has counted since this Unix time. */
    pthread_t thread;
    bool started;
    pthread_mutex_t lock; /* This guards what follows. */
    pthread_cond_t wake;
    bool closing;
    bool foreign;   /* A newer release wrote tally.json, so the file is left alone. */
    bool caught_up; /* The receipts from all earlier runs of the worker have been read. */
    uint64_t counts[GM_TALLY_COUNTS];
    /* how many of the leases that this process gave back are already in `counts` */
    uint64_t returned_count;
    uint64_t pending_count; /* the number of results that await the broker's verdict */
    /* the number of results whose verdict the worker has stopped asking for */
    uint64_t dropped_count;
    struct gm_tally_work work; /* what was accepted during this run, which is not stored */
    gm_tally_watcher *watcher;
    void *watcher_ctx;
    json_t *state; /* the content of tally.json, or NULL after gm_tally_stop */
};

/* Starts counting. The caller sets the first eight fields, and zeroes the others. A failure is
   logged and does not stop the worker, whose pay does not depend on these counts. */
void gm_tally_start(struct gm_tally *tally);
/* Calls `watcher` for each lease that is accepted from now on, until gm_tally_stop has returned. */
void gm_tally_watch(struct gm_tally *tally, gm_tally_watcher *watcher, void *ctx);
/* Adds this run's "accepted" and "operations", "day", the object "machine" and, with --power-price,
   "energy" to the status that `gradmill top` shows. Any thread may call this, also after
   gm_tally_stop. */
void gm_tally_totals_json_add(struct gm_tally *tally, json_t *view);
/* Returns the list of gm_day_json. Any thread may call this. */
json_t *gm_tally_day_json(struct gm_tally *tally);
/* Updates and saves the counts one last time. It does nothing if the tally is not running.
   Afterwards `work` may be read without the lock. */
void gm_tally_stop(struct gm_tally *tally);

/* Returns the accepted work in all receipts of the worker's `folder`, for one key at one broker. */
struct gm_tally_work gm_tally_receipts_sum(const char *folder, const struct gm_key_public *key,
                                           const struct gm_key_public *broker);

/* Formats the objects "machine" and "energy" of `view` for people, and calls `row` with a short
   name and a text for each line. */
void gm_tally_table_rows_emit(const json_t *view,
                              void (*row)(void *ctx, const char *name, const char *text),
                              void *ctx);

#endif
