/* On Windows the service is gradmill-tray.exe, which a task starts at the user's logon. It runs the
   worker as its child, and shows an icon for as long as that lives. */
#ifndef GM_SERVICE_TRAY_H
#define GM_SERVICE_TRAY_H

#include "base/status.h"

/* In the user's config folder, a running tray program holds this file's lock, and it listens in
   this folder for the request "quit". */
#define GM_TRAY_FOLDER "gradmill/tray"
#define GM_TRAY_LOCK   GM_TRAY_FOLDER "/lock"

/* The tray program keeps the worker's output in this file of the worker's folder. */
#define GM_TRAY_LOG_NAME "worker.log"

/* Runs until the user quits or the worker finishes. Returns GM_BUSY if this user has such a program
   already, and GM_NOT_FOUND if no service was installed. */
enum gm_status gm_service_tray_run(struct gm_error *err) GM_MUST_USE;

#endif
