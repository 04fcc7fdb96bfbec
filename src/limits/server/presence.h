/* Tells whether the owner is at the machine, and whether it runs on battery. Each system has its
   own sources, in presence_linux.c and presence_windows.c. Without any source the answer is
   GM_LIMITS_UNKNOWN, never a guess. One thread at a time may use a presence. */
#ifndef GM_LIMITS_SERVER_PRESENCE_H
#define GM_LIMITS_SERVER_PRESENCE_H

#include "limits/limits.h"

struct gm_presence;

/* Linux's paths begin with `root`, which is borrowed, and is "" except in tests. Returns NULL
   without memory. */
struct gm_presence *gm_presence_open(const char *root);
void gm_presence_close(struct gm_presence *presence); /* It may be NULL. */

/* Sets `untouched` and `quiet_ms` for the time `now_ms` of the readings. */
void gm_presence_input_read(struct gm_presence *presence, struct gm_limits_readings *readings);
/* The answer is NO for a machine without a battery. */
enum gm_limits_answer gm_presence_battery_read(struct gm_presence *presence);
bool gm_presence_is_in_wsl(const struct gm_presence *presence);

#endif
