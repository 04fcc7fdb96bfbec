#include "foundations/base/os/posted.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FIRST_PERSON = 1000 }; /* This is UID_MIN of login.defs in all common distributions. */

bool gm_posted_file_read(const char *path, void *out, size_t size_bytes, struct gm_poster *poster)
{
    struct stat info;
    const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const bool whole = fstat(fd, &info) == 0 && S_ISREG(info.st_mode) &&
                       (info.st_mode & (S_IWGRP | S_IWOTH)) == 0 &&
                       pread(fd, out, size_bytes, 0) == (ssize_t)size_bytes;
    (void)close(fd);
    if (whole)
        *poster = (struct gm_poster){.user = info.st_uid,
                                     .is_us = info.st_uid == geteuid(),
                                     .is_system = info.st_uid < FIRST_PERSON};
    return whole;
}
