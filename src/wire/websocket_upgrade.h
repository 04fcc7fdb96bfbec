/* The HTTP exchange that opens a WebSocket (RFC 6455, 4). No I/O. */
#ifndef GM_WIRE_WEBSOCKET_UPGRADE_H
#define GM_WIRE_WEBSOCKET_UPGRADE_H

#include "base/status.h"
#include "trust/base64.h"

enum {
    GM_UPGRADE_NONCE_BYTES = 16,
    GM_UPGRADE_KEY_SIZE = GM_BASE64_SIZE(GM_UPGRADE_NONCE_BYTES),
    GM_UPGRADE_TEXT_SIZE = 8192, /* reverse proxies add fields of their own */
};

/* `address` is a ws:// or wss:// address that gm_address_split accepts. */
void gm_upgrade_request(const char *address, const char *key,
                        char out[static GM_UPGRADE_TEXT_SIZE]);
/* Replaces the head of a request by the response. GM_PEER: that is a refusal. */
enum gm_status gm_upgrade_answer(char text[static GM_UPGRADE_TEXT_SIZE],
                                 struct gm_error *err) GM_MUST_USE;
/* GM_PEER says what answered instead, and what to do about it. */
enum gm_status gm_upgrade_response_check(const char *response, const char *key,
                                         struct gm_error *err) GM_MUST_USE;

#endif
