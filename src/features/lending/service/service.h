/* Installs a worker as a service, changes and removes it. The caller checks the planned options
   with the worker's own code between gm_service_settings_resolve and gm_service_install. */
#ifndef GM_LENDING_SERVICE_SERVICE_H
#define GM_LENDING_SERVICE_SERVICE_H

#include "features/lending/service/manager.h"

/* Finds the service manager. `service` must be zeroed, and `called` is the program's argv[0].
   Returns GM_REFUSED if only root may change this machine's service. */
enum gm_status gm_service_open(struct gm_service *service, const char *called,
                               struct gm_device_notes notes, struct gm_error *err) GM_MUST_USE;
void gm_service_close(struct gm_service *service);

/* Works out the service's settings, without changing anything on the machine. `args` has the
   worker's options and GM_SERVICE_OPTIONS, and `line` is a --join line or NULL. Everything from
   an earlier installation is kept, unless it is replaced, unset or reset. */
enum gm_status gm_service_settings_resolve(struct gm_service *service, const struct gm_args *args,
                                           const char *line, struct gm_error *err) GM_MUST_USE;
/* Does the same for `service set`, which needs an installed service, and keeps its broker and its
   key. */
enum gm_status gm_service_change_resolve(struct gm_service *service, const struct gm_args *args,
                                         struct gm_error *err) GM_MUST_USE;
bool gm_service_is_running(const struct gm_service *service);
/* Creates the worker's folder, and a new key unless the service already has one, perhaps in an
   earlier folder. Sets service->key to the key's path. */
enum gm_status gm_service_key_make(struct gm_service *service, struct gm_error *err) GM_MUST_USE;
/* Redeems the invitation, which is not stored, and fails unless the broker lets the key work. */
enum gm_status gm_service_key_admit(const struct gm_service *service,
                                    struct gm_error *err) GM_MUST_USE;
/* Tests the devices, and then starts the service. After any failure, an earlier service is as it
   was. */
enum gm_status gm_service_install(struct gm_service *service, struct gm_error *err) GM_MUST_USE;
/* Starts an installed service, unless it runs. */
enum gm_status gm_service_start(struct gm_service *service, struct gm_error *err) GM_MUST_USE;

/* Stops and removes the service, and tells the user whether its worker still runs. The service's
   folder is kept, and its path is written to `folder`. */
enum gm_status gm_service_uninstall(struct gm_service *service, char folder[static GM_PATH_MAX],
                                    struct gm_error *err) GM_MUST_USE;

#endif
