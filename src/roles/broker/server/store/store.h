/* Where the broker's entries live. One contract, three stores: SQLite, PostgreSQL where another
   broker is to stand in for one that dies, and memory for tests and simulations. The conformance
   test runs over each.

   Threads: one caller at a time. */
#ifndef GM_BROKER_SERVER_STORE_STORE_H
#define GM_BROKER_SERVER_STORE_STORE_H

#include <stdatomic.h>

#include "roles/broker/state/records/entry.h"

struct gm_store;

/* Called once per entry, in the order of gm_entry_key_compare; the entry lives for the call. What
   it returns other than GM_OK ends the scan and is returned. */
typedef enum gm_status gm_store_visit(void *ctx, const struct gm_entry *entry,
                                      struct gm_error *err);

struct gm_store_ops {
    void (*close)(struct gm_store *store);
    /* From one key to before another. */
    enum gm_status (*scan)(struct gm_store *store, const struct gm_entry_key *from,
                           const struct gm_entry_key *to, gm_store_visit *visit, void *ctx,
                           struct gm_error *err);
    /* All of the entries or none, in their order; returns when they would survive a power cut.
       GM_NO_SPACE when the disk is full, GM_IO when it cannot be written: nothing has changed, and
       a later call may succeed. */
    enum gm_status (*apply)(struct gm_store *store, const struct gm_entry *entries, size_t count,
                            struct gm_error *err);
    /* Says that this broker lives, once a second. GM_STALE: another one has taken its place, and
       nothing can be read or written here any more. NULL: nobody can. */
    enum gm_status (*keep)(struct gm_store *store, struct gm_error *err);
};

/* A database also has a version of its own, by which a program that cannot read it refuses it. It
   is GM_STORE_VERSION from the transaction on that puts GM_ENTRY_VERSION, or the next number for a
   database that several brokers share. */
enum {
    GM_STORE_PARTITIONS_VERSION = GM_STORE_VERSION + 1,
    GM_STORE_PARTITIONS_OLDEST = 6, /* from here on the even versions are of such databases */
};

static inline bool gm_entry_raises_version(const struct gm_entry *entry)
{
    return entry->key.kind == GM_ENTRY_VERSION && !entry->drop;
}

/* Instances begin with this. */
struct gm_store {
    const struct gm_store_ops *ops;
    /* It no longer holds what was written to it, as after a failover of the database, and takes no
       entries until its user clears this and reads it anew. */
    bool diverged;
    char warning[GM_ERROR_TEXT_SIZE]; /* for the operator, until its user empties it */
};

/* GM_UNSUPPORTED for a file of a newer gradmill, GM_INVALID for one that is something else, GM_BUSY
   when another broker has it open. The file is made when there is none. */
enum gm_status gm_store_sqlite_open(const char *path, struct gm_store **out,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_store_mem_open(struct gm_store **out) GM_MUST_USE;

/* "postgres://..." or "postgresql://...", as libpq has it. */
bool gm_store_is_url(const char *text);
/* The tables are made when there are none. GM_BUSY: another broker is at work on it. One that died
   is followed at once; `standby`: only after it had time to connect again, and then so is one that
   is silent. GM_UNAVAILABLE: no server that takes writes, or no libpq. GM_IO: the connection
   failed meanwhile. `partition` is that of one of several brokers, each with tables of its own, or
   0. */
enum gm_status gm_store_postgres_open(const char *url, uint32_t partition, bool standby,
                                      struct gm_store **out, struct gm_error *err) GM_MUST_USE;
/* All entries stay under another name, and the next one to open it finds none. */
enum gm_status gm_store_postgres_leave(struct gm_store *store, struct gm_error *err) GM_MUST_USE;

/* One state of a file that a broker may have open, whatever it writes meanwhile: it can be read and
   copied, and takes no entries. An older version stays what it is. GM_NOT_FOUND: there is no file.
 */
enum gm_status gm_store_sqlite_look(const char *path, struct gm_store **out,
                                    struct gm_error *err) GM_MUST_USE;
/* Until it is closed nobody writes: a broker waits. Nothing else can be done with it. */
enum gm_status gm_store_sqlite_pause(const char *path, struct gm_store **out,
                                     struct gm_error *err) GM_MUST_USE;
/* That state as a file of its own, which takes the place of what is at `path` once it is whole.
   GM_CANCELLED: `stop`, which may be NULL, was set. */
enum gm_status gm_store_sqlite_copy(struct gm_store *look, const char *path,
                                    const atomic_bool *stop, struct gm_error *err) GM_MUST_USE;
/* Whether SQLite finds the file whole; `found` hears what is not, a line each. */
enum gm_status gm_store_sqlite_test(struct gm_store *look, void (*found)(void *ctx, const char *),
                                    void *ctx, struct gm_error *err) GM_MUST_USE;

static inline void gm_store_close(struct gm_store *store)
{
    if (store != NULL)
        store->ops->close(store);
}

static inline enum gm_status GM_MUST_USE gm_store_keep(struct gm_store *store, struct gm_error *err)
{
    return store->ops->keep == NULL ? GM_OK : store->ops->keep(store, err);
}

static inline enum gm_status GM_MUST_USE gm_store_range(struct gm_store *store,
                                                        const struct gm_entry_key *from,
                                                        const struct gm_entry_key *to,
                                                        gm_store_visit *visit, void *ctx,
                                                        struct gm_error *err)
{
    return store->ops->scan(store, from, to, visit, ctx, err);
}

/* Visits the entry with this key, if there is one. */
static inline enum gm_status GM_MUST_USE gm_store_get(struct gm_store *store,
                                                      struct gm_entry_key key,
                                                      gm_store_visit *visit, void *ctx,
                                                      struct gm_error *err)
{
    struct gm_entry_key after = key;
    after.bytes[after.size_bytes++] = 0;
    return gm_store_range(store, &key, &after, visit, ctx, err);
}

/* Everything that a broker is loaded from. */
static inline enum gm_status GM_MUST_USE gm_store_scan(struct gm_store *store,
                                                       gm_store_visit *visit, void *ctx,
                                                       struct gm_error *err)
{
    const struct gm_entry_key from = {.size_bytes = 0};
    const struct gm_entry_key to = {.kind = GM_ENTRY_LOADED};
    return gm_store_range(store, &from, &to, visit, ctx, err);
}

static inline enum gm_status GM_MUST_USE gm_store_apply(struct gm_store *store,
                                                        const struct gm_entry *entries,
                                                        size_t count, struct gm_error *err)
{
    return store->ops->apply(store, entries, count, err);
}

#endif
