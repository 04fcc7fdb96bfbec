/* The dialog with which a Windows user installs, changes, upgrades and removes the service. */
#ifndef GM_LENDING_SERVICE_SETUP_H
#define GM_LENDING_SERVICE_SETUP_H

#include "foundations/base/status.h"

/* With this argument, gradmill-tray.exe opens the dialog and offers to uninstall. */
#define GM_SETUP_UNINSTALL_WORD "uninstall"

/* Shows the dialog until the user closes it. Only Windows has this function. */
enum gm_status gm_setup_run(bool uninstalls, struct gm_error *err) GM_MUST_USE;
/* Shows the dialog in place of the console if a double click has started this program, and returns
   whether it has. On Linux it returns false. */
bool gm_setup_double_click_answer(void);

#endif
