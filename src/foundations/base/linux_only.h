/* Refuses, on Windows, the features that Gradmill offers only on Linux. */
#ifndef GM_BASE_LINUX_ONLY_H
#define GM_BASE_LINUX_ONLY_H

#include "foundations/base/status.h"

/* Error messages use this when their advice depends on the system's shell and tools. */
bool gm_system_is_windows(void);

/* On Windows, returns GM_UNAVAILABLE with a message that begins with `what` and points to WSL2. */
enum gm_status gm_linux_require(const char *what, struct gm_error *err) GM_MUST_USE;

#endif
