/* gradmill worker: offers this machine to a broker. */
#include <stdio.h>
#include <string.h>

#include "api/version.h"
#include "backend/registry.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/guest.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/dir_lock.h"
#include "cli/hardware/device_notes.h"
#include "cli/market_options.h"
#include "cli/provider/job_policy.h"
#include "cli/provider/join.h"
#include "cli/provider/lending.h"
#include "cli/provider/owner.h"
#include "cli/provider/worker_folder.h"
#include "cli/provider/worker_pages.h"
#include "cli/stop.h"
#include "cli/verb.h"
#include "hw/figure.h"
#include "hw/memory.h"
#include "hw/rate.h"
#include "lend/server/sd_notify.h"
#include "model/local_weights.h"
#include "worker/server/runner.h"

enum { TELL_FIRST_S = 60, TELL_MOST_S = 3600 };

/* What the owner is told of the verdicts of this run. */
struct account {
    uint64_t start_ns;
    uint64_t wait_s, due_ns; /* the next time */
};

struct worker {
    const struct gm_args *args;
    struct gm_join join;
    struct gm_market keys;
    struct gm_earnings_feed feed;
    struct gm_dir_lock lock;
    struct gm_stop stop;
    bool stopping;
    struct gm_devices devices;
    struct gm_runner_slot slots[GM_SLOTS_MAX];
    uint64_t slot_first; /* of the key's */
    struct gm_blob_store *store;
    struct gm_site *site;
    struct gm_runner *runner;
    struct gm_lending lending;
    struct gm_job_policy deals;
    struct gm_owner owner;
    struct gm_worker_pages pages;
    char *blobs;
    char *receipts;
    struct gm_log log;
    struct gm_log_said said[GM_LOG_SAID];
    struct account account;
};

/* ---- what it earns ---- */

static void account_tell(struct worker *worker)
{
    const struct gm_earnings_sum earned = gm_earnings_sum(&worker->owner.earnings);
    const uint64_t passed_ns = gm_clock_monotonic_ns() - worker->account.start_ns;
    char time[GM_TEXT_SIZE_CHARS], operations[GM_TEXT_SIZE_CHARS], speed[GM_FIGURE_TEXT_SIZE];
    (void)gm_text_from_seconds(time, (double)passed_ns * 1e-9);
    if (earned.busy_ns == 0) {
        gm_log(&worker->log, GM_LOG_INFO, "no task accepted in %s", time);
        return;
    }
    gm_log(&worker->log, GM_LOG_INFO, "%llu task%s accepted in %s: %s operations at %s",
           (unsigned long long)earned.accepted, gm_text_s(earned.accepted), time,
           gm_text_from_count(operations, earned.operations),
           gm_figure_text(speed, GM_FIGURE_MATMUL,
                          (double)earned.operations * 1e9 / (double)earned.busy_ns));
}

static void account_begin(struct account *account)
{
    account->start_ns = gm_clock_monotonic_ns();
    account->wait_s = TELL_FIRST_S;
    account->due_ns = account->start_ns + account->wait_s * 1000000000;
}

/* Tells after a minute and then more and more seldom, and only when there is something new. */
static void token_kept(void *ctx, struct gm_bytes token)
{
    struct worker *worker = ctx;
    struct account *account = &worker->account;
    struct gm_earnings *earnings = &worker->owner.earnings;
    const uint64_t accepted = gm_earnings_sum(earnings).accepted;
    const uint64_t now_ns = gm_clock_monotonic_ns();
    gm_earnings_add(earnings, token);
    if (gm_earnings_sum(earnings).accepted == accepted || now_ns < account->due_ns)
        return;
    account_tell(worker);
    account->wait_s = 2 * account->wait_s < TELL_MOST_S ? 2 * account->wait_s : TELL_MOST_S;
    account->due_ns = now_ns + account->wait_s * 1000000000;
}

/* ---- signals ---- */

static void drain(void *ctx)
{
    struct worker *worker = ctx;
    gm_lending_tell(&worker->lending, GM_LEND_LEAVE, 0);
}

/* The owner wants the machine: the lease goes back without penalty, and no other is asked for. */
static void suspend(void *ctx, bool pause)
{
    struct worker *worker = ctx;
    gm_lending_tell(&worker->lending, pause ? GM_LEND_GIVE_BACK : GM_LEND_CONTINUE, 0);
}

/* ---- the machine ---- */

static enum gm_status priority_take(const struct worker *worker, struct gm_error *err)
{
    const char *priority = gm_args_value(worker->args, "--priority");
    if (strcmp(priority, "idle") != 0 && strcmp(priority, "normal") != 0)
        return gm_error_set(err, GM_USAGE, "--priority: \"%s\", expected idle or normal", priority);
    if (strcmp(priority, "idle") == 0)
        gm_guest_begin();
    return GM_OK;
}

static enum gm_status folders_open(struct worker *worker, struct gm_error *err)
{
    uint64_t disk_bytes;
    const char *dir = gm_args_value(worker->args, "--dir");
    GM_TRY(gm_args_size(worker->args, "--disk", &disk_bytes, err));
    worker->blobs = gm_path_join(dir, "blobs");
    worker->receipts = gm_path_join(dir, "receipts");
    if (worker->blobs == NULL || worker->receipts == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(gm_dir_make(worker->receipts, 0755, err));
    GM_TRY(gm_dir_lock_take(&worker->lock, dir, err));
    if (worker->lock.fd < 0)
        gm_log(&worker->log, GM_LOG_WARN,
               "%s: this file system has no locks: make sure that no other worker uses the folder",
               dir);
    GM_TRY(gm_blob_store_open(worker->blobs, disk_bytes, &worker->store, err));
    GM_TRY(gm_site_open(dir, &worker->site, err));
    gm_site_warn(worker->site, dir, &worker->log);
    return GM_OK;
}

/* ---- devices ---- */

/* Measured once: a device that is opened again is not slower than it was, and lost time is lost. */
static enum gm_status slot_fill(struct worker *worker, uint32_t number, struct gm_error *err)
{
    struct gm_runner_slot *slot = &worker->slots[number];
    struct gm_device_info info;
    slot->device = worker->devices.devices[number];
    slot->device->ops->info(slot->device, &info);
    slot->memory_bytes = info.memory_bytes;
    if (slot->flops_per_s == 0)
        GM_TRY(gm_hw_rate_measure(slot->device, &slot->flops_per_s, err));
    bool named = strncmp(info.id, info.backend, strlen(info.backend)) == 0; /* "opencl:0.0" */
    (void)snprintf(slot->name, sizeof slot->name, "%s%s%s", named ? "" : info.backend,
                   named ? "" : " ", info.id);
    return GM_OK;
}

static enum gm_status devices_open(struct worker *worker, struct gm_error *err)
{
    GM_TRY(gm_args_u64(worker->args, "--slot", 0, GM_SLOTS_MAX - 1, &worker->slot_first, err));
    GM_TRY(gm_devices_from_args(worker->args, gm_cli_device_notes(worker->args), &worker->devices,
                                err));
    if (worker->slot_first + worker->devices.count > GM_SLOTS_MAX)
        return gm_error_set(err, GM_USAGE,
                            "--device: %u devices from slot %u on, a key has %d slots",
                            worker->devices.count, (unsigned)worker->slot_first, GM_SLOTS_MAX);
    for (uint32_t i = 0; i < worker->devices.count; i++)
        GM_TRY(slot_fill(worker, i, err));
    return GM_OK;
}

/* In the thread of the slot's work; the slots share nothing here but the list, each its own place.
 */
static enum gm_status device_reopen(void *ctx, uint32_t number, struct gm_runner_slot *slot,
                                    struct gm_error *err)
{
    struct worker *worker = ctx;
    slot->device = NULL;
    GM_TRY(gm_devices_reopen(&worker->devices, number, err));
    GM_TRY(slot_fill(worker, number, err));
    *slot = worker->slots[number];
    return GM_OK;
}

/* A processor that is the slot's device does without its vectors. */
static enum gm_status processor_open(void *ctx, uint32_t number, struct gm_device **out,
                                     struct gm_error *err)
{
    const struct worker *worker = ctx;
    struct gm_device *device = worker->slots[number].device;
    struct gm_device_list host = {0};
    struct gm_device_info info;
    GM_TRY(gm_backend_probe("cpu", &host, err));
    /* A plan fills its limit before it recomputes, so that is what is free, not all there is. */
    const uint64_t free_bytes = gm_hw_memory_free(&host.devices[0], "/proc", "/sys");
    struct gm_device_options options = {
        .memory_bytes_max = free_bytes < host.devices[0].memory_bytes ? free_bytes : 0};
    device->ops->info(device, &info);
    if (strcmp(info.backend, "cpu") == 0 || info.cpu_again)
        options = (struct gm_device_options){.thread_count = info.thread_count,
                                             .memory_bytes_max = info.memory_bytes,
                                             .host_memory_bytes = info.host_memory_bytes,
                                             .level = "scalar"};
    return gm_device_open("cpu", &options, out, err);
}

static bool weights_find(void *ctx, const struct gm_input *input, const struct gm_hash *root,
                         const struct gm_tensor_sink *sink)
{
    const struct worker *worker = ctx;
    return gm_local_weights_read(gm_args_value(worker->args, "--models"), input, root, sink);
}

/* ---- what it says ---- */

static void profiles_write(const struct gm_device *device, bool json, char *out, size_t size)
{
    const char *quote = json ? "\"" : "";
    const char *comma = json ? "," : ", ";
    out[0] = '\0';
    for (int i = 0; i < GM_PROFILE_COUNT; i++) {
        size_t length = strlen(out);
        if (device->profiles[i])
            (void)snprintf(out + length, size - length, "%s%s%s%s", length > 0 ? comma : "", quote,
                           gm_profile_name((enum gm_profile)i), quote);
    }
}

static void slot_print(const struct worker *worker, uint32_t number, bool json)
{
    const struct gm_runner_slot *slot = &worker->slots[number];
    const unsigned named = (unsigned)worker->slot_first + number;
    struct gm_device_info info;
    char profiles[96];
    slot->device->ops->info(slot->device, &info);
    profiles_write(slot->device, json, profiles, sizeof profiles);
    if (json)
        (void)printf("%s{\"slot\":%u,\"device\":\"%s\",\"threads\":%u,\"memory_bytes\":%llu,"
                     "\"flops_per_s\":%llu,\"profiles\":[%s]}",
                     number > 0 ? "," : "", named, info.id, info.thread_count,
                     (unsigned long long)slot->memory_bytes, (unsigned long long)slot->flops_per_s,
                     profiles);
    else
        (void)printf("  slot %u: %s, %s, %u %s%s, %.1f GFLOP/s, %s\n", named, slot->name, info.name,
                     info.thread_count,
                     strcmp(info.backend, "cpu") == 0 ? "thread" : "compute unit",
                     gm_text_s(info.thread_count), (double)slot->flops_per_s * 1e-9, profiles);
}

static void ready_print(const struct worker *worker)
{
    char hex[GM_KEY_HEX_SIZE];
    const char *key = gm_key_public_hex(hex, &worker->keys.key.public_key);
    bool json = gm_args_has(worker->args, "--json");
    if (json)
        (void)printf("{\"event\":\"ready\",\"key\":\"%s\",\"slots\":[", key);
    else
        (void)printf("worker %s\n", key);
    for (uint32_t i = 0; i < worker->devices.count; i++)
        slot_print(worker, i, json);
    if (json)
        (void)printf("]}\n");
    (void)fflush(stdout);
}

/* ---- work ---- */

/* KIND, or KIND,after=N. */
static enum gm_status lie_read(const struct worker *worker, struct gm_runner_config *config,
                               struct gm_error *err)
{
    static const char after[] = ",after=";
    const char *lie = gm_args_value(worker->args, "--lie");
    if (lie == NULL)
        return GM_OK;
    size_t length = strcspn(lie, ",");
    if (gm_lie_find(lie, length, &config->lie) != GM_OK)
        return gm_error_set(err, GM_USAGE, "--lie: \"%s\" is not a known kind of fault", lie);
    if (lie[length] == '\0')
        return GM_OK;
    if (strncmp(lie + length, after, sizeof after - 1) != 0)
        return gm_error_set(err, GM_USAGE, "--lie \"%s\": expected KIND or KIND,after=N", lie);
    return gm_text_u64("--lie after", lie + length + sizeof after - 1, 0, UINT64_MAX,
                       &config->lie_after, err);
}

static enum gm_status runner_make(struct worker *worker, struct gm_error *err)
{
    struct gm_runner_config config = {
        .key = &worker->keys.key,
        .client = worker->keys.client,
        .bypass = worker->keys.bypass,
        .broker = worker->keys.broker,
        .slots = worker->slots,
        .slot_count = worker->devices.count,
        .slot_first = (uint32_t)worker->slot_first,
        .reopen = device_reopen,
        .processor = processor_open,
        .reopen_ctx = worker,
        .store = worker->store,
        .site = worker->site,
        .models = {weights_find, worker},
        .receipts = worker->receipts,
        .log = &worker->log,
        .version = GM_VERSION,
        .keep = token_kept,
        .keep_ctx = worker,
        .segments = !gm_args_has(worker->args, "--no-segments"),
        .paid_only = gm_args_has(worker->args, "--paid-only"),
        .upload_bytes_per_s = worker->lending.caps.upload_bytes_per_s,
        .traffic_left = worker->lending.caps.month_bytes != 0 ? gm_lending_traffic_left : NULL,
        .traffic_ctx = &worker->lending,
    };
    const char *price = gm_args_value(worker->args, "--min-price");
    GM_TRY(gm_text_credits("--min-price", price, &config.price_min, err));
    if (worker->deals.has_policy)
        config.policy = &worker->deals.policy;
    config.consult = gm_job_policy_consult;
    GM_TRY(lie_read(worker, &config, err));
    GM_TRY(gm_runner_new(&config, &worker->runner, err));
    ready_print(worker);
    gm_owner_slots(&worker->owner, worker->slots, worker->devices.count,
                   (uint32_t)worker->slot_first);
    return gm_lending_join(&worker->lending, worker->runner, worker->slots, worker->devices.count,
                           err);
}

static void connection_log(void *ctx, const char *text)
{
    const struct worker *worker = ctx;
    gm_log(&worker->log, GM_LOG_WARN, "%s", text);
}

static enum gm_status broker_find(struct worker *worker, struct gm_error *err)
{
    GM_TRY(gm_join_keys(worker->args, &worker->join, &worker->keys, err));
    worker->keys.tell = connection_log;
    worker->keys.tell_ctx = worker;
    worker->keys.upload_bytes_per_s = worker->lending.caps.upload_bytes_per_s;
    GM_TRY(gm_earnings_feed_start(&worker->feed, &worker->keys, err));
    GM_TRY(gm_market_dial(&worker->keys, err));
    return gm_join_redeem(&worker->join, &worker->keys, err);
}

static void traffic_read(void *ctx, uint64_t *up_bytes, uint64_t *down_bytes)
{
    const struct worker *worker = ctx;
    const struct gm_traffic work = gm_client_traffic(worker->keys.client);
    const struct gm_traffic feed = gm_client_traffic(worker->feed.market.client);
    *up_bytes = work.sent_bytes + feed.sent_bytes;
    *down_bytes = work.received_bytes + feed.received_bytes;
}

/* What the folder remembers, and what the owner can see and say before the devices are open. */
static enum gm_status owner_open(struct worker *worker, struct gm_error *err)
{
    const char *dir = gm_args_value(worker->args, "--dir");
    const struct gm_meter_config meter = {.caps = worker->lending.caps,
                                          .folder = dir,
                                          .log = &worker->log,
                                          .read = traffic_read,
                                          .ctx = worker};
    GM_TRY(gm_meter_start(&meter, &worker->lending.meter, err));
    worker->owner = (struct gm_owner){.lending = &worker->lending,
                                      .feed = &worker->feed,
                                      .log = &worker->log,
                                      .key = &worker->keys.key.public_key};
    GM_TRY(gm_owner_start(&worker->owner, dir, err));
    if (gm_worker_folder_note(worker->args, &worker->keys, err) != GM_OK)
        gm_log(&worker->log, GM_LOG_WARN, "gradmill account --dir will not work: %s", err->text);
    if (gm_owner_open(&worker->owner, dir, err) != GM_OK)
        gm_log(&worker->log, GM_LOG_WARN,
               "gradmill top and gradmill pause will not find this worker: %s", err->text);
    return gm_worker_pages_open(&worker->pages, worker->args, &worker->owner, err);
}

static enum gm_status worker_do(struct worker *worker, struct gm_error *err)
{
    struct gm_stop_calls calls = {.heard = drain, .pause = suspend, .ctx = worker};
    GM_TRY(priority_take(worker, err)); /* before there are threads, as the next */
    GM_TRY(gm_stop_block(calls, err));
    GM_TRY(gm_lending_start(&worker->lending, worker->args, &worker->log, err));
    GM_TRY(gm_stop_start(&worker->stop, calls, err));
    worker->stopping = true;
    GM_TRY(gm_job_policy_read(&worker->deals, worker->args, err));
    GM_TRY(broker_find(worker, err));
    GM_TRY(folders_open(worker, err));
    GM_TRY(owner_open(worker, err));
    gm_sd_notify("READY=1"); /* the devices may have to wait for the owner to leave */
    GM_TRY(devices_open(worker, err));
    GM_TRY(runner_make(worker, err));
    account_begin(&worker->account);
    GM_TRY(gm_runner_run(worker->runner, err));
    return gm_lending_result(&worker->lending, err);
}

static void worker_fini(struct worker *worker)
{
    if (worker->stopping)
        gm_stop_end(&worker->stop);
    gm_worker_pages_close(&worker->pages);
    gm_owner_close(&worker->owner);
    gm_lending_end(&worker->lending);
    if (worker->runner != NULL)
        account_tell(worker);
    gm_runner_free(worker->runner);
    gm_meter_stop(worker->lending.meter);
    gm_earnings_feed_stop(&worker->feed);
    gm_devices_close(&worker->devices);
    gm_site_close(worker->site);
    gm_blob_store_close(worker->store);
    gm_dir_lock_release(&worker->lock);
    gm_mem_free(worker->blobs);
    gm_mem_free(worker->receipts);
    gm_market_close(&worker->keys);
}

static enum gm_status worker_run(const struct gm_args *args, struct gm_error *err)
{
    struct worker worker = {
        .args = args,
        .lock = {.fd = -1},
        .log = {.stream = stderr, .part = "worker", .level = GM_LOG_INFO},
    };
    worker.log.said = worker.said;
    enum gm_status status = worker_do(&worker, err);
    worker_fini(&worker);
    return status;
}

static const struct gm_option worker_options[] = {
    GM_MARKET_OPTIONS,
    GM_JOIN_OPTIONS,
    {"--dir", "DIR", "the folder for datasets, weights and receipts", "gradmill-worker"},
    {"--disk", "SIZE", "the disk quota for DIR; 0: no limit", "4GiB"},
    {"--slot", "N",
     "the first of the key's 16 slots that this worker uses; workers that share a key need "
     "different slots",
     "0"},
    {"--models", "DIR",
     "a folder of published models, which then need not be downloaded; the Hugging Face cache is "
     "searched too",
     NULL},
    {"--min-price", "CREDITS", "the minimum price per TFLOPS-hour", "0"},
    {"--paid-only", NULL, "decline unpaid tasks if the broker has a price", NULL},
    {"--no-segments", NULL, "take only single tasks, and no leases for many steps", NULL},
    GM_JOB_POLICY_OPTIONS,
    {"--priority", "LEVEL",
     "the scheduling priority; idle: other programs go first; normal: equal to them", "idle"},
    GM_HTTP_OPTIONS,
    {"--json", NULL, "print a JSON object when ready", NULL},
    {"--lie", "KIND[,after=N]",
     "fault injection: cheat on purpose after N tasks, to test that it is detected: element, "
     "scaled, deep, low, silent ... (docs/reference/cli.md)",
     NULL},
    GM_LENDING_OPTIONS,
    GM_DEVICES_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_worker = {
    .text =
        {.name = "worker",
         .usage =
             "--broker ADDRESS --broker-key KEY --key FILE [options], or --join LINE [options]",
         .summary = "run a worker, which computes a broker's tasks on this machine",
         .details =
             "The worker computes tasks until SIGTERM or Ctrl-C: the first lets the current "
             "task or step finish, and the second exits at once. SIGUSR1 frees the machine and "
             "returns "
             "the lease without penalty; SIGCONT undoes that. No foreign code runs here: a task is "
             "a list of known tensor operations. The broker's signed receipts are kept in "
             "DIR/receipts, and gradmill verify reads them.",
         .options = worker_options,
         .operands_min = 0,
         .operands_max = 0},
    .run = worker_run,
};
