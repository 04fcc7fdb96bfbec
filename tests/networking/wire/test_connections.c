/* Control messages and blobs over one port, the upload limit, and the byte counters. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/os/clock.h"
#include "gm_test.h"
#include "networking/wire/meter.h"
#include "raw.h"
#include "relay.h"

enum { MINUTE_MS = 60000 };

static void limited_open(struct net *net, size_t connections_max, uint64_t open_bytes_max)
{
    net_open(net);
    net_shut(net);
    net->connections_max = connections_max;
    net->open_bytes_max = open_bytes_max;
    net_reopen(net);
}

static struct gm_client *client_open(const struct net *net, struct gm_client_config config)
{
    struct gm_client *client;
    config.address = net->address;
    config.key = &net->worker;
    config.broker = net->key.public_key;
    cr_assert_eq(gm_client_open(&config, &client, NULL), GM_OK);
    return client;
}

/* ---- limits ---- */

static bool blob_handshake_is_answered(struct raw *raw, const struct net *net)
{
    static const uint8_t greeting[8] = {0, 'S', 'P', 0, 0, 0x30, 0, 1};
    uint8_t answer[8];
    raw_connect(raw, gm_server_port(net->server));
    cr_assert(raw_send(raw, greeting, sizeof greeting));
    return recv(raw->fd, answer, sizeof answer, MSG_WAITALL) == sizeof answer;
}

Test(connections, stalled_uploads_take_no_connection_from_control_messages)
{
    /* These bytes are only the beginning of a 1 MiB frame. */
    static const uint8_t begun[100] = {[5] = 0x10, [8] = 0x80};
    struct net net;
    struct raw stalled[2], late;
    limited_open(&net, 2, 0);
    for (int i = 0; i < 2; i++) {
        cr_assert(blob_handshake_is_answered(&stalled[i], &net));
        cr_assert(raw_send(&stalled[i], begun, sizeof begun));
    }
    cr_assert_not(blob_handshake_is_answered(&late, &net), "there is no room for a third");
    raw_close(&late);
    struct gm_client *clients[2] = {net_client(&net, ""), net_client(&net, "")};
    for (int i = 0; i < 2; i++) {
        net_ask_job(clients[i], GM_PORT_CONTROL, 1);
        cr_assert_not(raw_ready(&stalled[i], 0), "it is still open");
    }
    /* Conversely, control connections that are at their limit must not keep blob connections
       out. */
    raw_close(&stalled[0]);
    net_ask_job(clients[0], GM_PORT_BLOBS, 2);
    raw_close(&stalled[1]);
    for (int i = 0; i < 2; i++)
        gm_client_close(clients[i]);
    net_close(&net);
}

static void lease_ask(struct raw *raw, uint32_t number)
{
    struct gm_buf frame;
    raw_seal(raw, number, &(struct gm_message){.type = GM_MESSAGE_LEASE_ASK}, &frame);
    raw_send_frame(raw, number, gm_buf_view(&frame));
    gm_buf_fini(&frame);
}

Test(connections, open_blob_requests_take_no_memory_from_control_messages)
{
    enum { OPEN_BYTES_MAX = 400, ASKS = 40 };
    struct net net;
    struct raw raws[GM_PORT_COUNT];
    struct gm_buf frame;
    net_open(&net);
    net_shut(&net);
    net.open_bytes_max = OPEN_BYTES_MAX;
    net_reopen(&net);
    raw_open(&raws[GM_PORT_BLOBS], &net, GM_PORT_BLOBS);
    for (uint32_t i = 1; i <= ASKS; i++)
        lease_ask(&raws[GM_PORT_BLOBS], i);
    const uint32_t refused = raw_reply(&raws[GM_PORT_BLOBS], &frame);
    cr_assert(raw_reply_is(&raws[GM_PORT_BLOBS], &frame, GM_MESSAGE_ERROR));
    gm_buf_fini(&frame);
    raw_open(&raws[GM_PORT_CONTROL], &net, GM_PORT_CONTROL);
    lease_ask(&raws[GM_PORT_CONTROL], 1);
    cr_assert_eq(net_heard(&net, refused), refused);
    for (int i = 0; i < GM_PORT_COUNT; i++)
        raw_close(&raws[i]);
    net_close(&net);
}

/* ---- the upload limit ---- */

struct upload {
    struct gm_client *client;
    uint32_t wait_ms;
    pthread_t thread;
    struct gm_error err;
    atomic_bool ended;
    uint8_t piece[GM_WIRE_PIECE_BYTES];
};

static void *upload_main(void *arg)
{
    struct upload *upload = arg;
    struct gm_message put = {.type = GM_MESSAGE_PUT_PIECE};
    struct gm_reply reply;
    net_piece(0, upload->piece);
    put.put_piece.data = (struct gm_bytes){upload->piece, sizeof upload->piece};
    if (gm_client_ask(upload->client, GM_PORT_BLOBS, &put, upload->wait_ms, GM_MESSAGE_OK, &reply,
                      NULL, &upload->err) == GM_OK)
        gm_reply_fini(&reply);
    atomic_store(&upload->ended, true);
    return NULL;
}

/* Starts a rate-limited upload in a thread, and returns once it is under way. */
static void upload_begin(struct upload *upload, const struct net *net, uint64_t bytes_per_s,
                         uint32_t wait_ms)
{
    upload->client = client_open(net, (struct gm_client_config){.upload_bytes_per_s = bytes_per_s});
    upload->wait_ms = wait_ms;
    cr_assert_eq(pthread_create(&upload->thread, NULL, upload_main, upload), 0);
    while (gm_client_traffic(upload->client).sent_bytes < 1500 && !atomic_load(&upload->ended))
        gm_clock_wait_ms(1);
}

/* At this rate limit, the upload would take 17 minutes. */
Test(connections, control_messages_and_downloads_pass_a_throttled_upload)
{
    static struct upload upload;
    struct net net;
    struct gm_reply reply;
    limited_open(&net, 0, 0);
    upload_begin(&upload, &net, 1000, NET_WAIT_MS);
    for (uint8_t i = 0; i < 100; i++)
        net_ask_job(upload.client, GM_PORT_CONTROL, i);
    cr_assert_eq(gm_client_ask(upload.client, GM_PORT_BLOBS,
                               &(struct gm_message){.type = GM_MESSAGE_PIECE_ASK}, NET_WAIT_MS,
                               GM_MESSAGE_PIECE, &reply, NULL, NULL),
                 GM_OK);
    gm_reply_fini(&reply);
    cr_assert_not(atomic_load(&upload.ended), "%s", upload.err.text);
    gm_client_stop(upload.client);
    cr_assert_eq(pthread_join(upload.thread, NULL), 0);
    cr_assert_eq(upload.err.status, GM_CANCELLED);
    gm_client_close(upload.client);
    net_close(&net);
}

/* The upload takes longer than its caller's timeout and the broker's timeout for unauthenticated
   peers, and other requests meanwhile move the replay window past it. */
Test(connections, a_throttled_upload_arrives_however_long_it_takes)
{
    static struct upload upload;
    struct net net;
    limited_open(&net, 0, 0);
    upload_begin(&upload, &net, 400000, 2000);
    (void)gm_server_tick(net.server, gm_clock_monotonic_ns() / 1000000 + MINUTE_MS);
    for (int i = 0; i < 1100; i++)
        net_ask_job(upload.client, GM_PORT_CONTROL, 1);
    cr_assert_eq(pthread_join(upload.thread, NULL), 0);
    cr_assert_eq(upload.err.status, GM_OK, "%s", upload.err.text);
    gm_client_close(upload.client);
    net_close(&net);
}

Test(connections, the_meter_keeps_to_its_rate_and_saves_nothing_up)
{
    for (uint64_t rate = 10000; rate <= 1000000000; rate *= 10) {
        struct gm_meter meter = {.upload_bytes_per_s = rate};
        uint64_t now_ns = 0;
        for (int second = 0; second < 3; second++) {
            const uint64_t before = meter.sent_bytes, burst = gm_meter_burst_bytes(&meter);
            /* A minute of idle time must not build up an allowance. */
            now_ns += (uint64_t)MINUTE_MS * 1000000;
            /* Control messages use a quarter of the rate. */
            gm_meter_sent(&meter, rate / 4, now_ns);
            for (const uint64_t end_ns = now_ns + 1000000000; now_ns < end_ns;) {
                const uint64_t wait_ms = gm_meter_wait_ms(&meter, now_ns);
                if (wait_ms == 0)
                    gm_meter_sent(&meter, burst, now_ns);
                else
                    now_ns += (wait_ms + 2) * 1000000; /* Assume that timers fire 2 ms late. */
            }
            cr_assert_ge(meter.sent_bytes - before, rate);
            cr_assert_le(meter.sent_bytes - before, rate + rate / 50 + burst);
        }
    }
}

Test(connections, the_counters_agree_with_what_a_relay_saw)
{
    struct net net;
    struct relay relay;
    struct gm_reply reply;
    net_open(&net);
    relay_open(&relay, gm_server_port(net.server));
    struct gm_client *client = net_client(&net, relay.address);
    cr_assert_eq(gm_client_ask(client, GM_PORT_BLOBS,
                               &(struct gm_message){.type = GM_MESSAGE_PIECE_ASK}, NET_WAIT_MS,
                               GM_MESSAGE_PIECE, &reply, NULL, NULL),
                 GM_OK);
    gm_reply_fini(&reply);
    relay_cut(&relay);
    struct gm_traffic traffic;
    do { /* Poll, since a write may be counted only after its reply has arrived. */
        gm_clock_wait_ms(1);
        traffic = gm_client_traffic(client);
    } while (traffic.sent_bytes + traffic.received_bytes < relay.log.size_bytes);
    cr_assert_eq(traffic.sent_bytes + traffic.received_bytes, relay.log.size_bytes);
    cr_assert_gt(traffic.received_bytes, GM_WIRE_PIECE_BYTES);
    cr_assert_lt(traffic.sent_bytes, 1000);
    gm_client_close(client);
    relay_close(&relay);
    net_close(&net);
}

Test(connections, anonymous_keys_keep_half_of_the_connections)
{
    enum { PLACES = 8, KNOWN = 1, ANONYMOUS = 6 };
    struct gm_client *clients[KNOWN + ANONYMOUS];
    struct net net;
    limited_open(&net, PLACES, 0);
    for (int i = 0; i < KNOWN + ANONYMOUS; i++) {
        (void)pthread_mutex_lock(&net.lock);
        net.rank = i < ANONYMOUS ? GM_RANK_ANONYMOUS : GM_RANK_KNOWN;
        (void)pthread_mutex_unlock(&net.lock);
        clients[i] = net_client(&net, "");
        net_ask_job(clients[i], GM_PORT_CONTROL, 1);
    }
    for (int waited_ms = 0; gm_server_losses(net.server, GM_PORT_CONTROL) < ANONYMOUS - PLACES / 2;
         waited_ms += 10) {
        cr_assert_lt(waited_ms, NET_WAIT_MS);
        cr_assert_not(gm_server_tick(net.server, 0), "there is still room");
        gm_clock_wait_ms(10);
    }
    for (int i = 0; i < KNOWN + ANONYMOUS; i++) {
        /* Clients whose connections were closed must reconnect. */
        net_ask_job(clients[i], GM_PORT_CONTROL, 2);
        gm_client_close(clients[i]);
    }
    net_close(&net);
}
