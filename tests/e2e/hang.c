/* An LD_PRELOAD library that blocks OpenCL kernel launches while the file $GM_HANG_FILE exists, to
   imitate a hung driver. */
#include <dlfcn.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef int launch_fn(void *, void *, unsigned, void *, void *, void *, unsigned, void *, void *);
static launch_fn *launch;

static int kernel_launch_after_hang(void *queue, void *kernel, unsigned rank, void *offset,
                                    void *global, void *local, unsigned wait_count, void *waits,
                                    void *event)
{
    while (access(getenv("GM_HANG_FILE"), F_OK) == 0)
        (void)poll(NULL, 0, 100);
    return launch(queue, kernel, rank, offset, global, local, wait_count, waits, event);
}

__attribute__((visibility("default"))) void *dlsym(void *library, const char *name)
{
    void *(*real)(void *, const char *);
    launch_fn *late = kernel_launch_after_hang;
    void *found = dlvsym(RTLD_NEXT, "dlsym", "GLIBC_2.34");
    memcpy(&real, &found, sizeof real);
    found = real(library, name);
    if (found != NULL && strcmp(name, "clEnqueueNDRangeKernel") == 0) {
        memcpy(&launch, &found, sizeof launch);
        memcpy(&found, &late, sizeof found);
    }
    return found;
}
