/* How the operating system's failures are reported.

   Every function of base/os/ that fails writes "PATH: cannot open: REASON", with its own verb and
   the system's words for the reason. The status is GM_NOT_FOUND, GM_EXISTS, GM_NO_SPACE or
   GM_NO_MEMORY where one of these fits, and otherwise GM_IO. A full disk also has the reason
   GM_REASON_DISK_FULL. */
#ifndef GM_BASE_OS_ERROR_H
#define GM_BASE_OS_ERROR_H

#include "foundations/base/status.h"

/* Rewrites an operating system error as "PLACE: WHAT: REASON", for a caller that can describe the
   attempt better. Other errors and GM_OK pass unchanged. Returns `status`. */
enum gm_status gm_error_reword(struct gm_error *err, enum gm_status status, const char *place,
                               const char *what);

/* Reports why a function of <stdio.h> has just failed, as "PATH: WHAT: REASON". */
enum gm_status gm_error_stdio(struct gm_error *err, const char *path, const char *what);

/* Reports that other users can read a file with a secret, and how to fix its permissions. `secret`
   says what the file holds. Returns GM_REFUSED. */
enum gm_status gm_error_not_private(struct gm_error *err, const char *path, unsigned mode,
                                    const char *secret);

/* Whether the error means that the disk itself could not read the data. Unlike a permission error,
   that is permanent. */
bool gm_error_is_disk_damage(const struct gm_error *err);

#endif
