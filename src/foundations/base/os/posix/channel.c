#include "foundations/base/os/channel.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/posix/native.h"

enum { WAITING_MAX = 8, NAME_SIZE = 64 };

struct gm_channel {
    int fd;
};

struct gm_channel_server {
    int folder, listener;
    char name[NAME_SIZE];
};

/* A Unix socket's path must be short, but the folder's path may be long, so the address goes
   through the folder's descriptor in /proc. */
static struct sockaddr_un address_of(int folder, const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/%s", folder, name);
    return address;
}

/* Takes ownership of `fd`. Returns NULL if `fd` is -1, or if memory runs out. */
static struct gm_channel *channel_new(int fd, unsigned patience_s)
{
    const struct timeval patience = {.tv_sec = patience_s};
    if (fd < 0)
        return NULL;
    struct gm_channel *channel = gm_mem_new(1, sizeof *channel);
    if (channel == NULL) {
        (void)close(fd);
        errno = ENOMEM;
        return NULL;
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    channel->fd = fd;
    return channel;
}

/* ---- the server ---- */

/* The socket's permissions are set between bind and listen, when nobody can connect yet. */
static enum gm_status server_bind(struct gm_channel_server *server, const char *folder, bool group,
                                  struct gm_error *err)
{
    server->folder = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (server->folder < 0)
        return gm_error_errno(err, errno, folder, "cannot open");
    const struct sockaddr_un address = address_of(server->folder, server->name);
    (void)unlinkat(server->folder, server->name, 0);
    server->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (server->listener < 0 ||
        bind(server->listener, (const struct sockaddr *)&address, sizeof address) != 0 ||
        fchmodat(server->folder, server->name, group ? 0660 : 0600, 0) != 0 ||
        listen(server->listener, WAITING_MAX) != 0)
        return gm_error_errno(err, errno, folder, "cannot make a control socket");
    return GM_OK;
}

enum gm_status gm_channel_listen(const char *folder, const char *name, bool group,
                                 struct gm_channel_server **out, struct gm_error *err)
{
    struct gm_channel_server *server = gm_mem_new(1, sizeof *server);
    *out = NULL;
    if (server == NULL)
        return gm_error_no_memory(err);
    *server = (struct gm_channel_server){.folder = -1, .listener = -1};
    (void)snprintf(server->name, sizeof server->name, "%s", name);
    const enum gm_status status = server_bind(server, folder, group, err);
    if (status == GM_OK)
        *out = server;
    else
        gm_channel_server_free(server);
    return status;
}

struct gm_channel *gm_channel_accept(struct gm_channel_server *server, unsigned patience_s)
{
    for (;;) {
        const int fd = accept4(server->listener, NULL, NULL, SOCK_CLOEXEC);
        if (fd < 0 && errno != EINTR && errno != ECONNABORTED)
            return NULL;
        struct gm_channel *channel = channel_new(fd, patience_s);
        if (channel != NULL)
            return channel;
    }
}

void gm_channel_server_stop(struct gm_channel_server *server)
{
    (void)unlinkat(server->folder, server->name, 0);
    (void)shutdown(server->listener, SHUT_RDWR);
}

void gm_channel_server_free(struct gm_channel_server *server)
{
    if (server == NULL)
        return;
    if (server->listener >= 0)
        (void)close(server->listener);
    if (server->folder >= 0)
        (void)close(server->folder);
    gm_mem_free(server);
}

/* ---- a connection ---- */

enum gm_status gm_channel_connect(const char *folder, const char *name, unsigned patience_s,
                                  struct gm_channel **out, struct gm_error *err)
{
    const int at = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum gm_status status = GM_OK;
    *out = NULL;
    if (at < 0)
        return gm_error_errno(err, errno, folder, "cannot open");
    const struct sockaddr_un address = address_of(at, name);
    struct gm_channel *channel =
        channel_new(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), patience_s);
    if (channel == NULL)
        status = gm_error_errno(err, errno, folder, "cannot make a socket");
    else if (connect(channel->fd, (const struct sockaddr *)&address, sizeof address) != 0)
        status = errno == ENOENT || errno == ECONNREFUSED
                     ? gm_error_set(err, GM_UNAVAILABLE, "%s: nobody listens there", folder)
                     : gm_error_errno(err, errno, folder, "cannot reach its worker");
    (void)close(at);
    if (status == GM_OK)
        *out = channel;
    else
        gm_channel_close(channel);
    return status;
}

size_t gm_channel_read(struct gm_channel *channel, void *out, size_t size_bytes)
{
    ssize_t got;
    while ((got = recv(channel->fd, out, size_bytes, 0)) < 0 && errno == EINTR)
        continue;
    return got < 0 ? 0 : (size_t)got;
}

bool gm_channel_write(struct gm_channel *channel, const void *data, size_t size_bytes)
{
    for (size_t done = 0; done < size_bytes;) {
        const ssize_t sent =
            send(channel->fd, (const uint8_t *)data + done, size_bytes - done, MSG_NOSIGNAL);
        if (sent == 0 || (sent < 0 && errno != EINTR))
            return false;
        done += sent < 0 ? 0 : (size_t)sent;
    }
    return true;
}

void gm_channel_close(struct gm_channel *channel)
{
    if (channel != NULL)
        (void)close(channel->fd);
    gm_mem_free(channel);
}
