/* The local time of the week, in which schedules and time limits are stated. */
#ifndef GM_BASE_WEEK_H
#define GM_BASE_WEEK_H

#include <stdint.h>

/* Converts a Unix time to seconds since Monday 0:00 in this machine's time zone. */
uint32_t gm_week_local_offset_s(uint64_t unix_s);

#endif
