#include "foundations/base/os/error.h"

#include <errno.h>
#include <string.h>

#include "foundations/base/os/posix/native.h"

enum gm_status gm_error_errno(struct gm_error *err, int error_number, const char *path,
                              const char *what)
{
    const bool full = error_number == ENOSPC || error_number == EDQUOT;
    enum gm_status status = GM_IO;
    if (error_number == ENOENT)
        status = GM_NOT_FOUND;
    else if (error_number == EEXIST)
        status = GM_EXISTS;
    else if (full || error_number == EFBIG)
        status = GM_NO_SPACE;
    else if (error_number == ENOMEM)
        status = GM_NO_MEMORY;
    (void)gm_error_set(err, status, "%s: %s: %s", path, what, strerror(error_number));
    if (err != NULL)
        err->os_code = error_number;
    return full ? gm_error_because(err, GM_REASON_DISK_FULL, status) : status;
}

enum gm_status gm_error_reword(struct gm_error *err, enum gm_status status, const char *place,
                               const char *what)
{
    if (status != GM_OK && err != NULL && err->os_code != 0)
        (void)gm_error_errno(err, err->os_code, place, what);
    return status;
}

enum gm_status gm_error_stdio(struct gm_error *err, const char *path, const char *what)
{
    return gm_error_errno(err, errno, path, what);
}

enum gm_status gm_error_not_private(struct gm_error *err, const char *path, unsigned mode,
                                    const char *secret)
{
    return gm_error_set(err, GM_REFUSED,
                        "%s: mode %04o lets other users read the %s; run: chmod 600 %s", path, mode,
                        secret, path);
}

bool gm_error_is_disk_damage(const struct gm_error *err)
{
    return err->os_code == EIO;
}
