#include "foundations/base/os/process.h"

#include <dlfcn.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static const char SELF[] = "/proc/self/exe";

enum gm_status gm_process_start(struct gm_error *err)
{
    (void)err;
    return GM_OK;
}

uint32_t gm_process_id(void)
{
    return (uint32_t)getpid();
}

void gm_process_crash(void)
{
    (void)raise(SIGKILL);
}

double gm_process_cpu_s(void)
{
    struct rusage own;
    if (getrusage(RUSAGE_SELF, &own) != 0)
        return -1;
    return (double)(own.ru_utime.tv_sec + own.ru_stime.tv_sec) +
           (double)(own.ru_utime.tv_usec + own.ru_stime.tv_usec) * 1e-6;
}

enum gm_status gm_process_program(char out[static GM_PATH_MAX], struct gm_error *err)
{
    return gm_error_reword(err, gm_path_resolve(SELF, out, err), SELF,
                           "cannot find the running program");
}

const char *gm_process_reexec_path(void)
{
    return SELF;
}

const char *gm_process_module_path(void)
{
    Dl_info info;
    return dladdr(SELF, &info) != 0 ? info.dli_fname : NULL;
}

/* The message is one datagram to $NOTIFY_SOCKET, so libsystemd is not needed. */
void gm_process_systemd_notify(const char *message)
{
    const char *name = getenv("NOTIFY_SOCKET");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (name == NULL || name[0] == '\0' || strlen(name) >= sizeof address.sun_path)
        return;
    const size_t length = strlen(name);
    memcpy(address.sun_path, name, length);
    if (name[0] == '@') /* an abstract socket, which has no file */
        address.sun_path[0] = '\0';
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return;
    (void)sendto(fd, message, strlen(message), MSG_NOSIGNAL | MSG_DONTWAIT,
                 (const struct sockaddr *)&address,
                 (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length));
    (void)close(fd);
}
