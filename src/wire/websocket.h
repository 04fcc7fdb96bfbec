/* WebSocket (RFC 6455) as a carrier of a byte stream: the HTTP upgrade, then binary frames whose
   boundaries mean nothing. No I/O. */
#ifndef GM_WIRE_WEBSOCKET_H
#define GM_WIRE_WEBSOCKET_H

#include "base/bytes.h"
#include "wire/websocket_upgrade.h"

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

/* The receiving side of a connection. All zeros is a server that waits for the upgrade; a client
   has the key that it sent. */
struct gm_websocket {
    char key[GM_UPGRADE_KEY_SIZE];
    bool open; /* the upgrade is done */
    char http[GM_UPGRADE_TEXT_SIZE];
    size_t http_chars;
    uint8_t header[GM_WEBSOCKET_HEADER_BYTES_MAX];
    size_t header_bytes;
    uint64_t payload_bytes, taken_bytes; /* of the frame whose header is whole */
    bool fragmented;                     /* a message has begun and not ended */
    uint8_t control[GM_WEBSOCKET_CONTROL_BYTES_MAX];
};

/* What some received bytes amount to. */
struct gm_websocket_input {
    size_t data_bytes;    /* of the stream, which now stand at the start of the buffer */
    const char *response; /* for a server to send as it is, also on failure; NULL: none */
    bool pinged;          /* a pong is due, with the payload of the last ping */
    bool closed;          /* a Close has come, and is to be answered (RFC 6455, 5.5.1) */
    size_t ping_bytes;
    uint8_t ping[GM_WEBSOCKET_CONTROL_BYTES_MAX];
};

static inline bool gm_websocket_is_client(const struct gm_websocket *websocket)
{
    return websocket->key[0] != '\0';
}

/* Takes the next bytes, cut anywhere, and decodes them in place. GM_PEER: the connection is over,
   but the data before that point is valid. */
enum gm_status gm_websocket_take(struct gm_websocket *websocket, uint8_t *bytes, size_t size_bytes,
                                 struct gm_websocket_input *out, struct gm_error *err) GM_MUST_USE;

/* Clients mask their frames, and servers do not. */
size_t gm_websocket_header_bytes(size_t payload_bytes, bool masked);
/* Makes a frame in place: the payload follows room for its header. `mask` may be NULL. */
void gm_websocket_frame_put(uint8_t *frame, enum gm_websocket_opcode opcode, size_t payload_bytes,
                            const uint8_t *mask);

#endif
