/* Queries GNOME and KDE over D-Bus for the user's idle time and for idle and sleep inhibitors. */
#include <errno.h>
#include <string.h>

#include "features/lending/desktop/source.h"
#include "roles/limits/server/awake.h"
#include "roles/limits/server/sdbus.h"

#define MUTTER                                                                                     \
    "org.gnome.Mutter.IdleMonitor", "/org/gnome/Mutter/IdleMonitor/Core",                          \
        "org.gnome.Mutter.IdleMonitor"
#define GNOME "org.gnome.SessionManager", "/org/gnome/SessionManager", "org.gnome.SessionManager"
#define KDE                                                                                        \
    "org.kde.Solid.PowerManagement", "/org/kde/Solid/PowerManagement/PolicyAgent",                 \
        "org.kde.Solid.PowerManagement.PolicyAgent"

enum { GNOME_SUSPEND = 4, GNOME_IDLE = 8, KDE_CHANGE_SCREEN_SETTINGS = 4 };

/* Reads the one value of a call's reply, and frees the reply. */
static bool reply_read_and_free(int result, void **reply, const char *type, void *out)
{
    const bool whole =
        result >= 0 && gm_sdbus_functions_get()->sd_bus_message_read(*reply, type, out) > 0;
    gm_sdbus_message_free(reply);
    return whole;
}

static enum gm_status mutter_idle_time_read(void *bus, uint64_t *quiet_ms)
{
    void *reply = NULL;
    const int result =
        gm_sdbus_functions_get()->sd_bus_call_method(bus, MUTTER, "GetIdletime", NULL, &reply, "");
    if (reply_read_and_free(result, &reply, "t", quiet_ms))
        return GM_OK;
    return result == -ETIMEDOUT ? GM_BUSY : GM_UNAVAILABLE;
}

static void mutter_close(void *bus)
{
    gm_sdbus_close(&bus);
}

bool gm_desktop_mutter_open(struct gm_desktop_source *out)
{
    uint64_t quiet_ms;
    void *bus = gm_sdbus_session_open();
    if (bus != NULL && mutter_idle_time_read(bus, &quiet_ms) == GM_UNAVAILABLE)
        gm_sdbus_close(&bus);
    *out = (struct gm_desktop_source){"Mutter", bus, mutter_idle_time_read, mutter_close};
    return bus != NULL;
}

/* Discards unsolicited D-Bus messages, and reconnects if the connection has ended. */
static bool bus_is_ready(void **bus, void *(*open_with)(void))
{
    int handled = 0;
    while (*bus != NULL && (handled = gm_sdbus_functions_get()->sd_bus_process(*bus, NULL)) > 0)
        continue;
    if (handled < 0)
        gm_sdbus_close(bus);
    if (*bus == NULL)
        *bus = open_with();
    return *bus != NULL;
}

static bool is_inhibited(void *bus, const char *service, const char *object, const char *interface,
                         const char *method, uint32_t what)
{
    void *reply = NULL;
    int inhibited = 0;
    const int result = gm_sdbus_functions_get()->sd_bus_call_method(
        bus, service, object, interface, method, NULL, &reply, "u", what);
    return reply_read_and_free(result, &reply, "b", &inhibited) && inhibited != 0;
}

bool gm_desktop_screen_is_kept_on(struct gm_desktop_buses *buses)
{
    return bus_is_ready(&buses->session, gm_sdbus_session_open) &&
           (is_inhibited(buses->session, GNOME, "IsInhibited", GNOME_IDLE) ||
            is_inhibited(buses->session, KDE, "HasInhibition", KDE_CHANGE_SCREEN_SETTINGS));
}

static bool worker_blocks_sleep(void *bus)
{
    const struct gm_sdbus *sd = gm_sdbus_functions_get();
    void *reply = NULL;
    const char *what, *who, *why, *mode;
    uint32_t user, process;
    bool blocks = false;
    if (sd->sd_bus_call_method(bus, GM_LOGIND, "ListInhibitors", NULL, &reply, "") >= 0 &&
        sd->sd_bus_message_enter_container(reply, 'a', "(ssssuu)") >= 0) {
        while (!blocks && sd->sd_bus_message_read(reply, "(ssssuu)", &what, &who, &why, &mode,
                                                  &user, &process) > 0)
            blocks = strcmp(who, GM_AWAKE_WHO) == 0 && strcmp(what, "sleep") == 0 &&
                     strcmp(mode, "block") == 0;
    }
    gm_sdbus_message_free(&reply);
    return blocks;
}

void gm_desktop_sleep_lock_relay(struct gm_desktop_buses *buses)
{
    void *reply = NULL;
    if (!bus_is_ready(&buses->session, gm_sdbus_session_open))
        return;
    const struct gm_sdbus *sd = gm_sdbus_functions_get();
    const bool blocks =
        bus_is_ready(&buses->system, gm_sdbus_system_open) && worker_blocks_sleep(buses->system);
    if (blocks && buses->cookie == 0) {
        const int result = sd->sd_bus_call_method(
            buses->session, GNOME, "Inhibit", NULL, &reply, "susu", "gradmill", (uint32_t)0,
            "A training task is running", (uint32_t)GNOME_SUSPEND);
        (void)reply_read_and_free(result, &reply, "u", &buses->cookie);
    } else if (!blocks && buses->cookie != 0) {
        (void)sd->sd_bus_call_method(buses->session, GNOME, "Uninhibit", NULL, NULL, "u",
                                     buses->cookie);
        buses->cookie = 0;
    }
}

/* GNOME ends an inhibitor when its connection closes. */
void gm_desktop_buses_close(struct gm_desktop_buses *buses)
{
    gm_sdbus_close(&buses->session);
    gm_sdbus_close(&buses->system);
}
