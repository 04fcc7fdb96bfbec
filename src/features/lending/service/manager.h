/* Describes a worker's service, and the interface to the service manager that keeps it running.
   systemd.c has two such managers, and logon_task.c has the one for Windows. */
#ifndef GM_LENDING_SERVICE_MANAGER_H
#define GM_LENDING_SERVICE_MANAGER_H

#include <stdatomic.h>

#include "features/buying/settings.h"
#include "features/device_choice/device.h"
#include "features/lending/service/place.h"
#include "foundations/base/names.h"

enum { GM_SERVICE_PATHS = 6, GM_SERVICE_NEEDS_SIZE = 64 };

struct gm_service {
    const struct gm_service_manager *manager;
    struct gm_device_notes notes; /* receives the messages for the machine's owner */
    const atomic_bool *stop;      /* If this is set, the test under load ends. It may be NULL. */
    char program[GM_PATH_MAX];
    char env_path[GM_PATH_MAX];
    /* gm_service_settings_resolve fills in the fields from here on. `args` has the worker's
       options, with absolute paths, and with --join in place of every other way to name the broker.
       Its values point into this struct. */
    struct gm_args args;
    struct gm_buf env;
    struct gm_names kept; /* holds the words of the earlier installation's options */
    bool only_changes;    /* The command is `service set`. */
    bool stays_stopped;   /* That command does not start a service that was stopped. */
    bool has_default_device;
    char policy_folder[GM_PATH_MAX];
    char needs[GM_SERVICE_NEEDS_SIZE];
    /* the names of the devices that lack a sensor which one of the owner's limits needs */
    char blind[GM_ERROR_TEXT_SIZE];
    char line[GM_PATH_MAX];
    char proxy[GM_CONFIG_TEXT_SIZE];
    char key[GM_PATH_MAX];
    /* storage for the options' absolute paths, of which paths[1] is --key */
    char paths[GM_SERVICE_PATHS][GM_PATH_MAX];
};

/* These are a service manager's operations. One that a manager does not need is NULL. */
struct gm_service_manager {
    /* A system-wide service has this fixed folder and runs as this user, and only root may change
       it. Both are NULL for a user's service. */
    const char *folder, *user;
    /* This fails if the service cannot be installed, before anything is changed. */
    enum gm_status (*check)(struct gm_error *err);
    bool (*runs)(void);
    /* This stops the service, and waits until the worker has submitted its task. */
    enum gm_status (*stop)(struct gm_error *err);
    /* This restarts a stopped service with its earlier settings. */
    enum gm_status (*resume)(struct gm_error *err);
    /* This fails unless the service can read the file. */
    enum gm_status (*file_check)(const char *path, struct gm_error *err);
    /* This starts the worker with the settings in env_path, now and at every boot. */
    enum gm_status (*install)(const struct gm_service *service, struct gm_error *err);
    enum gm_status (*uninstall)(struct gm_error *err);
};

/* On Linux, this prefers the manager of this user's service if that is installed, then that of the
   Debian package's service, and otherwise returns the user's. Returns NULL if systemd does not
   answer. */
const struct gm_service_manager *gm_service_manager_find(void);
/* Returns advice for the case that a service is installed but its worker is not running, or
   NULL. */
const char *gm_service_absence_advice(void);

/* Returns the folder in which the worker must start, or NULL if any will do. */
const char *gm_service_working_folder(const struct gm_service *service,
                                      char room[static GM_PATH_MAX]);

#endif
