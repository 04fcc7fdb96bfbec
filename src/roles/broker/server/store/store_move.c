/* Moves a broker's state to another store. The history, which grows without bound, is copied first,
   in batches. The entries that a broker loads at its start follow in one transaction, so the new
   store has either no state or a complete one. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "roles/broker/server/backup/backup.h"
#include "roles/broker/server/store/store.h"
#include "roles/broker/state/decisions.h"

enum { PART_ENTRIES = 512, KINDS_END = 1 << 16 };

struct place {
    const char *name;
    char *path; /* The path of the SQLite file, or NULL if `name` is a PostgreSQL URL. */
    struct gm_store *store;
};

static void store_location_close(struct place *place)
{
    gm_store_close(place->store);
    gm_mem_free(place->path);
}

/* Opens the store in a folder or at a URL. With `old`, a folder must already have a state.db. */
static enum gm_status store_location_open(const char *name, bool old, struct place *out,
                                          struct gm_error *err)
{
    *out = (struct place){.name = name};
    if (gm_store_is_url(name))
        return gm_store_postgres_open(name, 0, false, &out->store, err);
    out->path = gm_path_join(name, "state.db");
    if (out->path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (old && !gm_path_exists(out->path))
        return gm_error_set(err, GM_NOT_FOUND, "%s: not a broker's folder: it has no state.db",
                            name);
    GM_TRY(gm_dir_make(name, 0700, err));
    return gm_store_sqlite_open(out->path, &out->store, err);
}

static enum gm_status any_entry_reject(void *ctx, const struct gm_entry *entry,
                                       struct gm_error *err)
{
    (void)ctx;
    (void)entry;
    return gm_error_set(err, GM_EXISTS, "there is a state already");
}

/* ---- copying entries in batches ---- */

struct batch {
    struct gm_store *to;
    struct gm_broker_out out; /* The queued entries, with their own copies of the bytes. */
    struct gm_entry_key last;
    const atomic_bool *stop;
    uint64_t count;
    bool drops; /* Visited entries are queued for deletion instead of being copied. */
};

static enum gm_status batch_entry_add(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct batch *batch = ctx;
    const enum gm_status status = batch->drops
                                      ? gm_broker_out_drop(&batch->out, entry->key)
                                      : gm_broker_out_put(&batch->out, entry->key, entry->value);
    batch->last = entry->key;
    batch->count += !batch->drops;
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "no memory for the state");
}

/* Queues an entry, or returns GM_BUSY if the batch is full. A scan resumes at the previous batch's
   last entry, which is skipped. */
static enum gm_status batch_entry_queue(void *ctx, const struct gm_entry *entry,
                                        struct gm_error *err)
{
    struct batch *batch = ctx;
    if (batch->out.entry_count == PART_ENTRIES)
        return GM_BUSY;
    if (gm_entry_key_compare(&entry->key, &batch->last) == 0)
        return GM_OK;
    return batch_entry_add(ctx, entry, err);
}

static enum gm_status batch_commit(struct batch *batch, struct gm_error *err)
{
    GM_TRY(gm_store_apply(batch->to, batch->out.entries, batch->out.entry_count, err));
    gm_broker_out_reset(&batch->out);
    return batch->stop != NULL && atomic_load(batch->stop)
               ? gm_error_set(err, GM_CANCELLED, "stopped")
               : GM_OK;
}

/* Copies or deletes, in batches, the entries of `from` that a broker does not load at its start. */
static enum gm_status history_move(struct gm_store *from, struct batch *batch, struct gm_error *err)
{
    const struct gm_entry_key end = {.kind = (enum gm_entry_kind)KINDS_END};
    enum gm_status status = GM_BUSY;
    batch->last = (struct gm_entry_key){.kind = GM_ENTRY_LOADED};
    while (status == GM_BUSY) {
        const struct gm_entry_key begin = batch->last;
        status = gm_store_range(from, &begin, &end, batch_entry_queue, batch, err);
        if (status == GM_OK || status == GM_BUSY)
            GM_TRY(batch_commit(batch, err));
    }
    return status;
}

static enum gm_status entries_move(struct gm_store *from, struct batch *batch, struct gm_error *err)
{
    GM_TRY(gm_store_scan(batch->to, any_entry_reject, NULL, err));
    batch->drops = true; /* First delete what an interrupted move has left in the destination. */
    GM_TRY(history_move(batch->to, batch, err));
    batch->drops = false;
    GM_TRY(history_move(from, batch, err));
    GM_TRY(gm_store_scan(from, batch_entry_add, batch, err));
    return gm_store_apply(batch->to, batch->out.entries, batch->out.entry_count, err);
}

/* Renames the old database's file or table, so that no broker resumes from it. */
static enum gm_status old_store_retire(struct place *place, struct gm_error *err)
{
    if (place->path == NULL)
        return gm_store_postgres_leave(place->store, err);
    const size_t size = strlen(place->path) + sizeof ".moved";
    char *moved = gm_mem_new(size, 1);
    if (moved == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    (void)snprintf(moved, size, "%s.moved", place->path);
    gm_store_close(place->store); /* Closing merges SQLite's write-ahead log into the file. */
    place->store = NULL;
    enum gm_status status =
        gm_error_reword(err, gm_path_rename(place->path, moved, err), moved, "cannot be renamed");
    if (status == GM_OK)
        status = gm_path_name_sync(place->path, err);
    gm_mem_free(moved);
    return status;
}

enum gm_status gm_broker_state_move(const char *from, const char *to, const atomic_bool *stop,
                                    uint64_t *entry_count, struct gm_error *err)
{
    struct place old, fresh = {.store = NULL};
    enum gm_status status = store_location_open(from, true, &old, err);
    if (status == GM_OK)
        status = store_location_open(to, false, &fresh, err);
    if (status == GM_OK) {
        struct batch batch = {.to = fresh.store, .stop = stop};
        gm_broker_out_init(&batch.out);
        status = entries_move(old.store, &batch, err);
        gm_broker_out_fini(&batch.out);
        *entry_count = batch.count;
        if (status == GM_EXISTS)
            (void)gm_error_at(err, status, "%s", fresh.path != NULL ? to : "the database");
    }
    if (status == GM_OK)
        status = old_store_retire(&old, err);
    store_location_close(&fresh);
    store_location_close(&old);
    return status;
}
