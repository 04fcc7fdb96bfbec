#include "roles/broker/server/backup/dry_run.h"

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/tlog/files.h"
#include "roles/broker/server/store/ledger_mirror.h"

/* Reads how many entries the transparency log has signed, which is 0 if there is no log. */
static enum gm_status log_size_read(const char *folder, uint64_t *size, struct gm_error *err)
{
    struct gm_vkey vkey;
    struct gm_checkpoint checkpoint = {.size = 0};
    struct gm_buf note;
    char *path = gm_path_join(folder, "public");
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    enum gm_status status = gm_tlog_vkey_read(path, &vkey, err);
    if (status == GM_OK)
        status = gm_tlog_checkpoint_read(path, &vkey, &note, &checkpoint, err);
    *size = checkpoint.size;
    gm_buf_fini(&note);
    gm_mem_free(path);
    return status == GM_NOT_FOUND ? GM_OK : status;
}

static enum gm_status mirror_merge(const char *folder, struct gm_store *state,
                                   struct gm_store *copy, struct gm_error *err)
{
    struct gm_store *mirror = NULL;
    bool copied;
    char *path = gm_path_join(folder, "ledger.db");
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_store_sqlite_look(path, &mirror, err);
    gm_mem_free(path);
    if (status != GM_OK)
        return status == GM_NOT_FOUND ? GM_OK : status;
    status = gm_broker_history_check(state, mirror, folder, err);
    if (status == GM_OK)
        status = gm_broker_ledger_copy(mirror, copy, true, &copied, err);
    gm_store_close(mirror);
    return status;
}

/* Merges the ledger's mirror into `copy`, and fails if the transparency log is longer than the
   result. The log is read first, because a running broker signs only what the mirror already
   has. */
static enum gm_status ledger_merge(const char *folder, struct gm_store *state,
                                   struct gm_store *copy, struct gm_error *err)
{
    uint64_t size = 0;
    uint64_t next = 0;
    GM_TRY(log_size_read(folder, &size, err));
    GM_TRY(mirror_merge(folder, state, copy, err));
    GM_TRY(gm_broker_ledger_next(copy, &next, err));
    if (size <= next)
        return GM_OK;
    return gm_error_set(err, GM_UNTRUSTED,
                        "%s: the transparency log has %llu entries, but the ledger only %llu: "
                        "ledger.db is missing or an older copy",
                        folder, (unsigned long long)size, (unsigned long long)next);
}

static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_store_apply(ctx, entry, 1, err);
}

/* Gives the broker one event that needs no reply, and then checks all of its invariants. */
static enum gm_status trial_step_run(struct gm_broker *broker, struct gm_broker_time now,
                                     struct gm_error *err)
{
    const struct gm_broker_event event = {.kind = GM_BROKER_PAUSE, .now = now};
    struct gm_broker_out out;
    gm_broker_out_init(&out);
    enum gm_status status = gm_broker_step(broker, &event, &out);
    if (status == GM_OK)
        status = gm_broker_snapshot(broker, &out);
    if (status != GM_OK)
        (void)gm_error_set(err, status, "%s",
                           status == GM_INTERNAL ? out.err.text : gm_status_sentence(status));
    gm_broker_out_fini(&out);
    return status;
}

static enum gm_status broker_start(struct gm_store *copy, const struct gm_broker_config *rules,
                                   struct gm_error *err)
{
    const struct gm_broker_time now = {.mono_ms = 1, .unix_ms = gm_clock_unix_s() * 1000};
    struct gm_broker_config config = *rules;
    struct gm_broker *broker = NULL;
    config.books = (struct gm_broker_books){copy, gm_broker_ledger_query};
    GM_TRY(gm_broker_new(&config, &broker, err));
    enum gm_status status = gm_broker_store_load(copy, broker, err);
    if (status == GM_OK)
        status = gm_broker_load_finish(broker, now, err);
    if (status == GM_OK)
        status = trial_step_run(broker, now, err);
    gm_broker_free(broker);
    return status;
}

enum gm_status gm_broker_dry_run(struct gm_store *state, const char *log_folder,
                                 const struct gm_broker_config *rules, struct gm_error *err)
{
    const struct gm_entry_key format = {.kind = GM_ENTRY_VERSION};
    const struct gm_entry_key end = {.kind = GM_ENTRY_PROTOCOL + 1};
    struct gm_store *copy = NULL;
    if (gm_store_mem_open(&copy) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_store_scan(state, entry_copy, copy, err);
    if (status == GM_OK)
        status = gm_store_range(state, &format, &end, entry_copy, copy, err);
    if (status == GM_OK && log_folder != NULL)
        status = ledger_merge(log_folder, state, copy, err);
    if (status == GM_OK)
        status = broker_start(copy, rules, err);
    gm_store_close(copy);
    return status;
}
