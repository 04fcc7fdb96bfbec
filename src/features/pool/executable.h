/* Finds and starts the program `gradmill`, which pools and the demo run as their brokers and
   workers. */
#ifndef GM_POOL_EXECUTABLE_H
#define GM_POOL_EXECUTABLE_H

#include "foundations/base/os/child.h"
#include "foundations/base/os/path.h"

enum { GM_EXECUTABLE_ARGS_MAX = 128 };

/* Finds the program's real path: that of this process, or else of the program that was installed
   with this library. */
enum gm_status gm_executable_find(char out[static GM_PATH_MAX], struct gm_error *err) GM_MUST_USE;

/* Starts `gradmill ARGS...`; `args` ends with NULL and has no program name. Output and errors are
   appended to the file `log`. `environment` is as in gm_child_setup. */
enum gm_status gm_executable_start(struct gm_child *child, const char *const *args,
                                   const char *const *environment, const char *log,
                                   struct gm_error *err) GM_MUST_USE;

#endif
