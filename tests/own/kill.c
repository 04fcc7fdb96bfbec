/* An LD_PRELOAD library that counts the operations by which a process changes files, and kills it
   just before the one whose number is in KILL_AT. With KILL_GENTLY it sends Ctrl-C instead. At its
   exit, the process writes its count to the file KILL_COUNT. */
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static atomic_long count;

static void operation_count(void)
{
    const char *fatal = getenv("KILL_AT");
    if (++count == (fatal != NULL ? strtol(fatal, NULL, 10) : 0))
        (void)kill(getpid(), getenv("KILL_GENTLY") != NULL ? SIGINT : SIGKILL);
}

__attribute__((destructor)) static void count_write(void)
{
    const char *path = getenv("KILL_COUNT");
    FILE *file = path != NULL ? fopen(path, "w") : NULL;
    if (file != NULL) {
        (void)fprintf(file, "%ld\n", (long)count);
        (void)fclose(file);
    }
}

/* A new file is locked, given its mode or synced next, so the moment after its creation is covered
   too. */
#define COUNTED(name, parameters, arguments)                                                       \
    __attribute__((visibility("default"))) int name parameters                                     \
    {                                                                                              \
        typeof(name) *real;                                                                        \
        *(void **)&real = dlsym(RTLD_NEXT, #name);                                                 \
        operation_count();                                                                         \
        return real arguments;                                                                     \
    }

COUNTED(rename, (const char *from, const char *to), (from, to))
COUNTED(renameat, (int a, const char *from, int b, const char *to), (a, from, b, to))
COUNTED(link, (const char *from, const char *to), (from, to))
COUNTED(unlink, (const char *path), (path))
COUNTED(unlinkat, (int folder, const char *path, int flags), (folder, path, flags))
COUNTED(mkdir, (const char *path, mode_t mode), (path, mode))
COUNTED(rmdir, (const char *path), (path))
COUNTED(fchmod, (int fd, mode_t mode), (fd, mode))
COUNTED(flock, (int fd, int operation), (fd, operation))
COUNTED(fsync, (int fd), (fd))
