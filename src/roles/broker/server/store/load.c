/* The broker's view of the blob store, and how it comes out of the other one. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/server/state.h"

enum { LOAD_AGAIN_MS = 200 };

static bool blob_has(void *ctx, const struct gm_hash *root)
{
    struct gm_broker_runner *runner = ctx;
    return gm_blob_store_has(runner->blobs, root, NULL);
}

static enum gm_status part_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, size_t size_bytes)
{
    struct gm_broker_runner *runner = ctx;
    return gm_blob_store_read(runner->blobs, root, offset_bytes, out, size_bytes, NULL);
}

static void usage(void *ctx, uint64_t *used_bytes, uint64_t *max_bytes)
{
    struct gm_broker_runner *runner = ctx;
    *used_bytes = gm_blob_store_used_bytes(runner->blobs);
    *max_bytes = gm_blob_store_quota_bytes(runner->blobs);
}

static bool is_disk_short(void *ctx)
{
    const struct gm_broker_runner *runner = ctx;
    char *folder = gm_path_join(runner->config.folder, "blobs");
    struct gm_disk disk;
    const bool is_short = folder != NULL && gm_path_disk_space(folder, &disk, NULL) == GM_OK &&
                          disk.available_bytes < disk.size_bytes / 10;
    gm_mem_free(folder);
    return is_short;
}

static enum gm_status lookup(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                             struct gm_error *err)
{
    struct gm_broker_runner *runner = ctx;
    char hex[GM_HASH_HEX_SIZE];
    uint64_t size_bytes;
    if (!gm_blob_store_has(runner->blobs, name, &size_bytes))
        return gm_error_set(err, GM_NOT_FOUND, "blob %s is not stored here",
                            gm_hash_hex(hex, name));
    gm_buf_fini(&runner->looked_up);
    gm_buf_init(&runner->looked_up, GM_PROGRAM_ENCODED_MAX);
    uint8_t *room = gm_buf_extend(&runner->looked_up, size_bytes);
    if (room == NULL)
        return gm_error_set(err, runner->looked_up.status, "blob %s has %" PRIu64 " bytes",
                            gm_hash_hex(hex, name), size_bytes);
    GM_TRY(gm_blob_store_read(runner->blobs, name, 0, room, size_bytes, err));
    *out = gm_buf_view(&runner->looked_up);
    return GM_OK;
}

void gm_broker_runner_blobs(struct gm_broker_runner *runner, struct gm_broker_blobs *out)
{
    *out = (struct gm_broker_blobs){.ctx = runner,
                                    .has = blob_has,
                                    .read = part_read,
                                    .usage = usage,
                                    .lookup = {runner, lookup},
                                    .is_disk_short = is_disk_short};
}

enum gm_status gm_broker_proofs_write(const struct gm_broker_runner *runner, struct gm_error *err)
{
    static const char end[] = ".fraud";
    for (size_t i = 0; i < runner->out.proof_count; i++) {
        const struct gm_broker_proof *proof = &runner->out.proofs[i];
        char name[sizeof GM_BROKER_FRAUD_FOLDER + 2 * GM_ID_BYTES + sizeof end] =
            GM_BROKER_FRAUD_FOLDER "/";
        char *at = name + sizeof GM_BROKER_FRAUD_FOLDER;
        for (size_t byte = 0; byte < GM_ID_BYTES; byte++, at += 2)
            (void)snprintf(at, 3, "%02x", proof->lease[byte]);
        memcpy(at, end, sizeof end);
        char *path = gm_path_join(runner->config.folder, name);
        if (path == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "no memory for the name of a fraud proof");
        enum gm_status status = gm_file_write(path, 0600, proof->bytes, err);
        gm_mem_free(path);
        GM_TRY(status);
    }
    return GM_OK;
}

/* The blobs were opened before the broker knew the --disk that it has kept. */
static void disk_quota_follow(struct gm_broker_runner *runner)
{
    const uint64_t disk_bytes = gm_broker_config_of(runner->broker)->quotas.disk_bytes;
    if (disk_bytes == runner->config.rules.quotas.disk_bytes)
        return;
    runner->config.disk_bytes_max = runner->config.rules.quotas.disk_bytes = disk_bytes;
    gm_blob_store_quota_set(runner->blobs, disk_bytes);
}

static enum gm_status broker_load(struct gm_broker_runner *runner, struct gm_error *err)
{
    struct gm_broker *broker;
    GM_TRY(gm_broker_new(&runner->config.rules, &broker, err));
    enum gm_status status = gm_broker_store_load(runner->store, broker, err);
    if (status == GM_OK)
        status = gm_broker_load_finish(broker, gm_broker_time_now(), err);
    if (status == GM_OK)
        status = gm_broker_currency_check(broker, err);
    if (status != GM_OK) {
        gm_broker_free(broker);
        return status;
    }
    gm_broker_checker_clear(&runner->checker); /* the new one asks for what it still needs */
    (void)pthread_mutex_lock(&runner->core);
    gm_broker_free(runner->broker);
    runner->broker = broker;
    disk_quota_follow(runner);
    runner->archive.current = false;
    runner->ahead = false;
    status = gm_broker_holds_update(&runner->holds, &runner->archive, runner->blobs, broker,
                                    &runner->gone);
    (void)pthread_mutex_unlock(&runner->core);
    return status;
}

/* Also without a price, the mirror keeps bans and the ids of requests through a restore. But free
   brokers on one database may share --dir, so they only have one if they are given --log. */
enum gm_status gm_broker_ledger_open(struct gm_broker_runner *runner, bool *changed,
                                     struct gm_error *err)
{
    const struct gm_broker_runner_config *config = &runner->config;
    const bool database = config->store_url != NULL;
    uint64_t next;
    bool restored;
    *changed = false;
    GM_TRY(gm_broker_ledger_next(runner->store, &next, err));
    if (database && config->log_folder == NULL && runner->log_folder == NULL && next == 0 &&
        config->rules.price == 0)
        return GM_OK;
    if (runner->log_folder == NULL)
        runner->log_folder = config->log_folder != NULL ? gm_mem_copy_text(config->log_folder)
                                                        : gm_path_join(config->folder, "log");
    if (runner->log_folder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_broker_ledger_mirror_close(&runner->second);
    if (database)
        GM_TRY(gm_broker_fork_resolve(runner, changed, err));
    GM_TRY(gm_broker_ledger_mirror_open(&runner->second, runner->log_folder, runner->store,
                                        config->log, &restored, err));
    *changed = *changed || restored;
    if (restored)
        gm_log(config->log, GM_LOG_WARN,
               "%s%s is an older copy: accounts, bans and trust were brought up to date from "
               "%s/ledger.db",
               database ? "the database" : config->folder, database ? "" : "/state.db",
               runner->log_folder);
    return GM_OK;
}

/* Nothing is decided on a store that has diverged before it has all that ledger.db has. */
static enum gm_status level_load(struct gm_broker_runner *runner, struct gm_error *err)
{
    bool changed = false;
    if (!runner->store->diverged)
        return broker_load(runner, err);
    gm_broker_store_tell(runner);
    runner->store->diverged = false;
    enum gm_status status = broker_load(runner, err);
    if (status == GM_OK)
        status = gm_broker_ledger_open(runner, &changed, err);
    if (status == GM_OK && changed)
        status = broker_load(runner, err);
    runner->store->diverged = status != GM_OK;
    return status;
}

static bool is_stopped(const struct gm_broker_runner *runner)
{
    return atomic_load(&runner->stopped) ||
           (runner->config.stop != NULL && atomic_load(runner->config.stop));
}

enum gm_status gm_broker_runner_load(struct gm_broker_runner *runner, struct gm_error *err)
{
    enum gm_status status = level_load(runner, err);
    while (gm_broker_passes(status)) {
        gm_broker_outage_tell(runner, "the broker waits until it can read what it has stored", err);
        if (is_stopped(runner))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        gm_clock_wait_ms(LOAD_AGAIN_MS);
        status = level_load(runner, err);
    }
    return status;
}
