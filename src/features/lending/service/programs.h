/* On Windows the service runs from a copy of the programs in %LOCALAPPDATA%\Programs\Gradmill,
   since people unpack the zip into a folder that they later tidy up. Only Windows has these
   functions. */
#ifndef GM_LENDING_SERVICE_PROGRAMS_H
#define GM_LENDING_SERVICE_PROGRAMS_H

#include "features/lending/service/setup_rule.h"
#include "foundations/base/names.h"
#include "foundations/base/os/child.h"
#include "foundations/base/os/path.h"

#define GM_TRAY_PROGRAM "gradmill-tray.exe"

/* Checks that both programs are in the running one's folder. */
enum gm_status gm_programs_check(struct gm_error *err) GM_MUST_USE;
/* Starts the gradmill.exe of that folder. Its output goes to `log`, or with NULL to a pipe. */
enum gm_status gm_programs_spawn(struct gm_child *child, const struct gm_names *arguments,
                                 const char *log, struct gm_error *err) GM_MUST_USE;

/* Finds the path that a file has in the lasting folder. */
enum gm_status gm_programs_path(const char *name, char out[static GM_PATH_MAX],
                                struct gm_error *err) GM_MUST_USE;
bool gm_programs_are_installed(void);
/* Whether the running program is the one in the lasting folder. */
bool gm_programs_run_installed(void);
/* Compares the lasting folder's release with this one. A missing release counts as older. */
enum gm_setup_installed gm_programs_compare(void);

/* Copies the programs to the lasting folder, unless they run from there. */
enum gm_status gm_programs_install(struct gm_error *err) GM_MUST_USE;
/* Removes them from it, even while they run. */
void gm_programs_remove(void);

#endif
