#include "roles/limits/server/sdbus.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/os/library.h"
#include "foundations/base/os/path.h"

enum { PATIENCE_US = 5 * 1000 * 1000 };

static struct gm_sdbus functions;
static bool loaded;

static void library_load(void)
{
    static const char *const names[] = {"libsystemd.so.0", "libelogind.so.0", NULL};
    const struct gm_library_entry entries[] = {
#define GM_SDBUS(result, name, parameters) {#name, &functions.name},
#include "roles/limits/server/sdbus.def"
#undef GM_SDBUS
    };
    loaded = gm_library_load(names, entries, sizeof entries / sizeof *entries);
}

const struct gm_sdbus *gm_sdbus_functions_get(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, library_load);
    return loaded ? &functions : NULL;
}

bool gm_sdbus_system_exists(void)
{
    static const char plain[] = "unix:path=";
    const char *address = getenv("DBUS_SYSTEM_BUS_ADDRESS");
    if (address == NULL)
        return gm_path_exists("/run/dbus/system_bus_socket");
    /* Only a plain socket path is checked here. Any other bus address is assumed to exist. */
    return strncmp(address, plain, sizeof plain - 1) != 0 || strpbrk(address, ",;%") != NULL ||
           gm_path_exists(address + sizeof plain - 1);
}

static void *bus_open(int (*open_with)(void **))
{
    void *bus = NULL;
    if (open_with(&bus) < 0)
        return NULL;
    (void)functions.sd_bus_set_method_call_timeout(bus, PATIENCE_US);
    return bus;
}

void *gm_sdbus_system_open(void)
{
    return gm_sdbus_system_exists() && gm_sdbus_functions_get() != NULL
               ? bus_open(functions.sd_bus_open_system)
               : NULL;
}

void *gm_sdbus_session_open(void)
{
    return gm_sdbus_functions_get() != NULL ? bus_open(functions.sd_bus_open_user) : NULL;
}

void gm_sdbus_close(void **bus)
{
    if (*bus == NULL)
        return;
    functions.sd_bus_close(*bus);
    *bus = functions.sd_bus_unref(*bus);
}

void gm_sdbus_message_free(void **message)
{
    if (*message != NULL)
        *message = functions.sd_bus_message_unref(*message);
}
