/* Finds the socket under an nng stream, for socket options that nng does not offer. It is private
   to the transport. */
#ifndef GM_WIRE_TRANSPORT_SOCKET_H
#define GM_WIRE_TRANSPORT_SOCKET_H

#include <nng/nng.h>

#include "foundations/base/os/socket.h"

/* Returns the stream's socket, or GM_SOCKET_NONE if it cannot be found. */
gm_socket gm_socket_of(nng_stream *stream);

#endif
