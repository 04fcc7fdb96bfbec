/* An LD_PRELOAD library that makes every file system as limited as a network share, a USB stick or
   a Windows drive may be: folders cannot be synced, and files cannot be locked, linked or given a
   mode. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SHOWN __attribute__((visibility("default")))

static int fail_with_errno(int error_number)
{
    errno = error_number;
    return -1;
}

SHOWN int fsync(int fd)
{
    struct stat info;
    if (fstat(fd, &info) == 0 && S_ISDIR(info.st_mode))
        return fail_with_errno(EINVAL);
    return (int)syscall(SYS_fsync, fd);
}

SHOWN int flock(int fd, int operation)
{
    (void)fd;
    (void)operation;
    return fail_with_errno(ENOLCK);
}

SHOWN int link(const char *from, const char *to)
{
    (void)from;
    (void)to;
    return fail_with_errno(EPERM);
}

/* If the environment variable SHUT is set, renaming fails too. */
SHOWN int rename(const char *from, const char *to)
{
    if (getenv("SHUT") != NULL)
        return fail_with_errno(EPERM);
    return (int)syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0);
}

SHOWN int fchmod(int fd, mode_t mode)
{
    (void)fd;
    (void)mode;
    return fail_with_errno(EPERM);
}
