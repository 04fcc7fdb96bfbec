#include "features/lending/desktop/report.h"

enum gm_status gm_desktop_idle_reporter_run(const atomic_bool *stop, const struct gm_log *log,
                                            struct gm_error *err)
{
    (void)stop, (void)log;
    return gm_error_set(err, GM_USAGE,
                        "desktop is only for Linux: on Windows the worker watches your session "
                        "itself");
}
