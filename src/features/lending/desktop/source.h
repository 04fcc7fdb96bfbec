/* The ways in which a desktop tells how long its user has been idle. */
#ifndef GM_LENDING_DESKTOP_SOURCE_H
#define GM_LENDING_DESKTOP_SOURCE_H

#include <stdint.h>

#include "foundations/base/status.h"

struct gm_desktop_source {
    const char *name;
    void *state;
    /* Returns GM_BUSY if the desktop did not answer this time, and GM_UNAVAILABLE if it is gone. */
    enum gm_status (*read)(void *state, uint64_t *quiet_ms);
    void (*close)(void *state);
};

/* Each of these connects to the desktop that the environment variables name, or returns false. */
bool gm_desktop_x11_open(struct gm_desktop_source *out);
bool gm_desktop_wayland_open(struct gm_desktop_source *out);
bool gm_desktop_mutter_open(struct gm_desktop_source *out);

/* These connections to D-Bus start as zeros, and are opened on demand. */
struct gm_desktop_buses {
    void *session, *system;
    uint32_t cookie; /* While this is not 0, GNOME has been asked not to suspend. */
};

/* Whether GNOME or KDE says that a program keeps the screen on, as a video player does. */
bool gm_desktop_screen_is_kept_on(struct gm_desktop_buses *buses);
/* Asks GNOME not to suspend an idle machine for as long as a worker holds a logind sleep lock.
   GNOME's timer heeds only its own inhibitors, and before version 257 logind lets users override
   their own locks. */
void gm_desktop_sleep_lock_relay(struct gm_desktop_buses *buses);
void gm_desktop_buses_close(struct gm_desktop_buses *buses);

#endif
