/* Hours of the week in which a machine may be used, as people write them:
   "Mon-Fri 22:00-07:00, Sat, Sun". A span that ends before it begins ends on the next day. */
#ifndef GM_LIMITS_HOURS_H
#define GM_LIMITS_HOURS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

enum { GM_WEEK_MINUTES = 7 * 24 * 60 };

struct gm_hours {
    uint8_t minutes[GM_WEEK_MINUTES / 8]; /* a set; the first is Monday's 0:00 */
};

/* `what` names the text in the message: "--schedule". */
enum gm_status gm_hours_parse(const char *what, const char *text, struct gm_hours *out,
                              struct gm_error *err) GM_MUST_USE;
/* "07:00", as seconds of a day. */
enum gm_status gm_hours_time_parse(const char *what, const char *text, uint32_t *out_s,
                                   struct gm_error *err) GM_MUST_USE;
/* For how long the minutes stay as this one is, open or not; at most a week. */
uint32_t gm_hours_minutes(const struct gm_hours *hours, uint32_t minute, bool *open);

#endif
