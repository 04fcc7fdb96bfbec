/* Tests a link over a fake stream whose reads and writes complete only when the test says so. That
   forces orders of events which real threads produce only rarely. */
#include <string.h>

#include "gm_test.h"
#include "networking/wire/transport_link.h"
#include "networking/wire/websocket.h"

static struct {
    struct gm_stream stream;
    nng_iov pending[GM_DIRECTION_COUNT];
    char sent[GM_UPGRADE_TEXT_SIZE];
    size_t sent_bytes;
    bool closed, ended;
} script;

static void fake_io_start(struct gm_stream *stream, enum gm_direction direction, nng_iov bytes)
{
    (void)stream;
    cr_assert(!script.closed && script.pending[direction].iov_len == 0);
    script.pending[direction] = bytes;
}

static void stream_close(struct gm_stream *stream)
{
    (void)stream;
    script.closed = true;
}

static void link_ended(void *ctx)
{
    (void)ctx;
    script.ended = true;
}

static void fake_io_complete(enum gm_direction direction, size_t size_bytes)
{
    script.pending[direction].iov_len = 0;
    script.stream.moved[direction](script.stream.ctx, size_bytes);
}

static void writes_complete(void)
{
    for (nng_iov *bytes = &script.pending[GM_SEND]; bytes->iov_len > 0;) {
        cr_assert(script.sent_bytes + bytes->iov_len < sizeof script.sent);
        memcpy(script.sent + script.sent_bytes, bytes->iov_buf, bytes->iov_len);
        script.sent_bytes += bytes->iov_len;
        fake_io_complete(GM_SEND, bytes->iov_len);
    }
}

/* The link builds a WebSocket Close frame after it has decided to end, and before it queues that
   frame. The linker redirects that call here, where earlier writes complete, as they could on
   another thread. */
/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
typeof(gm_websocket_frame_put) __real_gm_websocket_frame_put, __wrap_gm_websocket_frame_put;

void __wrap_gm_websocket_frame_put(uint8_t *frame, enum gm_websocket_opcode opcode,
                                   size_t size_bytes, const uint8_t *mask)
{
    if (opcode == GM_WEBSOCKET_CLOSE)
        writes_complete();
    __real_gm_websocket_frame_put(frame, opcode, size_bytes, mask);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* Returns what a broker's link sends in answer to these bytes, after which it must hang up. */
static const char *link_reply_before_hangup(const char *bytes)
{
    static const struct gm_link_events events = {.ended = link_ended};
    struct gm_link *link;
    script.stream =
        (struct gm_stream){.move = fake_io_start, .close = stream_close, .free = stream_close};
    cr_assert_eq(gm_link_new(&script.stream, GM_LINK_REPLIES, 0, &events, NULL, &link), GM_OK);
    gm_link_start(link);
    for (; *bytes != '\0' && !script.closed; bytes++) {
        *(char *)script.pending[GM_RECEIVE].iov_buf = *bytes;
        fake_io_complete(GM_RECEIVE, 1);
    }
    writes_complete();
    cr_assert(script.closed);
    if (script.pending[GM_RECEIVE].iov_len > 0)
        fake_io_complete(GM_RECEIVE, 0);
    cr_assert(script.ended);
    gm_link_free(link);
    return script.sent;
}

Test(link, a_close_is_answered_although_an_earlier_write_completes_meanwhile)
{
    const char *answer =
        link_reply_before_hangup("GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\n"
                                 "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                                 "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
                                 "\x88\x80mask");
    cr_assert_not_null(strstr(answer, "\r\n\r\n\x88\x02\x03\xe8"), "%s", answer);
}

Test(link, a_refusal_is_sent_and_what_follows_the_request_is_ignored)
{
    const char *answer =
        link_reply_before_hangup("GET / HTTP/1.1\r\nHost: a\r\n\r\nGET / HTTP/1.1\r\n\r\n");
    cr_assert_eq(strstr(answer, "HTTP/1.1 426 "), answer, "%s", answer);
    cr_assert_null(strstr(answer + 1, "HTTP/1.1"), "%s", answer);
}
