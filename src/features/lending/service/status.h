/* Reports whether a service is installed, with which settings, and what its worker does. */
#ifndef GM_LENDING_SERVICE_STATUS_H
#define GM_LENDING_SERVICE_STATUS_H

#include <jansson.h>

#include "features/call/args.h"

/* Returns whether this text of worker.env is that of an installed service. */
bool gm_service_env_is_installed(const char *env);
/* Returns the object of `gradmill service status --json` (docs/reference/service.md). It needs no
   broker, and leaves out the settings if this user cannot read them. */
json_t *gm_service_status_json(void);
/* If `args` of `price` name the service's broker, this adds the service's devices and its price of
   power, unless others are given. The values point into `status`. */
enum gm_status gm_service_pay_options_apply(struct gm_args *args, const json_t *status,
                                            struct gm_error *err) GM_MUST_USE;

#endif
