/* Implements gradmill_worker_run. A separate thread opens the devices and runs the worker's main
   loop, because opening a device pins the opening thread to a core. The caller's thread only
   delivers events. */
#include <stdio.h>
#include <string.h>

#include "backends/common/share.h"
#include "features/device_choice/gpu_choice.h"
#include "features/lending/calls.h"
#include "features/lending/service/find.h"
#include "features/lending/state.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "training/hw/figure.h"
#include "training/hw/lora.h"
#include "training/hw/rate.h"
#include "training/model/local_weights.h"

enum { TELL_FIRST_S = 60, TELL_MOST_S = 3600, ALIVE_MS = 1000, AWAIT_MS = 100 };
/* The test of pinned host memory tries only this much. Drivers that limit pinning fail well below
   it, and pinning all that is offered would push the owner's files out of the page cache. */
enum { PINNING_TRIED_BYTES = 1 << 30 };

/* Times the log lines that tell the owner how many tasks were accepted in this run. */
struct account {
    uint64_t start_ns;
    uint64_t wait_s, due_ns; /* the current interval between log lines, and when the next is due */
};

struct run {
    gradmill_worker *worker;
    struct gm_call *call;
    struct gm_devices devices;
    struct gm_runner_slot slots[GM_SLOTS_MAX];
    /* Devices are opened under these thread settings, which no limit ever pauses. */
    struct gm_guest starting, reopening;
    struct gm_runner *runner;
    struct gm_heartbeat *heartbeat;
    struct account account;
    enum gm_status status;
    struct gm_error *err;
};

/* ---- reporting accepted work ---- */

static json_t *totals_json(const struct gm_tally_work *work)
{
    return json_pack("{s:I, s:I}", "accepted", (json_int_t)work->accepted, "operations",
                     (json_int_t)work->operations);
}

static void accepted_work_log(struct run *run, const struct gm_tally_work *work)
{
    const uint64_t passed_ns = gm_clock_monotonic_ns() - run->account.start_ns;
    char time[GM_TEXT_SIZE_CHARS], operations[GM_TEXT_SIZE_CHARS], speed[GM_FIGURE_TEXT_SIZE];
    (void)gm_text_from_seconds(time, (double)passed_ns * 1e-9);
    if (work->busy_ns == 0) {
        gm_log(&run->worker->log, GM_LOG_INFO, "no task accepted in %s", time);
        return;
    }
    gm_log(&run->worker->log, GM_LOG_INFO, "%llu task%s accepted in %s: %s operations at %s",
           (unsigned long long)work->accepted, gm_text_s(work->accepted), time,
           gm_text_from_count(operations, work->operations),
           gm_figure_text(speed, GM_FIGURE_MATMUL,
                          (double)work->operations * 1e9 / (double)work->busy_ns));
}

static void log_timer_start(struct account *account)
{
    account->start_ns = gm_clock_monotonic_ns();
    account->wait_s = TELL_FIRST_S;
    account->due_ns = account->start_ns + account->wait_s * 1000000000;
}

/* Sends an event for a newly accepted task, and may log the totals: first after a minute, and then
 * at growing intervals. */
static void accepted_task_report(void *ctx, const struct gm_tally_work *work)
{
    struct run *run = ctx;
    struct account *account = &run->account;
    const uint64_t now_ns = gm_clock_monotonic_ns();
    json_t *event = totals_json(work);
    (void)json_object_set_new(event, "event", json_string("task"));
    gm_events_add(&run->worker->events, event);
    if (now_ns < account->due_ns)
        return;
    accepted_work_log(run, work);
    account->wait_s = 2 * account->wait_s < TELL_MOST_S ? 2 * account->wait_s : TELL_MOST_S;
    account->due_ns = now_ns + account->wait_s * 1000000000;
}

/* ---- devices ---- */

static enum gm_status slot_measure(struct gm_runner_slot *slot, struct gm_error *err)
{
    GM_TRY(gm_hw_rate_measure(slot->device, GM_PROFILE_EXACT, &slot->flops_per_s, err));
    if (gm_profile_is_tensor(slot->device->native))
        GM_TRY(
            gm_hw_rate_measure(slot->device, slot->device->native, &slot->native_flops_per_s, err));
    GM_TRY(gm_lora_measure_briefly(slot->device, GM_LORA, slot->flops_per_s, &slot->lora_step_us,
                                   err));
    return gm_lora_measure_briefly(slot->device, GM_QLORA, slot->flops_per_s, &slot->qlora_step_us,
                                   err);
}

/* Returns the device's description. For a GPU that is not open, only what its driver lists is
   known. */
static struct gm_device_info device_info(const struct run *run, uint32_t number)
{
    struct gm_device *device = run->devices.devices[number];
    struct gm_device_info info = run->devices.infos[number];
    if (device != NULL)
        device->ops->info(device, &info);
    return info;
}

/* Fills in a device's slot. The benchmark runs only at the first opening, since a reopened device
   is no slower, and measuring again would waste time. */
static enum gm_status device_slot_init(struct run *run, uint32_t number,
                                       struct gm_device_notes notes, struct gm_error *err)
{
    struct gm_runner_slot *slot = &run->slots[number];
    const bool is_new = run->devices.devices[number] != NULL && slot->flops_per_s == 0;
    bool lowered;
    if (is_new)
        GM_TRY(gm_gpu_pinned_memory_probe(&run->devices, number, PINNING_TRIED_BYTES, notes,
                                          &lowered, err));
    const struct gm_device_info info = device_info(run, number);
    slot->device = run->devices.devices[number];
    slot->unopened = run->devices.failures[number];
    slot->memory_bytes = slot->device != NULL ? info.memory_bytes : 0;
    slot->guest = &run->worker->lending.device_guests[number];
    /* An id such as "opencl:0.0" already names its backend. */
    bool named = strncmp(info.id, info.backend, strlen(info.backend)) == 0;
    (void)snprintf(slot->name, sizeof slot->name, "%.15s%s%.63s", named ? "" : info.backend,
                   named ? "" : " ", info.id);
    return is_new ? slot_measure(slot, err) : GM_OK;
}

/* Warns if --device all finds no GPU. A rented machine without its driver would otherwise silently
   offer only its CPU, at a GPU's rent. */
static void missing_gpu_warn(const struct run *run)
{
    const char *asked = gm_args_value(&run->worker->args, "--device");
    struct gm_error why;
    if (asked == NULL || strcmp(asked, "all") != 0)
        return;
    for (uint32_t i = 0; i < run->devices.count; i++) {
        if (!gm_device_is_processor(&run->devices.infos[i]))
            return;
    }
    (void)gm_device_no_gpu_error(&why);
    gm_log(&run->worker->log, GM_LOG_WARN,
           "--device all offers only the CPU, because %s; --device gpus would exit instead",
           why.text);
}

static enum gm_status slots_check(const struct run *run, uint32_t count, struct gm_error *err)
{
    const uint32_t first = run->worker->config.slot_first;
    if (first + count > GM_SLOTS_MAX)
        return gm_error_set(err, GM_USAGE,
                            "--device: %u devices from slot %u on, a key has %d slots", count,
                            first, GM_SLOTS_MAX);
    return GM_OK;
}

static enum gm_status devices_open(struct run *run, struct gm_error *err)
{
    GM_TRY(gm_devices_open_for_worker(&run->worker->args, gm_call_device_notes(run->call),
                                      &run->devices, err));
    GM_TRY(slots_check(run, run->devices.count, err));
    gm_gpu_unlent_tell(&run->worker->args, gm_call_device_notices(run->call), &run->devices);
    missing_gpu_warn(run);
    GM_TRY(gm_devices_drop_failed(&run->devices, gm_call_device_notices(run->call), err));
    for (uint32_t i = 0; i < run->devices.count; i++)
        GM_TRY(device_slot_init(run, i, gm_call_device_notes(run->call), err));
    return GM_OK;
}

/* Waits until the limits allow work, since no device is opened while the owner uses the machine.
   Returns false if the worker is to exit instead. */
static bool work_allowed_await(const struct run *run)
{
    for (;; gm_clock_wait_ms(AWAIT_MS)) {
        struct gm_limits_order order;
        gm_keeper_order_get(run->worker->lending.keeper, &order);
        if (!order.still && order.word <= GM_LIMITS_LAST)
            return true;
        if (order.end)
            return false;
    }
}

/* Opens the devices without pausing for the owner's limits, because a device that was paused in its
   start-up test could not be closed. The CPU's threads keep the gm_guest that they were started
   under, so that is linked to the worker's afterwards. */
static enum gm_status devices_start(struct run *run, struct gm_error *err)
{
    const struct gm_guest *whole = &run->worker->lending.guest;
    run->starting = run->reopening = (struct gm_guest){.idle = whole->idle};
    gm_guest_enter(&run->starting);
    const enum gm_status status = devices_open(run, err);
    run->starting.whole = whole;
    gm_guest_enter(whole);
    return status;
}

static bool is_cpu(const struct run *run, uint32_t number)
{
    return strcmp(run->devices.infos[number].backend, "cpu") == 0;
}

/* device_close() and device_reopen() run in their slot's own thread. They need no lock, since each
   slot has its own entry in the device list. The CPU stays open, since it has no driver context
   that holds memory. */
static void device_close(void *ctx, uint32_t number, struct gm_runner_slot *slot)
{
    struct run *run = ctx;
    if (is_cpu(run, number))
        return;
    gm_devices_release(&run->devices, number);
    slot->device = run->slots[number].device = NULL;
}

static void info_message_log(void *ctx, const char *text)
{
    gm_log(ctx, GM_LOG_INFO, "%s", text);
}

static enum gm_status device_reopen(void *ctx, uint32_t number, struct gm_runner_slot *slot,
                                    struct gm_error *err)
{
    struct run *run = ctx;
    const struct gm_device_notes notes = {info_message_log, &run->worker->log};
    const bool is_new = run->slots[number].flops_per_s == 0;
    gm_guest_enter(is_cpu(run, number) ? slot->guest : &run->reopening);
    enum gm_status status = gm_devices_reopen(&run->devices, number, err);
    if (status == GM_OK)
        status = device_slot_init(run, number, notes, err);
    gm_guest_enter(slot->guest);
    if (status == GM_OK) {
        *slot = run->slots[number];
        return GM_OK;
    }
    gm_devices_release(&run->devices, number);
    slot->device = run->slots[number].device = NULL;
    if (is_new)
        run->slots[number].flops_per_s = 0;
    /* GM_REFUSED ends the retries, since waiting does not help a GPU that this program or its
       driver does not support. */
    return is_new && status == GM_UNSUPPORTED ? GM_REFUSED : status;
}

/* Opens a CPU device to double-check what the slot's device has computed. If that device is the CPU
   itself, the check uses scalar code instead of SIMD. */
static enum gm_status reference_cpu_open(void *ctx, uint32_t number, struct gm_device **out,
                                         struct gm_error *err)
{
    const struct run *run = ctx;
    struct gm_device *device = run->slots[number].device;
    struct gm_device_list host = {0};
    struct gm_device_info info;
    GM_TRY(gm_backend_probe("cpu", &host, err));
    /* The limit is the free RAM rather than all RAM, because the memory planner fills its limit
       before it resorts to recomputation. It is at least 1, since 0 would mean no limit. */
    const uint64_t free_bytes =
        gm_u64_max(1, gm_room_ram_usable_bytes(gm_room_ram_free_bytes(), 0));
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
    const struct run *run = ctx;
    return gm_local_weights_read(gm_args_value(&run->worker->args, "--models"), input, root, sink);
}

/* ---- the event "ready" ---- */

static json_t *slot_json(const struct run *run, uint32_t index)
{
    const struct gm_runner_slot *slot = &run->slots[index];
    const struct gm_device_info info = device_info(run, index);
    const uint32_t number = run->worker->config.slot_first + index;
    json_t *profiles = json_array();
    for (int i = 0; slot->device != NULL && i < GM_PROFILE_COUNT; i++) {
        if (slot->device->profiles[i])
            (void)json_array_append_new(profiles, json_string(gm_profile_name((enum gm_profile)i)));
    }
    return json_pack("{s:I, s:s, s:I, s:I, s:I, s:o, s:s, s:s, s:o}", "slot", (json_int_t)number,
                     "device", info.id, "threads", (json_int_t)info.thread_count, "memory_bytes",
                     (json_int_t)slot->memory_bytes, "flops_per_s", (json_int_t)slot->flops_per_s,
                     "profiles", profiles, "backend", info.backend, "label", slot->name, "name",
                     gm_json_text(info.name, strlen(info.name)));
}

static json_t *ready_json(const struct run *run)
{
    char hex[GM_KEY_HEX_SIZE];
    json_t *slots = json_array();
    for (uint32_t i = 0; i < run->devices.count; i++)
        (void)json_array_append_new(slots, slot_json(run, i));
    return json_pack("{s:s, s:s, s:o}", "event", "ready", "key",
                     gm_key_public_hex(hex, &run->worker->keys.key.public_key), "slots", slots);
}

/* ---- the worker's thread ---- */

static enum gm_status runner_make(struct run *run, struct gm_error *err)
{
    gradmill_worker *worker = run->worker;
    struct gm_runner_config config = worker->config;
    config.slots = run->slots;
    config.slot_count = run->devices.count;
    config.reopen = device_reopen;
    config.close = device_close;
    config.processor = reference_cpu_open;
    config.reopen_ctx = run;
    config.models = (struct gm_source_models){weights_find, run};
    GM_TRY(gm_runner_new(&config, &run->runner, err));
    log_timer_start(&run->account);
    gm_tally_watch(&worker->owner.tally, accepted_task_report, run);
    gm_owner_devices_set(&worker->owner, run->slots, &run->devices, config.slot_first);
    json_t *ready = ready_json(run);
    const enum gm_status status =
        gm_lending_runner_attach(&worker->lending, run->runner, worker->owner.slots,
                                 run->devices.infos, config.slot_count, err);
    gm_owner_device_pauses_restore(&worker->owner);
    /* "ready" is sent only now, when the status lists the devices. */
    gm_events_add(&worker->events, ready);
    return status;
}

static enum gm_status worker_run(struct run *run, struct gm_error *err)
{
    gradmill_worker *worker = run->worker;
    const char *invitation = worker->settings.line.invitation;
    if (invitation[0] != '\0') {
        const enum gm_status status =
            gm_join_redeem(invitation, &worker->keys, &worker->lending, err);
        if (status != GM_OK)
            return status == GM_CANCELLED ? gm_owner_exit_status(&worker->owner, err) : status;
    }
    run->heartbeat = gm_heartbeat_new(&worker->config);
    if (run->heartbeat == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
    gm_lending_heartbeat_attach(&worker->lending, run->heartbeat);
    /* Check --device now, so that a mistake is not reported only after the owner has left. */
    uint32_t count;
    GM_TRY(gm_devices_check(&worker->args, &count, err));
    GM_TRY(slots_check(run, count, err));
    if (!work_allowed_await(run))
        return gm_owner_exit_status(&worker->owner, err);
    GM_TRY(devices_start(run, err));
    GM_TRY(runner_make(run, err));
    GM_TRY(gm_runner_run(run->runner, err));
    return gm_owner_exit_status(&worker->owner, err);
}

static const char *exit_reason(const struct run *run)
{
    struct gm_limits_order order;
    gm_keeper_order_get(run->worker->lending.keeper, &order);
    if (run->status != GM_OK && run->status != GM_PREEMPTED)
        return run->err->text;
    return order.end_why != NULL ? order.end_why : "it was stopped";
}

static void *work_main(void *arg)
{
    struct run *run = arg;
    gradmill_worker *worker = run->worker;
    gm_guest_enter(&worker->lending.guest);
    run->status = worker_run(run, run->err);
    gm_worker_pages_close(&worker->pages);
    gm_owner_close(&worker->owner);
    gm_lending_end(&worker->lending);
    if (run->runner != NULL)
        accepted_work_log(run, &worker->owner.tally.work);
    gm_service_end_note(worker->owner.folder, exit_reason(run), gm_clock_unix_s());
    gm_runner_farewell(&worker->config, exit_reason(run));
    gm_runner_free(run->runner);
    gm_heartbeat_free(run->heartbeat);
    gm_devices_close(&run->devices);
    gm_events_end(&worker->events);
    return NULL;
}

/* ---- the caller's thread ---- */

static void worker_exit_request(void *ctx)
{
    gradmill_worker *worker = ctx;
    gm_lending_event_send(&worker->lending, GM_LIMITS_LEAVE, 0);
}

static enum gm_status thread_start_and_events_deliver(struct run *run, struct gm_error *err)
{
    gradmill_worker *worker = run->worker;
    pthread_t thread;
    uint64_t told_ns = 0;
    gm_call_event_emit(run->call, json_pack("{s:s}", "event", "started"));
    if (pthread_create(&thread, NULL, work_main, run) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
    while (gm_events_deliver(&worker->events, run->call, ALIVE_MS)) {
        const uint64_t alive_ns = atomic_load(&worker->lending.alive_ns);
        if ((alive_ns - told_ns) / 1000000 < ALIVE_MS / 2)
            continue;
        told_ns = alive_ns;
        gm_call_event_emit(run->call, json_pack("{s:s}", "event", "alive"));
    }
    (void)pthread_join(thread, NULL);
    GM_TRY(gm_call_result(run->call, totals_json(&worker->owner.tally.work), err));
    return run->status;
}

enum gm_status gm_provider_run(struct gm_call *call, void *ctx, struct gm_error *err)
{
    gradmill_worker *worker = ctx;
    if (worker == NULL)
        return gm_error_set(err, GM_USAGE, "the worker is NULL");
    if (atomic_exchange(&worker->has_run, true))
        return gm_error_set(err, GM_USAGE, "a worker runs only once: close it and open a new one");
    struct run *run = gm_mem_new(1, sizeof *run);
    if (run == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    run->worker = worker;
    run->call = call;
    run->err = err;
    enum gm_status status = gm_call_cancel_hook_add(call, worker_exit_request, worker, err);
    if (status == GM_OK)
        status = thread_start_and_events_deliver(run, err);
    gm_call_cancel_hook_remove(call);
    gm_mem_free(run);
    return status;
}
