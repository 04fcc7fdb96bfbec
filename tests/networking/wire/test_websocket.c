/* Tests WebSocket with the examples of RFC 6455, and on a broker's port. tests/e2e/test_https.sh
   tests it through nginx. */
#include <stdio.h>
#include <string.h>

#include <sys/socket.h>

#include "gm_folder.h"
#include "gm_test.h"
#include "networking/wire/standbys.h"
#include "networking/wire/websocket.h"
#include "raw.h"

#define KEY "dGhlIHNhbXBsZSBub25jZQ=="
#define REQUEST                                                                                    \
    "GET /chat HTTP/1.1\r\nHost: server.example.com\r\nupgrade: WebSocket\r\n"                     \
    "Connection: keep-alive, Upgrade\r\nSec-WebSocket-Key: " KEY "\r\n"                            \
    "Sec-WebSocket-Version: 13\r\n"
#define MASKED_HELLO "\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58"

Test(websocket, the_upgrade_is_that_of_the_rfc)
{
    char text[GM_UPGRADE_TEXT_SIZE] = REQUEST "\r\n";
    cr_assert_eq(gm_upgrade_answer(text, NULL), GM_OK);
    cr_assert_not_null(strstr(text, "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"));
    cr_assert_eq(gm_upgrade_response_check(text, KEY, NULL), GM_OK);
    cr_assert_eq(gm_upgrade_response_check(text, "AQIDBAUGBwgJCgsMDQ4PEA==", NULL), GM_PEER);
}

Test(websocket, browsers_and_plain_requests_are_refused)
{
    static const char *const requests[] = {REQUEST "Origin: http://example.com\r\n\r\n",
                                           "GET / HTTP/1.1\r\nHost: a\r\n\r\n"};
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        char text[GM_UPGRADE_TEXT_SIZE];
        (void)snprintf(text, sizeof text, "%s", requests[i]);
        cr_assert_eq(gm_upgrade_answer(text, NULL), GM_PEER);
        cr_assert_eq(strncmp(text, "HTTP/1.1 426 ", 13), 0);
    }
}

Test(websocket, a_server_cannot_write_to_the_terminal)
{
    struct gm_error err;
    cr_assert_eq(gm_upgrade_response_check("HTTP/1.1 502 \033[2J\r\nServer: nginx\033[2J\r\n\r\n",
                                           KEY, &err),
                 GM_PEER);
    cr_assert(strstr(err.text, "nginx answers HTTP 502") && !strchr(err.text, '\033'), "%s",
              err.text);
}

Test(websocket, frames_are_written_as_in_the_rfc)
{
    static uint8_t frame[GM_WEBSOCKET_HEADER_BYTES_MAX + 65536];
    memcpy(frame + gm_websocket_header_bytes(5, true), "Hello", 6);
    gm_websocket_frame_put(frame, GM_WEBSOCKET_PONG, 5, (const uint8_t *)"\x37\xfa\x21\x3d");
    cr_assert_arr_eq(frame, "\x8a" MASKED_HELLO, 11);
    gm_websocket_frame_put(frame, GM_WEBSOCKET_BINARY, 256, NULL);
    cr_assert_arr_eq(frame, "\x82\x7e\x01\x00", 4);
    gm_websocket_frame_put(frame, GM_WEBSOCKET_BINARY, 65536, NULL);
    cr_assert_arr_eq(frame, "\x82\x7f\0\0\0\0\0\x01\0\0", 10);
}

Test(websocket, a_ping_may_come_between_fragments)
{
    struct gm_websocket client = {.key = KEY, .open = true};
    struct gm_websocket_input input;
    uint8_t bytes[] = "\x02\x03Hel\x89\x02hi\x80\x02lo";
    cr_assert_eq(gm_websocket_take(&client, bytes, sizeof bytes - 1, &input, NULL), GM_OK);
    cr_assert(input.data_bytes == 5 && memcmp(bytes, "Hello", 5) == 0);
    cr_assert(input.pinged && input.ping_bytes == 2 && memcmp(input.ping, "hi", 2) == 0);
}

Test(websocket, what_the_rfc_forbids_ends_the_connection)
{
    static const uint8_t frames[][10] = {
        {0x82, 0x81, 1, 2, 3, 4}, /* a masked frame from a server */
        {0xc2, 1},                /* an extension's reserved bit */
        {0x81, 1},                /* a text frame */
        {0x80, 1},                /* a continuation without a first fragment */
        {0x02, 0, 0x82, 1},       /* a new message inside a fragmented one */
        {0x09, 1},                /* a fragmented ping */
        {0x89, 126, 0, 126},      /* a ping of more than 125 bytes */
        {0x8b, 1},                /* an unknown control frame */
        {0x82, 127, 0x80},        /* a negative length */
    };
    for (size_t i = 0; i < sizeof frames / sizeof *frames; i++) {
        struct gm_websocket client = {.key = KEY, .open = true};
        struct gm_websocket_input input;
        uint8_t bytes[sizeof *frames];
        memcpy(bytes, frames[i], sizeof bytes);
        cr_assert_eq(gm_websocket_take(&client, bytes, sizeof bytes, &input, NULL), GM_PEER, "%zu",
                     i);
        cr_assert_eq(input.data_bytes, 0, "%zu", i);
    }
}

Test(websocket, addresses_cannot_add_to_the_request)
{
    static const char *const good[][3] = {{"wss://a.example", "a.example", "443"},
                                          {"ws://a/gradmill/1", "a", "80"},
                                          {"wss://[::1]:8443/", "::1", "8443"}};
    static const char *const bad[] = {"wss://",        "wss://a/b?c", "wss://a/\r\nX: y",
                                      "wss://u@a",     "wss://a:1e3", "wss://[::1",
                                      "wss://a:70000", "https://a"};
    char host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        cr_assert_eq(gm_address_split(good[i][0], host, port, NULL), GM_OK, "%s", good[i][0]);
        cr_assert_str_eq(host, good[i][1]);
        cr_assert_str_eq(port, good[i][2]);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        cr_assert_eq(gm_address_split(bad[i], host, port, NULL), GM_USAGE, "%s", bad[i]);
}

Test(websocket, standbys_are_remembered_for_one_broker_and_never_without_tls)
{
    static const char list[] = "ws://intranet/reboot,wss://b,tcp://c:7700";
    const struct gm_key_public key = {{1}}, other = {{2}};
    struct gm_folder folder = gm_folder_new();
    struct gm_standbys standbys;
    gm_standbys_load(&standbys, folder.path, &key, "wss://a");
    cr_assert(gm_standbys_learn(&standbys, gm_message_text(list), NULL));
    cr_assert_not(gm_standbys_learn(&standbys, gm_message_text("nonsense"), NULL));
    gm_standbys_load(&standbys, folder.path, &key, "wss://a");
    cr_assert_str_eq(standbys.list, "wss://b,tcp://c:7700");
    gm_standbys_load(&standbys, folder.path, &other, "wss://a");
    cr_assert_str_eq(standbys.list, "");
    gm_folder_free(&folder);
}

/* ---- on a broker's port ---- */

Test(websocket, control_and_blobs_share_the_port_with_tcp)
{
    static struct net net;
    char address[NET_ADDRESS_CHARS];
    net_open(&net);
    (void)snprintf(address, sizeof address, "ws%.40s/any/path", net.address + strlen("tcp"));
    struct gm_client *web = net_client(&net, address), *tcp = net_client(&net, "");
    for (uint8_t round = 0; round < 2; round++) {
        net_ask_job(web, GM_PORT_CONTROL, round);
        net_ask_job(web, GM_PORT_BLOBS, round);
        net_ask_job(tcp, GM_PORT_CONTROL, round);
    }
    gm_client_close(tcp);
    gm_client_close(web);
    net_close(&net);
}

static void upgrade_begin(struct raw *raw, const struct net *net)
{
    uint32_t port;
    cr_assert_eq(gm_address_port(net->address, &port, NULL), GM_OK);
    raw_connect(raw, (uint16_t)port);
    cr_assert(raw_send(raw, REQUEST, strlen(REQUEST)));
}

Test(websocket, a_broker_answers_pings_and_limits_the_head)
{
    static struct net net;
    static const char rest[] = "\r\n\x89" MASKED_HELLO, pong[] = "\r\n\r\n\x8a\x05Hello";
    char said[GM_UPGRADE_TEXT_SIZE] = "";
    struct raw raw;
    net_open(&net);
    upgrade_begin(&raw, &net);
    cr_assert(raw_send(&raw, rest, strlen(rest)));
    for (size_t at = 0; strstr(said, pong) == NULL; at++)
        cr_assert(raw_ready(&raw, RAW_WAIT_MS) && recv(raw.fd, said + at, 1, 0) == 1, "%s", said);
    static const uint8_t going_away[] = {0x88, 0x82, 0, 0, 0, 0, 1001 >> 8, 1001 & 0xff};
    memset(said, 0, sizeof said);
    cr_assert(raw_send(&raw, going_away, sizeof going_away));
    for (size_t at = 0; at < 4; at++)
        cr_assert(raw_ready(&raw, RAW_WAIT_MS) && recv(raw.fd, said + at, 1, 0) == 1);
    cr_assert_str_eq(said, "\x88\x02\x03\xe8", "a Close is answered with a Close");
    cr_assert(raw_ended(&raw));
    raw_close(&raw);

    upgrade_begin(&raw, &net);
    memset(said, 'x', sizeof said);
    (void)raw_send(&raw, said, sizeof said);
    cr_assert(raw_ended(&raw));
    raw_close(&raw);
    net_close(&net);
}
