#include "limits/server/control.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"

enum { PATIENCE_S = 10, WAITING_MAX = 8 };

struct gm_control {
    pthread_t thread;
    int folder, listener;
    atomic_bool closing;
    void (*answer)(void *ctx, const char *ask, struct gm_buf *out);
    void *ctx;
};

/* A socket's name is short, a folder's need not be: it is reached by its descriptor. */
static struct sockaddr_un address_of(int folder)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/control", folder);
    return address;
}

/* A client that neither reads nor writes must not block the others for long. */
static int patient(int fd)
{
    const struct timeval patience = {.tv_sec = PATIENCE_S};
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    return fd;
}

/* Appends up to the end of the line, without it. */
static bool line_read(int fd, struct gm_buf *line)
{
    for (;;) {
        char piece[4096];
        const ssize_t got = recv(fd, piece, sizeof piece, 0);
        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            return false;
        const char *end = memchr(piece, '\n', (size_t)got);
        gm_buf_append(line, piece, end != NULL ? (size_t)(end - piece) : (size_t)got);
        if (end != NULL || line->status != GM_OK)
            return line->status == GM_OK;
    }
}

static bool line_write(int fd, struct gm_bytes line)
{
    const char end = '\n';
    while (line.size_bytes > 0) {
        const ssize_t sent = send(fd, line.data, line.size_bytes, MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR)
            continue;
        if (sent <= 0)
            return false;
        line.data += sent;
        line.size_bytes -= (size_t)sent;
    }
    return send(fd, &end, 1, MSG_NOSIGNAL) == 1;
}

/* ---- who is asked ---- */

static void client_serve(struct gm_control *control, int client)
{
    struct gm_buf ask, answer;
    gm_buf_init(&ask, GM_CONTROL_ASK_SIZE);
    gm_buf_init(&answer, GM_CONTROL_ANSWER_BYTES);
    if (line_read(client, &ask)) {
        gm_buf_append(&ask, "", 1);
        if (ask.status == GM_OK)
            control->answer(control->ctx, (const char *)ask.data, &answer);
        if (answer.status == GM_OK)
            (void)line_write(client, gm_buf_view(&answer));
    }
    gm_buf_fini(&ask);
    gm_buf_fini(&answer);
}

static void *control_main(void *arg)
{
    struct gm_control *control = arg;
    while (!atomic_load(&control->closing)) {
        const int client = accept(control->listener, NULL, NULL);
        if (client < 0 && errno != EINTR && errno != ECONNABORTED)
            break;
        if (client < 0)
            continue;
        client_serve(control, patient(client));
        (void)close(client);
    }
    return NULL;
}

/* Nobody can connect before it listens, and then the permissions are what they should be. */
static enum gm_status listener_open(struct gm_control *control, const char *folder, bool group,
                                    struct gm_error *err)
{
    control->folder = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (control->folder < 0)
        return gm_error_errno(err, errno, folder, "cannot open");
    const struct sockaddr_un address = address_of(control->folder);
    control->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)unlinkat(control->folder, "control", 0); /* of a process that was killed */
    if (control->listener < 0 ||
        bind(control->listener, (const struct sockaddr *)&address, sizeof address) != 0 ||
        fchmodat(control->folder, "control", group ? 0660 : 0600, 0) != 0 ||
        listen(control->listener, WAITING_MAX) != 0)
        return gm_error_errno(err, errno, folder, "cannot make a control socket");
    return GM_OK;
}

enum gm_status gm_control_open(const char *folder, bool group,
                               void (*answer)(void *ctx, const char *ask, struct gm_buf *out),
                               void *ctx, struct gm_control **out, struct gm_error *err)
{
    struct gm_control *control = gm_mem_new(1, sizeof *control);
    if (control == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    *control = (struct gm_control){.folder = -1, .listener = -1, .answer = answer, .ctx = ctx};
    enum gm_status status = listener_open(control, folder, group, err);
    if (status == GM_OK && pthread_create(&control->thread, NULL, control_main, control) != 0)
        status = gm_error_set(err, GM_NO_MEMORY, "no thread for the control socket");
    if (status == GM_OK) {
        *out = control;
        return GM_OK;
    }
    if (control->listener >= 0)
        (void)close(control->listener);
    if (control->folder >= 0)
        (void)close(control->folder);
    gm_mem_free(control);
    return status;
}

void gm_control_close(struct gm_control *control)
{
    if (control == NULL)
        return;
    atomic_store(&control->closing, true);
    (void)unlinkat(control->folder, "control", 0);
    (void)shutdown(control->listener, SHUT_RDWR); /* wakes who accepts */
    (void)pthread_join(control->thread, NULL);
    (void)close(control->listener);
    (void)close(control->folder);
    gm_mem_free(control);
}

/* ---- who asks ---- */

static enum gm_status asked(int fd, int folder, const char *path, const char *ask,
                            struct gm_buf *answer, struct gm_error *err)
{
    const struct sockaddr_un address = address_of(folder);
    if (connect(fd, (const struct sockaddr *)&address, sizeof address) != 0) {
        if (errno == ENOENT || errno == ECONNREFUSED)
            return gm_error_set(err, GM_NOT_FOUND, "%s: no worker runs in this folder", path);
        return gm_error_errno(err, errno, path, "cannot reach its worker");
    }
    if (!line_write(fd, (struct gm_bytes){(const uint8_t *)ask, strlen(ask)}) ||
        !line_read(fd, answer))
        return gm_error_set(err, GM_PEER, "%s: its worker gives no answer", path);
    return GM_OK;
}

enum gm_status gm_control_ask(const char *folder, const char *ask, struct gm_buf *answer,
                              struct gm_error *err)
{
    const int at = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (at < 0)
        return gm_error_errno(err, errno, folder, "cannot open");
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    enum gm_status status = fd < 0 ? gm_error_errno(err, errno, folder, "cannot make a socket")
                                   : asked(patient(fd), at, folder, ask, answer, err);
    if (fd >= 0)
        (void)close(fd);
    (void)close(at);
    return status;
}
