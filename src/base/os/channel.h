/* Connections between processes of one machine. A server is found by a folder and a name, and the
   system lets only its user connect. On POSIX it is a Unix socket of that name in that folder, and
   on Windows a named pipe that a file of that name leads to. */
#ifndef GM_BASE_OS_CHANNEL_H
#define GM_BASE_OS_CHANNEL_H

#include <stdbool.h>
#include <stddef.h>

#include "base/status.h"

struct gm_channel;
struct gm_channel_server;

/* With `group`, the user's POSIX group may connect too. The name is taken over from a process that
   was killed, so the caller must have the folder to itself. */
enum gm_status gm_channel_listen(const char *folder, const char *name, bool group,
                                 struct gm_channel_server **out, struct gm_error *err) GM_MUST_USE;
/* Waits for a client, and returns NULL once the server is stopped or broken. */
struct gm_channel *gm_channel_accept(struct gm_channel_server *server, unsigned patience_s);
/* Removes the name, and wakes the thread that waits in gm_channel_accept. */
void gm_channel_server_stop(struct gm_channel_server *server);
void gm_channel_server_free(struct gm_channel_server *server); /* It may be NULL. */

/* Returns GM_UNAVAILABLE if the folder exists, but nobody listens there. */
enum gm_status gm_channel_connect(const char *folder, const char *name, unsigned patience_s,
                                  struct gm_channel **out, struct gm_error *err) GM_MUST_USE;

/* Both give up when the peer has stalled for the channel's patience. A read returns how many bytes
   it got, which is 0 at the end and after a failure. */
size_t gm_channel_read(struct gm_channel *channel, void *out, size_t size_bytes) GM_MUST_USE;
bool gm_channel_write(struct gm_channel *channel, const void *data, size_t size_bytes) GM_MUST_USE;
void gm_channel_close(struct gm_channel *channel); /* It may be NULL. */

#endif
