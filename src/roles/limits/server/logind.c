#include <string.h>

#include "roles/limits/server/read.h"
#include "roles/limits/server/sdbus.h"

enum { RETRY_S = 10 };

#define SESSION GM_LOGIND_NAME ".Session"

/* Returns whether a property of the session equals one of `words`, a NULL-terminated list. */
static bool session_property_matches(void *bus, const char *path, const char *property,
                                     const char *const *words, bool *failed)
{
    const struct gm_sdbus *sd = gm_sdbus_functions_get();
    void *reply = NULL;
    const char *value = "";
    *failed = *failed ||
              sd->sd_bus_get_property(bus, GM_LOGIND_NAME, path, SESSION, property, NULL, &reply,
                                      "s") < 0 ||
              sd->sd_bus_message_read(reply, "s", &value) < 0;
    while (*words != NULL && strcmp(*words, value) != 0)
        words++;
    gm_sdbus_message_free(&reply);
    return *words != NULL;
}

/* Logins over SSH and the sessions of services are left out, since they have no screen. */
static bool session_add(struct gm_logind *logind, const char *path, uint32_t user, bool seated)
{
    static const char *const desktops[] = {"x11", "wayland", "mir", NULL};
    static const char *const screens[] = {"greeter", "lock-screen", NULL};
    static const char *const active[] = {"active", NULL};
    bool failed = false;
    int locked = 0;
    const bool graphical = session_property_matches(logind->bus, path, "Type", desktops, &failed);
    if (!graphical && !seated)
        return !failed;
    const bool open = session_property_matches(logind->bus, path, "State", active, &failed) &&
                      !session_property_matches(logind->bus, path, "Class", screens, &failed);
    if (failed || logind->session_count == GM_LOGIND_SESSIONS_MAX ||
        gm_sdbus_functions_get()->sd_bus_get_property_trivial(
            logind->bus, GM_LOGIND_NAME, path, SESSION, "LockedHint", NULL, 'b', &locked) < 0)
        return false;
    logind->sessions[logind->session_count++] =
        (struct gm_logind_session){.user = user, .graphical = graphical, .in_use = open && !locked};
    return true;
}

static bool sessions_read(struct gm_logind *logind)
{
    const struct gm_sdbus *sd = gm_sdbus_functions_get();
    void *reply = NULL;
    const char *id, *name, *seat, *path;
    uint32_t user;
    bool whole =
        sd->sd_bus_call_method(logind->bus, GM_LOGIND, "ListSessions", NULL, &reply, "") >= 0 &&
        sd->sd_bus_message_enter_container(reply, 'a', "(susso)") >= 0;
    while (whole && sd->sd_bus_message_read(reply, "(susso)", &id, &user, &name, &seat, &path) > 0)
        whole = session_add(logind, path, user, seat[0] != '\0');
    gm_sdbus_message_free(&reply);
    return whole;
}

static bool idle_hint_read(struct gm_logind *logind)
{
    const struct gm_sdbus *sd = gm_sdbus_functions_get();
    void *bus = logind->bus;
    int idle = 0;
    uint64_t since_us = 0;
    if (sd->sd_bus_get_property_trivial(bus, GM_LOGIND, "IdleHint", NULL, 'b', &idle) < 0 ||
        sd->sd_bus_get_property_trivial(bus, GM_LOGIND, "IdleSinceHint", NULL, 't', &since_us) < 0)
        return false;
    logind->idle = idle != 0;
    logind->idle_since_unix_s = since_us / 1000000;
    /* The bus sends signals that nobody asked for, and they would pile up. */
    while (sd->sd_bus_process(bus, NULL) > 0)
        continue;
    return true;
}

void gm_logind_state_refresh(struct gm_logind *logind, uint64_t unix_s)
{
    /* After the clock was set back, the difference is huge, and logind is asked at once. */
    if (unix_s - logind->asked_unix_s < (logind->bus != NULL ? 1 : RETRY_S))
        return;
    logind->asked_unix_s = unix_s;
    if (logind->bus == NULL)
        logind->bus = gm_sdbus_system_open();
    /* A second try is needed if a session ends while the list is being read. */
    for (int tries = 0; tries < 2 && logind->bus != NULL && idle_hint_read(logind); tries++) {
        logind->session_count = 0;
        if (sessions_read(logind))
            return;
    }
    gm_logind_close(logind);
}

void gm_logind_close(struct gm_logind *logind)
{
    gm_sdbus_close(&logind->bus);
    logind->idle = false;
    logind->session_count = 0;
}
