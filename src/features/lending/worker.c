/* Opens and closes a worker, and has the calls that other threads may make while it is open. */
#include <stdio.h>
#include <string.h>

#include "features/call/time_limit.h"
#include "features/call/version.h"
#include "features/lending/calls.h"
#include "features/lending/folder.h"
#include "features/lending/service/find.h"
#include "features/lending/service/key.h"
#include "features/lending/state.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "foundations/trust/random.h"

/* ---- options ---- */

/* Copies the options and their strings, because the worker outlives the call's arguments and may
   outlive environment variables too. */
static enum gm_status args_copy(gradmill_worker *worker, const struct gm_args *args,
                                struct gm_error *err)
{
    const char **texts[GM_ARGS_OPTIONS_MAX + GM_ARGS_VALUES_MAX];
    size_t count = 0;
    worker->args = *args;
    worker->verb = *args->text;
    worker->args.text = &worker->verb;
    for (size_t i = 0; i < GM_ARGS_OPTIONS_MAX; i++) {
        if (args->values[i] != NULL)
            texts[count++] = &worker->args.values[i];
    }
    for (size_t i = 0; i < args->repeat_count; i++)
        texts[count++] = &worker->args.repeats[i].value;
    for (size_t i = 0; i < count; i++)
        gm_buf_append(&worker->args_text, *texts[i], strlen(*texts[i]) + 1);
    if (worker->args_text.status != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (size_t i = 0, at = 0; i < count; at += strlen(*texts[i++]) + 1)
        *texts[i] = (const char *)worker->args_text.data + at;
    return GM_OK;
}

/* Reads --lie, which injects faults for tests. Its value is KIND, and then perhaps a span. */
static enum gm_status fault_option_read(const gradmill_worker *worker,
                                        struct gm_runner_config *config, struct gm_error *err)
{
    static const char *const spans[] = {
        [GM_LIE_AFTER] = ",after=", [GM_LIE_ONLY] = ",only=", [GM_LIE_LAST] = ",last="};
    const char *lie = gm_args_value(&worker->args, "--lie");
    if (lie == NULL)
        return GM_OK;
    size_t length = strcspn(lie, ",");
    if (gm_lie_find(lie, length, &config->lie) != GM_OK)
        return gm_error_set(err, GM_USAGE, "--lie: \"%s\" is not a known kind of fault", lie);
    if (lie[length] == '\0')
        return GM_OK;
    for (config->lie_span = 0; config->lie_span < GM_LIE_SPAN_COUNT; config->lie_span++) {
        const char *span = spans[config->lie_span];
        if (strncmp(lie + length, span, strlen(span)) == 0)
            return gm_text_u64("--lie after", lie + length + strlen(span), 0, UINT64_MAX,
                               &config->lie_after, err);
    }
    return gm_error_set(
        err, GM_USAGE,
        "--lie \"%s\": expected KIND or KIND,after=N, or only=N or last=N in its place", lie);
}

static enum gm_status config_make(gradmill_worker *worker, struct gm_error *err)
{
    uint64_t slot_first;
    GM_TRY(gm_args_u64(&worker->args, "--slot", 0, GM_SLOTS_MAX - 1, &slot_first, err));
    struct gm_time_limit limit;
    GM_TRY(
        gm_time_limit_read(&worker->args, gm_clock_monotonic_ms(), gm_clock_unix_s(), &limit, err));
    uint8_t machine[sizeof(uint64_t)];
    gm_random_fill(machine, sizeof machine);
    worker->config = (struct gm_runner_config){
        .key = &worker->keys.key,
        .client = worker->keys.client,
        .bypass = worker->keys.bypass,
        .broker = worker->keys.broker,
        .slot_first = (uint32_t)slot_first,
        .log = &worker->log,
        .version = GM_VERSION,
        .build = worker->build,
        .label = gm_args_value(&worker->args, "--label"),
        .end_ms = limit.end_ms,
        .machine = gm_load_u64(machine) | 1,
        .hub = {.endpoint = gm_args_value(&worker->args, "--hub"), .proxy = worker->keys.proxy},
        .segments = !gm_args_has(&worker->args, "--no-segments"),
        .paid_only = !gm_args_has(&worker->args, "--no-paid-only"),
        .upload_bytes_per_s = worker->lending.caps.upload_bytes_per_s,
        .traffic_left = worker->lending.caps.month_bytes != 0 ? gm_lending_traffic_left : NULL,
        .traffic_ctx = &worker->lending,
        .policy = worker->deals.has_policy ? &worker->deals.policy : NULL,
        .consult = gm_job_policy_consult,
    };
    if (!worker->config.paid_only && gm_args_has(&worker->args, "--paid-only"))
        return gm_error_set(err, GM_USAGE, "--paid-only and --no-paid-only: expected one of them");
    (void)snprintf(worker->build, sizeof worker->build, "%s+%s", GM_VERSION, gm_commit);
    if (worker->config.hub.endpoint != NULL)
        GM_TRY(gm_hub_endpoint_check("--hub", worker->config.hub.endpoint, err));
    const char *price = gm_args_value(&worker->args, "--min-price");
    GM_TRY(gm_text_credits("--min-price", price, &worker->config.price_min, err));
    return fault_option_read(worker, &worker->config, err);
}

/* ---- opening ---- */

static enum gm_status priority_option_read(gradmill_worker *worker, struct gm_error *err)
{
    const char *priority = gm_args_value(&worker->args, "--priority");
    if (strcmp(priority, "idle") != 0 && strcmp(priority, "normal") != 0)
        return gm_error_set(err, GM_USAGE, "--priority: \"%s\", expected idle or normal", priority);
    worker->lending.guest.idle = strcmp(priority, "idle") == 0;
    return GM_OK;
}

/* Sets the disk quota to a quarter of the free space, but at least 4 GiB. What the worker stores
   already counts as free, or the quota would shrink with every restart. */
static void disk_quota_choose(gradmill_worker *worker, const char *dir)
{
    struct gm_disk disk;
    char text[GM_TEXT_SIZE_CHARS];
    const uint64_t free_bytes =
        gm_path_disk_space(dir, &disk, NULL) == GM_OK ? disk.available_bytes : 0;
    const uint64_t quota_bytes = gm_u64_max(
        UINT64_C(4) << 30, (free_bytes + gm_blob_store_used_bytes(worker->config.store)) / 4);
    gm_blob_store_quota_set(worker->config.store, quota_bytes);
    gm_log(&worker->log, GM_LOG_INFO, "it may keep up to %s of models and data in %s (--disk)",
           gm_text_from_size(text, quota_bytes), dir);
}

static enum gm_status folders_open(gradmill_worker *worker, struct gm_error *err)
{
    uint64_t disk_bytes = 0;
    const char *dir = gm_args_value(&worker->args, "--dir");
    const bool automatic = strcmp(gm_args_value(&worker->args, "--disk"), "auto") == 0;
    if (!automatic)
        GM_TRY(gm_args_size(&worker->args, "--disk", &disk_bytes, err));
    GM_TRY(gm_worker_cache_open(&worker->cache, &worker->args, err));
    worker->config.folder = worker->cache.folder;
    worker->blobs = gm_path_join(worker->cache.folder, "blobs");
    worker->receipts = gm_path_join(dir, "receipts");
    worker->config.hub.folder = worker->downloads = gm_path_join(worker->cache.folder, "hub");
    if (worker->blobs == NULL || worker->receipts == NULL || worker->downloads == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    worker->config.receipts = worker->receipts;
    GM_TRY(gm_worker_folder_lock(&worker->lock, dir, err));
    GM_TRY(gm_dir_make(worker->receipts, 0755, err));
    if (worker->lock.file == NULL)
        gm_log(&worker->log, GM_LOG_WARN,
               "%s: this file system has no locks: make sure that no other worker uses the folder",
               dir);
    GM_TRY(gm_blob_store_open(worker->blobs, disk_bytes, &worker->config.store, err));
    if (automatic)
        disk_quota_choose(worker, worker->cache.folder);
    return gm_site_open(dir, &worker->config.site, err);
}

static void warning_log(void *ctx, const char *text)
{
    gradmill_worker *worker = ctx;
    gm_log(&worker->log, GM_LOG_WARN, "%s", text);
}

static void connection_error_record(void *ctx, const char *text)
{
    gm_owner_connection_error_set(&((gradmill_worker *)ctx)->owner, text);
}

static enum gm_status broker_connect(gradmill_worker *worker, struct gm_error *err)
{
    const bool own_key =
        gm_args_has(&worker->args, "--join") && !gm_args_has(&worker->args, "--key");
    if (own_key)
        GM_TRY(gm_service_key_change_check(gm_args_value(&worker->args, "--dir"),
                                           (struct gm_device_notes){warning_log, worker}, err));
    GM_TRY(gm_join_settings_read(&worker->args, &worker->settings, err));
    if (own_key)
        gm_log(&worker->log, GM_LOG_INFO,
               "without --key, earnings go to the key %s/worker.key: back it up",
               gm_args_value(&worker->args, "--dir"));
    worker->keys = gm_market_from_settings(&worker->settings);
    worker->keys.tell = warning_log;
    worker->keys.tell_unreachable = connection_error_record;
    worker->keys.tell_ctx = worker;
    worker->keys.upload_bytes_per_s = worker->lending.caps.upload_bytes_per_s;
    worker->keys.download_bytes_per_s = worker->lending.caps.download_bytes_per_s;
    worker->keys.folder = gm_args_value(&worker->args, "--dir");
    GM_TRY(gm_market_dial(&worker->keys, err));
    return gm_earnings_feed_start(&worker->feed, &worker->keys, &worker->log, err);
}

static void traffic_read(void *ctx, uint64_t *up_bytes, uint64_t *down_bytes)
{
    const gradmill_worker *worker = ctx;
    const struct gm_traffic work = gm_client_traffic(worker->keys.client);
    const struct gm_traffic feed = gm_client_traffic(worker->feed.market.client);
    *up_bytes = work.sent_bytes + feed.sent_bytes;
    *down_bytes = work.received_bytes + feed.received_bytes;
}

/* Restores the state saved in the worker's folder, and opens the control socket and status page, so
   that the owner can use them before the devices are open. */
static enum gm_status owner_controls_open(gradmill_worker *worker, struct gm_error *err)
{
    const char *dir = gm_args_value(&worker->args, "--dir");
    const char *device = gm_args_value(&worker->args, "--device");
    const struct gm_meter_config meter = {.caps = worker->lending.caps,
                                          .folder = dir,
                                          .log = &worker->log,
                                          .read = traffic_read,
                                          .ctx = worker};
    GM_TRY(gm_energy_open(&worker->args, dir, &worker->log, &worker->lending.energy, err));
    GM_TRY(gm_meter_start(&meter, &worker->lending.meter, err));
    worker->owner.lending = &worker->lending;
    worker->owner.feed = &worker->feed;
    worker->owner.log = &worker->log;
    worker->owner.key = &worker->keys.key.public_key;
    worker->owner.price_min = worker->config.price_min;
    worker->owner.devices_asked = device != NULL ? device : "";
    gm_owner_start(&worker->owner, dir);
    gm_service_end_note(dir, NULL, 0);
    if (gm_worker_json_write(&worker->args, &worker->keys, err) != GM_OK)
        gm_log(&worker->log, GM_LOG_WARN, "gradmill account --dir will not work: %s", err->text);
    if (gm_owner_socket_open(&worker->owner, dir, err) != GM_OK)
        gm_log(&worker->log, GM_LOG_WARN,
               "gradmill top and gradmill pause will not find this worker: %s", err->text);
    return gm_worker_pages_open(&worker->pages, &worker->args, &worker->owner, err);
}

static enum gm_status worker_subsystems_open(gradmill_worker *worker, struct gm_call *call,
                                             struct gm_error *err)
{
    char hex[GM_KEY_HEX_SIZE];
    GM_TRY(args_copy(worker, &call->args, err));
    GM_TRY(priority_option_read(worker, err));
    GM_TRY(gm_lending_start(&worker->lending, &worker->args, &worker->log, err));
    GM_TRY(gm_job_policy_read(&worker->deals, &worker->args, err));
    GM_TRY(broker_connect(worker, err));
    GM_TRY(config_make(worker, err));
    GM_TRY(folders_open(worker, err));
    GM_TRY(owner_controls_open(worker, err));
    char page[2 * GM_HTTP_TOKEN_SIZE] = "";
    if (worker->pages.http != NULL)
        gm_text_append(page, sizeof page, "%s", gm_http_url(worker->pages.http));
    /* A token that the user has chosen may guard other things too, so it stays out of logs. */
    if (worker->pages.http != NULL && !gm_args_has(&worker->args, "--http-token"))
        gm_text_append(page, sizeof page, "?token=%s", worker->pages.token);
    return gm_call_result(call,
                          json_pack("{s:s, s:s}", "key",
                                    gm_key_public_hex(hex, &worker->keys.key.public_key), "page",
                                    page),
                          err);
}

enum gm_status gm_provider_open(struct gm_call *call, void *ctx, struct gm_error *err)
{
    const struct gm_provider_opening *opening = ctx;
    const struct gm_option *table = call->args.text->options;
    if (opening->out == NULL)
        return gm_error_set(err, GM_USAGE, "the place for the worker is NULL");
    if (opening->line != NULL)
        call->args.values[gm_option_find(table, "join", strlen("join")) - table] = opening->line;
    gradmill_worker *worker = gm_mem_new(1, sizeof *worker);
    if (worker == NULL || !gm_events_init(&worker->events)) {
        gm_mem_free(worker);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    gm_buf_init(&worker->args_text, SIZE_MAX);
    (void)pthread_mutex_init(&worker->lending.lock, NULL);
    (void)pthread_mutex_init(&worker->owner.lock, NULL);
    worker->log = (struct gm_log){.level = GM_LOG_INFO,
                                  .said = worker->said,
                                  .take = gm_events_log,
                                  .take_ctx = &worker->events};
    const enum gm_status status = worker_subsystems_open(worker, call, err);
    (void)gm_events_deliver(&worker->events, call, 0);
    if (status != GM_OK && status != GM_BUSY)
        gm_service_end_note(gm_args_value(&call->args, "--dir"), err->text, gm_clock_unix_s());
    if (status == GM_OK)
        *opening->out = worker;
    else
        gm_provider_close(worker);
    return status;
}

void gm_provider_close(gradmill_worker *worker)
{
    if (worker == NULL)
        return;
    gm_worker_pages_close(&worker->pages);
    gm_owner_close(&worker->owner);
    gm_keeper_stop(worker->lending.keeper);
    gm_energy_close(worker->lending.energy);
    gm_meter_stop(worker->lending.meter);
    gm_earnings_feed_stop(&worker->feed);
    gm_site_close(worker->config.site);
    gm_blob_store_close(worker->config.store);
    gm_worker_cache_close(&worker->cache);
    gm_dir_lock_release(&worker->lock);
    gm_mem_free(worker->blobs);
    gm_mem_free(worker->downloads);
    gm_mem_free(worker->receipts);
    gm_market_close(&worker->keys);
    gm_key_wipe(&worker->settings.key);
    gm_buf_fini(&worker->args_text);
    gm_events_fini(&worker->events);
    (void)pthread_mutex_destroy(&worker->lending.lock);
    (void)pthread_mutex_destroy(&worker->owner.lock);
    gm_mem_free(worker);
}

/* ---- calls from other threads ---- */

enum gm_status gm_provider_status_get(struct gm_call *call, void *ctx, struct gm_error *err)
{
    gradmill_worker *worker = ctx;
    return worker != NULL ? gm_call_result(call, gm_owner_status_json(&worker->owner, true), err)
                          : gm_error_set(err, GM_USAGE, "the worker is NULL");
}
