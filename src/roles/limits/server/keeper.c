#include "roles/limits/server/keeper.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/week.h"
#include "roles/limits/server/machine_use.h"
#include "roles/limits/server/rivals.h"
#include "training/hw/sensors.h"

enum {
    LOOK_MS = 200,        /* Polling is fast during computation, to notice a key press at once. */
    LOOK_STILL_MS = 1000, /* Polling is slow while nothing computes. */
    DEVICES_EVERY_MS = 1000,
    NAMED_EVERY_MS = 2000, /* Looking for a program reads all of /proc. */
};

/* A monitored device. Each has its own limit state, since heat, other programs and pauses affect
   devices separately. */
struct watched {
    struct gm_sensors *sensors;
    const char *name;
    bool gpu;
    bool closed;
    char failure[GM_LIMITS_WHY_SIZE];
    uint64_t read_ms; /* `reading` is from this time, or is empty if that is 0. */
    struct gm_sensors_reading reading;
    struct gm_rival_watch watch;
    /* This says whether another program needed the GPU at the last reading. */
    enum gm_limits_answer rival;
    char rival_name[GM_LIMITS_NAME_SIZE];
    struct gm_limits_state state;
    struct gm_limits_order order;
};

enum { ALL_DEVICES = GM_DEVICES_MAX };

struct gm_keeper {
    struct gm_keeper_config config;
    pthread_t thread;
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t wake;
    bool closing;
    struct gm_limits_readings readings;
    struct gm_limits_order order;
    struct gm_machine_use *use;
    struct gm_awake *awake;
    /* Entry 0 applies the limits even before any device has been added. */
    struct watched devices[GM_DEVICES_MAX];
    uint32_t device_count;
    uint64_t named_ms; /* The programs of --yield-to were last looked for at this time. */
};

/* ---- taking readings ---- */

static void sensors_read(const struct gm_keeper *keeper, struct watched *device, uint64_t now_ns)
{
    const uint64_t now_ms = now_ns / 1000000;
    if (device->read_ms != 0 && now_ms - device->read_ms < DEVICES_EVERY_MS)
        return;
    device->read_ms = now_ms;
    gm_sensors_closed_set(device->sensors, device->closed);
    gm_sensors_read(device->sensors, now_ns, &device->reading);
    if (keeper->config.yields_gpus && device->gpu)
        device->rival =
            gm_rival_find_on_gpu(&device->watch, &device->reading, now_ms, device->rival_name);
}

static void devices_read(struct gm_keeper *keeper, const struct gm_limits_event *event,
                         uint64_t now_ns)
{
    const struct gm_keeper_config *config = &keeper->config;
    const bool needed = config->limits.gpu_alone || config->limits.temperature_mc != 0 ||
                        config->limits.power_mw != 0 || config->yields_gpus ||
                        config->reads_sensors;
    keeper->readings.power_mw = 0;
    for (uint32_t i = 0; i < keeper->device_count; i++) {
        struct watched *device = &keeper->devices[i];
        device->closed =
            config->device_look != NULL && config->device_look(config->ctx, i, device->failure);
        if (!needed)
            continue;
        if (!device->closed ||
            !gm_limits_stops_without_sensors(&device->state, event, &keeper->readings)) {
            sensors_read(keeper, device, now_ns);
        } else {
            device->read_ms = 0;
            device->reading = (struct gm_sensors_reading){0};
            device->rival = GM_LIMITS_NO;
        }
        keeper->readings.power_mw += device->reading.power_mw;
    }
}

/* Returns the machine's readings combined with this device's own. Until the worker has devices, no
   sensor counts as missing. */
static struct gm_limits_readings readings_of(const struct gm_keeper *keeper,
                                             const struct watched *device)
{
    struct gm_limits_readings readings = keeper->readings;
    const struct gm_sensors_reading *own = &device->reading;
    readings.has_temperature = own->has_temperature || keeper->device_count == 0;
    readings.has_power = own->has_power || keeper->device_count == 0;
    readings.temperature_mc = own->temperature_mc;
    readings.others = own->others > 0                   ? GM_LIMITS_YES
                      : device->gpu && !own->has_others ? GM_LIMITS_UNKNOWN
                                                        : GM_LIMITS_NO;
    if (readings.rival != GM_LIMITS_YES && device->rival != GM_LIMITS_NO) {
        readings.rival = device->rival;
        memcpy(readings.rival_name, device->rival_name, sizeof readings.rival_name);
    }
    memcpy(readings.failure, device->failure, sizeof readings.failure);
    return readings;
}

static void readings_take(struct gm_keeper *keeper, const struct gm_limits_event *event)
{
    const struct gm_limits *limits = &keeper->config.limits;
    struct gm_limits_readings *readings = &keeper->readings;
    const uint64_t now_ns = gm_clock_monotonic_ns(), unix_s = gm_clock_unix_s();
    const char *root = keeper->config.root;
    readings->now_ms = now_ns / 1000000;
    readings->week_s = gm_week_local_offset_s(unix_s);
    if (limits->idle_ms != 0)
        gm_machine_use_input_read(keeper->use, readings);
    keeper->config.look(keeper->config.ctx, readings);
    if (limits->mains || !limits->allows_sleep)
        readings->battery = gm_machine_use_battery_read(keeper->use);
    readings->sleeps = gm_awake_sleep_is_announced(keeper->awake);
    if (keeper->config.yields_to != NULL && readings->now_ms - keeper->named_ms >= NAMED_EVERY_MS) {
        keeper->named_ms = readings->now_ms;
        readings->rival =
            gm_rival_find_by_name(root, keeper->config.yields_to, readings->rival_name);
    }
    devices_read(keeper, event, now_ns);
}

/* ---- turning readings into orders ---- */

/* Logs when work stops or resumes. `name` is the device's name, or NULL for the whole worker. */
static void stop_or_resume_log(const struct gm_keeper *keeper, const char *name,
                               const struct gm_limits_order *last,
                               const struct gm_limits_order *order)
{
    const bool works = order->word == GM_LIMITS_WORK, worked = last->word == GM_LIMITS_WORK;
    const bool stops =
        !works && order->why[0] != '\0' && (worked || strcmp(order->why, last->why) != 0);
    if (stops || (works && !worked))
        gm_log(keeper->config.log, GM_LOG_INFO, "%s%s%s", name != NULL ? name : "",
               name != NULL ? ": " : "", works ? "works again" : order->why);
}

/* Returns whether order `a` lets its device work more than order `b` does. */
static bool order_allows_more_work(const struct gm_limits_order *a, const struct gm_limits_order *b)
{
    if (a->failed != b->failed)
        return b->failed;
    return a->word < b->word || (a->word == b->word && !a->still);
}

/* Combines the devices' orders into the whole worker's, which follows the least restricted
   device. */
static struct gm_limits_order orders_join(const struct gm_limits_order *orders, uint32_t count)
{
    struct gm_limits_order whole = orders[0];
    bool still = whole.still, awake = whole.awake;
    for (uint32_t i = 1; i < count; i++) {
        if (order_allows_more_work(&orders[i], &whole))
            whole = orders[i];
        still = still && orders[i].still;
        awake = awake || orders[i].awake;
    }
    whole.still = still;
    whole.awake = awake;
    return whole;
}

/* Takes readings, applies the event to one device or to ALL_DEVICES, and delivers the resulting
   orders. The caller holds the lock. */
static void limits_evaluate(struct gm_keeper *keeper, uint32_t addressee,
                            struct gm_limits_event event)
{
    const struct gm_limits_event look = {.kind = GM_LIMITS_LOOK};
    const uint32_t count = keeper->device_count > 0 ? keeper->device_count : 1;
    struct gm_limits_order orders[GM_DEVICES_MAX];
    /* A pause for one device must not keep the sensors of the others from being read. */
    readings_take(keeper, event.kind == GM_LIMITS_RESUME ? &event : &look);
    for (uint32_t i = 0; i < count; i++) {
        struct watched *device = &keeper->devices[i];
        const struct gm_limits_readings readings = readings_of(keeper, device);
        gm_limits_evaluate(&device->state,
                           addressee == ALL_DEVICES || addressee == i ? &event : &look, &readings,
                           &orders[i]);
    }
    const struct gm_limits_order whole = orders_join(orders, count);
    stop_or_resume_log(keeper, NULL, &keeper->order, &whole);
    keeper->config.order(keeper->config.ctx, &whole);
    /* A sleep waits for open GPUs too, since NVIDIA's driver may not survive one with them. */
    bool delays_sleep = keeper->readings.leased_ms != 0;
    for (uint32_t i = 0; i < keeper->device_count; i++) {
        struct watched *device = &keeper->devices[i];
        if (count > 1 && (strcmp(orders[i].why, whole.why) != 0 ||
                          strcmp(device->order.why, keeper->order.why) != 0))
            stop_or_resume_log(keeper, device->name, &device->order, &orders[i]);
        device->order = orders[i];
        delays_sleep = delays_sleep || (device->gpu && !device->closed);
        if (keeper->config.device_order != NULL)
            keeper->config.device_order(keeper->config.ctx, i, &orders[i], &device->reading);
    }
    gm_awake_inhibitors_set(keeper->awake, whole.awake, delays_sleep);
    keeper->order = whole;
}

static void *keeper_main(void *arg)
{
    struct gm_keeper *keeper = arg;
    (void)pthread_mutex_lock(&keeper->lock);
    while (!keeper->closing) {
        struct timespec until;
        gm_clock_deadline(&until, keeper->order.still ? LOOK_STILL_MS : LOOK_MS);
        (void)pthread_cond_timedwait(&keeper->wake, &keeper->lock, &until);
        if (!keeper->closing)
            limits_evaluate(keeper, ALL_DEVICES, (struct gm_limits_event){.kind = GM_LIMITS_LOOK});
    }
    (void)pthread_mutex_unlock(&keeper->lock);
    return NULL;
}

/* ---- starting, stopping and public accessors ---- */

static void keeper_free(struct gm_keeper *keeper)
{
    for (uint32_t i = 0; i < keeper->device_count; i++)
        gm_sensors_close(keeper->devices[i].sensors);
    gm_machine_use_close(keeper->use);
    gm_awake_close(keeper->awake);
    (void)pthread_cond_destroy(&keeper->wake);
    (void)pthread_mutex_destroy(&keeper->lock);
    gm_mem_free(keeper);
}

enum gm_status gm_keeper_start(const struct gm_keeper_config *config, struct gm_keeper **out,
                               struct gm_error *err)
{
    struct gm_keeper *keeper = gm_mem_new(1, sizeof *keeper);
    if (keeper == NULL || !gm_clock_locks_init(&keeper->lock, &keeper->wake)) {
        gm_mem_free(keeper);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    keeper->config = *config;
    keeper->awake = gm_awake_open(!config->limits.allows_sleep, config->log);
    keeper->use = gm_machine_use_open(config->root);
    if (keeper->awake == NULL || keeper->use == NULL) {
        keeper_free(keeper);
        return gm_error_no_memory(err);
    }
    keeper->devices[0] = (struct watched){.rival = GM_LIMITS_NO, .state.limits = config->limits};
    keeper->readings.rival = GM_LIMITS_NO;
    keeper->readings.in_wsl = gm_machine_use_is_in_wsl(keeper->use);
    limits_evaluate(keeper, ALL_DEVICES, (struct gm_limits_event){.kind = GM_LIMITS_LOOK});
    if (pthread_create(&keeper->thread, NULL, keeper_main, keeper) != 0) {
        keeper_free(keeper);
        return gm_error_set(err, GM_NO_MEMORY, "no thread for the owner's limits");
    }
    *out = keeper;
    return GM_OK;
}

enum gm_status gm_keeper_watch(struct gm_keeper *keeper, const struct gm_device_info *device,
                               const char *name, struct gm_error *err)
{
    struct gm_sensors *sensors;
    struct gm_sensors_reading first;
    char sys[GM_SENSORS_PATH_SIZE];
    (void)snprintf(sys, sizeof sys, "%s/sys", keeper->config.root);
    GM_TRY(gm_sensors_open(device, sys, &sensors, err));
    /* A first reading is needed, since power is computed from the change between two. */
    gm_sensors_read(sensors, gm_clock_monotonic_ns(), &first);
    (void)pthread_mutex_lock(&keeper->lock);
    const bool room = keeper->device_count < GM_DEVICES_MAX;
    const bool gpu = strcmp(device->backend, "cpu") != 0 && !device->cpu_again;
    if (room)
        keeper->devices[keeper->device_count++] =
            (struct watched){.sensors = sensors,
                             .name = name,
                             .gpu = gpu,
                             .rival = GM_LIMITS_NO,
                             .state = keeper->devices[0].state,
                             .order = keeper->order};
    (void)pthread_mutex_unlock(&keeper->lock);
    if (!room)
        gm_sensors_close(sensors);
    return GM_OK;
}

void gm_keeper_device_event_apply(struct gm_keeper *keeper, uint32_t device,
                                  struct gm_limits_event event)
{
    (void)pthread_mutex_lock(&keeper->lock);
    limits_evaluate(keeper, device, event);
    (void)pthread_mutex_unlock(&keeper->lock);
}

void gm_keeper_event_apply(struct gm_keeper *keeper, struct gm_limits_event event)
{
    gm_keeper_device_event_apply(keeper, ALL_DEVICES, event);
}

void gm_keeper_device_order_get(struct gm_keeper *keeper, uint32_t device,
                                struct gm_limits_order *out)
{
    (void)pthread_mutex_lock(&keeper->lock);
    *out = keeper->devices[device].order;
    (void)pthread_mutex_unlock(&keeper->lock);
}

struct gm_sensors_reading gm_keeper_device_read(struct gm_keeper *keeper, uint32_t device)
{
    (void)pthread_mutex_lock(&keeper->lock);
    sensors_read(keeper, &keeper->devices[device], gm_clock_monotonic_ns());
    const struct gm_sensors_reading reading = keeper->devices[device].reading;
    (void)pthread_mutex_unlock(&keeper->lock);
    return reading;
}

void gm_keeper_order_get(struct gm_keeper *keeper, struct gm_limits_order *out)
{
    (void)pthread_mutex_lock(&keeper->lock);
    *out = keeper->order;
    (void)pthread_mutex_unlock(&keeper->lock);
}

uint64_t gm_keeper_pause_end_s(struct gm_keeper *keeper, uint32_t device)
{
    (void)pthread_mutex_lock(&keeper->lock);
    const struct gm_limits_state *state = &keeper->devices[device].state;
    const uint64_t until_ms = state->paused_until_ms, now_ms = keeper->readings.now_ms;
    const uint64_t end_s = !state->paused  ? 0
                           : until_ms == 0 ? UINT64_MAX
                                           : gm_clock_unix_s() + (until_ms - now_ms) / 1000;
    (void)pthread_mutex_unlock(&keeper->lock);
    return end_s;
}

const char *gm_keeper_limit_without_sensor(const struct gm_device_info *device, bool temperature,
                                           bool power)
{
    struct gm_sensors *sensors;
    struct gm_sensors_reading reading = {0};
    struct gm_error ignored;
    if ((temperature || power) && gm_sensors_open(device, "/sys", &sensors, &ignored) == GM_OK) {
        /* Read twice, since some sensors give the power only as the energy between two readings. */
        gm_sensors_read(sensors, gm_clock_monotonic_ns(), &reading);
        gm_clock_wait_ms(LOOK_MS);
        gm_sensors_read(sensors, gm_clock_monotonic_ns(), &reading);
        gm_sensors_close(sensors);
    }
    return temperature && !reading.has_temperature ? "--max-temperature"
           : power && !reading.has_power           ? "--max-power"
                                                   : NULL;
}

void gm_keeper_awake_failure_text(struct gm_keeper *keeper, char out[static GM_AWAKE_GAP_SIZE])
{
    gm_awake_failure_text(keeper->awake, out);
}

void gm_keeper_stop(struct gm_keeper *keeper)
{
    if (keeper == NULL)
        return;
    (void)pthread_mutex_lock(&keeper->lock);
    keeper->closing = true;
    (void)pthread_cond_signal(&keeper->wake);
    (void)pthread_mutex_unlock(&keeper->lock);
    (void)pthread_join(keeper->thread, NULL);
    keeper_free(keeper);
}
