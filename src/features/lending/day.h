/* Sums up how a worker has spent the last 24 hours, and so the last night. Its owner cannot watch
   that, since a worker usually waits while anybody looks.

   The record is the object "day" of tally.json. It has the Unix time "since", and in "hours" for
   each hour since 1970 the milliseconds by reason. These functions read no clock. */
#ifndef GM_LENDING_DAY_H
#define GM_LENDING_DAY_H

#include <jansson.h>
#include <stdint.h>

/* Counts the time since the last call, and forgets the hours that are too old. A long gap is not
   counted, because the machine has slept then. */
void gm_day_time_add(json_t *day, const char *reason, uint64_t passed_ms, uint64_t now_s);
/* Returns a list of objects with "reason", "seconds" and a "text" for people. The time in which no
   worker ran has the reason "off". */
json_t *gm_day_json(const json_t *day, uint64_t now_s);
/* Calls `row` with the list from gm_day_json as one line, unless that is empty. */
void gm_day_row_emit(const json_t *list, void (*row)(void *ctx, const char *name, const char *text),
                     void *ctx);

#endif
