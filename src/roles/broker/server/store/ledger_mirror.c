#include "roles/broker/server/store/ledger_mirror.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/tlog/merkle.h"
#include "roles/broker/state/records/codec.h"

enum {
    WAIT_MS = 1000,
    AGAIN_MS = 5000,
    BEHIND_BYTES = 64 << 20, /* With a larger backlog, payments pause until it is written. */
};

#define NONE UINT32_MAX /* As a value's size, this marks a deleted entry. */

/* ---- serializing entries for the writer thread ---- */

static void entry_append(struct gm_buf *out, const struct gm_entry *entry)
{
    const uint32_t sizes[3] = {(uint32_t)entry->key.kind, entry->key.size_bytes,
                               entry->drop ? NONE : (uint32_t)entry->value.size_bytes};
    gm_buf_append(out, sizes, sizeof sizes);
    gm_buf_append(out, entry->key.bytes, entry->key.size_bytes);
    if (!entry->drop)
        gm_buf_append(out, entry->value.data, entry->value.size_bytes);
}

static struct gm_entry entry_decode_next(const uint8_t **at)
{
    uint32_t sizes[3];
    memcpy(sizes, *at, sizeof sizes);
    *at += sizeof sizes;
    struct gm_entry entry = {
        .key = {.kind = (enum gm_entry_kind)sizes[0], .size_bytes = sizes[1]},
        .drop = sizes[2] == NONE,
    };
    memcpy(entry.key.bytes, *at, sizes[1]);
    *at += sizes[1];
    if (!entry.drop)
        entry.value = (struct gm_bytes){*at, sizes[2]};
    *at += entry.value.size_bytes;
    return entry;
}

/* ---- the transparency log ---- */

static enum gm_status log_leaf_append(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct gm_tlog_writer *writer = ctx;
    struct gm_buf leaf;
    const struct gm_entry_key wanted = gm_broker_log_key(gm_tlog_writer_size(writer));
    if (gm_entry_key_compare(&entry->key, &wanted) != 0)
        return gm_error_set(
            err, GM_INTERNAL,
            "entries are missing in ledger.db: restart the broker, and it copies them");
    gm_buf_init(&leaf, GM_LEAF_BYTES_MAX);
    const enum gm_status status = gm_broker_log_leaf_encode(entry->value, &leaf);
    if (status == GM_OK)
        gm_tlog_writer_add(writer, gm_buf_view(&leaf));
    gm_buf_fini(&leaf);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "no memory for a leaf of the log");
}

/* Appends to the transparency log the mirror's entries that it lacks, and publishes it. */
static enum gm_status log_catch_up(struct gm_broker_ledger_mirror *second, struct gm_error *err)
{
    uint64_t end;
    GM_TRY(gm_broker_ledger_next(second->store, &end, err));
    const struct gm_entry_key first = gm_broker_log_key(gm_tlog_writer_size(second->writer));
    const struct gm_entry_key last = gm_broker_log_key(end);
    GM_TRY(gm_store_range(second->store, &first, &last, log_leaf_append, second->writer, err));
    return gm_tlog_writer_publish(second->writer, gm_clock_unix_s() * 1000, err);
}

static enum gm_status leaf_hash_compute(void *ctx, const struct gm_entry *entry,
                                        struct gm_error *err)
{
    struct gm_buf leaf;
    (void)err;
    gm_buf_init(&leaf, GM_LEAF_BYTES_MAX);
    const enum gm_status status = gm_broker_log_leaf_encode(entry->value, &leaf);
    *(struct gm_hash *)ctx = gm_merkle_leaf(gm_buf_view(&leaf));
    gm_buf_fini(&leaf);
    return status;
}

/* Checks that the transparency log belongs to this ledger. Only the newest leaf is compared: if it
   matches, the earlier ones are this ledger's too, and the next checkpoint signs them with it. */
static enum gm_status log_check(struct gm_broker_ledger_mirror *second, struct gm_error *err)
{
    const uint64_t size = gm_tlog_writer_size(second->writer);
    struct gm_hash theirs, ours = {{0}};
    uint64_t end;
    GM_TRY(gm_broker_ledger_next(second->store, &end, err));
    if (size == 0)
        return GM_OK;
    const struct gm_entry_key first = gm_broker_log_key(size - 1);
    const struct gm_entry_key last = gm_broker_log_key(size);
    GM_TRY(gm_store_range(second->store, &first, &last, leaf_hash_compute, &ours, err));
    GM_TRY(gm_tlog_writer_leaf_hash(second->writer, size - 1, &theirs, err));
    if (size <= end && gm_hash_equal(&ours, &theirs))
        return GM_OK;
    return gm_error_set(
        err, GM_UNTRUSTED,
        "%s: this transparency log has %llu entries, and not those of the ledger, which has %llu: "
        "it is another broker's, or ledger.db beside it is an older copy",
        second->folder, (unsigned long long)size, (unsigned long long)end);
}

static enum gm_status log_open(struct gm_broker_ledger_mirror *second, struct gm_error *err)
{
    GM_TRY(gm_tlog_writer_open(second->folder, &second->writer, err));
    enum gm_status status = log_check(second, err);
    if (status == GM_OK)
        status = log_catch_up(second, err);
    if (status != GM_OK) {
        gm_tlog_writer_close(second->writer);
        second->writer = NULL;
    }
    return status;
}

/* ---- the writer thread ---- */

/* Stores the batch in one transaction, since a partial write would leave accounts unbalanced. */
static enum gm_status entries_store(struct gm_broker_ledger_mirror *second,
                                    const struct gm_buf *buf, struct gm_error *err)
{
    size_t count = 0;
    if (buf->size_bytes == 0)
        return GM_OK;
    for (const uint8_t *at = buf->data; at < buf->data + buf->size_bytes; count++)
        (void)entry_decode_next(&at);
    struct gm_entry *entries = gm_mem_new(count, sizeof *entries);
    if (entries == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for the ledger's copy");
    const uint8_t *at = buf->data;
    for (size_t i = 0; i < count; i++)
        entries[i] = entry_decode_next(&at);
    const enum gm_status status = gm_store_apply(second->store, entries, count, err);
    gm_mem_free(entries);
    return status;
}

/* Writes the batch to the mirror and extends the transparency log. The batch is kept for a retry
   until it is stored, and storing it twice is harmless. */
static enum gm_status batch_write(struct gm_broker_ledger_mirror *second, struct gm_buf *batch,
                                  struct gm_error *err)
{
    GM_TRY(entries_store(second, batch, err));
    gm_buf_fini(batch);
    gm_buf_init(batch, SIZE_MAX);
    if (second->writer == NULL)
        return log_open(second, err);
    const enum gm_status status = log_catch_up(second, err);
    if (status != GM_OK) {
        gm_tlog_writer_close(second->writer);
        second->writer = NULL;
    }
    return status;
}

/* Waits for queued entries and moves them to `batch`. Returns true if the mirror is closing. *syncs
   counts the sync requests that the previous batch has served, and is updated for this one. */
static bool queued_entries_await(struct gm_broker_ledger_mirror *second, struct gm_buf *batch,
                                 uint64_t wait_ms, uint64_t *syncs)
{
    struct timespec until;
    gm_clock_deadline(&until, wait_ms);
    (void)pthread_mutex_lock(&second->lock);
    second->syncs_done = *syncs;
    (void)pthread_cond_broadcast(&second->filled);
    while (!second->stopped && second->syncs_asked == *syncs &&
           pthread_cond_timedwait(&second->filled, &second->lock, &until) == 0)
        continue;
    *syncs = second->syncs_asked;
    gm_buf_append(batch, second->entries.data, second->entries.size_bytes);
    const bool last = second->stopped;
    if (batch->status == GM_OK) {
        second->entries.size_bytes = 0;
        atomic_store(&second->behind, batch->size_bytes > BEHIND_BYTES);
    }
    (void)pthread_mutex_unlock(&second->lock);
    return last;
}

static void *mirror_thread(void *context)
{
    struct gm_broker_ledger_mirror *second = context;
    struct gm_buf batch;
    uint64_t wait_ms = WAIT_MS, syncs = 0;
    gm_buf_init(&batch, SIZE_MAX);
    for (bool last = false; !last;) {
        struct gm_error err = {.text = ""};
        last = queued_entries_await(second, &batch, wait_ms, &syncs);
        if (batch.size_bytes == 0 && second->writer != NULL)
            continue;
        const bool fails = batch_write(second, &batch, &err) != GM_OK;
        wait_ms = fails ? AGAIN_MS : WAIT_MS;
        if (fails)
            gm_log(second->log, GM_LOG_WARN, "the transparency log is not written: %s", err.text);
    }
    gm_buf_fini(&batch);
    return NULL;
}

/* ---- calls from the broker's threads ---- */

/* Makes the database's files private, because their folder is readable by others for the sake of
   the public log. SQLite gives new journals the database's mode. */
static enum gm_status files_protect(const char *path, struct gm_error *err)
{
    static const char *const suffixes[] = {"", "-wal", "-shm"};
    if (!gm_path_exists(path))
        GM_TRY(gm_file_write(path, 0600, (struct gm_bytes){NULL, 0}, err));
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        char name[GM_PATH_MAX];
        (void)snprintf(name, sizeof name, "%s%s", path, suffixes[i]);
        (void)chmod(name, 0600); /* The file may not exist, or its file system may have no modes. */
    }
    return GM_OK;
}

static enum gm_status stores_reconcile(struct gm_broker_ledger_mirror *second,
                                       struct gm_store *store, bool *restored, struct gm_error *err)
{
    char *path = gm_path_join(second->folder, "ledger.db");
    bool copied, members;
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", second->folder);
    enum gm_status status = files_protect(path, err);
    if (status == GM_OK)
        status = gm_store_sqlite_open(path, &second->store, err);
    if (status == GM_OK) /* A file that awaits its migration has been copied. */
        status = files_protect(path, err);
    gm_mem_free(path);
    GM_TRY(status);
    GM_TRY(gm_broker_history_check(store, second->store, second->folder, err));
    GM_TRY(gm_broker_members_merge(store, second->store, &members, err));
    GM_TRY(gm_broker_ledger_copy(second->store, store, true, restored, err));
    *restored = *restored || members;
    return gm_broker_ledger_copy(store, second->store, false, &copied, err);
}

enum gm_status gm_broker_ledger_mirror_open(struct gm_broker_ledger_mirror *second,
                                            const char *folder, struct gm_store *store,
                                            const struct gm_log *log, bool *restored,
                                            struct gm_error *err)
{
    *second = (struct gm_broker_ledger_mirror){.folder = folder, .log = log};
    *restored = false;
    GM_TRY(gm_dir_make(folder, 0755, err));
    GM_TRY(stores_reconcile(second, store, restored, err));
    GM_TRY(log_open(second, err));
    gm_buf_init(&second->entries, SIZE_MAX);
    if (!gm_clock_locks_init(&second->lock, &second->filled) ||
        pthread_create(&second->thread, NULL, mirror_thread, second) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "cannot start the thread of the transparency log");
    second->started = true;
    return GM_OK;
}

void gm_broker_ledger_mirror_put(struct gm_broker_ledger_mirror *second,
                                 const struct gm_entry *entries, size_t count)
{
    if (!second->started)
        return;
    (void)pthread_mutex_lock(&second->lock);
    for (size_t i = 0; i < count; i++) {
        if (gm_broker_kind_is_ledger(entries[i].key.kind) || gm_entry_raises_version(&entries[i]))
            entry_append(&second->entries, &entries[i]);
    }
    if (second->entries.size_bytes > BEHIND_BYTES)
        atomic_store(&second->behind, true);
    (void)pthread_mutex_unlock(&second->lock);
}

void gm_broker_ledger_mirror_sync(struct gm_broker_ledger_mirror *second)
{
    enum { SYNC_MS = 5000 };
    struct timespec until;
    if (!second->started)
        return;
    gm_clock_deadline(&until, SYNC_MS);
    (void)pthread_mutex_lock(&second->lock);
    const uint64_t sync = ++second->syncs_asked;
    (void)pthread_cond_broadcast(&second->filled);
    while (second->syncs_done < sync &&
           pthread_cond_timedwait(&second->filled, &second->lock, &until) == 0)
        continue;
    (void)pthread_mutex_unlock(&second->lock);
}

void gm_broker_ledger_mirror_close(struct gm_broker_ledger_mirror *second)
{
    if (second->started) {
        (void)pthread_mutex_lock(&second->lock);
        second->stopped = true;
        (void)pthread_cond_signal(&second->filled);
        (void)pthread_mutex_unlock(&second->lock);
        (void)pthread_join(second->thread, NULL);
        (void)pthread_cond_destroy(&second->filled);
        (void)pthread_mutex_destroy(&second->lock);
        gm_buf_fini(&second->entries);
    }
    gm_tlog_writer_close(second->writer);
    gm_store_close(second->store);
    *second = (struct gm_broker_ledger_mirror){0};
}
