#include "networking/wire/websocket.h"

#include <string.h>

#include "networking/wire/http_head.h"

enum {
    FINAL = 0x80,
    RESERVED = 0x70, /* These bits are for extensions, and we negotiate none. */
    OPCODE = 0x0f,
    CONTROL = 0x08,
    CONTINUATION = 0,
    PING = 9,
    MASKED = 0x80,
    LENGTH = 0x7f,
    LENGTH_16 = 126,
    LENGTH_64 = 127,
};

/* XORs the bytes with the frame's masking key. `offset` is the position of bytes[0] in the frame's
   payload. */
static void mask_apply(uint8_t *bytes, size_t size_bytes, const uint8_t *mask, uint64_t offset)
{
    uint8_t turned[sizeof(uint64_t)];
    uint64_t word, mask_word;
    size_t at = 0;
    for (size_t i = 0; i < sizeof turned; i++)
        turned[i] = mask[(offset + i) % GM_WEBSOCKET_MASK_BYTES];
    memcpy(&mask_word, turned, sizeof mask_word);
    for (; size_bytes - at >= sizeof word; at += sizeof word) {
        memcpy(&word, bytes + at, sizeof word);
        word ^= mask_word;
        memcpy(bytes + at, &word, sizeof word);
    }
    for (; at < size_bytes; at++)
        bytes[at] ^= turned[at % sizeof turned];
}

/* ---- sending ---- */

static size_t length_field_bytes(uint64_t payload_bytes)
{
    return payload_bytes < LENGTH_16 ? 0 : payload_bytes <= UINT16_MAX ? 2 : 8;
}

size_t gm_websocket_header_bytes(size_t payload_bytes, bool masked)
{
    return 2 + length_field_bytes(payload_bytes) + (masked ? GM_WEBSOCKET_MASK_BYTES : 0);
}

void gm_websocket_frame_put(uint8_t *frame, enum gm_websocket_opcode opcode, size_t payload_bytes,
                            const uint8_t *mask)
{
    const size_t more = length_field_bytes(payload_bytes);
    const size_t length = more == 0 ? payload_bytes : more == 2 ? LENGTH_16 : LENGTH_64;
    *frame++ = (uint8_t)(FINAL | opcode);
    *frame++ = (uint8_t)(length | (mask != NULL ? MASKED : 0));
    for (size_t i = more; i-- > 0;)
        *frame++ = (uint8_t)((uint64_t)payload_bytes >> 8 * i);
    if (mask == NULL)
        return;
    memcpy(frame, mask, GM_WEBSOCKET_MASK_BYTES);
    mask_apply(frame + GM_WEBSOCKET_MASK_BYTES, payload_bytes, mask, 0);
}

/* ---- receiving ---- */

static size_t header_length_bytes(const struct gm_websocket *websocket)
{
    const int length = websocket->header[1] & LENGTH;
    return length < LENGTH_16 ? 0 : length == LENGTH_16 ? 2 : 8;
}

static bool header_is_whole(const struct gm_websocket *websocket)
{
    const size_t mask_bytes = websocket->header[1] & MASKED ? GM_WEBSOCKET_MASK_BYTES : 0;
    return websocket->header_bytes == 2 + header_length_bytes(websocket) + mask_bytes;
}

static bool header_is_valid(const struct gm_websocket *websocket)
{
    const int first = websocket->header[0], opcode = first & OPCODE;
    const bool masked = (websocket->header[1] & MASKED) != 0;
    if ((first & RESERVED) != 0 || masked == gm_websocket_is_client(websocket) ||
        websocket->payload_bytes > INT64_MAX)
        return false;
    if ((opcode & CONTROL) != 0)
        return opcode <= GM_WEBSOCKET_PONG && (first & FINAL) != 0 &&
               websocket->payload_bytes <= GM_WEBSOCKET_CONTROL_BYTES_MAX;
    return opcode == (websocket->fragmented ? CONTINUATION : GM_WEBSOCKET_BINARY);
}

static enum gm_status header_byte_consume(struct gm_websocket *websocket, uint8_t byte,
                                          struct gm_error *err)
{
    websocket->header[websocket->header_bytes++] = byte;
    if (!header_is_whole(websocket))
        return GM_OK;
    const size_t more = header_length_bytes(websocket);
    websocket->payload_bytes = more == 0 ? websocket->header[1] & LENGTH : 0;
    websocket->taken_bytes = 0;
    for (size_t i = 0; i < more; i++)
        websocket->payload_bytes = websocket->payload_bytes << 8 | websocket->header[2 + i];
    if (!header_is_valid(websocket))
        return gm_error_set(err, GM_PEER, "a WebSocket answers there, but it is no broker's");
    if ((websocket->header[0] & CONTROL) == 0)
        websocket->fragmented = (websocket->header[0] & FINAL) == 0;
    return GM_OK;
}

/* Moves the available payload bytes to the decoded data, or to the control buffer for a control
   frame, and returns their number. */
static size_t payload_decode(struct gm_websocket *websocket, uint8_t *bytes, size_t at,
                             size_t size_bytes, struct gm_websocket_input *out)
{
    const bool control = (websocket->header[0] & CONTROL) != 0;
    const uint64_t left_bytes = websocket->payload_bytes - websocket->taken_bytes;
    const size_t count = size_bytes - at < left_bytes ? size_bytes - at : (size_t)left_bytes;
    uint8_t *to = control ? websocket->control + websocket->taken_bytes : bytes + out->data_bytes;
    memmove(to, bytes + at, count);
    if (!gm_websocket_is_client(websocket))
        mask_apply(to, count, websocket->header + 2 + header_length_bytes(websocket),
                   websocket->taken_bytes);
    websocket->taken_bytes += count;
    out->data_bytes += control ? 0 : count;
    return count;
}

static enum gm_status frame_end(struct gm_websocket *websocket, struct gm_websocket_input *out,
                                struct gm_error *err)
{
    websocket->header_bytes = 0;
    out->closed = (websocket->header[0] & OPCODE) == GM_WEBSOCKET_CLOSE;
    if (out->closed && websocket->payload_bytes >= 2)
        return gm_error_set(err, GM_PEER, "the WebSocket was closed with code %d",
                            websocket->control[0] << 8 | websocket->control[1]);
    if (out->closed)
        return gm_error_set(err, GM_PEER, "the WebSocket was closed");
    if ((websocket->header[0] & OPCODE) != PING)
        return GM_OK;
    out->pinged = true;
    out->ping_bytes = (size_t)websocket->payload_bytes;
    memcpy(out->ping, websocket->control, out->ping_bytes);
    return GM_OK;
}

static enum gm_status upgrade_byte_consume(struct gm_websocket *websocket, uint8_t byte,
                                           struct gm_websocket_input *out, struct gm_error *err)
{
    char *text = websocket->http;
    if (byte == 0 || websocket->http_chars + 1 == sizeof websocket->http)
        return gm_error_set(err, GM_PEER, "no web server answers there");
    text[websocket->http_chars++] = (char)byte;
    if (!gm_http_head_is_whole(text, websocket->http_chars))
        return GM_OK;
    if (gm_websocket_is_client(websocket)) {
        GM_TRY(gm_upgrade_response_check(text, websocket->key, err));
    } else {
        out->response = text;
        GM_TRY(gm_upgrade_answer(text, err));
    }
    websocket->open = true;
    return GM_OK;
}

enum gm_status gm_websocket_take(struct gm_websocket *websocket, uint8_t *bytes, size_t size_bytes,
                                 struct gm_websocket_input *out, struct gm_error *err)
{
    *out = (struct gm_websocket_input){.response = NULL};
    for (size_t at = 0; at < size_bytes;) {
        if (!websocket->open)
            GM_TRY(upgrade_byte_consume(websocket, bytes[at++], out, err));
        else if (!header_is_whole(websocket))
            GM_TRY(header_byte_consume(websocket, bytes[at++], err));
        else
            at += payload_decode(websocket, bytes, at, size_bytes, out);
        if (header_is_whole(websocket) && websocket->taken_bytes == websocket->payload_bytes)
            GM_TRY(frame_end(websocket, out, err));
    }
    return GM_OK;
}
