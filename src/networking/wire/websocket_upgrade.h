/* The HTTP exchange that opens a WebSocket (RFC 6455, 4). No I/O. */
#ifndef GM_WIRE_WEBSOCKET_UPGRADE_H
#define GM_WIRE_WEBSOCKET_UPGRADE_H

#include "foundations/base/status.h"
#include "foundations/trust/base64.h"

enum {
    GM_UPGRADE_NONCE_BYTES = 16,
    GM_UPGRADE_KEY_SIZE = GM_BASE64_SIZE(GM_UPGRADE_NONCE_BYTES),
    GM_UPGRADE_TEXT_SIZE = 8192, /* Reverse proxies add header fields, so this is generous. */
};

/* Formats a client's upgrade request. `address` must be a ws:// or wss:// address that
   gm_address_split accepts. */
void gm_upgrade_request(const char *address, const char *key,
                        char out[static GM_UPGRADE_TEXT_SIZE]);
/* Overwrites the request's head in `text` with the server's response. Returns GM_PEER if the
   response refuses the upgrade. */
enum gm_status gm_upgrade_answer(char text[static GM_UPGRADE_TEXT_SIZE],
                                 struct gm_error *err) GM_MUST_USE;
/* Checks the server's response to an upgrade request. On failure it returns GM_PEER, and the
   message says what kind of server answered and what to do about it. */
enum gm_status gm_upgrade_response_check(const char *response, const char *key,
                                         struct gm_error *err) GM_MUST_USE;

#endif
