/* The process in a desktop's session that tells this machine's workers how long its user has been
   idle. `gradmill service desktop` runs it.

   The report is a file with a random name in /dev/shm (limits/server/read.h), which every user may
   read. It needs no folder, group or setting from a package, but a worker's unit must leave
   /dev/shm and the system bus visible, as PrivateTmp, ProtectHome and ProtectSystem do. */
#ifndef GM_LENDING_DESKTOP_REPORT_H
#define GM_LENDING_DESKTOP_REPORT_H

#include <stdatomic.h>

#include "foundations/base/log.h"
#include "foundations/base/status.h"

/* Reports the idle time until *stop is set or the desktop session ends. Returns GM_OK at once if
   the session already has a reporter, and GM_UNAVAILABLE if no desktop provides an idle time. */
enum gm_status gm_desktop_idle_reporter_run(const atomic_bool *stop, const struct gm_log *log,
                                            struct gm_error *err) GM_MUST_USE;

#endif
