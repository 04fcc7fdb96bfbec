#include "lend/server/keeper.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/mem.h"
#include "hw/sensors.h"
#include "lend/server/read.h"

enum {
    LOOK_MS = 200,        /* while something computes: a key is to be noticed at once */
    LOOK_STILL_MS = 1000, /* while nothing does */
    DEVICES_EVERY_MS = 1000,
    WEEK_S = GM_WEEK_MINUTES * 60,
};

struct watched {
    struct gm_sensors *sensors;
    bool gpu;
};

struct gm_keeper {
    struct gm_keeper_config config;
    pthread_t thread;
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t wake;
    bool closing;
    struct gm_lend lend;
    struct gm_lend_sight sight;
    struct gm_lend_order order;
    struct gm_logind logind;
    struct watched devices[GM_DEVICES_MAX];
    uint32_t device_count;
    uint64_t devices_ms; /* when they were read last */
};

/* ---- what there is to see ---- */

/* The hottest, all power, and anybody on any of them, as far as they tell. */
static void devices_read(struct gm_keeper *keeper, uint64_t now_ns)
{
    struct gm_lend_sight *sight = &keeper->sight;
    if (keeper->devices_ms != 0 && sight->now_ms - keeper->devices_ms < DEVICES_EVERY_MS)
        return;
    keeper->devices_ms = sight->now_ms;
    sight->has_temperature = sight->has_power = keeper->device_count == 0;
    sight->temperature_mc = 0;
    sight->power_mw = 0;
    sight->others = GM_LEND_NO;
    for (uint32_t i = 0; i < keeper->device_count; i++) {
        struct gm_sensors_reading reading;
        gm_sensors_read(keeper->devices[i].sensors, now_ns, &reading);
        sight->has_temperature = sight->has_temperature || reading.has_temperature;
        sight->has_power = sight->has_power || reading.has_power;
        if (reading.temperature_mc > sight->temperature_mc)
            sight->temperature_mc = reading.temperature_mc;
        sight->power_mw += reading.power_mw;
        if (reading.others > 0)
            sight->others = GM_LEND_YES;
        else if (keeper->devices[i].gpu && !reading.has_others && sight->others == GM_LEND_NO)
            sight->others = GM_LEND_UNKNOWN;
    }
}

uint32_t gm_keeper_week_s(uint64_t unix_s)
{
    const time_t now = (time_t)unix_s;
    struct tm local = {0};
    (void)localtime_r(&now, &local);
    const int day = (local.tm_wday + 6) % 7; /* Monday is the first */
    return (uint32_t)(((day * 24 + local.tm_hour) * 60 + local.tm_min) * 60 + local.tm_sec) %
           WEEK_S;
}

static void sight_take(struct gm_keeper *keeper)
{
    const struct gm_lend_limits *limits = &keeper->config.limits;
    struct gm_lend_sight *sight = &keeper->sight;
    const uint64_t now_ns = gm_clock_monotonic_ns(), unix_s = gm_clock_unix_s();
    const char *root = keeper->config.root;
    sight->now_ms = now_ns / 1000000;
    sight->week_s = gm_keeper_week_s(unix_s);
    if (limits->idle_ms != 0)
        sight->untouched =
            gm_idle_read(root, root[0] == '\0' ? &keeper->logind : NULL, unix_s, &sight->quiet_ms);
    if (limits->mains)
        sight->battery = gm_battery_read(root);
    if (limits->gpu_alone || limits->temperature_mc != 0 || limits->power_mw != 0)
        devices_read(keeper, now_ns);
    keeper->config.look(keeper->config.ctx, sight);
}

/* ---- what follows ---- */

static void order_log(const struct gm_keeper *keeper, const struct gm_lend_order *order)
{
    const bool works = order->word == GM_LEND_WORK;
    const bool worked = keeper->order.word == GM_LEND_WORK;
    if (works && !worked)
        gm_log(keeper->config.log, GM_LOG_INFO, "works again");
    else if (!works && order->why[0] != '\0' &&
             (worked || strcmp(order->why, keeper->order.why) != 0))
        gm_log(keeper->config.log, GM_LOG_INFO, "%s", order->why);
}

/* Under the lock. */
static void step(struct gm_keeper *keeper, struct gm_lend_event event)
{
    struct gm_lend_order order;
    sight_take(keeper);
    gm_lend_step(&keeper->lend, &event, &keeper->sight, &order);
    order_log(keeper, &order);
    keeper->order = order;
    keeper->config.order(keeper->config.ctx, &order);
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
            step(keeper, (struct gm_lend_event){.kind = GM_LEND_LOOK});
    }
    (void)pthread_mutex_unlock(&keeper->lock);
    return NULL;
}

/* ---- life ---- */

static void keeper_free(struct gm_keeper *keeper)
{
    for (uint32_t i = 0; i < keeper->device_count; i++)
        gm_sensors_close(keeper->devices[i].sensors);
    gm_logind_close(&keeper->logind);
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
    keeper->lend.limits = config->limits;
    keeper->sight.in_wsl = gm_wsl_read(config->root);
    step(keeper, (struct gm_lend_event){.kind = GM_LEND_LOOK});
    if (pthread_create(&keeper->thread, NULL, keeper_main, keeper) != 0) {
        keeper_free(keeper);
        return gm_error_set(err, GM_NO_MEMORY, "no thread for the owner's limits");
    }
    *out = keeper;
    return GM_OK;
}

enum gm_status gm_keeper_watch(struct gm_keeper *keeper, const struct gm_device_info *device,
                               struct gm_error *err)
{
    struct gm_sensors *sensors;
    struct gm_sensors_reading first;
    char sys[GM_READ_PATH_SIZE];
    (void)snprintf(sys, sizeof sys, "%s/sys", keeper->config.root);
    GM_TRY(gm_sensors_open(device, sys, &sensors, err));
    gm_sensors_read(sensors, gm_clock_monotonic_ns(), &first); /* power is what changed since */
    (void)pthread_mutex_lock(&keeper->lock);
    const bool room = keeper->device_count < GM_DEVICES_MAX;
    const bool gpu = strcmp(device->backend, "cpu") != 0 && !device->cpu_again;
    if (room)
        keeper->devices[keeper->device_count++] = (struct watched){sensors, gpu};
    (void)pthread_mutex_unlock(&keeper->lock);
    if (!room)
        gm_sensors_close(sensors);
    return GM_OK;
}

void gm_keeper_tell(struct gm_keeper *keeper, struct gm_lend_event event)
{
    (void)pthread_mutex_lock(&keeper->lock);
    step(keeper, event);
    (void)pthread_mutex_unlock(&keeper->lock);
}

void gm_keeper_order(struct gm_keeper *keeper, struct gm_lend_order *out)
{
    (void)pthread_mutex_lock(&keeper->lock);
    *out = keeper->order;
    (void)pthread_mutex_unlock(&keeper->lock);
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
