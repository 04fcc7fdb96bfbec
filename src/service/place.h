/* Where a worker that runs as a service is found, and what it lacks to go on after a logout. */
#ifndef GM_SERVICE_PLACE_H
#define GM_SERVICE_PLACE_H

#include "base/bytes.h"
#include "base/os/path.h"

enum { GM_SERVICE_GAPS_SIZE = 512 };

/* The folder of the Debian package's service, which only it and root can read. */
#define GM_SERVICE_SYSTEM_FOLDER "/var/lib/gradmill"
/* In the user's config folder, this link leads to the folder of the user's service. It outlasts the
   service, as the key does. On Windows it is a file that holds the folder's path. */
#define GM_SERVICE_LINK "gradmill/service"
/* The service's settings lie beside it. */
#define GM_SERVICE_ENV "gradmill/worker.env"
/* These are there too while the service is installed, though the unit only under systemd. */
#define GM_SERVICE_AUTOSTART "autostart/gradmill-desktop.desktop"
#define GM_SERVICE_UNIT      "gradmill-worker.service"
#define GM_SERVICE_USER_UNIT "systemd/user/" GM_SERVICE_UNIT

/* Sends a request to the worker in ./gradmill-worker, or else to this user's service, or else to
   the system's, as gm_control_ask does. Returns GM_NOT_FOUND if none of them runs. */
enum gm_status gm_service_ask(const char *ask, struct gm_buf *answer,
                              struct gm_error *err) GM_MUST_USE;

/* Finds the folder in which this user's service has run, or else the system's. The latter may be
   closed to this user, and then counts only while its worker runs. */
bool gm_service_folder_find(char out[static GM_PATH_MAX]);
/* Finds only the former. */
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

/* A worker calls this to learn what it will not be allowed after its user has logged out. The text
   names the remedy, and is empty if nothing is lacking or this process is no user's service. */
void gm_service_gaps(char out[static GM_SERVICE_GAPS_SIZE]);

#endif
