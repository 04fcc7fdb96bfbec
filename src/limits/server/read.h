/* Sensors for the owner's activity and the battery. `root` is "", or a folder of a test's own that
   stands for "/". What cannot be read is unknown, never guessed. */
#ifndef GM_LIMITS_SERVER_READ_H
#define GM_LIMITS_SERVER_READ_H

#include "limits/limits.h"

enum { GM_READ_PATH_SIZE = 320 };

/* Whether the machine runs on battery. One that has none does not. */
enum gm_limits_answer gm_battery_read(const char *root);

/* Whether this is Linux inside Windows, or a container in that. */
bool gm_wsl_read(const char *root);

/* The system's login manager on D-Bus. NULL as a bus: not asked yet, or gone. */
struct gm_logind {
    void *bus;
    uint64_t retry_s; /* when to look for it again */
};

/* Since when it calls every session idle; false: it does not, or cannot be asked. */
bool gm_logind_idle(struct gm_logind *logind, uint64_t unix_s, uint64_t *since_unix_s);
void gm_logind_close(struct gm_logind *logind);

/* When somebody touched the machine last. NO: somebody is there, or the desktop does not say. The
   login manager is not asked where `logind` is NULL. */
enum gm_limits_answer gm_idle_read(const char *root, struct gm_logind *logind, uint64_t unix_s,
                                   uint64_t *quiet_ms);

#endif
