#include "wire/transport_link.h"

#include <pthread.h>
#include <string.h>

#include "base/clock.h"
#include "base/mem.h"

enum {
    GREETING_BYTES = 8,
    LENGTH_BYTES = 8,
    NUMBER_BYTES = 4,
    HEAD_BYTES = LENGTH_BYTES + NUMBER_BYTES,
    UNREAD_BYTES_MAX = 64 << 20, /* that wait for a peer to read them */
    PAUSE_MS_MAX = 50,           /* a pause is never cancelled, so closing waits for it */
    STALLED_MS = 1000,
    UNPACED_BYTES = 512, /* at first: a broker waits only seconds for the handshake */
};

/* In every number that nng's protocol takes for a request's. */
static const uint32_t request_bit = 0x80000000u;

/* Bytes on their way out. */
struct parcel {
    struct parcel *next;
    uint32_t number; /* 0: the greeting */
    size_t size_bytes;
    uint8_t bytes[];
};

enum part { PART_GREETING, PART_HEAD, PART_FRAME };

struct gm_link {
    nng_stream *stream;
    nng_aio *reading, *writing, *pausing;
    const struct gm_link_events *events;
    void *ctx;
    enum gm_link_side side;
    size_t frame_bytes_max;
    struct gm_meter *meter; /* NULL: nothing is counted */
    bool paced;

    /* Of what comes in: touched by one callback at a time. */
    enum part part;
    uint8_t head[HEAD_BYTES];
    uint8_t *frame;
    size_t want_bytes, have_bytes; /* of the part */

    /* Guards what follows, and is held while I/O is begun: once a stream is closed nothing that is
       begun on it ends. */
    pthread_mutex_t lock;
    bool closed;
    uint64_t moved_ms;
    int running; /* of reading and writing; the one that ends last tells */
    struct parcel *first, **end;
    size_t sent_bytes;    /* of the first */
    size_t waiting_bytes; /* in all */
    uint64_t written_bytes;
};

static void write_begin(struct gm_link *link);

/* ---- the end ---- */

static void close_locked(struct gm_link *link)
{
    if (link->closed)
        return;
    link->closed = true;
    nng_stream_close(link->stream);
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

/* With the lock held. The greeting has been the first parcel from the start. */
static void greeting_send(struct gm_link *link)
{
    link->running++;
    write_begin(link);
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
    (void)pthread_mutex_lock(&link->lock);
    if (replies && !link->closed)
        greeting_send(link);
    (void)pthread_mutex_unlock(&link->lock);
    return true;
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
    nng_iov room = {to + link->have_bytes, link->want_bytes - link->have_bytes};
    (void)nng_aio_set_iov(link->reading, 1, &room); /* fails for many pieces only */
    nng_stream_recv(link->stream, link->reading);
}

static void read_done(void *arg)
{
    struct gm_link *link = arg;
    bool going = nng_aio_result(link->reading) == 0;
    if (going)
        link->have_bytes += nng_aio_count(link->reading);
    if (going && link->meter != NULL)
        gm_meter_received(link->meter, nng_aio_count(link->reading));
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
    (void)nng_aio_set_iov(link->writing, 1, &rest);
    nng_stream_send(link->stream, link->writing);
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

static void write_done(void *arg)
{
    struct gm_link *link = arg;
    const bool going = nng_aio_result(link->writing) == 0;
    (void)pthread_mutex_lock(&link->lock);
    if (!going || link->closed) {
        direction_end(link);
        return;
    }
    moved_note(link);
    if (link->meter != NULL)
        gm_meter_sent(link->meter, nng_aio_count(link->writing), gm_clock_monotonic_ns());
    link->written_bytes += nng_aio_count(link->writing);
    link->sent_bytes += nng_aio_count(link->writing);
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

/* With the lock held: takes the parcel over. */
static void parcel_add(struct gm_link *link, struct parcel *parcel)
{
    const bool idle = link->first == NULL;
    *link->end = parcel;
    link->end = &parcel->next;
    link->waiting_bytes += parcel->size_bytes;
    if (idle) {
        link->running++;
        write_begin(link);
    }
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
    struct parcel *parcel = parcel_new(number | request_bit, HEAD_BYTES + frame.size_bytes);
    if (parcel == NULL)
        return false;
    head_put(parcel->bytes, parcel->number, frame.size_bytes);
    if (frame.size_bytes > 0)
        memcpy(parcel->bytes + HEAD_BYTES, frame.data, frame.size_bytes);
    (void)pthread_mutex_lock(&link->lock);
    const bool taken = !link->closed && link->waiting_bytes <= UNREAD_BYTES_MAX;
    if (taken)
        parcel_add(link, parcel);
    (void)pthread_mutex_unlock(&link->lock);
    if (!taken)
        gm_mem_free(parcel);
    return taken;
}

void gm_link_forget(struct gm_link *link, uint32_t number)
{
    (void)pthread_mutex_lock(&link->lock);
    struct parcel **at = link->first != NULL ? &link->first->next : &link->first;
    while (*at != NULL && (*at)->number != (number | request_bit))
        at = &(*at)->next;
    if (*at != NULL)
        parcel_remove(link, at);
    (void)pthread_mutex_unlock(&link->lock);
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
    nng_aio_free(link->reading);
    nng_aio_free(link->writing);
    nng_aio_free(link->pausing);
    nng_stream_free(link->stream);
    while (link->first != NULL)
        parcel_remove(link, &link->first);
    gm_mem_free(link->frame);
    (void)pthread_mutex_destroy(&link->lock);
    gm_mem_free(link);
}

enum gm_status gm_link_new(nng_stream *stream, enum gm_link_side side, size_t frame_bytes_max,
                           const struct gm_link_events *events, void *ctx, struct gm_link **out)
{
    struct gm_link *link = gm_mem_new(1, sizeof *link);
    if (link == NULL || pthread_mutex_init(&link->lock, NULL) != 0) {
        gm_mem_free(link);
        nng_stream_free(stream);
        return GM_NO_MEMORY;
    }
    link->stream = stream;
    link->side = side;
    link->frame_bytes_max = frame_bytes_max;
    link->events = events;
    link->ctx = ctx;
    link->end = &link->first;
    struct parcel *greeting = parcel_new(0, GREETING_BYTES);
    if (greeting == NULL || nng_aio_alloc(&link->reading, read_done, link) != 0 ||
        nng_aio_alloc(&link->writing, write_done, link) != 0 ||
        nng_aio_alloc(&link->pausing, pause_done, link) != 0) {
        gm_mem_free(greeting);
        gm_link_free(link);
        return GM_NO_MEMORY;
    }
    greeting_put(greeting->bytes, side);
    link->first = greeting;
    link->end = &greeting->next;
    link->waiting_bytes = greeting->size_bytes;
    part_begin(link, PART_GREETING, GREETING_BYTES);
    *out = link;
    return GM_OK;
}

void gm_link_meter(struct gm_link *link, struct gm_meter *meter, bool paced)
{
    link->meter = meter;
    link->paced = paced;
}

void gm_link_start(struct gm_link *link)
{
    (void)pthread_mutex_lock(&link->lock);
    link->running = 1;
    moved_note(link);
    if (link->side != GM_LINK_REPLIES)
        greeting_send(link);
    read_begin(link);
    (void)pthread_mutex_unlock(&link->lock);
}
