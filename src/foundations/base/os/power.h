/* The battery, sleep and shutdown on Windows. Under Linux these are read from /sys and asked of
   systemd-logind, so only Windows has this file's functions. */
#ifndef GM_BASE_OS_POWER_H
#define GM_BASE_OS_POWER_H

/* Returns false if the system cannot tell whether the machine runs on battery. */
bool gm_power_battery_read(bool *on_battery);

enum gm_power_event {
    GM_POWER_SLEEPS,
    GM_POWER_WAKES,
    GM_POWER_SESSION_ENDS, /* The user logs off, or the machine shuts down. */
};

struct gm_power;

/* Starts a thread that calls `heard` for each power event. The system waits for that call: about
   two seconds before a sleep, and at the end of a session while it shows `reason` to the user.
   `reason` is also what `powercfg /requests` shows. It also exempts the process from power
   throttling. Returns NULL on failure. */
struct gm_power *gm_power_open(const char *reason, void (*heard)(void *ctx, enum gm_power_event),
                               void *ctx);
void gm_power_close(struct gm_power *power); /* `power` may be NULL. */

/* Starts or stops asking Windows to give the worker time when the session ends. With
   `blocks_sleep`, it also keeps an idle machine awake. Returns false if that was refused. Only one
   thread at a time may call it. */
bool gm_power_inhibit(struct gm_power *power, bool holds, bool blocks_sleep);

#endif
