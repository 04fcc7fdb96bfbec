/* The refusal of what Gradmill does only on Linux. */
#ifndef GM_BASE_LINUX_ONLY_H
#define GM_BASE_LINUX_ONLY_H

#include "base/status.h"

/* On Windows, returns GM_UNAVAILABLE with a message that begins with `what` and points to WSL2. */
enum gm_status gm_linux_require(const char *what, struct gm_error *err) GM_MUST_USE;

#endif
