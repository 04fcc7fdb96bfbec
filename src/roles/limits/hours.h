/* The weekly schedule on which an owner lets the machine work.

   Owners write spans such as "Mon-Fri 22:00-07:00, Sat, Sun". These become a bitmap with one bit
   per minute of the week, so spans may overlap. A span that ends before it begins ends on the next
   day, and Sunday wraps around to Monday. */
#ifndef GM_LIMITS_HOURS_H
#define GM_LIMITS_HOURS_H

#include <stdint.h>

#include "foundations/base/status.h"

enum { GM_WEEK_MINUTES = 7 * 24 * 60 };

struct gm_hours {
    uint8_t minutes[GM_WEEK_MINUTES / 8]; /* A set bit allows work. Bit 0 is Monday 0:00. */
};

/* Parses a schedule. `what` names the text in error messages, for example "--schedule". */
enum gm_status gm_hours_parse(const char *what, const char *text, struct gm_hours *out,
                              struct gm_error *err) GM_MUST_USE;
/* Parses a time such as "07:00" into seconds since midnight. */
enum gm_status gm_hours_time_parse(const char *what, const char *text, uint32_t *out_s,
                                   struct gm_error *err) GM_MUST_USE;
/* Sets `open` to whether this minute of the week allows work. Returns for how many minutes that
   holds, including this one, and at most a week. */
uint32_t gm_hours_minutes_until_change(const struct gm_hours *hours, uint32_t minute, bool *open);

/* Returns the seconds until a local clock next shows `day_s`, or jumps over it as summer time
   begins. `week_s` gives that clock's time since Monday 0:00 for any Unix time. */
uint64_t gm_hours_until_s(uint32_t day_s, uint64_t unix_s, uint32_t (*week_s)(uint64_t unix_s));

#endif
