/* Checks whether a broker could start from its folder and keep running. The check reads a snapshot
   of the folder, so a running broker cannot change anything under it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/migrate.h"
#include "roles/broker/server/backup/backup.h"
#include "roles/broker/server/backup/dry_run.h"
#include "roles/broker/server/backup/snapshot.h"
#include "roles/broker/server/state.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/records/codec.h"

enum { TOLD_MAX = 20, READ_BYTES = 1 << 20 };

static void damage_report(struct gm_broker_health *health, const char *format, ...) GM_PRINTF(2, 3);

static void damage_report(struct gm_broker_health *health, const char *format, ...)
{
    char text[GM_ERROR_TEXT_SIZE];
    va_list values;
    if (++health->damage_count > TOLD_MAX || health->found == NULL)
        return;
    va_start(values, format);
    (void)vsnprintf(text, sizeof text, format, values);
    va_end(values);
    health->found(health->ctx, text);
}

static bool should_stop_early(const struct gm_broker_health *health)
{
    return health->first_is_enough && health->damage_count > 0;
}

/* ---- checking the database ---- */

static void page_damage_report(void *ctx, const char *text)
{
    damage_report(ctx, "state.db: %s", text);
}

struct reading {
    struct gm_broker *broker;
    struct gm_broker_health *health;
    /* The store was restored from an older copy, and its jobs have not caught up with the newer
       ledger yet. */
    bool restored;
};

static enum gm_status entry_read(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct reading *reading = ctx;
    struct gm_error fault = {.text = ""};
    reading->restored = reading->restored || entry->key.kind == GM_ENTRY_RESTORED;
    const enum gm_status status = gm_broker_migration_load(reading->broker, entry, &fault);
    if (gm_broker_passes(status))
        return gm_error_set(err, status, "%s", gm_status_sentence(status));
    if (status != GM_OK)
        damage_report(reading->health, "state.db: an entry of kind %d: %s", (int)entry->key.kind,
                      fault.text[0] != '\0' ? fault.text : gm_status_sentence(status));
    return GM_OK;
}

static enum gm_status ledger_sequence_check(void *ctx, const struct gm_entry *entry,
                                            struct gm_error *err)
{
    uint64_t *next = ctx;
    const struct gm_entry_key wanted = gm_broker_log_key(*next);
    (void)err;
    if (gm_entry_key_compare(&entry->key, &wanted) != 0)
        return GM_INVALID;
    (*next)++;
    return GM_OK;
}

/* Checks that the ledger has no gap between its first entry and its newest. */
static enum gm_status ledger_check(struct gm_store *state, struct gm_broker_health *health,
                                   struct gm_error *err)
{
    uint64_t end, next = 0;
    const struct gm_entry_key first = gm_broker_log_key(0);
    GM_TRY(gm_broker_ledger_next(state, &end, err));
    const struct gm_entry_key last = gm_broker_log_key(end);
    const enum gm_status status =
        gm_store_range(state, &first, &last, ledger_sequence_check, &next, err);
    if (status != GM_OK && status != GM_INVALID)
        return status;
    if (next < end)
        damage_report(health, "state.db: the ledger lacks entry %" PRIu64 " of %" PRIu64, next,
                      end);
    return GM_OK;
}

/* Checks the database's pages, loads every entry, and checks the broker's invariants. */
static enum gm_status state_check(struct gm_store *state, struct gm_broker *broker,
                                  struct gm_broker_health *health, struct gm_error *err)
{
    struct reading reading = {broker, health, false};
    struct gm_broker_out out;
    GM_TRY(gm_store_sqlite_test(state, page_damage_report, health, err));
    /* Any further errors would only be consequences of this damage. */
    if (health->damage_count > 0)
        return GM_OK;
    GM_TRY(gm_broker_store_format_read(state, broker, err));
    GM_TRY(gm_store_scan(state, entry_read, &reading, err));
    GM_TRY(ledger_check(state, health, err));
    if (health->damage_count > 0)
        return GM_OK;
    GM_TRY(gm_broker_load_finish(broker, gm_broker_time_now(), err));
    if (reading.restored)
        return GM_OK;
    gm_broker_out_init(&out);
    enum gm_status status = gm_broker_snapshot(broker, &out);
    if (status == GM_INTERNAL) {
        damage_report(health, "state.db: an invariant of the broker is violated: %s", out.err.text);
        status = GM_OK;
    }
    gm_broker_out_fini(&out);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "%s", gm_status_sentence(status));
}

/* ---- a dry run of the broker's start ---- */

static enum gm_status broker_startup_check(struct gm_store *state,
                                           const struct gm_broker_config *rules,
                                           struct gm_broker_health *health, struct gm_error *err)
{
    struct gm_error fault = {.text = ""};
    const enum gm_status status = gm_broker_dry_run(state, health->log_folder, rules, &fault);
    if (gm_broker_passes(status))
        return gm_error_set(err, status, "%s", fault.text);
    if (status != GM_OK)
        damage_report(health, "a broker would not start: %s",
                      fault.text[0] != '\0' ? fault.text : gm_status_sentence(status));
    return GM_OK;
}

/* ---- blobs ---- */

/* A list of blob hashes, sorted and without duplicates once it is complete. */
struct roots {
    struct gm_hash *roots;
    size_t count, capacity;
    enum gm_status status;
};

static void root_add(void *ctx, const struct gm_hash *root)
{
    static const struct gm_hash none;
    struct roots *list = ctx;
    if (gm_hash_equal(root, &none) || list->status != GM_OK)
        return;
    list->status = GM_LIST_ROOM(list->roots, list->count, list->capacity);
    if (list->status == GM_OK)
        list->roots[list->count++] = *root;
}

typedef void roots_visit(const struct gm_broker *broker,
                         void (*visit)(void *ctx, const struct gm_hash *root), void *ctx);

static enum gm_status roots_list(struct roots *list, const struct gm_broker *broker,
                                 roots_visit *visit, struct gm_error *err)
{
    size_t kept = 0;
    *list = (struct roots){.status = GM_OK};
    visit(broker, root_add, list);
    if (list->count > 0)
        qsort(list->roots, list->count, sizeof *list->roots, gm_hash_order);
    for (size_t i = 0; i < list->count; i++) {
        if (kept == 0 || !gm_hash_equal(&list->roots[kept - 1], &list->roots[i]))
            list->roots[kept++] = list->roots[i];
    }
    list->count = kept;
    return list->status == GM_OK ? GM_OK : gm_error_set(err, list->status, "not enough memory");
}

static enum gm_status blob_check(struct gm_blob_store *blobs, const struct gm_hash *root,
                                 uint8_t *room, struct gm_broker_health *health,
                                 struct gm_error *err)
{
    char hex[GM_HASH_HEX_SIZE];
    struct gm_error fault = {.text = ""};
    struct gm_blake3 hasher;
    uint64_t size_bytes;
    enum gm_status status = GM_OK;
    /* An absent blob is not damage here, since it may still be uploading. */
    if (!gm_blob_store_has(blobs, root, &size_bytes))
        return GM_OK;
    gm_blake3_init(&hasher);
    for (uint64_t at = 0; at < size_bytes && status == GM_OK; at += READ_BYTES) {
        const uint64_t size = size_bytes - at < READ_BYTES ? size_bytes - at : READ_BYTES;
        status = gm_blob_store_read(blobs, root, at, room, size, &fault);
        if (status == GM_OK)
            gm_blake3_update(&hasher, room, size);
    }
    if (status != GM_OK && status != GM_INVALID)
        return gm_error_set(err, status, "%s", fault.text);
    const struct gm_hash found = gm_blake3_final(&hasher);
    if (status == GM_INVALID || !gm_hash_equal(&found, root)) {
        damage_report(health, "blob %s: damaged%s%s", gm_hash_hex(hex, root),
                      fault.text[0] != '\0' ? ": " : "", fault.text);
        return GM_OK;
    }
    health->blob_count++;
    health->size_bytes += size_bytes;
    return GM_OK;
}

static enum gm_status blobs_check(struct gm_blob_store *blobs, const struct gm_broker *broker,
                                  const atomic_bool *stop, struct gm_broker_health *health,
                                  struct gm_error *err)
{
    char hex[GM_HASH_HEX_SIZE];
    struct roots needed, all = {.status = GM_OK};
    uint8_t *room = gm_mem_new(READ_BYTES, 1);
    enum gm_status status = room != NULL ? roots_list(&needed, broker, gm_broker_job_roots, err)
                                         : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (room == NULL)
        return status;
    for (size_t i = 0; i < needed.count && status == GM_OK; i++) {
        if (gm_blob_store_has(blobs, &needed.roots[i], NULL))
            continue;
        health->missing_count++;
        damage_report(health, "blob %s: missing, and a job needs it",
                      gm_hash_hex(hex, &needed.roots[i]));
    }
    if (status == GM_OK)
        status = roots_list(&all, broker, gm_broker_live_roots, err);
    for (size_t i = 0; i < all.count && status == GM_OK && !should_stop_early(health); i++) {
        status = stop != NULL && atomic_load(stop)
                     ? gm_error_set(err, GM_CANCELLED, "stopped")
                     : blob_check(blobs, &all.roots[i], room, health, err);
    }
    gm_mem_free(needed.roots);
    gm_mem_free(all.roots);
    gm_mem_free(room);
    return status;
}

/* ---- the whole check ---- */

static enum gm_status snapshot_check(const struct gm_snapshot *still,
                                     struct gm_broker_runner *partition, const atomic_bool *stop,
                                     struct gm_broker_health *health, struct gm_error *err)
{
    /* A throwaway key will do, since the check does not depend on the broker's identity. */
    struct gm_key key;
    char *folder = gm_path_join(still->folder, "blobs");
    enum gm_status status =
        folder != NULL ? gm_blob_store_open(folder, 0, &partition->blobs, err)
                       : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", still->folder);
    gm_mem_free(folder);
    GM_TRY(status);
    GM_TRY(gm_key_generate(&key, err));
    gm_broker_config_init(&partition->config.rules);
    partition->config.rules.key = &key;
    gm_broker_runner_blobs(partition, &partition->config.rules.blobs);
    status = gm_broker_new(&partition->config.rules, &partition->broker, err);
    if (status == GM_OK)
        status = state_check(still->state, partition->broker, health, err);
    if (status == GM_OK && health->damage_count == 0)
        status = blobs_check(partition->blobs, partition->broker, stop, health, err);
    if (status == GM_OK && health->damage_count == 0)
        status = broker_startup_check(still->state, &partition->config.rules, health, err);
    gm_broker_free(partition->broker);
    gm_key_wipe(&key);
    return status;
}

enum gm_status gm_broker_check(const char *folder, const atomic_bool *stop,
                               struct gm_broker_health *health, struct gm_error *err)
{
    struct gm_snapshot still;
    struct gm_error fault = {.text = ""};
    enum gm_status status = gm_snapshot_take(&still, folder, NULL, stop, &fault);
    if (status == GM_INVALID) {
        damage_report(health, "%s", fault.text);
        return GM_OK;
    }
    if (status != GM_OK)
        return gm_error_set(err, status, "%s", fault.text);
    /* This runner starts no threads. It exists because the broker reads blobs through one. */
    struct gm_broker_runner *partition = gm_mem_new(1, sizeof *partition);
    if (partition != NULL) {
        gm_buf_init(&partition->looked_up, 0);
        status = snapshot_check(&still, partition, stop, health, err);
        gm_blob_store_close(partition->blobs);
        gm_buf_fini(&partition->looked_up);
    } else {
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    gm_mem_free(partition);
    gm_snapshot_drop(&still);
    return status;
}
