#include "networking/wire/transport_link.h"

#include <pthread.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/random.h"
#include "networking/wire/websocket.h"

enum {
    GREETING_BYTES = 8,
    LENGTH_BYTES = 8,
    NUMBER_BYTES = 4,
    HEAD_BYTES = LENGTH_BYTES + NUMBER_BYTES,
    UNREAD_BYTES_MAX = 64 << 20, /* that wait for a peer to read them */
    PAUSE_MS_MAX = 50,           /* a pause is never cancelled, so closing waits for it */
    STALLED_MS = 1000,
    PONG_NUMBER = 1,     /* without the request bit, so it is no frame's */
    CLOSE_NUMBER = 2,    /* likewise; the link ends once this Close or HTTP refusal is sent */
    UNPACED_BYTES = 512, /* at first: a broker waits only seconds for the handshake */
};

/* In every number that nng's protocol takes for a request's. */
static const uint32_t request_bit = 0x80000000u;

/* Bytes on their way out. */
struct parcel {
    struct parcel *next;
    uint32_t number; /* 0: the greeting, or the HTTP upgrade */
    size_t size_bytes;
    uint8_t bytes[];
};

enum part { PART_GREETING, PART_HEAD, PART_FRAME };

struct gm_link {
    struct gm_stream *stream;
    nng_aio *pausing;
    const struct gm_link_events *events;
    void *ctx;
    enum gm_link_side side;
    size_t frame_bytes_max;
    struct gm_meter *meter; /* NULL: nothing is counted */
    bool paced;
    struct gm_websocket *websocket; /* NULL: plain TCP; settled before anything is sent */
    struct gm_error failure;        /* of that */

    /* Of what comes in: touched by one callback at a time. */
    enum part part;
    uint8_t head[HEAD_BYTES];
    uint8_t *frame;
    size_t want_bytes, have_bytes; /* of the part */
    bool refusing;                 /* further input is discarded */

    /* Guards what follows, and is held while I/O is begun: once a stream is closed nothing that is
       begun on it ends. */
    pthread_mutex_t lock;
    bool closed;
    bool leaving; /* the last parcel is queued, and nothing may follow it */
    uint64_t moved_ms;
    int running; /* of reading and writing; the one that ends last tells */
    struct parcel *first, **end;
    size_t sent_bytes;    /* of the first */
    size_t waiting_bytes; /* in all */
    uint64_t written_bytes;
};

static void parcel_forget(struct gm_link *link, uint32_t number);
static bool text_send(struct gm_link *link, uint32_t number, const char *text);
static bool data_send(struct gm_link *link, uint32_t number, struct gm_bytes head,
                      struct gm_bytes body);

/* ---- the end ---- */

static void close_locked(struct gm_link *link)
{
    if (link->closed)
        return;
    link->closed = true;
    link->stream->close(link->stream);
}

void gm_link_close(struct gm_link *link)
{
    (void)pthread_mutex_lock(&link->lock);
    close_locked(link);
    (void)pthread_mutex_unlock(&link->lock);
}

uint64_t gm_link_moved_ms(struct gm_link *link)
{
    (void)pthread_mutex_lock(&link->lock);
    const uint64_t moved_ms = link->moved_ms;
    (void)pthread_mutex_unlock(&link->lock);
    return moved_ms;
}

static void moved_note(struct gm_link *link)
{
    link->moved_ms = gm_clock_monotonic_ns() / 1000000;
}

/* One direction is done, and the other one has nothing left to say. Lets the lock go. */
static void direction_end(struct gm_link *link)
{
    close_locked(link);
    bool last = --link->running == 0;
    (void)pthread_mutex_unlock(&link->lock);
    if (last)
        link->events->ended(link->ctx);
}

/* ---- in ---- */

static uint64_t length_of(const uint8_t head[static LENGTH_BYTES])
{
    uint64_t length = 0;
    for (int i = 0; i < LENGTH_BYTES; i++)
        length = length << 8 | head[i];
    return length;
}

static uint32_t number_of(const uint8_t number[static NUMBER_BYTES])
{
    return (uint32_t)number[0] << 24 | (uint32_t)number[1] << 16 | (uint32_t)number[2] << 8 |
           number[3];
}

static void greeting_put(uint8_t out[static GREETING_BYTES], enum gm_link_side side)
{
    const uint8_t greeting[GREETING_BYTES] = {0, 'S',           'P', 0,
                                              0, (uint8_t)side, 0,   (uint8_t)(side >> 8)};
    memcpy(out, greeting, sizeof greeting);
}

static void part_begin(struct gm_link *link, enum part part, size_t want_bytes)
{
    link->part = part;
    link->want_bytes = want_bytes;
    link->have_bytes = 0;
}

static bool greeting_send(struct gm_link *link)
{
    uint8_t greeting[GREETING_BYTES];
    greeting_put(greeting, link->side);
    return data_send(link, 0, (struct gm_bytes){greeting, sizeof greeting}, (struct gm_bytes){0});
}

static bool greeting_take(struct gm_link *link)
{
    uint8_t expected[GREETING_BYTES];
    const bool replies = link->side == GM_LINK_REPLIES;
    const enum gm_link_side asks =
        link->head[GREETING_BYTES - 1] != 0 ? GM_LINK_ASKS_BLOBS : GM_LINK_ASKS;
    const enum gm_link_side peer = replies ? asks : GM_LINK_REPLIES;
    greeting_put(expected, peer);
    if (memcmp(link->head, expected, sizeof expected) != 0 || !link->events->ready(link->ctx, peer))
        return false;
    part_begin(link, PART_HEAD, HEAD_BYTES);
    return !replies || greeting_send(link);
}

static void frame_take(struct gm_link *link)
{
    uint8_t *frame = link->frame;
    link->frame = NULL;
    link->events->arrived(link->ctx, number_of(link->head + LENGTH_BYTES) & GM_LINK_NUMBER_MAX,
                          frame, link->want_bytes);
    part_begin(link, PART_HEAD, HEAD_BYTES);
}

/* Looked at as soon as it is there: who claims too much is not listened to any longer. */
static bool length_fits(const struct gm_link *link)
{
    if (link->part != PART_HEAD || link->have_bytes < LENGTH_BYTES)
        return true;
    const uint64_t length = length_of(link->head);
    return length >= NUMBER_BYTES && length - NUMBER_BYTES <= link->frame_bytes_max;
}

static bool head_take(struct gm_link *link)
{
    if ((number_of(link->head + LENGTH_BYTES) & request_bit) == 0)
        return false;
    part_begin(link, PART_FRAME, (size_t)length_of(link->head) - NUMBER_BYTES);
    link->frame = gm_mem_resize(NULL, link->want_bytes + 1, 1);
    if (link->frame != NULL && link->want_bytes == 0)
        frame_take(link);
    return link->part != PART_FRAME || link->frame != NULL;
}

/* False: the peer says what it must not, or there is no memory for it. */
static bool part_take(struct gm_link *link)
{
    switch (link->part) {
    case PART_GREETING:
        return greeting_take(link);
    case PART_HEAD:
        return head_take(link);
    case PART_FRAME:
        frame_take(link);
        return true;
    }
    return false;
}

/* With the lock held. */
static void read_begin(struct gm_link *link)
{
    uint8_t *to = link->part == PART_FRAME ? link->frame : link->head;
    link->stream->move(link->stream, GM_RECEIVE,
                       (nng_iov){to + link->have_bytes, link->want_bytes - link->have_bytes});
}

/* Leaves the stream's own bytes where the part expects them. After a refusal we go on reading
   until it is sent. */
static bool websocket_take(struct gm_link *link, uint8_t *bytes, size_t *size_bytes)
{
    struct gm_websocket_input input;
    struct gm_websocket *websocket = link->websocket;
    const bool was_open = websocket->open;
    bool going = gm_websocket_take(websocket, bytes, *size_bytes, &input, &link->failure) == GM_OK;
    *size_bytes = input.data_bytes;
    if (input.closed && input.response == NULL) {
        link->refusing = true;
        return gm_link_leave(link);
    }
    if (input.response != NULL) {
        link->refusing = !websocket->open;
        going = text_send(link, link->refusing ? CLOSE_NUMBER : 0, input.response) &&
                (going || link->refusing);
    }
    if (going && !was_open && websocket->open && link->side != GM_LINK_REPLIES)
        going = greeting_send(link);
    if (going && input.pinged) {
        parcel_forget(link, PONG_NUMBER); /* or pongs that nobody reads would pile up */
        going = data_send(link, PONG_NUMBER, (struct gm_bytes){0},
                          (struct gm_bytes){input.ping, input.ping_bytes});
    }
    return going;
}

/* A greeting begins with a zero, and an HTTP request with a capital letter. */
static bool is_http_request(const struct gm_link *link)
{
    return link->side == GM_LINK_REPLIES && link->part == PART_GREETING && link->have_bytes == 0 &&
           link->head[0] >= 'A' && link->head[0] <= 'Z';
}

static bool bytes_take(struct gm_link *link, size_t size_bytes)
{
    uint8_t *to = link->part == PART_FRAME ? link->frame : link->head;
    if (link->refusing)
        return true;
    if (link->websocket == NULL && is_http_request(link) &&
        (link->websocket = gm_mem_new(1, sizeof *link->websocket)) == NULL)
        return false;
    if (link->websocket != NULL && !websocket_take(link, to + link->have_bytes, &size_bytes))
        return false;
    link->have_bytes += size_bytes;
    return true;
}

static void read_done(void *arg, size_t size_bytes)
{
    struct gm_link *link = arg;
    if (link->meter != NULL)
        gm_meter_received(link->meter, size_bytes);
    bool going = size_bytes > 0 && bytes_take(link, size_bytes);
    going = going && length_fits(link);
    if (going && link->have_bytes == link->want_bytes)
        going = part_take(link);
    (void)pthread_mutex_lock(&link->lock);
    if (!going || link->closed) {
        direction_end(link);
        return;
    }
    moved_note(link);
    read_begin(link);
    (void)pthread_mutex_unlock(&link->lock);
}

/* ---- out ---- */

/* With the lock held. */
static void write_begin(struct gm_link *link)
{
    struct parcel *parcel = link->first;
    nng_iov rest = {parcel->bytes + link->sent_bytes, parcel->size_bytes - link->sent_bytes};
    if (link->paced && link->written_bytes + rest.iov_len > UNPACED_BYTES) {
        const uint64_t wait_ms = gm_meter_wait_ms(link->meter, gm_clock_monotonic_ns());
        moved_note(link);
        if (wait_ms > 0) {
            nng_sleep_aio(wait_ms < PAUSE_MS_MAX ? (nng_duration)wait_ms : PAUSE_MS_MAX,
                          link->pausing);
            return;
        }
        if (rest.iov_len > gm_meter_burst_bytes(link->meter))
            rest.iov_len = gm_meter_burst_bytes(link->meter);
    }
    link->stream->move(link->stream, GM_SEND, rest);
}

static void pause_done(void *arg)
{
    struct gm_link *link = arg;
    (void)pthread_mutex_lock(&link->lock);
    if (link->closed) {
        direction_end(link);
        return;
    }
    write_begin(link);
    (void)pthread_mutex_unlock(&link->lock);
}

static void parcel_remove(struct gm_link *link, struct parcel **at)
{
    struct parcel *parcel = *at;
    *at = parcel->next;
    if (link->end == &parcel->next)
        link->end = at;
    link->waiting_bytes -= parcel->size_bytes;
    gm_mem_free(parcel);
}

static void write_done(void *arg, size_t size_bytes)
{
    struct gm_link *link = arg;
    (void)pthread_mutex_lock(&link->lock);
    const bool last = link->first->number == CLOSE_NUMBER;
    const bool refused = last && link->sent_bytes + size_bytes == link->first->size_bytes;
    if (size_bytes == 0 || refused || link->closed) {
        direction_end(link);
        return;
    }
    moved_note(link);
    if (link->meter != NULL)
        gm_meter_sent(link->meter, size_bytes, gm_clock_monotonic_ns());
    link->written_bytes += size_bytes;
    link->sent_bytes += size_bytes;
    if (link->sent_bytes == link->first->size_bytes) {
        parcel_remove(link, &link->first);
        link->sent_bytes = 0;
    }
    if (link->first != NULL)
        write_begin(link);
    else
        link->running--; /* reading goes on */
    (void)pthread_mutex_unlock(&link->lock);
}

/* Takes the parcel over; it may be NULL. False: as for gm_link_send. */
static bool parcel_send(struct gm_link *link, struct parcel *parcel)
{
    (void)pthread_mutex_lock(&link->lock);
    const bool taken = parcel != NULL && !link->closed && !link->leaving &&
                       link->waiting_bytes <= UNREAD_BYTES_MAX;
    if (taken) {
        link->leaving = parcel->number == CLOSE_NUMBER;
        const bool idle = link->first == NULL && link->running > 0; /* else not started */
        *link->end = parcel;
        link->end = &parcel->next;
        link->waiting_bytes += parcel->size_bytes;
        link->running += idle;
        if (idle)
            write_begin(link);
    }
    (void)pthread_mutex_unlock(&link->lock);
    if (!taken)
        gm_mem_free(parcel);
    return taken;
}

static struct parcel *parcel_new(uint32_t number, size_t size_bytes)
{
    struct parcel *parcel = gm_mem_resize(NULL, sizeof *parcel + size_bytes, 1);
    if (parcel != NULL) {
        parcel->next = NULL;
        parcel->number = number;
        parcel->size_bytes = size_bytes;
    }
    return parcel;
}

static bool text_send(struct gm_link *link, uint32_t number, const char *text)
{
    struct parcel *parcel = parcel_new(number, strlen(text));
    if (parcel != NULL)
        memcpy(parcel->bytes, text, parcel->size_bytes);
    return parcel_send(link, parcel);
}

/* Over WebSocket each parcel is one frame.  */
static bool data_send(struct gm_link *link, uint32_t number, struct gm_bytes head,
                      struct gm_bytes body)
{
    uint8_t mask[GM_WEBSOCKET_MASK_BYTES];
    const size_t size_bytes = head.size_bytes + body.size_bytes;
    const bool framed = link->websocket != NULL, masked = framed && link->side != GM_LINK_REPLIES;
    const size_t start = framed ? gm_websocket_header_bytes(size_bytes, masked) : 0;
    struct parcel *parcel = parcel_new(number, start + size_bytes);
    if (parcel == NULL)
        return false;
    if (head.size_bytes > 0)
        memcpy(parcel->bytes + start, head.data, head.size_bytes);
    if (body.size_bytes > 0)
        memcpy(parcel->bytes + start + head.size_bytes, body.data, body.size_bytes);
    if (masked)
        gm_random_fill(mask, sizeof mask);
    if (framed)
        gm_websocket_frame_put(parcel->bytes,
                               number == CLOSE_NUMBER  ? GM_WEBSOCKET_CLOSE
                               : number == PONG_NUMBER ? GM_WEBSOCKET_PONG
                                                       : GM_WEBSOCKET_BINARY,
                               size_bytes, masked ? mask : NULL);
    return parcel_send(link, parcel);
}

bool gm_link_leave(struct gm_link *link)
{
    static const uint8_t normal_closure[] = {1000 >> 8, 1000 & 0xff};
    return link->websocket != NULL &&
           data_send(link, CLOSE_NUMBER, (struct gm_bytes){0},
                     (struct gm_bytes){normal_closure, sizeof normal_closure});
}

const char *gm_link_failure(const struct gm_link *link)
{
    return link->failure.text;
}

static void head_put(uint8_t out[static HEAD_BYTES], uint32_t number, size_t frame_bytes)
{
    const uint64_t length = NUMBER_BYTES + (uint64_t)frame_bytes;
    for (int i = 0; i < LENGTH_BYTES; i++)
        out[i] = (uint8_t)(length >> (56 - 8 * i));
    for (int i = 0; i < NUMBER_BYTES; i++)
        out[LENGTH_BYTES + i] = (uint8_t)(number >> (24 - 8 * i));
}

bool gm_link_send(struct gm_link *link, uint32_t number, struct gm_bytes frame)
{
    uint8_t head[HEAD_BYTES];
    head_put(head, number | request_bit, frame.size_bytes);
    return data_send(link, number | request_bit, (struct gm_bytes){head, sizeof head}, frame);
}

static void parcel_forget(struct gm_link *link, uint32_t number)
{
    (void)pthread_mutex_lock(&link->lock);
    struct parcel **at = link->first != NULL ? &link->first->next : &link->first;
    while (*at != NULL && (*at)->number != number)
        at = &(*at)->next;
    if (*at != NULL)
        parcel_remove(link, at);
    (void)pthread_mutex_unlock(&link->lock);
}

void gm_link_forget(struct gm_link *link, uint32_t number)
{
    parcel_forget(link, number | request_bit);
}

bool gm_link_is_sending(struct gm_link *link, uint32_t number)
{
    (void)pthread_mutex_lock(&link->lock);
    const struct parcel *at = link->first;
    while (at != NULL && at->number != (number | request_bit))
        at = at->next;
    const bool sending =
        at != NULL && gm_clock_monotonic_ns() / 1000000 < link->moved_ms + STALLED_MS;
    (void)pthread_mutex_unlock(&link->lock);
    return sending;
}

/* ---- life ---- */

void gm_link_free(struct gm_link *link)
{
    /* Waits for callbacks that are about to return. */
    nng_aio_free(link->pausing);
    link->stream->free(link->stream);
    while (link->first != NULL)
        parcel_remove(link, &link->first);
    gm_mem_free(link->frame);
    gm_mem_free(link->websocket);
    (void)pthread_mutex_destroy(&link->lock);
    gm_mem_free(link);
}

enum gm_status gm_link_new(struct gm_stream *stream, enum gm_link_side side, size_t frame_bytes_max,
                           const struct gm_link_events *events, void *ctx, struct gm_link **out)
{
    if (stream == NULL)
        return GM_NO_MEMORY;
    struct gm_link *link = gm_mem_new(1, sizeof *link);
    if (link == NULL || pthread_mutex_init(&link->lock, NULL) != 0) {
        gm_mem_free(link);
        stream->free(stream);
        return GM_NO_MEMORY;
    }
    stream->moved[GM_RECEIVE] = read_done;
    stream->moved[GM_SEND] = write_done;
    stream->ctx = link;
    link->stream = stream;
    link->side = side;
    link->frame_bytes_max = frame_bytes_max;
    link->events = events;
    link->ctx = ctx;
    link->end = &link->first;
    if (nng_aio_alloc(&link->pausing, pause_done, link) != 0) {
        gm_link_free(link);
        return GM_NO_MEMORY;
    }
    part_begin(link, PART_GREETING, GREETING_BYTES);
    *out = link;
    return GM_OK;
}

void gm_link_meter(struct gm_link *link, struct gm_meter *meter, bool paced)
{
    link->meter = meter;
    link->paced = paced;
}

enum gm_status gm_link_ask(struct gm_link *link, const char *address)
{
    uint8_t nonce[GM_UPGRADE_NONCE_BYTES];
    char request[GM_UPGRADE_TEXT_SIZE];
    if (!gm_address_is_websocket(address))
        return greeting_send(link) ? GM_OK : GM_NO_MEMORY;
    if ((link->websocket = gm_mem_new(1, sizeof *link->websocket)) == NULL)
        return GM_NO_MEMORY;
    gm_random_fill(nonce, sizeof nonce);
    gm_upgrade_request(address, gm_base64_encode(link->websocket->key, nonce, sizeof nonce),
                       request);
    return text_send(link, 0, request) ? GM_OK : GM_NO_MEMORY;
}

void gm_link_start(struct gm_link *link)
{
    (void)pthread_mutex_lock(&link->lock);
    link->running = 1 + (link->first != NULL);
    moved_note(link);
    if (link->first != NULL)
        write_begin(link);
    read_begin(link);
    (void)pthread_mutex_unlock(&link->lock);
}

const char *gm_link_stranger(const struct gm_link *link)
{
    static const uint8_t tls_alert[] = {21, 3};
    if (link->failure.status != GM_OK)
        return link->failure.text;
    if (link->have_bytes == 0)
        return NULL;
    if (memcmp(link->head, "HTTP/", 5) == 0)
        return "a web server answers there, and no broker: behind a reverse proxy a broker's "
               "address begins wss://";
    if (memcmp(link->head, tls_alert, sizeof tls_alert) == 0)
        return "a TLS server or a proxy that inspects TLS answers there, and no broker: behind "
               "one, a broker's address begins wss://";
    return memcmp(link->head, "SSH-", 4) == 0 ? "an SSH server answers there, and no broker"
                                              : "another program answers there, and no broker";
}
