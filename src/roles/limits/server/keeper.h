/* The keeper is the monitor that enforces an owner's limits.

   The rules in limits/limits.h are pure, so something must feed them. The keeper's thread takes
   readings every 200 ms, or every second while computing is stopped, and passes the resulting
   orders to callbacks. Each device has its own state and sensors, so a hot card does not stop the
   others. Only power is summed over all devices.

   Any thread may call these functions. Callbacks run one at a time under the keeper's lock, on its
   thread or on a caller's, and must not call the keeper. */
#ifndef GM_LIMITS_SERVER_KEEPER_H
#define GM_LIMITS_SERVER_KEEPER_H

#include "backends/common/backend.h"
#include "foundations/base/log.h"
#include "roles/limits/limits.h"
#include "roles/limits/server/awake.h"
#include "training/hw/sensors.h"

struct gm_keeper_config {
    struct gm_limits limits;
    bool yields_gpus; /* A GPU is given back when another program loads it. */
    /* Every device is released while a program in this comma-separated list runs. It may be
       NULL. */
    const char *yields_to;
    /* The sensors are read for the `device_order` callback, even if no limit needs them. */
    bool reads_sensors;
    /* Sensor paths begin with `root`, which is "" except in tests. `root` and `log` are
       borrowed. */
    const char *root;
    const struct gm_log *log;
    /* Adds the worker's leases and traffic to the sensor readings. */
    void (*look)(void *ctx, struct gm_limits_readings *readings);
    /* This callback runs after `look` for each device, and may be NULL. It writes why the device
       cannot be opened, if it cannot, and returns whether the device is closed. */
    bool (*device_look)(void *ctx, uint32_t device, char failure[static GM_LIMITS_WHY_SIZE]);
    /* These callbacks receive every order, even an unchanged one. `order` is for the whole worker,
       which works while any device does. `device_order` follows for each device, and may be
       NULL. */
    void (*order)(void *ctx, const struct gm_limits_order *order);
    void (*device_order)(void *ctx, uint32_t device, const struct gm_limits_order *order,
                         const struct gm_sensors_reading *reading);
    void *ctx;
};

struct gm_keeper;

/* Starts the keeper, and delivers the first order before returning. */
enum gm_status gm_keeper_start(const struct gm_keeper_config *config, struct gm_keeper **out,
                               struct gm_error *err) GM_MUST_USE;
/* Adds a device whose temperature, power and other users are monitored. Devices are numbered from 0
   in the order of these calls. `name` is borrowed for the log. */
enum gm_status gm_keeper_watch(struct gm_keeper *keeper, const struct gm_device_info *device,
                               const char *name, struct gm_error *err) GM_MUST_USE;
/* These two functions apply an owner's command to all devices or to one, and deliver the resulting
   orders before returning. */
void gm_keeper_event_apply(struct gm_keeper *keeper, struct gm_limits_event event);
void gm_keeper_device_event_apply(struct gm_keeper *keeper, uint32_t device,
                                  struct gm_limits_event event);
/* Copies the latest order for one device. */
void gm_keeper_device_order_get(struct gm_keeper *keeper, uint32_t device,
                                struct gm_limits_order *out);
/* Returns what the sensors of a watched device say, as of the last second. */
struct gm_sensors_reading gm_keeper_device_read(struct gm_keeper *keeper, uint32_t device);
/* Copies the latest order for the whole worker. */
void gm_keeper_order_get(struct gm_keeper *keeper, struct gm_limits_order *out);
/* Writes why the machine cannot be kept awake, or else an empty text. */
void gm_keeper_awake_failure_text(struct gm_keeper *keeper, char out[static GM_AWAKE_GAP_SIZE]);
void gm_keeper_stop(struct gm_keeper *keeper); /* `keeper` may be NULL. */

/* Returns the command-line option of a requested temperature or power limit whose sensor the device
   lacks now, or NULL if it lacks none. */
const char *gm_keeper_limit_without_sensor(const struct gm_device_info *device, bool temperature,
                                           bool power);
/* Returns the Unix time at which a device's pause ends, 0 if it is not paused, and UINT64_MAX if
   the pause lasts until RESUME. Device 0 is valid even before gm_keeper_watch is called. */
uint64_t gm_keeper_pause_end_s(struct gm_keeper *keeper, uint32_t device);

#endif
