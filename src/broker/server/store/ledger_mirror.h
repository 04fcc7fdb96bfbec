/* The ledger's mirror: a second store with all of the ledger's entries, and the transparency log
   beside it (tlog/writer.h). Nothing is signed there before it is in both. A broker that was
   restored from an older copy gets from there what it lacks, before it pays anybody. */
#ifndef GM_BROKER_SERVER_STORE_LEDGER_MIRROR_H
#define GM_BROKER_SERVER_STORE_LEDGER_MIRROR_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/log.h"
#include "broker/broker.h"
#include "broker/server/store/store.h"
#include "tlog/writer.h"

struct gm_broker_ledger_mirror {
    const char *folder; /* not owned */
    const struct gm_log *log;
    struct gm_store *store;
    struct gm_tlog_writer *writer; /* NULL: its files are to be opened anew */
    pthread_t thread;
    bool started;
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t filled;
    struct gm_buf entries; /* to be stored there, one after the other */
    bool stopped;
    uint64_t syncs_asked, syncs_done;
    atomic_bool behind; /* more waits than should */
};

/* Opens the folder, and brings the two places level: `store` is the broker's, which may be read
   anew when *restored is true. GM_UNTRUSTED: the folder holds another history. */
enum gm_status gm_broker_ledger_mirror_open(struct gm_broker_ledger_mirror *second,
                                            const char *folder, struct gm_store *store,
                                            const struct gm_log *log, bool *restored,
                                            struct gm_error *err) GM_MUST_USE;
/* What the broker's store has just taken. Any thread. */
void gm_broker_ledger_mirror_put(struct gm_broker_ledger_mirror *second,
                                 const struct gm_entry *entries, size_t count);
/* Waits until all that was put is written, or has failed to be, but for at most five seconds. */
void gm_broker_ledger_mirror_sync(struct gm_broker_ledger_mirror *second);
/* Writes what is left, and ends. Zeroed is allowed. */
void gm_broker_ledger_mirror_close(struct gm_broker_ledger_mirror *second);

/* Copies what `to` lacks of the ledger; *copied is false where it lacks nothing. `restores`: `to`
   is a broker's store, whose jobs are then older than its ledger. */
enum gm_status gm_broker_ledger_copy(struct gm_store *from, struct gm_store *to, bool restores,
                                     bool *copied, struct gm_error *err) GM_MUST_USE;
/* Adds to `out` what keeps every message to another partition deliverable when the ledger of `copy`
   replaces that of `store`. */
enum gm_status gm_broker_mail_merge(struct gm_store *copy, struct gm_store *store,
                                    struct gm_broker_out *out, struct gm_error *err) GM_MUST_USE;
/* Tells the store's broker that it comes from a backup, even if no posting was lost. */
enum gm_status gm_broker_restored_mark(struct gm_store *store, struct gm_error *err) GM_MUST_USE;
/* Either of two stores that may have diverged can come to replace the other. So each key that only
   one of them bans is noted in `store`, whose broker bans it in its first step; *noted is set then.
 */
enum gm_status gm_broker_bans_merge(struct gm_store *store, struct gm_store *copy,
                                    const struct gm_broker_config *rules, bool *noted,
                                    struct gm_error *err) GM_MUST_USE;
/* Gives both stores the newer version of each entry about members, whichever of them comes to
   replace the other. *changed: `store` has taken some. */
enum gm_status gm_broker_members_merge(struct gm_store *store, struct gm_store *copy, bool *changed,
                                       struct gm_error *err) GM_MUST_USE;
/* Finds the first entry of the log in which two stores differ. There is none if one of them is only
   an older copy of the other. */
#define GM_BROKER_NO_FORK UINT64_MAX
enum gm_status gm_broker_fork_find(struct gm_store *store, struct gm_store *copy, uint64_t *out,
                                   struct gm_error *err) GM_MUST_USE;
/* Returns GM_UNTRUSTED if there is such an entry, because a copy in either direction would mix two
   histories. `folder` holds the ledger.db that is open as `copy`. */
enum gm_status gm_broker_history_check(struct gm_store *store, struct gm_store *copy,
                                       const char *folder, struct gm_error *err) GM_MUST_USE;
/* Of a store: the next place in the log. */
enum gm_status gm_broker_ledger_next(struct gm_store *store, uint64_t *out,
                                     struct gm_error *err) GM_MUST_USE;
/* gm_broker_books.read of a struct gm_store. */
enum gm_status gm_broker_ledger_query(void *store, struct gm_bytes party, uint64_t first,
                                      struct gm_buf *out, uint64_t *next) GM_MUST_USE;
/* Whether the ledger is made of such entries. */
bool gm_broker_ledger_has(enum gm_entry_kind kind);
/* What the log has for an entry of it: the hash of a posting, all others as they are. */
enum gm_status gm_broker_log_leaf(struct gm_bytes entry, struct gm_buf *out) GM_MUST_USE;

#endif
