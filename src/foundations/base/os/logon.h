/* Tasks of Windows' Task Scheduler that start a program at this user's logon. They need no
   administrator. Only Windows has these functions. */
#ifndef GM_BASE_OS_LOGON_H
#define GM_BASE_OS_LOGON_H

#include "foundations/base/status.h"

enum { GM_LOGON_USER_SIZE = 192 };

/* Writes this user's security identifier, such as "S-1-5-21-1-2-3-1001". */
enum gm_status gm_logon_user_read(char out[static GM_LOGON_USER_SIZE],
                                  struct gm_error *err) GM_MUST_USE;

/* Registers the task that `xml` defines, in place of any that has this name. */
enum gm_status gm_logon_task_write(const char *name, const char *xml,
                                   struct gm_error *err) GM_MUST_USE;
/* Removes a scheduled task. It is not an error if the task does not exist. */
enum gm_status gm_logon_task_remove(const char *name, struct gm_error *err) GM_MUST_USE;

/* These list the program in the user's Start menu and among the installed apps, and take it out
   again. They ignore failures, since the service works without both. */
void gm_logon_app_add(const char *program, const char *version, const char *uninstall_argument);
void gm_logon_app_remove(void);

/* Starts a program in `folder`, or with NULL in the current one. `argument` is one plain word, or
   empty. Unlike a child process, the program outlives this process and its console. */
enum gm_status gm_logon_program_start(const char *program, const char *argument, const char *folder,
                                      struct gm_error *err) GM_MUST_USE;
/* Sets an environment variable for the children that this process starts from now on. */
enum gm_status gm_logon_variable_set(const char *name, const char *value,
                                     struct gm_error *err) GM_MUST_USE;

#endif
