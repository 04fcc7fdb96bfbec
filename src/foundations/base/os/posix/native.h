/* Exposes the descriptors, error numbers and signals behind base/os/ to the code that is built only
   for Linux. tests/tree/system_headers.txt lists the folders that may use them. */
#ifndef GM_BASE_OS_POSIX_NATIVE_H
#define GM_BASE_OS_POSIX_NATIVE_H

#include <errno.h>
#include <sys/stat.h>

#include "foundations/base/os/child.h"
#include "foundations/base/os/file.h"

/* Reports an errno as base/os/error.h describes. */
enum gm_status gm_error_errno(struct gm_error *err, int error_number, const char *path,
                              const char *what);

/* Wraps the result of open(2) in a gm_file, which then owns it. If `fd` is -1, it reports errno
   with the text `what`. */
enum gm_status gm_file_from_descriptor(int fd, unsigned flags, const char *name, const char *what,
                                       struct gm_file **out, struct gm_error *err) GM_MUST_USE;
/* Translates the flags of gm_file_open into those of open(2). */
int gm_file_open_flags(unsigned flags);
void gm_file_info_from_stat(const struct stat *from, struct gm_file_info *out);

/* These are gm_file_sync, gm_file_try_lock and gm_file_disk for any descriptor. */
enum gm_status gm_descriptor_sync(int fd, const char *name, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_descriptor_try_lock(int fd, const char *name, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_descriptor_disk_space(int fd, const char *name, struct gm_disk *out,
                                        struct gm_error *err) GM_MUST_USE;

/* Sends a signal. Nothing happens to a child that is not running. */
void gm_child_signal(const struct gm_child *child, int number);

/* Returns GM_OK if `done`, and otherwise reports errno. */
static inline enum gm_status gm_errno_check(bool done, const char *path, const char *what,
                                            struct gm_error *err)
{
    return done ? GM_OK : gm_error_errno(err, errno, path, what);
}

#endif
