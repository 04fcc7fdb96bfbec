#include "networking/wire/transport_socket.h"

/* nng keeps a port in the network's byte order. */
static uint16_t nng_port(const nng_sockaddr *at)
{
    const uint8_t *port =
        (const uint8_t *)(at->s_family == NNG_AF_INET6 ? &at->s_in6.sa_port : &at->s_in.sa_port);
    return (uint16_t)(port[0] << 8 | port[1]);
}

/* Finds the socket by its local and remote ports, a pair that is unique in a client process. */
gm_socket gm_socket_of(nng_stream *stream)
{
    nng_sockaddr ours, theirs;
    if (nng_stream_get_addr(stream, NNG_OPT_LOCADDR, &ours) != 0 ||
        nng_stream_get_addr(stream, NNG_OPT_REMADDR, &theirs) != 0)
        return GM_SOCKET_NONE;
    return gm_socket_find(nng_port(&ours), nng_port(&theirs));
}
