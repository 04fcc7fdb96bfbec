/* This process as the operating system sees it. */
#ifndef GM_BASE_OS_PROCESS_H
#define GM_BASE_OS_PROCESS_H

#include "foundations/base/os/path.h"

/* A program calls this first. On Windows it makes the standard streams binary, enables UTF-8 and
   escape sequences on the console, and restricts the folders from which DLLs load. It fails on a
   Windows that is too old to give arguments and environment variables in UTF-8. */
enum gm_status gm_process_start(struct gm_error *err) GM_MUST_USE;

uint32_t gm_process_id(void);

/* Ends the process abruptly, as a power cut would. It is used only for fault injection. */
void gm_process_crash(void);

/* Returns the CPU time of all this process's threads so far, or a negative number if it is
   unknown. */
double gm_process_cpu_s(void);

/* Finds the real path of the running program. */
enum gm_status gm_process_program(char out[static GM_PATH_MAX], struct gm_error *err) GM_MUST_USE;
/* Returns a path that starts the running program again, even after an upgrade has replaced its
   file. */
const char *gm_process_reexec_path(void);
/* Returns the path of the program or shared library that holds this code, or NULL. */
const char *gm_process_module_path(void);

/* Sends a systemd notification, such as "READY=1" or "WATCHDOG=1", to the service manager that
   started this process. It never blocks, and does nothing if there is no such manager. */
void gm_process_systemd_notify(const char *message);

#endif
