#include "networking/wire/server.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "networking/message/protocol.h"
#include "networking/wire/frame.h"
#include "networking/wire/session_table.h"
#include "networking/wire/transport.h"

enum {
    FRAME_BYTES_MAX = GM_WIRE_BYTES_MAX + GM_FRAME_HEADER_BYTES + GM_NOISE_TAG_BYTES,
    BUSY_RETRY_MS = 250,
    TOLD_KEYS = 1 << 16,
};

struct gm_server {
    struct gm_server_config config;
    struct gm_session_table sessions;
    struct gm_listener *listener;
    _Atomic uint64_t open_bytes[GM_PORT_COUNT];
    /* The refused keys that the log has named, by their first two bytes. That bounds the lines
     * which many keys can cause. */
    atomic_bool told[TOLD_KEYS];
};

struct gm_request {
    struct gm_server *server;
    enum gm_port kind;
    enum gm_rank rank;
    struct gm_inbound *inbound;
    uint64_t session;
    struct gm_key_public peer;
    uint64_t protocol; /* The request's session named this number, or 0 if it named none. */
    struct gm_message message;
    uint64_t size_bytes; /* counted in open_bytes */
    uint8_t plain[];
};

/* ---- replies in the clear ---- */

static void reply_bare(struct gm_inbound *inbound, enum gm_frame_type type, uint64_t session,
                       struct gm_bytes payload)
{
    struct gm_buf frame;
    gm_buf_init(&frame, GM_FRAME_HEADER_BYTES + payload.size_bytes);
    uint8_t *header = gm_buf_extend(&frame, GM_FRAME_HEADER_BYTES);
    if (header != NULL)
        gm_frame_header_put(header, &(struct gm_frame){.type = type, .session = session});
    gm_buf_append(&frame, payload.data, payload.size_bytes);
    if (frame.status == GM_OK)
        gm_inbound_reply(inbound, gm_buf_view(&frame));
    else
        gm_inbound_drop(inbound);
    gm_buf_fini(&frame);
}

/* ---- handshake ---- */

/* Runs both messages of the responder. On GM_OK `reply` holds message 2 and the session is in the
   table. */
static enum gm_status handshake_answer(struct gm_server *server, struct gm_bytes first,
                                       struct gm_buf *reply, uint64_t *number)
{
    struct gm_noise_handshake handshake;
    struct gm_buf payload;
    struct gm_key_public peer;
    gm_buf_init(&payload, GM_NOISE_MESSAGE_BYTES_MAX);
    enum gm_status status =
        gm_noise_responder_init(&handshake, server->config.key, gm_frame_prologue(), NULL);
    if (status == GM_OK)
        status = gm_noise_read(&handshake, first, &payload, NULL);
    if (status == GM_OK && payload.size_bytes != sizeof peer.bytes)
        status = GM_PEER;
    if (status == GM_OK) {
        memcpy(peer.bytes, payload.data, sizeof peer.bytes);
        status = gm_noise_peer_is(&handshake, &peer) ? GM_OK : GM_UNTRUSTED;
    }
    if (status == GM_OK)
        status = gm_noise_write(&handshake, (struct gm_bytes){NULL, 0}, reply, NULL);
    if (status == GM_OK) {
        struct gm_noise_session noise;
        gm_noise_split(&handshake, &noise);
        *number = gm_session_table_add(&server->sessions, &noise, &peer, gm_clock_monotonic_ms());
    }
    gm_noise_wipe(&handshake);
    gm_buf_fini(&payload);
    return status;
}

static void handshake_receive(struct gm_server *server, struct gm_inbound *inbound,
                              struct gm_bytes first)
{
    struct gm_buf reply;
    uint64_t number = 0;
    gm_buf_init(&reply, GM_NOISE_MESSAGE_BYTES_MAX);
    enum gm_status status = handshake_answer(server, first, &reply, &number);
    if (status == GM_OK)
        reply_bare(inbound, GM_FRAME_HANDSHAKE_2, number, gm_buf_view(&reply));
    else if (status == GM_UNTRUSTED || status == GM_PEER)
        reply_bare(inbound, GM_FRAME_REFUSED, 0, (struct gm_bytes){NULL, 0});
    else
        gm_inbound_drop(inbound); /* our fault, not the peer's: it tries again */
    gm_buf_fini(&reply);
}

/* ---- requests ---- */

static void request_free(struct gm_request *request)
{
    (void)atomic_fetch_sub(&request->server->open_bytes[request->kind], request->size_bytes);
    gm_mem_free(request);
}

static struct gm_request *request_new(struct gm_server *server, struct gm_inbound *inbound,
                                      const struct gm_frame *frame)
{
    struct gm_request *request = gm_mem_new(1, sizeof *request + frame->payload.size_bytes);
    if (request == NULL)
        return NULL;
    request->server = server;
    request->kind = gm_inbound_kind(inbound);
    request->inbound = inbound;
    request->session = frame->session;
    request->size_bytes = frame->payload.size_bytes;
    (void)atomic_fetch_add(&server->open_bytes[request->kind], request->size_bytes);
    return request;
}

/* A sender without a number does not know GM_OUTDATED. It gets the statuses on which a worker
 * waits, and on which a command prints the text and exits with 3. */
static enum gm_status refusal_status(const struct gm_request *request)
{
    const enum gm_message_type type = request->message.type;
    if (request->protocol != 0 || type == GM_MESSAGE_PROTOCOL)
        return GM_OUTDATED;
    return type == GM_MESSAGE_HELLO || type == GM_MESSAGE_REDEEM ? GM_BUSY : GM_INVALID;
}

/* The text names the side that must upgrade, so that the peer has only to print it. */
static void protocol_refuse(struct gm_request *request)
{
    struct gm_server *server = request->server;
    const uint8_t *key = request->peer.bytes;
    char text[GM_WIRE_TEXT_MAX], hex[GM_KEY_HEX_SIZE];
    const uint64_t theirs = gm_u64_max(request->protocol, GM_PROTOCOL_UNNUMBERED);
    (void)snprintf(
        text, sizeof text, "this broker speaks protocol %u, and your gradmill speaks %llu: %s",
        (unsigned)gm_protocol, (unsigned long long)theirs,
        theirs < gm_protocol ? "upgrade your gradmill" : "the broker's operator has to upgrade");
    if (server->config.log != NULL && !atomic_exchange(&server->told[key[0] << 8 | key[1]], true))
        gm_log(server->config.log, GM_LOG_INFO,
               "key %s is refused, because it speaks protocol %llu and this broker %u",
               gm_key_public_hex(hex, &request->peer), (unsigned long long)theirs,
               (unsigned)gm_protocol);
    gm_request_rank(request, GM_RANK_REFUSED);
    gm_request_refuse(request, refusal_status(request), 0, text);
}

static void protocol_answer(struct gm_request *request)
{
    const struct gm_server_config *config = &request->server->config;
    const struct gm_message welcome = {
        .type = GM_MESSAGE_WELCOME,
        .welcome = {gm_message_text(config->brokers != NULL ? config->brokers : ""),
                    config->partition, config->partition_count}};
    request->protocol = request->message.protocol.number;
    gm_session_table_know(&request->server->sessions, request->session, request->protocol);
    if (request->protocol == gm_protocol)
        gm_request_reply(request, &welcome);
    else
        protocol_refuse(request);
}

/* The request is open in its session: only replies from here on. */
static void request_accept(struct gm_request *request, struct gm_bytes plain, bool busy)
{
    struct gm_server *server = request->server;
    struct gm_error err = {.status = GM_OK};
    const bool decoded = gm_message_decode(plain, &request->message, &err) == GM_OK;
    if (decoded && request->message.type == GM_MESSAGE_PROTOCOL)
        protocol_answer(request); /* however busy we are: a refusal would count for the session */
    else if (decoded && request->message.type == GM_MESSAGE_UNNUMBERED)
        /* An unnumbered program hides an error here, but prints one for its next request. */
        gm_request_reply(request, &request->message);
    else if (request->protocol != gm_protocol)
        protocol_refuse(request);
    else if (!decoded)
        gm_request_refuse(request, GM_INVALID, 0, err.text);
    else if (busy ||
             atomic_load(&server->open_bytes[request->kind]) > server->config.open_bytes_max)
        gm_request_refuse(request, GM_BUSY, BUSY_RETRY_MS, "too many requests at once");
    else
        server->config.handler(server->config.ctx, request);
}

static void data_receive(struct gm_server *server, struct gm_inbound *inbound,
                         const struct gm_frame *frame)
{
    struct gm_request *request = request_new(server, inbound, frame);
    if (request == NULL) {
        gm_inbound_drop(inbound);
        return;
    }
    enum gm_status status = gm_session_table_open(
        &server->sessions, frame->session, frame->counter, frame->header, frame->payload,
        gm_clock_monotonic_ms(), request->plain, &request->peer, &request->protocol);
    if (status == GM_OK || status == GM_BUSY) {
        gm_inbound_admit(inbound);
        struct gm_bytes plain = {request->plain, frame->payload.size_bytes - GM_NOISE_TAG_BYTES};
        request_accept(request, plain, status == GM_BUSY);
        return;
    }
    request_free(request);
    if (status == GM_NOT_FOUND)
        reply_bare(inbound, GM_FRAME_NO_SESSION, frame->session, (struct gm_bytes){NULL, 0});
    else
        gm_inbound_drop(inbound); /* forged, changed or repeated: no answer */
}

static void frame_receive(void *ctx, struct gm_inbound *inbound)
{
    struct gm_server *server = ctx;
    struct gm_frame frame;
    if (gm_frame_decode(gm_inbound_frame(inbound), &frame) != GM_OK)
        gm_inbound_drop(inbound);
    else if (frame.type == GM_FRAME_HANDSHAKE_1)
        handshake_receive(server, inbound, frame.payload);
    else if (frame.type == GM_FRAME_DATA)
        data_receive(server, inbound, &frame);
    else
        gm_inbound_drop(inbound);
}

enum gm_port gm_request_port(const struct gm_request *request)
{
    return request->kind;
}

const struct gm_key_public *gm_request_peer(const struct gm_request *request)
{
    return &request->peer;
}

const struct gm_message *gm_request_message(const struct gm_request *request)
{
    return &request->message;
}

/* Header, room for the sealed message, message: sealed where it stands. */
static enum gm_status reply_seal(struct gm_request *request, const struct gm_message *message,
                                 struct gm_buf *frame)
{
    struct gm_noise_cipher cipher;
    uint64_t counter;
    (void)gm_buf_extend(frame, GM_FRAME_HEADER_BYTES);
    GM_TRY(gm_message_encode(message, frame));
    size_t plain_bytes = frame->size_bytes - GM_FRAME_HEADER_BYTES;
    (void)gm_buf_extend(frame, GM_NOISE_TAG_BYTES);
    if (frame->status != GM_OK)
        return frame->status;
    GM_TRY(gm_session_table_next(&request->server->sessions, request->session, &cipher, &counter));
    gm_frame_header_put(
        frame->data,
        &(struct gm_frame){.type = GM_FRAME_DATA, .session = request->session, .counter = counter});
    uint8_t *body = frame->data + GM_FRAME_HEADER_BYTES;
    gm_noise_seal(&cipher, counter, (struct gm_bytes){frame->data, GM_FRAME_HEADER_BYTES},
                  (struct gm_bytes){body, plain_bytes}, body);
    return GM_OK;
}

void gm_request_rank(struct gm_request *request, enum gm_rank rank)
{
    request->rank = rank;
    gm_session_table_rank(&request->server->sessions, request->session, rank);
    gm_inbound_anonymous_set(request->inbound, gm_request_is_anonymous(request));
}

bool gm_request_is_anonymous(const struct gm_request *request)
{
    return request->rank != GM_RANK_KNOWN;
}

bool gm_request_connected(const struct gm_request *request)
{
    return gm_inbound_connected(request->inbound);
}

uint64_t gm_server_losses(const struct gm_server *server, enum gm_port port)
{
    return gm_listener_losses(server->listener, port);
}

void gm_request_reply(struct gm_request *request, const struct gm_message *message)
{
    struct gm_buf frame;
    gm_buf_init(&frame, FRAME_BYTES_MAX);
    enum gm_status status = reply_seal(request, message, &frame);
    if (status == GM_OK) {
        gm_inbound_reply(request->inbound, gm_buf_view(&frame));
        request_free(request);
    } else if (status == GM_LIMIT) { /* an ERROR always fits */
        gm_request_refuse(request, GM_LIMIT, 0, "the answer is too long for a message");
    } else {
        gm_request_drop(request);
    }
    gm_buf_fini(&frame);
}

void gm_request_refuse(struct gm_request *request, enum gm_status status, uint64_t retry_ms,
                       const char *text)
{
    gm_request_refuse_because(request, status, GM_REASON_NONE, retry_ms, text);
}

void gm_request_refuse_because(struct gm_request *request, enum gm_status status,
                               enum gm_reason reason, uint64_t retry_ms, const char *text)
{
    struct gm_message message = {.type = GM_MESSAGE_ERROR};
    message.error.status = (uint64_t)status;
    message.error.text = gm_message_text(text);
    message.error.retry_ms = retry_ms;
    message.error.reason = reason;
    gm_request_reply(request, &message);
}

void gm_request_drop(struct gm_request *request)
{
    gm_session_table_forget(&request->server->sessions, request->session);
    gm_inbound_drop(request->inbound);
    request_free(request);
}

/* ---- life ---- */

enum gm_status gm_server_open(const struct gm_server_config *config, struct gm_server **out,
                              struct gm_error *err)
{
    struct gm_server *server = gm_mem_new(1, sizeof *server);
    if (server == NULL || gm_session_table_init(&server->sessions) != GM_OK) {
        gm_mem_free(server);
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", config->address);
    }
    server->config = *config;
    enum gm_status status =
        gm_listener_open(config->address, FRAME_BYTES_MAX, config->connections_max, frame_receive,
                         server, &server->listener, err);
    if (status != GM_OK) {
        gm_server_close(server);
        return status;
    }
    *out = server;
    return GM_OK;
}

void gm_server_stop(struct gm_server *server)
{
    gm_listener_stop(server->listener);
}

void gm_server_close(struct gm_server *server)
{
    if (server == NULL)
        return;
    gm_listener_close(server->listener);
    gm_session_table_fini(&server->sessions);
    gm_mem_free(server);
}

uint16_t gm_server_port(const struct gm_server *server)
{
    return gm_listener_port(server->listener);
}

bool gm_server_tick(struct gm_server *server, uint64_t time_ms)
{
    gm_session_table_sweep(&server->sessions, time_ms);
    return gm_listener_sweep(server->listener, time_ms);
}
