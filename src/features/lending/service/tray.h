/* On Windows the service is gradmill-tray.exe, which a scheduled task starts at the user's logon.
   It runs the worker as its child process, and shows a tray icon for as long as the worker
   lives. */
#ifndef GM_LENDING_SERVICE_TRAY_H
#define GM_LENDING_SERVICE_TRAY_H

#include "foundations/base/status.h"

/* These paths are in the user's config folder. A running tray program locks GM_TRAY_LOCK, and
   listens in GM_TRAY_FOLDER for the request "quit". */
#define GM_TRAY_FOLDER "gradmill/tray"
#define GM_TRAY_LOCK   GM_TRAY_FOLDER "/lock"

/* The tray program keeps the worker's output in this file of the worker's folder. */
#define GM_TRAY_LOG_NAME "worker.log"

/* Runs the tray program until the user quits or the worker finishes. It shows the dialog of
   lending/service/setup.h instead if the service is running already, or if this is not the
   installed program. `argument` is the program's first, or empty. */
enum gm_status gm_service_tray_run(const char *argument, struct gm_error *err) GM_MUST_USE;

#endif
