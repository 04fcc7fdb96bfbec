/* Runs a helper program of the Python package, for work that needs Python's libraries. The program
   prints a JSON object, which has either the "path" that it has written, or a "status" and a
   "message". */
#ifndef GM_CLI_LOCAL_COMPANION_H
#define GM_CLI_LOCAL_COMPANION_H

#include "foundations/base/os/path.h"
#include "foundations/base/status.h"

/* Runs the command `words`, a NULL-terminated argv, and gives the path that it has written.
   `subject` names the work in error messages. If the program is not installed, this returns
   GM_UNSUPPORTED and leaves `err` unchanged. Ctrl-C and SIGTERM stop the program, and give
   GM_CANCELLED. */
enum gm_status gm_companion_program_run(const char **words, const char *subject,
                                        char out[static GM_PATH_MAX],
                                        struct gm_error *err) GM_MUST_USE;

#endif
