/* Tells whether the owner is at the machine, and whether it runs on battery. Each system has its
   own sources, in machine_use_linux.c and machine_use_windows.c. Without any source the answer is
   GM_LIMITS_UNKNOWN, never a guess. One thread at a time may call these. */
#ifndef GM_LIMITS_SERVER_MACHINE_USE_H
#define GM_LIMITS_SERVER_MACHINE_USE_H

#include "roles/limits/limits.h"

struct gm_machine_use;

/* On Linux, paths are prefixed with `root`, which is borrowed, and is "" except in tests. Returns
   NULL if out of memory. */
struct gm_machine_use *gm_machine_use_open(const char *root);
void gm_machine_use_close(struct gm_machine_use *use); /* `use` may be NULL. */

/* Measures the time since the last user input as of `readings->now_ms`, and sets `untouched` and
   `quiet_ms` in the readings. */
void gm_machine_use_input_read(struct gm_machine_use *use, struct gm_limits_readings *readings);
/* Answers whether the machine runs on battery, which is NO if it has none. */
enum gm_limits_answer gm_machine_use_battery_read(struct gm_machine_use *use);
bool gm_machine_use_is_in_wsl(const struct gm_machine_use *use);

#endif
