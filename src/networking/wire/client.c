#include "networking/wire/client.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include <sodium.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/noise/noise.h"
#include "networking/message/protocol.h"
#include "networking/wire/address.h"
#include "networking/wire/frame.h"
#include "networking/wire/handshake.h"
#include "networking/wire/standbys.h"

enum {
    HANDSHAKE_WAIT_MS = 5000,
    PARTITION_WAIT_MS = 15000,
    PARTITION_LOOK_MS = 100,
    SILENT_MS = 4000
};

/* The connections. Uploads under a rate limit have one of their own, or else requests for downloads
   would wait behind them. */
enum lane { LANE_CONTROL, LANE_BLOBS, LANE_PACED, LANE_COUNT };

struct session {
    bool making;             /* a thread shakes hands; others wait for what comes of it */
    uint64_t handshakes;     /* ended so far */
    struct gm_error failure; /* of the last one */
    uint64_t number;         /* 0: none */
    uint64_t send_counter;
    struct gm_noise_session noise;
    struct gm_noise_window window;
};

struct gm_client {
    struct gm_client_config config;
    char *address;
    struct gm_dialer *dialers[LANE_COUNT];
    struct gm_meter meter;
    struct gm_proxy proxy;
    struct gm_standbys standbys; /* of the thread that makes the main session */
    pthread_mutex_t lock;   /* guards what follows; never held while the broker is waited for */
    pthread_cond_t settled; /* a handshake has ended */
    /* A paced upload may be overtaken by more requests than the broker's replay window holds, so
       those have a session of their own. */
    struct session main, paced;
    uint32_t partition, partition_count; /* where we want to be, and of how many; 0: anywhere */
    bool pinned;                         /* no other partition will do */
};

/* What one request needs of the session, copied so that it may be replaced meanwhile. */
struct ticket {
    uint64_t session;
    uint64_t counter;
    struct gm_noise_cipher send;
    struct gm_noise_cipher receive;
};

/* ---- life ---- */

enum { FRAME_BYTES_MAX = GM_WIRE_BYTES_MAX + GM_FRAME_HEADER_BYTES + GM_NOISE_TAG_BYTES };

static enum gm_status dialers_open(struct gm_client *client, struct gm_error *err)
{
    GM_TRY(gm_proxy_init(&client->proxy, client->config.proxy, err));
    for (int lane = 0; lane < LANE_COUNT; lane++) {
        const struct gm_dialer_config config = {
            .kind = lane == LANE_CONTROL ? GM_PORT_CONTROL : GM_PORT_BLOBS,
            .frame_bytes_max = FRAME_BYTES_MAX,
            .tell = client->config.tell,
            .tell_unreachable = client->config.tell_unreachable,
            .tell_ctx = client->config.tell_ctx,
            .meter = &client->meter,
            .proxy = &client->proxy,
            .paced = lane == LANE_PACED,
        };
        GM_TRY(gm_dialer_open(client->address, &config, &client->dialers[lane], err));
        gm_dialer_also(client->dialers[lane], client->standbys.list);
    }
    return GM_OK;
}

enum gm_status gm_client_open(const struct gm_client_config *config, struct gm_client **out,
                              struct gm_error *err)
{
    struct gm_client *client = gm_mem_new(1, sizeof *client);
    if (client == NULL || (client->address = gm_mem_copy_text(config->address)) == NULL ||
        !gm_clock_locks_init(&client->lock, &client->settled)) {
        if (client != NULL)
            gm_mem_free(client->address);
        gm_mem_free(client);
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", config->address);
    }
    client->config = *config;
    client->config.address = client->address;
    client->meter.upload_bytes_per_s = config->upload_bytes_per_s;
    client->meter.download_bytes_per_s = config->download_bytes_per_s;
    gm_standbys_load(&client->standbys, config->folder, &config->broker, config->address);
    enum gm_status status = dialers_open(client, err);
    if (status != GM_OK) {
        gm_client_close(client);
        return status;
    }
    *out = client;
    return GM_OK;
}

void gm_client_stop(struct gm_client *client)
{
    for (int i = 0; i < LANE_COUNT; i++)
        gm_dialer_stop(client->dialers[i]);
}

void gm_client_close(struct gm_client *client)
{
    if (client == NULL)
        return;
    for (int i = 0; i < LANE_COUNT; i++)
        gm_dialer_close(client->dialers[i]);
    (void)pthread_cond_destroy(&client->settled);
    (void)pthread_mutex_destroy(&client->lock);
    gm_noise_session_wipe(&client->main.noise);
    gm_noise_session_wipe(&client->paced.noise);
    gm_mem_free(client->address);
    gm_mem_free(client);
}

/* ---- sealed messages ---- */

static enum gm_status request_seal(const struct ticket *ticket, const struct gm_message *request,
                                   struct gm_buf *frame)
{
    (void)gm_buf_extend(frame, GM_FRAME_HEADER_BYTES);
    GM_TRY(gm_message_encode(request, frame));
    size_t plain_bytes = frame->size_bytes - GM_FRAME_HEADER_BYTES;
    (void)gm_buf_extend(frame, GM_NOISE_TAG_BYTES);
    if (frame->status != GM_OK)
        return frame->status;
    gm_frame_header_put(frame->data, &(struct gm_frame){.type = GM_FRAME_DATA,
                                                        .session = ticket->session,
                                                        .counter = ticket->counter});
    uint8_t *body = frame->data + GM_FRAME_HEADER_BYTES;
    gm_noise_seal(&ticket->send, ticket->counter,
                  (struct gm_bytes){frame->data, GM_FRAME_HEADER_BYTES},
                  (struct gm_bytes){body, plain_bytes}, body);
    return GM_OK;
}

/* With the lock held. NULL: it was replaced. */
static struct session *session_find(struct gm_client *client, uint64_t number)
{
    if (client->main.number == number)
        return &client->main;
    return client->paced.number == number ? &client->paced : NULL;
}

/* Answers of a session that was replaced meanwhile are taken too: their cipher is in the ticket.
   Only the running session's window is kept. */
static bool counter_take(struct gm_client *client, const struct ticket *ticket, uint64_t counter)
{
    bool fresh = true;
    (void)pthread_mutex_lock(&client->lock);
    struct session *session = session_find(client, ticket->session);
    if (session != NULL)
        fresh = gm_noise_window_take(&session->window, counter);
    (void)pthread_mutex_unlock(&client->lock);
    return fresh;
}

static enum gm_status answer_open(struct gm_client *client, const struct ticket *ticket,
                                  struct gm_buf *bytes, struct gm_bytes *out, struct gm_error *err)
{
    struct gm_frame frame;
    if (gm_frame_decode(gm_buf_view(bytes), &frame) != GM_OK)
        return gm_error_set(err, GM_PEER, "%s: the answer is not of this protocol",
                            client->address);
    if (frame.type == GM_FRAME_NO_SESSION)
        return gm_error_set(err, GM_NOT_FOUND, "%s: the session is over", client->address);
    if (frame.type != GM_FRAME_DATA || frame.session != ticket->session ||
        frame.payload.size_bytes < GM_NOISE_TAG_BYTES)
        return gm_error_set(err, GM_PEER, "%s: an answer out of place", client->address);
    uint8_t *plain = bytes->data + GM_FRAME_HEADER_BYTES;
    if (!gm_noise_open(&ticket->receive, frame.counter, frame.header, frame.payload, plain) ||
        !counter_take(client, ticket, frame.counter))
        return gm_error_set(err, GM_PEER, "%s: an answer that was changed on its way",
                            client->address);
    *out = (struct gm_bytes){plain, frame.payload.size_bytes - GM_NOISE_TAG_BYTES};
    return GM_OK;
}

static enum gm_status broker_error_read(const struct gm_msg_error *error, struct gm_error *err)
{
    const enum gm_status status = error->status != GM_OK && error->status < INT32_MAX
                                      ? (enum gm_status)error->status
                                      : GM_PEER;
    (void)gm_error_set(err, status, "the broker says: %.*s", (int)error->text.size_bytes,
                       (const char *)error->text.data);
    return gm_error_because(
        err, error->reason < INT32_MAX ? (enum gm_reason)error->reason : GM_REASON_NONE, status);
}

/* ---- handshake ---- */

/* What a handshake gives. */
struct made {
    uint64_t session;
    uint32_t partition, partition_count;
    struct gm_noise_session noise;
    struct gm_noise_window window;
};

/* All connections stay with the broker that has the session. */
static void broker_follow(struct gm_client *client)
{
    char here[GM_ADDRESS_CHARS];
    gm_dialer_at(client->dialers[LANE_CONTROL], here);
    for (int lane = 0; lane < LANE_COUNT; lane++)
        gm_dialer_go(client->dialers[lane], here);
}

/* Should this broker die, the session is made with one of those. It need not name itself. */
static void brokers_learn(struct gm_client *client, struct gm_bytes brokers)
{
    char here[GM_ADDRESS_CHARS];
    gm_dialer_at(client->dialers[LANE_CONTROL], here);
    if (!gm_standbys_learn(&client->standbys, brokers,
                           gm_address_listed(client->address, here) ? NULL : here))
        return;
    for (int lane = 0; lane < LANE_COUNT; lane++)
        gm_dialer_also(client->dialers[lane], client->standbys.list);
}

/* A broker that understands the question answers with WELCOME or ERROR. */
static enum gm_status welcome_read(struct gm_bytes plain, struct gm_message *out,
                                   struct gm_error *err)
{
    const bool decoded = gm_message_decode(plain, out, NULL) == GM_OK;
    if (decoded && out->type == GM_MESSAGE_WELCOME)
        return GM_OK;
    if (decoded && out->type == GM_MESSAGE_ERROR)
        return broker_error_read(&out->error, err);
    return gm_error_set(err, GM_OUTDATED,
                        "the broker does not understand protocol %u, which your gradmill speaks: "
                        "the broker's operator has to upgrade",
                        (unsigned)gm_protocol);
}

/* The first words of a session, on its first counter. */
static enum gm_status protocol_agree(struct gm_client *client, enum lane lane, uint32_t wait_ms,
                                     struct made *made, struct gm_error *err)
{
    const struct gm_message ours = {.type = GM_MESSAGE_PROTOCOL, .protocol = {gm_protocol}};
    struct ticket ticket = {made->session, 0, made->noise.send, made->noise.receive};
    struct gm_message theirs;
    struct gm_bytes plain = {NULL, 0};
    struct gm_frame frame;
    struct gm_buf question;
    struct gm_buf answer;
    gm_buf_init(&question, FRAME_BYTES_MAX);
    gm_buf_init(&answer, FRAME_BYTES_MAX);
    enum gm_status status = request_seal(&ticket, &ours, &question);
    if (status == GM_OK)
        status = gm_dialer_exchange(client->dialers[lane], gm_buf_view(&question), wait_ms, &answer,
                                    err);
    if (status == GM_OK)
        status = answer_open(client, &ticket, &answer, &plain, err);
    if (status == GM_OK)
        status = gm_frame_decode(gm_buf_view(&answer), &frame);
    if (status == GM_OK)
        status = welcome_read(plain, &theirs, err);
    if (status == GM_OK && gm_noise_window_take(&made->window, frame.counter)) {
        made->partition = (uint32_t)theirs.welcome.partition;
        made->partition_count = (uint32_t)theirs.welcome.partition_count;
    }
    if (status == GM_OK && lane == LANE_CONTROL) {
        broker_follow(client);
        brokers_learn(client, theirs.welcome.brokers);
    }
    if (client->config.tell_unreachable != NULL && (status == GM_OK || status == GM_OUTDATED))
        client->config.tell_unreachable(client->config.tell_ctx, status == GM_OK ? "" : err->text);
    sodium_memzero(&ticket, sizeof ticket);
    gm_buf_fini(&answer);
    gm_buf_fini(&question);
    return status;
}

static enum gm_status made_try(struct gm_client *client, enum lane lane, uint32_t wait_ms,
                               struct made *made, struct gm_error *err)
{
    *made = (struct made){0};
    wait_ms = wait_ms < HANDSHAKE_WAIT_MS ? wait_ms : HANDSHAKE_WAIT_MS;
    GM_TRY(gm_handshake_run(&client->config, client->dialers[lane], wait_ms, &made->session,
                            &made->noise, err));
    return protocol_agree(client, lane, wait_ms, made, err);
}

/* Tries each broker until one serves the partition. A failover can take some seconds. */
static enum gm_status made_find(struct gm_client *client, uint32_t partition, uint32_t wait_ms,
                                struct made *made, struct gm_error *err)
{
    struct gm_dialer *control = client->dialers[LANE_CONTROL];
    const uint64_t begun_ns = gm_clock_monotonic_ns();
    enum gm_status status = made_try(client, LANE_CONTROL, wait_ms, made, err);
    if (status == GM_TIMEOUT && gm_dialer_next(control, SILENT_MS))
        status = made_try(client, LANE_CONTROL, wait_ms, made, err);
    while (status == GM_OK && partition != 0 && made->partition != partition &&
           made->partition != 0 &&
           gm_clock_monotonic_ns() - begun_ns < (uint64_t)PARTITION_WAIT_MS * 1000000) {
        gm_noise_session_wipe(&made->noise);
        gm_clock_wait_ms(PARTITION_LOOK_MS);
        (void)gm_dialer_next(control, 0);
        status = made_try(client, LANE_CONTROL, wait_ms, made, err);
    }
    return status;
}

/* With the lock held. The main session decides where we are, and the paced one has to be there too.
 */
static enum gm_status partition_settle(struct gm_client *client, const struct session *session,
                                       const struct made *made, struct gm_error *err)
{
    const bool paced = session == &client->paced;
    if (made->partition != client->partition && (client->pinned || paced)) {
        client->main.number = 0;
        return gm_error_set(err, GM_PEER, "%s: no broker serves partition %u", client->address,
                            (unsigned)client->partition);
    }
    client->partition = made->partition;
    client->partition_count = made->partition_count;
    return GM_OK;
}

/* With the lock held, which is let go meanwhile. */
static enum gm_status session_make(struct gm_client *client, struct session *session,
                                   uint32_t wait_ms, struct gm_error *err)
{
    struct made made;
    struct gm_error why = {.status = GM_OK};
    const uint32_t partition = client->partition;
    session->making = true;
    (void)pthread_mutex_unlock(&client->lock);
    enum gm_status status = session == &client->paced
                                ? made_try(client, LANE_PACED, wait_ms, &made, &why)
                                : made_find(client, partition, wait_ms, &made, &why);
    (void)pthread_mutex_lock(&client->lock);
    if (status == GM_OK)
        status = partition_settle(client, session, &made, &why);
    session->making = false;
    session->handshakes++;
    session->failure = why;
    if (status == GM_OK) {
        session->number = made.session;
        session->noise = made.noise;
        session->send_counter = 1;
        session->window = made.window;
    } else if (err != NULL) {
        *err = why;
    }
    gm_noise_session_wipe(&made.noise);
    (void)pthread_cond_broadcast(&client->settled);
    return status;
}

/* With the lock held: waits for what comes of another thread's handshake. */
static enum gm_status session_await(struct gm_client *client, const struct session *session,
                                    const struct timespec *until, struct gm_error *err)
{
    uint64_t seen = session->handshakes;
    while (session->handshakes == seen) {
        if (pthread_cond_timedwait(&client->settled, &client->lock, until) == ETIMEDOUT)
            return gm_error_set(err, GM_TIMEOUT, "%s: no session yet", client->address);
    }
    if (session->failure.status != GM_OK && err != NULL)
        *err = session->failure;
    return session->failure.status;
}

/* With the lock held, which may be let go meanwhile. */
static enum gm_status session_ensure(struct gm_client *client, struct session *session,
                                     uint32_t wait_ms, struct gm_error *err)
{
    struct timespec until;
    gm_clock_deadline(&until, wait_ms);
    while (session->number == 0)
        GM_TRY(session->making ? session_await(client, session, &until, err)
                               : session_make(client, session, wait_ms, err));
    return GM_OK;
}

/* A new paced connection begins with a handshake: the broker hangs up on one that has proven
   nothing after some seconds, and an upload may take longer. */
static enum gm_status ticket_take(struct gm_client *client, enum lane lane, uint32_t wait_ms,
                                  struct ticket *ticket, struct gm_error *err)
{
    struct session *session = lane == LANE_PACED ? &client->paced : &client->main;
    (void)pthread_mutex_lock(&client->lock);
    enum gm_status status = session_ensure(client, &client->main, wait_ms, err);
    if (status == GM_OK && lane == LANE_PACED) {
        if (!gm_dialer_is_connected(client->dialers[lane]))
            session->number = 0;
        status = session_ensure(client, session, wait_ms, err);
    }
    if (status == GM_OK)
        *ticket = (struct ticket){session->number, session->send_counter++, session->noise.send,
                                  session->noise.receive};
    (void)pthread_mutex_unlock(&client->lock);
    return status;
}

/* The broker does not know the session: forget it, unless another thread has done so already. */
static void session_forget(struct gm_client *client, uint64_t number)
{
    (void)pthread_mutex_lock(&client->lock);
    struct session *session = session_find(client, number);
    if (session != NULL)
        session->number = 0;
    (void)pthread_mutex_unlock(&client->lock);
}

/* ---- calls ---- */

static enum lane lane_choose(const struct gm_client *client, enum gm_port port,
                             enum gm_message_type type)
{
    const bool download =
        type == GM_MESSAGE_TREE_ASK || type == GM_MESSAGE_PIECE_ASK || type == GM_MESSAGE_MANY_ASK;
    if (port == GM_PORT_CONTROL)
        return LANE_CONTROL;
    return download || client->meter.upload_bytes_per_s == 0 ? LANE_BLOBS : LANE_PACED;
}

static enum gm_status call_once(struct gm_client *client, enum lane lane,
                                const struct gm_message *request, uint32_t wait_ms,
                                struct gm_reply *reply, uint64_t *session, struct gm_error *err)
{
    struct ticket ticket;
    struct gm_buf frame;
    struct gm_bytes plain = {NULL, 0};
    GM_TRY(ticket_take(client, lane, wait_ms, &ticket, err));
    *session = ticket.session;
    gm_buf_init(&frame, FRAME_BYTES_MAX);
    enum gm_status status = request_seal(&ticket, request, &frame);
    if (status != GM_OK)
        (void)gm_error_set(err, status, "%s: the request does not fit a message",
                           gm_message_name(request->type));
    if (status == GM_OK)
        status = gm_dialer_exchange(client->dialers[lane], gm_buf_view(&frame), wait_ms,
                                    &reply->bytes, err);
    if (status == GM_OK)
        status = answer_open(client, &ticket, &reply->bytes, &plain, err);
    if (status == GM_OK && gm_message_decode(plain, &reply->message, err) != GM_OK)
        status = gm_error_at(err, GM_PEER, "%s", client->address);
    sodium_memzero(&ticket, sizeof ticket);
    gm_buf_fini(&frame);
    return status;
}

/* A broker that is frozen, or cut off from its database, keeps its connections open while a standby
   takes over. Blobs may only be slow: for them a new handshake shows whether it still answers. */
static void silence_note(struct gm_client *client, enum lane lane)
{
    if (lane == LANE_CONTROL) {
        (void)gm_dialer_next(client->dialers[lane], SILENT_MS);
    } else if (gm_dialer_has_others(client->dialers[lane]) ||
               !gm_dialer_is_connected(client->dialers[lane])) {
        (void)pthread_mutex_lock(&client->lock);
        client->main.number = 0;
        (void)pthread_mutex_unlock(&client->lock);
    }
}

enum gm_status gm_client_call(struct gm_client *client, enum gm_port port,
                              const struct gm_message *request, uint32_t wait_ms,
                              struct gm_reply *reply, struct gm_error *err)
{
    const enum lane lane = lane_choose(client, port, request->type);
    enum gm_status status = GM_OK;
    /* A session that ended did nothing with the request, so it is safe to ask once more. */
    for (int round = 0; round < 2; round++) {
        uint64_t session = 0;
        *reply = (struct gm_reply){0};
        gm_buf_init(&reply->bytes, FRAME_BYTES_MAX);
        status = call_once(client, lane, request, wait_ms, reply, &session, err);
        if (status == GM_OK)
            return GM_OK;
        gm_buf_fini(&reply->bytes);
        if (status == GM_TIMEOUT)
            silence_note(client, lane);
        if (status != GM_NOT_FOUND)
            return status;
        session_forget(client, session);
    }
    return gm_error_set(err, GM_PEER, "%s: the broker forgets the session at once",
                        client->address);
}

void gm_reply_fini(struct gm_reply *reply)
{
    gm_buf_fini(&reply->bytes);
    *reply = (struct gm_reply){0};
}

struct gm_traffic gm_client_traffic(struct gm_client *client)
{
    return (struct gm_traffic){atomic_load(&client->meter.sent_bytes),
                               atomic_load(&client->meter.received_bytes)};
}

void gm_client_traffic_add(struct gm_client *client, struct gm_traffic traffic)
{
    gm_meter_sent(&client->meter, traffic.sent_bytes, gm_clock_monotonic_ns());
    gm_meter_received(&client->meter, traffic.received_bytes);
}

void gm_client_download_await(struct gm_client *client, uint64_t size_bytes,
                              const atomic_bool *stop)
{
    gm_meter_download_await(&client->meter, size_bytes, stop);
}

void gm_client_brokers(struct gm_client *client, char out[static GM_ADDRESSES_CHARS])
{
    gm_dialer_known(client->dialers[LANE_CONTROL], out);
}

const struct gm_proxy *gm_client_proxy(const struct gm_client *client)
{
    return &client->proxy;
}

uint32_t gm_client_partition(struct gm_client *client, uint32_t *count)
{
    (void)pthread_mutex_lock(&client->lock);
    const uint32_t partition = client->partition;
    *count = client->partition_count;
    (void)pthread_mutex_unlock(&client->lock);
    return partition;
}

void gm_client_go(struct gm_client *client, uint32_t partition)
{
    (void)pthread_mutex_lock(&client->lock);
    if (client->partition != partition)
        client->main.number = 0;
    client->partition = partition;
    (void)pthread_mutex_unlock(&client->lock);
}

void gm_client_pin(struct gm_client *client, uint32_t partition)
{
    if (partition != 0)
        gm_client_go(client, partition);
    (void)pthread_mutex_lock(&client->lock);
    client->pinned = partition != 0;
    (void)pthread_mutex_unlock(&client->lock);
}

enum gm_status gm_client_ask(struct gm_client *client, enum gm_port port,
                             const struct gm_message *request, uint32_t wait_ms,
                             enum gm_message_type expected, struct gm_reply *reply,
                             uint64_t *retry_ms, struct gm_error *err)
{
    if (retry_ms != NULL)
        *retry_ms = 0;
    GM_TRY(gm_client_call(client, port, request, wait_ms, reply, err));
    if (reply->message.type == expected)
        return GM_OK;
    enum gm_status status = GM_PEER;
    if (reply->message.type == GM_MESSAGE_ERROR) {
        status = broker_error_read(&reply->message.error, err);
        if (retry_ms != NULL)
            *retry_ms = reply->message.error.retry_ms;
    } else {
        (void)gm_error_set(err, GM_PEER, "the broker answers %s with %s",
                           gm_message_name(request->type), gm_message_name(reply->message.type));
    }
    gm_reply_fini(reply);
    reply->refused = true;
    return status;
}
