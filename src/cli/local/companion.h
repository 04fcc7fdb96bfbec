/* Runs a program of the Python package, for work that needs Python's libraries. It answers with a
   JSON object, which has either the "path" that it has written, or a "status" and a "message". */
#ifndef GM_CLI_LOCAL_COMPANION_H
#define GM_CLI_LOCAL_COMPANION_H

#include "base/os/path.h"
#include "base/status.h"

/* `words` ends with NULL, and its first is the name of the program. `subject`
   names the work in a message. If the program is not installed, this returns GM_UNSUPPORTED and
   leaves `err` as it is. Ctrl-C and SIGTERM stop the program, and give GM_CANCELLED. */
enum gm_status gm_companion_run(const char **words, const char *subject,
                                char out[static GM_PATH_MAX], struct gm_error *err) GM_MUST_USE;

#endif
