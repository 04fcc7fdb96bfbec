/* On Windows a channel is a named pipe. All users of a machine share one namespace of pipes, so the
   name is random, and is stored in a private file in the server's folder. Only the user may open
   the pipe, and a client checks who owns it, because anybody may take over the name of a server
   that was killed. */
#include "foundations/base/os/channel.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/windows/native.h"

enum { LETTERS = 24, PIPE_NAME_SIZE = 64, BUFFER_BYTES = 64 << 10 };

struct gm_channel {
    HANDLE pipe, done;
    DWORD patience_ms;
};

struct gm_channel_server {
    /* The pipe instance that waits for the next client. One always exists, so that nobody else can
       take the pipe's name. */
    struct gm_channel *waiting;
    HANDLE stopped;
    char pipe_name[PIPE_NAME_SIZE];
    char *path;
};

static void pipe_name_make(const char letters[static LETTERS], char out[static PIPE_NAME_SIZE])
{
    (void)snprintf(out, PIPE_NAME_SIZE, "\\\\.\\pipe\\gradmill-%.*s", LETTERS, letters);
}

/* Takes ownership of `pipe`, which may be INVALID_HANDLE_VALUE. After a failure, GetLastError gives
   the reason. */
static struct gm_channel *channel_new(HANDLE pipe, unsigned patience_s)
{
    if (pipe == INVALID_HANDLE_VALUE)
        return NULL;
    struct gm_channel *channel = gm_mem_new(1, sizeof *channel);
    if (channel != NULL && (channel->done = CreateEventW(NULL, TRUE, FALSE, NULL)) != NULL) {
        channel->pipe = pipe;
        channel->patience_ms = 1000 * patience_s;
        return channel;
    }
    gm_mem_free(channel);
    (void)CloseHandle(pipe);
    SetLastError(ERROR_NOT_ENOUGH_MEMORY);
    return NULL;
}

/* Waits for an overlapped I/O call that has just returned `done`. It is cancelled after `wait_ms`,
   or once the optional event `stop` is set. */
static DWORD overlapped_wait(struct gm_channel *channel, BOOL done, OVERLAPPED *call, HANDLE stop,
                             DWORD wait_ms, DWORD *moved_bytes)
{
    const HANDLE events[] = {channel->done, stop};
    *moved_bytes = 0;
    if (!done && GetLastError() != ERROR_IO_PENDING)
        return GetLastError();
    if (!done && WaitForMultipleObjects(stop != NULL ? 2 : 1, events, FALSE, wait_ms) != 0)
        (void)CancelIoEx(channel->pipe, call);
    return gm_win32_error_code(GetOverlappedResult(channel->pipe, call, moved_bytes, TRUE));
}

/* ---- the server ---- */

static struct gm_channel *pipe_instance_new(const struct gm_channel_server *server, DWORD flags)
{
    return channel_new(
        CreateNamedPipeA(server->pipe_name, PIPE_ACCESS_DUPLEX | FILE_FLAG_OVERLAPPED | flags,
                         PIPE_TYPE_BYTE | PIPE_REJECT_REMOTE_CLIENTS, PIPE_UNLIMITED_INSTANCES,
                         BUFFER_BYTES, BUFFER_BYTES, 0, gm_security_private_attributes()),
        0);
}

static enum gm_status server_pipe_create(struct gm_channel_server *server, const char *folder,
                                         struct gm_error *err)
{
    char letters[LETTERS];
    gm_random_letters_fill(letters, sizeof letters);
    pipe_name_make(letters, server->pipe_name);
    if ((server->stopped = CreateEventW(NULL, TRUE, FALSE, NULL)) == NULL ||
        (server->waiting = pipe_instance_new(server, FILE_FLAG_FIRST_PIPE_INSTANCE)) == NULL)
        return gm_error_win32(err, GetLastError(), folder, "cannot make a control pipe");
    return gm_file_write(server->path, 0600,
                         (struct gm_bytes){(const uint8_t *)letters, sizeof letters}, err);
}

enum gm_status gm_channel_listen(const char *folder, const char *name, bool group,
                                 struct gm_channel_server **out, struct gm_error *err)
{
    struct gm_channel_server *server = gm_mem_new(1, sizeof *server);
    (void)group;
    *out = NULL;
    const enum gm_status status = server != NULL && (server->path = gm_path_join(folder, name))
                                      ? server_pipe_create(server, folder, err)
                                      : gm_error_no_memory(err);
    if (status == GM_OK)
        *out = server;
    else
        gm_channel_server_free(server);
    return status;
}

/* A client that has already disconnected is returned too. Reading from it then gives EOF. */
struct gm_channel *gm_channel_accept(struct gm_channel_server *server, unsigned patience_s)
{
    struct gm_channel *client = server->waiting;
    OVERLAPPED call = {.hEvent = client->done};
    DWORD none;
    const DWORD code = overlapped_wait(client, ConnectNamedPipe(client->pipe, &call), &call,
                                       server->stopped, INFINITE, &none);
    if (WaitForSingleObject(server->stopped, 0) == WAIT_OBJECT_0 ||
        (code != ERROR_SUCCESS && code != ERROR_PIPE_CONNECTED && code != ERROR_NO_DATA))
        return NULL;
    struct gm_channel *next = pipe_instance_new(server, 0);
    if (next == NULL)
        return NULL;
    server->waiting = next;
    client->patience_ms = 1000 * patience_s;
    return client;
}

void gm_channel_server_stop(struct gm_channel_server *server)
{
    gm_path_discard(server->path);
    (void)SetEvent(server->stopped);
}

void gm_channel_server_free(struct gm_channel_server *server)
{
    if (server == NULL)
        return;
    gm_channel_close(server->waiting);
    if (server->stopped != NULL)
        (void)CloseHandle(server->stopped);
    gm_mem_free(server->path);
    gm_mem_free(server);
}

/* ---- a connection ---- */

/* Reads the pipe's name from the server's file. Only letters and digits are accepted, since "..\"
   in a pipe's name could lead to any device. */
static DWORD pipe_name_read(const char *folder, const char *name, char out[static PIPE_NAME_SIZE])
{
    char letters[LETTERS + 1] = "", *path = gm_path_join(folder, name);
    struct gm_error why = {.os_code = ERROR_NOT_ENOUGH_MEMORY};
    struct gm_file *file = NULL;
    size_t got;
    const bool read = path != NULL && gm_file_open(path, GM_FILE_READ, &file, &why) == GM_OK &&
                      gm_file_read_at(file, 0, letters, LETTERS, &got, &why) == GM_OK;
    gm_file_close(&file);
    gm_mem_free(path);
    if (!read)
        return (DWORD)why.os_code;
    pipe_name_make(letters, out);
    return strspn(letters, "0123456789abcdefghijklmnopqrstuvwxyz") == LETTERS
               ? ERROR_SUCCESS
               : ERROR_FILE_NOT_FOUND;
}

/* SECURITY_IDENTIFICATION lets the server learn who we are, but not impersonate us. */
static DWORD pipe_open(const char *pipe_name, unsigned patience_s, struct gm_channel **out)
{
    const DWORD flags = FILE_FLAG_OVERLAPPED | SECURITY_SQOS_PRESENT | SECURITY_IDENTIFICATION;
    struct gm_file_info info;
    struct gm_channel *channel;
    do {
        channel = channel_new(CreateFileA(pipe_name, GENERIC_READ | GENERIC_WRITE, 0, NULL,
                                          OPEN_EXISTING, flags, NULL),
                              patience_s);
    } while (channel == NULL && GetLastError() == ERROR_PIPE_BUSY &&
             WaitNamedPipeA(pipe_name, 1000 * patience_s));
    if (channel == NULL)
        return GetLastError();
    gm_security_access_read(channel->pipe, &info);
    if (!info.is_ours) {
        gm_channel_close(channel);
        return ERROR_ACCESS_DENIED;
    }
    *out = channel;
    return ERROR_SUCCESS;
}

enum gm_status gm_channel_connect(const char *folder, const char *name, unsigned patience_s,
                                  struct gm_channel **out, struct gm_error *err)
{
    char pipe_name[PIPE_NAME_SIZE];
    struct gm_dir *dir;
    *out = NULL;
    GM_TRY(gm_dir_open(folder, &dir, err));
    gm_dir_close(&dir);
    DWORD code = pipe_name_read(folder, name, pipe_name);
    if (code == ERROR_SUCCESS)
        code = pipe_open(pipe_name, patience_s, out);
    return code == ERROR_FILE_NOT_FOUND
               ? gm_error_set(err, GM_UNAVAILABLE, "%s: nobody listens there", folder)
               : gm_error_win32(err, code, folder, "cannot reach its worker");
}

size_t gm_channel_read(struct gm_channel *channel, void *out, size_t size_bytes)
{
    OVERLAPPED call = {.hEvent = channel->done};
    const DWORD size = (DWORD)gm_u64_min(size_bytes, BUFFER_BYTES);
    DWORD got;
    (void)overlapped_wait(channel, ReadFile(channel->pipe, out, size, NULL, &call), &call, NULL,
                          channel->patience_ms, &got);
    return got;
}

bool gm_channel_write(struct gm_channel *channel, const void *data, size_t size_bytes)
{
    DWORD put;
    for (size_t done = 0; done < size_bytes; done += put) {
        OVERLAPPED call = {.hEvent = channel->done};
        const DWORD size = (DWORD)gm_u64_min(size_bytes - done, BUFFER_BYTES);
        const BOOL at_once =
            WriteFile(channel->pipe, (const uint8_t *)data + done, size, NULL, &call);
        if (overlapped_wait(channel, at_once, &call, NULL, channel->patience_ms, &put) !=
            ERROR_SUCCESS)
            return false;
    }
    return true;
}

/* Unlike DisconnectNamedPipe, closing lets the peer read what it has not read yet. */
void gm_channel_close(struct gm_channel *channel)
{
    if (channel != NULL) {
        (void)CloseHandle(channel->pipe);
        (void)CloseHandle(channel->done);
    }
    gm_mem_free(channel);
}
