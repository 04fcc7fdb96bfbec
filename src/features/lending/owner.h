/* Handles the commands that a machine's owner sends to a worker's control socket
   (limits/server/control.h). "top", "pause MS [NAMES]", "resume [NAMES]" and "finish" each return
   one JSON object (docs/reference/cli.md). */
#ifndef GM_LENDING_OWNER_H
#define GM_LENDING_OWNER_H

#include "features/device_choice/device.h"
#include "features/lending/device_names.h"
#include "features/lending/tally.h"
#include "foundations/trust/key.h"
#include "roles/limits/server/control.h"

struct gm_owner {
    struct gm_control *control; /* the control socket, or NULL if there is none */
    struct gm_lending *lending;
    struct gm_tally tally;
    struct gm_earnings_feed *feed;
    const struct gm_log *log;
    const char *folder; /* Files in this folder preserve pauses across restarts. */
    const struct gm_key_public *key;
    const char *devices_asked; /* the value of --device, or "" */
    uint64_t price_min, start_ns;
    pthread_mutex_t lock; /* guards `unreachable` */
    /* why the broker is unreachable, or "" if it is reachable */
    char unreachable[GM_WORKER_HINDRANCE_SIZE];
    /* The fields below are valid once `lending` has a runner. */
    uint32_t slot_count, slot_first;
    struct gm_runner_slot slots[GM_SLOTS_MAX]; /* each device's slot, as it was when first opened */
    char labels[GM_SLOTS_MAX][GM_DEVICE_LABEL_CHARS]; /* each device's name for --device */
    char stable_names[GM_SLOTS_MAX][GM_DEVICE_STABLE_NAME_SIZE];
    struct gm_device_list devices;
};

/* Restores a pause that was saved in `folder`, and starts the tally of work and pay, which
   gm_owner_close stops. `folder` is not copied. The caller has set `lending`, `feed`, `log`, `key`,
   `devices_asked`, `price_min` and `lock`. */
void gm_owner_start(struct gm_owner *owner, const char *folder);
/* Opens the control socket in `folder`, or in systemd's runtime directory if the worker is a
   service. */
enum gm_status gm_owner_socket_open(struct gm_owner *owner, const char *folder,
                                    struct gm_error *err) GM_MUST_USE;
/* Records why the broker cannot be reached; `text` is "" once it can. Any thread may call this. */
void gm_owner_connection_error_set(struct gm_owner *owner, const char *text);
void gm_owner_devices_set(struct gm_owner *owner, const struct gm_runner_slot *slots,
                          const struct gm_devices *devices, uint32_t first);
/* Restores the saved pauses of single devices. Call it after gm_lending_runner_attach. */
void gm_owner_device_pauses_restore(struct gm_owner *owner);
/* Appends a health report: a line for each problem, and "ok" unless there is a failure. Returns
   false on a failure, which keeps a device from working. */
bool gm_owner_health(struct gm_owner *owner, struct gm_buf *out);
/* Returns the status that `gradmill top` shows, and works after gm_owner_close too. With `fresh` it
   waits for the broker's current earnings, which a command such as "pause" must not do. */
json_t *gm_owner_status_json(struct gm_owner *owner, bool fresh);
void gm_owner_close(struct gm_owner *owner);

/* Returns the exit status of a worker that has ended. That is GM_PREEMPTED if it was preempted, and
   GM_PEER if it was idle for too long and its broker is unreachable. */
enum gm_status gm_owner_exit_status(struct gm_owner *owner, struct gm_error *err) GM_MUST_USE;

#endif
