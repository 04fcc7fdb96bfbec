/* Inside the transport: a connection that carries numbered frames both ways, over a stream.

   On the wire it is what nng's REQ and REP say over TCP: a greeting of 8 bytes, then messages of a
   length in 8 bytes, a number in 4, and the frame. nng's own layer for that is not used: in
   1.5.2 a connection that is lost while a long message is half sent stops all cleaning up in the
   process, for good (docs/adr/0008-own-frames-over-streams.md). The same bytes may travel in
   WebSocket frames, which the side that replies finds out from the first of them. */
#ifndef GM_WIRE_TRANSPORT_LINK_H
#define GM_WIRE_TRANSPORT_LINK_H

#include "foundations/base/bytes.h"
#include "networking/wire/meter.h"
#include "networking/wire/transport_stream.h"

struct gm_link;

enum { GM_LINK_NUMBER_MAX = 0x7fffffff };

/* Who greets how; the low bytes are nng's. A connection for blobs to the control port says so in
   the greeting's last byte, which nng reserves. The side that replies greets second. */
enum gm_link_side { GM_LINK_ASKS = 0x30, GM_LINK_REPLIES = 0x31, GM_LINK_ASKS_BLOBS = 0x130 };

/* Called from the stream's threads, with none of the link's locks held; must not block. */
struct gm_link_events {
    /* The peer has greeted. False: it is hung up on. */
    bool (*ready)(void *ctx, enum gm_link_side peer);
    /* A frame came; `data` is the callee's, to gm_mem_free. */
    void (*arrived)(void *ctx, uint32_t number, uint8_t *data, size_t size_bytes);
    /* The last call. */
    void (*ended)(void *ctx);
};

/* Takes the stream over; NULL is GM_NO_MEMORY. No event comes before gm_link_start. */
enum gm_status gm_link_new(struct gm_stream *stream, enum gm_link_side side, size_t frame_bytes_max,
                           const struct gm_link_events *events, void *ctx,
                           struct gm_link **out) GM_MUST_USE;
/* Before gm_link_start: counts its bytes there and, if `paced`, keeps to the meter's limit. */
void gm_link_meter(struct gm_link *link, struct gm_meter *meter, bool paced);
/* Before gm_link_start, for the side that asks: its first words to this address, which are the
   greeting or the request for a WebSocket. */
enum gm_status gm_link_ask(struct gm_link *link, const char *address) GM_MUST_USE;
void gm_link_start(struct gm_link *link);
/* Of a link that asks, and has ended without a greeting: what answered. NULL: nothing did. */
const char *gm_link_stranger(const struct gm_link *link);
/* Never blocks. False: the link has ended, or its peer has not read for too long. */
bool gm_link_send(struct gm_link *link, uint32_t number, struct gm_bytes frame);
/* Forgets what has this number, unless it is on its way already. */
void gm_link_forget(struct gm_link *link, uint32_t number);
/* Whether the frame with this number has yet to leave, over a link that is making progress. */
bool gm_link_is_sending(struct gm_link *link, uint32_t number);
/* When the last bytes came or went, of the monotonic clock. */
uint64_t gm_link_moved_ms(struct gm_link *link);
/* From any thread, events too; `ended` follows. */
void gm_link_close(struct gm_link *link);
/* Queues the Close of an open WebSocket, and ends the link once that is sent. Returns false if the
   link is no WebSocket, or is ending already. */
bool gm_link_leave(struct gm_link *link);
/* Returns why the WebSocket of a link that has ended was closed, or "". */
const char *gm_link_failure(const struct gm_link *link);
/* Once `ended` was called, or gm_link_start was not; not from an event. */
void gm_link_free(struct gm_link *link);

#endif
