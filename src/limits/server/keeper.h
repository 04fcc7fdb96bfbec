/* Enforces a provider's limits: it reads the sensors, decides by limits/limits.h, and says what is
   to happen to computation and leases. A thread of its own; all calls from any other. */
#ifndef GM_LIMITS_SERVER_KEEPER_H
#define GM_LIMITS_SERVER_KEEPER_H

#include "backend/backend.h"
#include "base/log.h"
#include "hw/sensors.h"
#include "limits/limits.h"

struct gm_keeper_config {
    struct gm_limits limits;
    const char *root; /* "", or a test's folder in place of "/"; not owned, nor is the log */
    const struct gm_log *log;
    /* Fills in what the readings has of leases. */
    void (*look)(void *ctx, struct gm_limits_readings *readings);
    /* Told every time, also when nothing is new. The first is for the worker as a whole, which
       works while any device does; the second follows for each device, and may be NULL. */
    void (*order)(void *ctx, const struct gm_limits_order *order);
    void (*device_order)(void *ctx, uint32_t device, const struct gm_limits_order *order);
    void *ctx;
};

struct gm_keeper;

/* Seconds since Monday's 0:00, by the clock on the wall. */
uint32_t gm_keeper_week_s(uint64_t unix_s);

/* The first order has been given when it returns. */
enum gm_status gm_keeper_start(const struct gm_keeper_config *config, struct gm_keeper **out,
                               struct gm_error *err) GM_MUST_USE;
/* Heat, power and who else computes are read of these. Until then there is nothing to read. They
   are numbered from 0 as they come. `name` is for the log, and is not owned. */
enum gm_status gm_keeper_watch(struct gm_keeper *keeper, const struct gm_device_info *device,
                               const char *name, struct gm_error *err) GM_MUST_USE;
/* The owner speaks; what follows has been ordered when it returns. */
void gm_keeper_tell(struct gm_keeper *keeper, struct gm_limits_event event);
void gm_keeper_tell_device(struct gm_keeper *keeper, uint32_t device, struct gm_limits_event event);
void gm_keeper_device_order(struct gm_keeper *keeper, uint32_t device, struct gm_limits_order *out);
/* Returns what the sensors of a watched device say, as of the last second. */
struct gm_sensors_reading gm_keeper_device_read(struct gm_keeper *keeper, uint32_t device);
void gm_keeper_order(struct gm_keeper *keeper, struct gm_limits_order *out); /* the last one */
void gm_keeper_stop(struct gm_keeper *keeper);                               /* NULL is allowed */

#endif
