/* Access to D-Bus through libsystemd. The library is loaded at run time and is optional, since a
   machine without it has no login manager to ask either. A connection belongs to one thread at a
   time. */
#ifndef GM_LIMITS_SERVER_SDBUS_H
#define GM_LIMITS_SERVER_SDBUS_H

#include <stdint.h>

/* These are the service, the object and the interface of systemd-logind, as sd-bus takes them. */
#define GM_LOGIND_NAME "org.freedesktop.login1"
#define GM_LOGIND      GM_LOGIND_NAME, "/org/freedesktop/login1", GM_LOGIND_NAME ".Manager"

struct gm_sdbus {
#define GM_SDBUS(result, name, parameters) result(*name) parameters;
#include "roles/limits/server/sdbus.def"
#undef GM_SDBUS
};

/* Returns the library's functions, or NULL. It is never NULL once a bus has been opened. */
const struct gm_sdbus *gm_sdbus_functions_get(void);

/* Whether the machine may have a system bus. This costs one system call and loads no library. */
bool gm_sdbus_system_exists(void);
/* These connect to the system bus and the session bus, and return NULL on failure. Calls on the
   connection time out after a few seconds. */
void *gm_sdbus_system_open(void);
void *gm_sdbus_session_open(void);
/* Closes *bus unless it is NULL, and sets it to NULL. */
void gm_sdbus_close(void **bus);
/* Frees *message unless it is NULL, and sets it to NULL. */
void gm_sdbus_message_free(void **message);

#endif
