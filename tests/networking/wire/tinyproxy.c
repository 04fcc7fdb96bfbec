#include "tinyproxy.h"

#include <arpa/inet.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "foundations/base/os/clock.h"
#include "gm_test.h"

enum { TRIES = 5, LOOK_MS = 10 };

static const char program[] = "/usr/bin/tinyproxy";

static struct sockaddr_in free_address_find(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof at;
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(bind(fd, (struct sockaddr *)&at, size), 0);
    cr_assert_eq(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    (void)close(fd);
    return at;
}

/* Waits until the proxy listens. Returns false if it has exited, for example because its port was
   taken. */
static bool listening_await(pid_t pid, const struct sockaddr_in *at)
{
    while (waitpid(pid, NULL, WNOHANG) == 0) {
        const int fd = socket(AF_INET, SOCK_STREAM, 0);
        const bool listens = connect(fd, (const struct sockaddr *)at, sizeof *at) == 0;
        (void)close(fd);
        if (listens)
            return true;
        gm_clock_wait_ms(LOOK_MS);
    }
    return false;
}

static bool proxy_start(struct tinyproxy *proxy, const char *settings)
{
    const struct sockaddr_in at = free_address_find();
    FILE *file = tmpfile();
    cr_assert_not_null(file);
    proxy->port = ntohs(at.sin_port);
    (void)snprintf(proxy->name, sizeof proxy->name, "127.0.0.1:%u", proxy->port);
    (void)fprintf(file, "Port %u\nListen 127.0.0.1\nBind 127.0.0.2\nLogLevel Critical\n%s\n",
                  proxy->port, settings);
    cr_assert_eq(fflush(file), 0);
    const int fd = fileno(file);
    proxy->pid = fork();
    if (proxy->pid == 0) {
        /* Kill the proxy when the test dies, so that a failing test leaves nothing behind. */
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)dup2(fd, STDIN_FILENO);
        (void)execl(program, program, "-d", "-c", "/dev/stdin", (char *)NULL);
        _exit(1);
    }
    (void)fclose(file);
    cr_assert_gt(proxy->pid, 0);
    return listening_await(proxy->pid, &at);
}

void tinyproxy_open(struct tinyproxy *proxy, const char *settings)
{
    if (access(program, X_OK) != 0)
        cr_skip_test("no tinyproxy");
    for (int tries = 1; !proxy_start(proxy, settings); tries++)
        cr_assert_lt(tries, TRIES, "tinyproxy does not start");
}

void tinyproxy_close(struct tinyproxy *proxy)
{
    cr_assert_eq(kill(proxy->pid, SIGKILL), 0);
    cr_assert_eq(waitpid(proxy->pid, NULL, 0), proxy->pid);
}
