/* Finds the files of a worker that runs as a service, and the permissions that it lacks to keep
   working after a logout. */
#ifndef GM_LENDING_SERVICE_PLACE_H
#define GM_LENDING_SERVICE_PLACE_H

#include "foundations/base/bytes.h"
#include "foundations/base/os/path.h"

enum { GM_SERVICE_GAPS_SIZE = 512 };

/* The Debian package's service uses this folder, which only the service and root can read. */
#define GM_SERVICE_SYSTEM_FOLDER "/var/lib/gradmill"
/* That service has its control socket here, for local users in its group. */
#define GM_SERVICE_RUNTIME_FOLDER "/run/gradmill"
/* This link in the user's config folder points to the folder of the user's service. Like the key,
   it stays when the service is uninstalled. On Windows it is a file that holds the folder's
   path. */
#define GM_SERVICE_LINK "gradmill/service"
/* This file in the user's config folder has the service's settings. */
#define GM_SERVICE_ENV "gradmill/worker.env"
/* These variables in that file say that the service has been uninstalled, that its --device is
   only the default, and from which folder its --policy was given. */
#define GM_SERVICE_REMOVED        "GM_SERVICE_REMOVED"
#define GM_SERVICE_DEFAULT_DEVICE "GM_SERVICE_DEFAULT_DEVICE"
#define GM_SERVICE_POLICY_FOLDER  "GM_SERVICE_POLICY_FOLDER"
/* These files are in the user's config folder while the service is installed, the unit only under
   systemd. */
#define GM_SERVICE_AUTOSTART "autostart/gradmill-desktop.desktop"
#define GM_SERVICE_UNIT      "gradmill-worker.service"
#define GM_SERVICE_USER_UNIT "systemd/user/" GM_SERVICE_UNIT

/* Finds the folder in which this user's service has run, or else that of the system's service. This
   user may be unable to read the latter, and it is then found only while its worker runs. */
bool gm_service_folder_find(char out[static GM_PATH_MAX]);
/* Finds the folder in which this user's own service has run. */
bool gm_service_user_folder_find(char out[static GM_PATH_MAX]);
/* Finds the path of `name` in the user's config folder. */
enum gm_status gm_service_config_path(const char *name, char out[static GM_PATH_MAX],
                                      struct gm_error *err) GM_MUST_USE;
/* Finds the path by which the running program was called. Unlike its real path, that usually stays
   the same after an upgrade. `called` is its argv[0]. */
enum gm_status gm_service_program_find(const char *called, char out[static GM_PATH_MAX],
                                       struct gm_error *err) GM_MUST_USE;
/* Finds the path of a file in the folder of the running program. */
enum gm_status gm_service_sibling_path(const char *name, char out[static GM_PATH_MAX],
                                       struct gm_error *err) GM_MUST_USE;
/* Makes a path absolute without following its links. */
enum gm_status gm_service_path_absolute(const char *path, char out[static GM_PATH_MAX],
                                        struct gm_error *err) GM_MUST_USE;

/* Writes which permissions this worker will lack after its user has logged out, and how to grant
   them. The text is empty if none is lacking, or if this process is not a user's service. */
void gm_service_missing_permissions(char out[static GM_SERVICE_GAPS_SIZE]);

#endif
