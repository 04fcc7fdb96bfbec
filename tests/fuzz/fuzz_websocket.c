/* Fuzzes the WebSocket decoder. A stream must give the same data and the same final status however
   it is split into reads. The first byte chooses client or server, whether the upgrade is done, and
   the length of the reads. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "networking/wire/websocket.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

static enum gm_status stream_decode(uint8_t choice, struct gm_bytes stream, size_t cut_bytes,
                                    struct gm_buf *out)
{
    struct gm_websocket websocket = {.key = "dGhlIHNhbXBsZSBub25jZQ==", .open = (choice & 2) != 0};
    enum gm_status status = GM_OK;
    if ((choice & 1) == 0)
        websocket.key[0] = '\0';
    gm_buf_init(out, stream.size_bytes + 1);
    for (size_t at = 0; at < stream.size_bytes && status == GM_OK; at += cut_bytes) {
        const size_t count =
            stream.size_bytes - at < cut_bytes ? stream.size_bytes - at : cut_bytes;
        /* An allocation of the exact size lets the sanitizer catch overruns. */
        uint8_t *bytes = malloc(count);
        struct gm_websocket_input input;
        struct gm_error err = {.text = ""};
        memcpy(bytes, stream.data + at, count);
        status = gm_websocket_take(&websocket, bytes, count, &input, &err);
        assert(status == GM_OK || (status == GM_PEER && err.text[0] != '\0'));
        assert(input.data_bytes <= count && input.ping_bytes <= sizeof input.ping);
        assert(input.response == NULL || strncmp(input.response, "HTTP/1.1 ", 9) == 0);
        gm_buf_append(out, bytes, input.data_bytes);
        free(bytes);
    }
    return status;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    struct gm_buf whole, cut;
    if (size_bytes < 2)
        return 0;
    const struct gm_bytes stream = {data + 1, size_bytes - 1};
    const enum gm_status status = stream_decode(data[0], stream, stream.size_bytes, &whole);
    assert(stream_decode(data[0], stream, 1 + (data[0] >> 2), &cut) == status);
    assert(gm_bytes_equal(gm_buf_view(&whole), gm_buf_view(&cut)));
    gm_buf_fini(&whole);
    gm_buf_fini(&cut);
    return 0;
}
