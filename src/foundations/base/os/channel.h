/* Connections between processes of one machine. A server's address is a folder and a name, and the
   system lets only the server's user connect. On POSIX it is a Unix socket of that name in that
   folder. On Windows it is a named pipe, which a file of that name identifies. */
#ifndef GM_BASE_OS_CHANNEL_H
#define GM_BASE_OS_CHANNEL_H

#include <stddef.h>

#include "foundations/base/status.h"

struct gm_channel;
struct gm_channel_server;

/* Starts a server. With `group`, the user's POSIX group may connect too. A socket that a killed
   process left under this name is replaced, so the caller must be the only one to use the
   folder. */
enum gm_status gm_channel_listen(const char *folder, const char *name, bool group,
                                 struct gm_channel_server **out, struct gm_error *err) GM_MUST_USE;
/* Waits for a client, and returns NULL once the server is stopped or broken. */
struct gm_channel *gm_channel_accept(struct gm_channel_server *server, unsigned patience_s);
/* Removes the server's name from its folder, and wakes the thread that waits in
   gm_channel_accept. */
void gm_channel_server_stop(struct gm_channel_server *server);
void gm_channel_server_free(struct gm_channel_server *server); /* `server` may be NULL. */

/* Returns GM_UNAVAILABLE if the folder exists, but nobody listens there. */
enum gm_status gm_channel_connect(const char *folder, const char *name, unsigned patience_s,
                                  struct gm_channel **out, struct gm_error *err) GM_MUST_USE;

/* Reads and writes time out when the peer stalls for the `patience_s` given to accept or connect. A
   read returns how many bytes it got, which is 0 at the end and after a failure. */
size_t gm_channel_read(struct gm_channel *channel, void *out, size_t size_bytes) GM_MUST_USE;
bool gm_channel_write(struct gm_channel *channel, const void *data, size_t size_bytes) GM_MUST_USE;
void gm_channel_close(struct gm_channel *channel); /* `channel` may be NULL. */

#endif
