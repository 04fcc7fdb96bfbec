/* "Lending" is running a worker within the limits that the machine's owner sets (idle time, hours,
   temperature, power). This file has their options, and applies the decisions of the monitor thread
   (the keeper) to the worker's runner. */
#ifndef GM_LENDING_LENDING_H
#define GM_LENDING_LENDING_H

#include <pthread.h>

#include "features/call/args.h"
#include "features/lending/energy.h"
#include "foundations/base/guest.h"
#include "roles/limits/server/keeper.h"
#include "roles/limits/server/meter.h"
#include "roles/worker/server/heartbeat.h"
#include "roles/worker/server/runner.h"

/* clang-format off */
#define GM_LENDING_OPTIONS                                                                         \
    {"--idle", "TIME",                                                                             \
     "work only after this machine has had no user input for this long, such as 5m", NULL},        \
    {"--schedule", "HOURS",                                                                        \
     "work only during these hours, such as \"Mon-Fri 22:00-07:00, Sat, Sun\"", NULL},             \
    {"--mains", NULL, "work only on AC power, not on battery", NULL},                              \
    {"--gpu-alone", NULL, "do not work while another program computes on a GPU", NULL},            \
    {"--yield", NULL,                                                                              \
     "give a GPU back within seconds when another program, such as a game, loads it or takes "     \
     "much of its memory",                                                                         \
     NULL},                                                                                        \
    {"--yield-to", "NAME,...", "give all devices back while one of these programs runs", NULL},    \
    {"--allow-sleep", NULL, "do not keep this machine awake while it has a task", NULL},           \
    {"--max-temperature", "DEGREES", "pause while a device is hotter than this (Celsius)", NULL},  \
    {"--max-power", "WATTS", "pause while the devices' mean power draw is above this", NULL},      \
    GM_ENERGY_OPTIONS,                                                                             \
    {"--max-upload", "RATE", "the cap on the upload rate, such as 20Mbit or 2MiB; 0: none", "0"},  \
    {"--max-download", "RATE", "the cap on the download rate, such as 100Mbit; 0: none", "0"},     \
    {"--max-traffic", "SIZE",                                                                      \
     "the cap on a month's traffic, up and down together, such as 500GB; 0: none", "0"},           \
    {"--traffic-reset-day", "DAY", "the day of the month on which that count starts anew", "1"},   \
    {"--until", "TIME",                                                                            \
     "exit by this time of day, such as 07:00, and take no task that would run past it", NULL},    \
    {"--for", "TIME", "the same, as a duration, such as 55m", NULL},                               \
    {"--exit-when-idle", "TIME", "exit after this long without a task", NULL},                     \
    {"--grace", "TIME",                                                                            \
     "the grace period of a batch job: on SIGTERM, exit within this time, give back a "            \
     "task that would take longer, and ask to be requeued with exit code 75",                      \
     NULL}
/* clang-format on */

struct gm_lending {
    struct gm_keeper *keeper;
    struct gm_traffic_caps caps;
    struct gm_meter *meter; /* The traffic meter is not owned, and exists before the runner does. */
    struct gm_energy *energy; /* The energy count is NULL without --power-price. */
    /* Only the monitor thread's callbacks use this latest snapshot of the runner's state. */
    struct gm_runner_look look;
    struct gm_guest guest, device_guests[GM_SLOTS_MAX];
    /* when both the monitor thread and the runner were last seen to be responsive */
    _Atomic uint64_t alive_ns;
    atomic_bool ending;
    pthread_mutex_t lock; /* The lock guards the fields below. The caller must initialize it. */
    struct gm_client *awaited;
    uint64_t awaited_ns;
    struct gm_runner *runner; /* NULL before the runner starts and after it ends */
    /* This reports the worker's state to the broker. It is NULL until the worker's key is allowed
       to work there. */
    struct gm_heartbeat *heartbeat;
    bool ended;
};

/* Starts the monitor thread. From now on, the compute threads pause whenever a limit requires
   it. */
enum gm_status gm_lending_start(struct gm_lending *lending, const struct gm_args *args,
                                const struct gm_log *log, struct gm_error *err) GM_MUST_USE;
/* Marks the worker as waiting for the broker on `client`, until this is called with NULL. Meanwhile
   the worker counts as idle, and an order to exit stops that client. */
void gm_lending_waiting_client_set(struct gm_lending *lending, struct gm_client *client);
/* Returns how long the worker has been waiting for the broker, or 0 if it is not waiting. */
uint64_t gm_lending_broker_wait_ms(struct gm_lending *lending);
/* Attaches the worker's runner, and starts monitoring its devices. */
enum gm_status gm_lending_runner_attach(struct gm_lending *lending, struct gm_runner *runner,
                                        const struct gm_runner_slot *slots,
                                        const struct gm_device_info *infos, uint32_t count,
                                        struct gm_error *err) GM_MUST_USE;
/* Call this before the runner is freed. Afterwards no limit pauses the compute threads. */
void gm_lending_end(struct gm_lending *lending);
bool gm_lending_has_ended(struct gm_lending *lending);
/* Takes a snapshot of the runner's state. Returns false, with `out` zeroed, while there is no
   runner. */
bool gm_lending_runner_snapshot(struct gm_lending *lending, struct gm_runner_look *out);
/* Appends the ids of the leases that the worker holds or awaits a verdict on, as gm_runner_awaited
   does. Returns false while there is no runner. */
bool gm_lending_open_leases_list(struct gm_lending *lending, struct gm_buf *out);
/* Sends an event, such as a pause, to the monitor thread. Any thread may call this between the
   start and the end. */
void gm_lending_event_send(struct gm_lending *lending, enum gm_limits_event_kind kind,
                           uint64_t for_ms);
/* Returns the bytes left of the month's traffic cap. This is a callback for gm_runner_config, and
   `ctx` is the struct gm_lending. */
uint64_t gm_lending_traffic_left(void *ctx);
/* From now until the end, each decision of the monitor thread also updates the state that
   `heartbeat` reports to the broker. */
void gm_lending_heartbeat_attach(struct gm_lending *lending, struct gm_heartbeat *heartbeat);

#endif
