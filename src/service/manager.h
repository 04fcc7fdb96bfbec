/* A service, and the part of the system that keeps it running. systemd.c has two such managers, and
   logon_task.c has that of Windows. */
#ifndef GM_SERVICE_MANAGER_H
#define GM_SERVICE_MANAGER_H

#include "buyer/settings.h"
#include "device/device.h"
#include "service/place.h"

enum { GM_SERVICE_PATHS = 6, GM_SERVICE_NEEDS_SIZE = 64 };

struct gm_service {
    const struct gm_service_manager *manager;
    struct gm_device_notes notes; /* These get sentences for the owner. */
    char program[GM_PATH_MAX];
    char env_path[GM_PATH_MAX];
    /* gm_service_plan fills in the rest. The worker's options are `args`, with absolute paths, and
       with --join in place of every other way to name the broker. They point into this struct. */
    struct gm_args args;
    struct gm_buf env;
    char needs[GM_SERVICE_NEEDS_SIZE];
    char blind[GM_ERROR_TEXT_SIZE]; /* These devices lack the sensor that a limit needs. */
    char line[GM_PATH_MAX];
    char proxy[GM_CONFIG_TEXT_SIZE];
    char key[GM_PATH_MAX];
    char paths[GM_SERVICE_PATHS][GM_PATH_MAX]; /* The second is that of --key. */
};

/* A function that a manager has no use for is NULL. */
struct gm_service_manager {
    /* A service of the whole machine has this fixed folder and this user, and only root may change
       it. Both are NULL for a user's service. */
    const char *folder, *user;
    /* This fails if the service cannot be installed, before anything is changed. */
    enum gm_status (*check)(struct gm_error *err);
    bool (*runs)(void);
    /* This waits until the worker has handed in its task. */
    enum gm_status (*stop)(struct gm_error *err);
    /* This starts the service again as it was. */
    enum gm_status (*resume)(struct gm_error *err);
    /* This fails unless the service can read the file. */
    enum gm_status (*file_check)(const char *path, struct gm_error *err);
    /* This starts the worker with the settings in env_path, now and at every boot. */
    enum gm_status (*install)(const struct gm_service *service, struct gm_error *err);
    enum gm_status (*uninstall)(struct gm_error *err);
};

/* Under Linux, this returns the manager of this user's service if that is installed, else that of
   the Debian package's, else this user's, and NULL if systemd does not answer. */
const struct gm_service_manager *gm_service_manager_find(void);
/* Says what to do about an installed service whose worker does not run, or returns NULL. */
const char *gm_service_absence_advice(void);

/* Returns the folder in which the worker must start, or NULL if any will do. */
const char *gm_service_working_folder(const struct gm_service *service,
                                      char room[static GM_PATH_MAX]);

#endif
