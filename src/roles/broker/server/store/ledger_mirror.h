/* A second copy of all ledger entries in ledger.db, with the transparency log beside it
   (tlog/writer.h). The log signs an entry only once both the broker's store and this mirror have
   it. A broker that was restored from an older backup recovers its missing entries from the mirror
   before it pays anybody. */
#ifndef GM_BROKER_SERVER_STORE_LEDGER_MIRROR_H
#define GM_BROKER_SERVER_STORE_LEDGER_MIRROR_H

#include <pthread.h>
#include <stdatomic.h>

#include "foundations/base/log.h"
#include "foundations/tlog/writer.h"
#include "roles/broker/broker.h"
#include "roles/broker/server/store/store.h"

struct gm_broker_ledger_mirror {
    const char *folder; /* not owned */
    const struct gm_log *log;
    struct gm_store *store;
    /* NULL while the transparency log's files have to be reopened. */
    struct gm_tlog_writer *writer;
    pthread_t thread;
    bool started;
    pthread_mutex_t lock; /* This lock guards the members below. */
    pthread_cond_t filled;
    struct gm_buf entries; /* Serialized entries that wait to be written to the mirror. */
    bool stopped;
    uint64_t syncs_asked, syncs_done;
    atomic_bool behind; /* The backlog of unwritten entries is over its limit. */
};

/* Opens the mirror in `folder`, and brings it and the broker's `store` up to date with each other.
   If *restored is set, `store` has changed and should be loaded again. Returns GM_UNTRUSTED if the
   folder holds a different history. */
enum gm_status gm_broker_ledger_mirror_open(struct gm_broker_ledger_mirror *second,
                                            const char *folder, struct gm_store *store,
                                            const struct gm_log *log, bool *restored,
                                            struct gm_error *err) GM_MUST_USE;
/* Queues for the mirror the entries that the broker's store has just committed. Any thread may call
   it. */
void gm_broker_ledger_mirror_put(struct gm_broker_ledger_mirror *second,
                                 const struct gm_entry *entries, size_t count);
/* Waits until all queued entries are written, or the write has failed, for at most five seconds. */
void gm_broker_ledger_mirror_sync(struct gm_broker_ledger_mirror *second);
/* Writes the queued entries and closes the mirror. The struct may be all zeros. */
void gm_broker_ledger_mirror_close(struct gm_broker_ledger_mirror *second);

/* Copies the ledger entries that `to` lacks, and sets *copied if there were any. `restores` says
   that `to` is a broker's own store, whose jobs are then older than its ledger. */
enum gm_status gm_broker_ledger_copy(struct gm_store *from, struct gm_store *to, bool restores,
                                     bool *copied, struct gm_error *err) GM_MUST_USE;
/* Adds to `out` the store changes that keep every message to another partition deliverable when the
   ledger of `copy` replaces that of `store`. */
enum gm_status gm_broker_mail_merge(struct gm_store *copy, struct gm_store *store,
                                    struct gm_broker_out *out, struct gm_error *err) GM_MUST_USE;
/* Marks the store as restored from a backup, so that its broker knows this even if no ledger entry
   was lost. */
enum gm_status gm_broker_restore_marker_write(struct gm_store *store,
                                              struct gm_error *err) GM_MUST_USE;
/* Merges the bans of two stores that may have diverged, since either may later replace the other.
   Each key that only one of them bans is recorded in `store`, whose broker bans it on its first
   event. *noted is set if there was such a key. */
enum gm_status gm_broker_bans_merge(struct gm_store *store, struct gm_store *copy,
                                    const struct gm_broker_config *rules, bool *noted,
                                    struct gm_error *err) GM_MUST_USE;
/* Gives both stores the newer version of each membership record, since either may later replace the
   other. *changed is set if `store` was updated. */
enum gm_status gm_broker_members_merge(struct gm_store *store, struct gm_store *copy, bool *changed,
                                       struct gm_error *err) GM_MUST_USE;
/* gm_broker_fork_find finds the first ledger entry in which two stores differ. It gives this value
   if one of them is only an older copy of the other. */
#define GM_BROKER_NO_FORK UINT64_MAX
enum gm_status gm_broker_fork_find(struct gm_store *store, struct gm_store *copy, uint64_t *out,
                                   struct gm_error *err) GM_MUST_USE;
/* Returns GM_UNTRUSTED if the two stores' ledgers have diverged, because a copy in either direction
   would mix two histories. `folder` holds the ledger.db that is open as `copy`. */
enum gm_status gm_broker_history_check(struct gm_store *store, struct gm_store *copy,
                                       const char *folder, struct gm_error *err) GM_MUST_USE;
/* Reads the number that the store's next ledger entry will get. */
enum gm_status gm_broker_ledger_next(struct gm_store *store, uint64_t *out,
                                     struct gm_error *err) GM_MUST_USE;
/* Tells a new broker in which format the store's entries are (broker/migrate.h). */
enum gm_status gm_broker_store_format_read(struct gm_store *store, struct gm_broker *broker,
                                           struct gm_error *err) GM_MUST_USE;
/* Loads a new broker from a store of any version, up to gm_broker_load_finish. */
enum gm_status gm_broker_store_load(struct gm_store *store, struct gm_broker *broker,
                                    struct gm_error *err) GM_MUST_USE;
/* Reads a page of an account holder's postings. It implements the callback gm_broker_books.read for
   a struct gm_store. */
enum gm_status gm_broker_ledger_query(void *store, struct gm_bytes party, uint64_t first,
                                      struct gm_buf *out, uint64_t *next) GM_MUST_USE;
/* Returns whether entries of this kind belong to the ledger, and so are mirrored. */
bool gm_broker_kind_is_ledger(enum gm_entry_kind kind);
/* Appends the transparency log's leaf for a ledger entry: the hash for a posting, and the entry
   itself for any other kind. */
enum gm_status gm_broker_log_leaf_encode(struct gm_bytes entry, struct gm_buf *out) GM_MUST_USE;

#endif
