/* Carries a byte stream over WebSocket (RFC 6455): first the HTTP upgrade, then binary frames,
   whose boundaries are ignored. This module does no I/O. */
#ifndef GM_WIRE_WEBSOCKET_H
#define GM_WIRE_WEBSOCKET_H

#include "foundations/base/bytes.h"
#include "networking/wire/websocket_upgrade.h"

enum {
    GM_WEBSOCKET_MASK_BYTES = 4,
    GM_WEBSOCKET_HEADER_BYTES_MAX = 10 + GM_WEBSOCKET_MASK_BYTES,
    GM_WEBSOCKET_CONTROL_BYTES_MAX = 125,
};

enum gm_websocket_opcode {
    GM_WEBSOCKET_BINARY = 2,
    GM_WEBSOCKET_CLOSE = 8,
    GM_WEBSOCKET_PONG = 10
};

/* The receiving side of a connection. A zeroed struct is a server that waits for the upgrade. A
   client sets `key` to the Sec-WebSocket-Key that it sent. */
struct gm_websocket {
    char key[GM_UPGRADE_KEY_SIZE];
    bool open; /* The HTTP upgrade has completed. */
    char http[GM_UPGRADE_TEXT_SIZE];
    size_t http_chars;
    uint8_t header[GM_WEBSOCKET_HEADER_BYTES_MAX];
    size_t header_bytes;
    /* The current frame's payload size, and how much of the payload has been consumed. */
    uint64_t payload_bytes, taken_bytes;
    bool fragmented; /* A fragmented message still awaits its final frame. */
    uint8_t control[GM_WEBSOCKET_CONTROL_BYTES_MAX];
};

/* The result of decoding a buffer of received bytes. */
struct gm_websocket_input {
    size_t data_bytes; /* how many decoded bytes of the stream are now at the buffer's start */
    /* An HTTP response that a server must send unchanged, even after a failure, or NULL. */
    const char *response;
    /* A ping has arrived, and the caller must send a pong with the payload in `ping`. */
    bool pinged;
    bool closed; /* A Close frame has arrived, and must be answered (RFC 6455, 5.5.1). */
    size_t ping_bytes;
    uint8_t ping[GM_WEBSOCKET_CONTROL_BYTES_MAX];
};

static inline bool gm_websocket_is_client(const struct gm_websocket *websocket)
{
    return websocket->key[0] != '\0';
}

/* Decodes the next received bytes in place; the input may be split anywhere. Returns GM_PEER if the
   connection is over, in which case the data decoded before that point is still valid. */
enum gm_status gm_websocket_take(struct gm_websocket *websocket, uint8_t *bytes, size_t size_bytes,
                                 struct gm_websocket_input *out, struct gm_error *err) GM_MUST_USE;

/* Returns the size of a frame's header. Clients mask their frames, and servers do not. */
size_t gm_websocket_header_bytes(size_t payload_bytes, bool masked);
/* Builds a frame in place. `frame` must hold room for the header, followed by the payload. `mask`
   may be NULL. */
void gm_websocket_frame_put(uint8_t *frame, enum gm_websocket_opcode opcode, size_t payload_bytes,
                            const uint8_t *mask);

#endif
