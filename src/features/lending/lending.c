#include "features/lending/lending.h"

#include "features/call/time_limit.h"
#include "foundations/base/os/clock.h"
#include "roles/limits/server/rivals.h"

enum { DEGREES_MAX = 150, WATTS_MAX = 1000000, MONTH_DAYS_MAX = 31 };

static const uint64_t ALIVE_NS = UINT64_C(10) * 1000000000;

/* ---- options ---- */

static enum gm_status duration_read(const struct gm_args *args, const char *name, uint64_t *out_ms,
                                    struct gm_error *err)
{
    *out_ms = 0;
    return gm_args_has(args, name) ? gm_args_duration(args, name, out_ms, err) : GM_OK;
}

static enum gm_status count_read(const struct gm_args *args, const char *name, uint64_t max,
                                 uint64_t *out, struct gm_error *err)
{
    *out = 0;
    return gm_args_has(args, name) ? gm_args_u64(args, name, 1, max, out, err) : GM_OK;
}

static enum gm_status exit_limits_read(const struct gm_args *args, struct gm_limits *out,
                                       struct gm_error *err)
{
    struct gm_time_limit limit;
    GM_TRY(gm_time_limit_read(args, gm_clock_monotonic_ns() / 1000000, gm_clock_unix_s(), &limit,
                              err));
    out->end_ms = limit.end_ms;
    out->grace_ms = limit.grace_ms;
    return duration_read(args, "--exit-when-idle", &out->workless_ms, err);
}

static enum gm_status limits_read(const struct gm_args *args, struct gm_limits *out,
                                  struct gm_error *err)
{
    uint64_t degrees, watts;
    const char *schedule = gm_args_value(args, "--schedule");
    *out = (struct gm_limits){
        .scheduled = schedule != NULL,
        .mains = gm_args_has(args, "--mains"),
        .gpu_alone = gm_args_has(args, "--gpu-alone"),
        .yields = gm_args_has(args, "--yield") || gm_args_has(args, "--yield-to"),
        .allows_sleep = gm_args_has(args, "--allow-sleep"),
    };
    GM_TRY(duration_read(args, "--idle", &out->idle_ms, err));
    GM_TRY(exit_limits_read(args, out, err));
    GM_TRY(count_read(args, "--max-temperature", DEGREES_MAX, &degrees, err));
    GM_TRY(count_read(args, "--max-power", WATTS_MAX, &watts, err));
    out->temperature_mc = (int64_t)degrees * 1000;
    out->power_mw = watts * 1000;
    return schedule != NULL ? gm_hours_parse("--schedule", schedule, &out->hours, err) : GM_OK;
}

static enum gm_status caps_read(const struct gm_args *args, struct gm_traffic_caps *out,
                                struct gm_error *err)
{
    uint64_t day;
    GM_TRY(gm_args_u64(args, "--traffic-reset-day", 1, MONTH_DAYS_MAX, &day, err));
    out->reset_day = (uint32_t)day;
    GM_TRY(gm_traffic_rate_parse("--max-upload", gm_args_value(args, "--max-upload"),
                                 &out->upload_bytes_per_s, err));
    GM_TRY(gm_traffic_rate_parse("--max-download", gm_args_value(args, "--max-download"),
                                 &out->download_bytes_per_s, err));
    return gm_traffic_size_parse("--max-traffic", gm_args_value(args, "--max-traffic"),
                                 &out->month_bytes, err);
}

/* ---- callbacks between the monitor thread (the keeper) and the worker ---- */

uint64_t gm_lending_traffic_left(void *ctx)
{
    const struct gm_lending *lending = ctx;
    const struct gm_meter_reading reading = gm_meter_read(lending->meter);
    return gm_traffic_left_bytes(&lending->caps, &reading.month);
}

bool gm_lending_open_leases_list(struct gm_lending *lending, struct gm_buf *out)
{
    (void)pthread_mutex_lock(&lending->lock);
    const bool runs = lending->runner != NULL;
    if (runs)
        gm_runner_awaited(lending->runner, out);
    (void)pthread_mutex_unlock(&lending->lock);
    return runs;
}

bool gm_lending_runner_snapshot(struct gm_lending *lending, struct gm_runner_look *out)
{
    *out = (struct gm_runner_look){.now_ns = 0};
    (void)pthread_mutex_lock(&lending->lock);
    const bool runs = lending->runner != NULL;
    if (runs)
        gm_runner_look(lending->runner, out);
    (void)pthread_mutex_unlock(&lending->lock);
    return runs;
}

uint64_t gm_lending_broker_wait_ms(struct gm_lending *lending)
{
    (void)pthread_mutex_lock(&lending->lock);
    const uint64_t passed_ns =
        lending->awaited != NULL ? gm_clock_monotonic_ns() - lending->awaited_ns : 0;
    (void)pthread_mutex_unlock(&lending->lock);
    return passed_ns / 1000000;
}

static void worker_readings_fill(void *ctx, struct gm_limits_readings *sight)
{
    struct gm_lending *lending = ctx;
    const struct gm_runner_look *look = &lending->look;
    const bool runs = gm_lending_runner_snapshot(lending, &lending->look);
    const uint64_t now_ns = gm_clock_monotonic_ns();
    /* The worker counts as alive if the runner's main loop has updated its state recently, or has
       not started yet. */
    if (look->now_ns == 0 || now_ns - look->now_ns < ALIVE_NS)
        atomic_store(&lending->alive_ns, now_ns);
    if (!runs) {
        sight->workless_ms = gm_lending_broker_wait_ms(lending);
        return;
    }
    const struct gm_meter_reading reading = gm_meter_read(lending->meter);
    (void)gm_traffic_forbids_lease(&lending->caps, &reading.month, &look->demand, sight->traffic);
    sight->lease_ms = 0;
    for (int i = 0; i < GM_RUNNER_LEASES; i++) {
        if (look->lease_ms[i] > sight->lease_ms)
            sight->lease_ms = look->lease_ms[i];
    }
    sight->in_replica = look->in_replica;
    sight->has_steps = false;
    for (int i = 0; i < GM_SLOTS_MAX; i++)
        sight->has_steps = sight->has_steps || look->steps[i] > 0;
    sight->leased_ms = look->leased_ns != 0 ? (look->now_ns - look->leased_ns) / 1000000 : 0;
    sight->workless_ms = (look->now_ns - look->workless_ns) / 1000000;
}

static bool device_is_closed(void *ctx, uint32_t device, char failure[static GM_LIMITS_WHY_SIZE])
{
    const struct gm_runner_look *look = &((struct gm_lending *)ctx)->look;
    (void)snprintf(failure, GM_LIMITS_WHY_SIZE, "%.*s", GM_LIMITS_WHY_SIZE - 1,
                   look->unopened[device]);
    return look->closed[device];
}

static void worker_limits_apply(void *ctx, const struct gm_limits_order *order)
{
    struct gm_lending *lending = ctx;
    (void)pthread_mutex_lock(&lending->lock);
    atomic_store(&lending->guest.held, order->still && !lending->ended);
    atomic_store(&lending->ending, order->end);
    if (order->end && lending->awaited != NULL)
        gm_client_stop(lending->awaited);
    if (lending->heartbeat != NULL)
        gm_heartbeat_tick(lending->heartbeat, lending->runner, order);
    if (lending->runner != NULL) {
        gm_runner_due(lending->runner, order->due_ms);
        if (order->end)
            gm_runner_drain(lending->runner);
    }
    (void)pthread_mutex_unlock(&lending->lock);
}

static void device_limits_apply(void *ctx, uint32_t device, const struct gm_limits_order *order,
                                const struct gm_sensors_reading *reading)
{
    static const enum gm_worker_event_kind words[] = {
        [GM_LIMITS_WORK] = GM_WORKER_RESUME,  [GM_LIMITS_LAST] = GM_WORKER_LAST,
        [GM_LIMITS_REST] = GM_WORKER_SUSPEND, [GM_LIMITS_GONE] = GM_WORKER_LEAVE,
        [GM_LIMITS_YIELD] = GM_WORKER_YIELD,
    };
    struct gm_lending *lending = ctx;
    (void)pthread_mutex_lock(&lending->lock);
    atomic_store(&lending->device_guests[device].held, order->still && !lending->ended);
    if (lending->runner != NULL) {
        gm_runner_halt_note(lending->runner, device, order);
        gm_runner_tell(lending->runner, device, words[order->word]);
        gm_runner_pace(lending->runner, device, order->rests_percent);
        if (lending->energy != NULL)
            gm_runner_price_min(lending->runner, device,
                                gm_energy_tick(lending->energy, device, reading, &lending->look));
    }
    (void)pthread_mutex_unlock(&lending->lock);
}

enum gm_status gm_lending_start(struct gm_lending *lending, const struct gm_args *args,
                                const struct gm_log *log, struct gm_error *err)
{
    struct gm_keeper_config config = {.root = "",
                                      .log = log,
                                      .yields_gpus = gm_args_has(args, "--yield"),
                                      .yields_to = gm_args_value(args, "--yield-to"),
                                      .reads_sensors = gm_args_has(args, "--power-price"),
                                      .look = worker_readings_fill,
                                      .device_look = device_is_closed,
                                      .order = worker_limits_apply,
                                      .device_order = device_limits_apply,
                                      .ctx = lending};
    for (int i = 0; i < GM_SLOTS_MAX; i++)
        lending->device_guests[i] =
            (struct gm_guest){.idle = lending->guest.idle, .whole = &lending->guest};
    GM_TRY(limits_read(args, &config.limits, err));
    if (config.yields_to != NULL)
        GM_TRY(gm_rival_names_check(config.yields_to, err));
    GM_TRY(caps_read(args, &lending->caps, err));
    return gm_keeper_start(&config, &lending->keeper, err);
}

void gm_lending_waiting_client_set(struct gm_lending *lending, struct gm_client *client)
{
    (void)pthread_mutex_lock(&lending->lock);
    lending->awaited = client;
    lending->awaited_ns = gm_clock_monotonic_ns();
    (void)pthread_mutex_unlock(&lending->lock);
}

void gm_lending_heartbeat_attach(struct gm_lending *lending, struct gm_heartbeat *heartbeat)
{
    (void)pthread_mutex_lock(&lending->lock);
    lending->heartbeat = heartbeat;
    (void)pthread_mutex_unlock(&lending->lock);
}

enum gm_status gm_lending_runner_attach(struct gm_lending *lending, struct gm_runner *runner,
                                        const struct gm_runner_slot *slots,
                                        const struct gm_device_info *infos, uint32_t count,
                                        struct gm_error *err)
{
    for (uint32_t i = 0; i < count; i++)
        GM_TRY(gm_keeper_watch(lending->keeper, &infos[i], slots[i].name, err));
    (void)pthread_mutex_lock(&lending->lock);
    lending->runner = runner;
    (void)pthread_mutex_unlock(&lending->lock);
    /* Have the monitor repeat the orders that it gave before there was a runner. */
    gm_lending_event_send(lending, GM_LIMITS_LOOK, 0);
    return GM_OK;
}

void gm_lending_end(struct gm_lending *lending)
{
    (void)pthread_mutex_lock(&lending->lock);
    lending->runner = NULL;
    lending->heartbeat = NULL;
    lending->ended = true;
    atomic_store(&lending->guest.held, false);
    for (int i = 0; i < GM_SLOTS_MAX; i++)
        atomic_store(&lending->device_guests[i].held, false);
    (void)pthread_mutex_unlock(&lending->lock);
}

bool gm_lending_has_ended(struct gm_lending *lending)
{
    (void)pthread_mutex_lock(&lending->lock);
    const bool ended = lending->ended;
    (void)pthread_mutex_unlock(&lending->lock);
    return ended;
}

void gm_lending_event_send(struct gm_lending *lending, enum gm_limits_event_kind kind,
                           uint64_t for_ms)
{
    gm_keeper_event_apply(lending->keeper,
                          (struct gm_limits_event){.kind = kind, .for_ms = for_ms});
}
