#include "networking/wire/websocket_upgrade.h"

#include <stdio.h>
#include <string.h>

#include <sha1.h>

#include "foundations/http/client/url.h"
#include "networking/wire/address.h"
#include "networking/wire/http_head.h"

enum { ACCEPT_SIZE = GM_BASE64_SIZE(SHA1_DIGEST_LENGTH), SERVER_CHARS_MAX = 40 };

static const char REFUSAL[] =
    "This is a Gradmill broker. Workers and buyers reach it by WebSocket, as wss://HOST.\n";

/* Computes Sec-WebSocket-Accept, which proves that the server itself, and not a cache, has answered
   this request. */
static void accept_header_derive(const char *key, char out[static ACCEPT_SIZE])
{
    static const char guid[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    SHA1_CTX sha1;
    uint8_t hash[SHA1_DIGEST_LENGTH];
    SHA1Init(&sha1);
    SHA1Update(&sha1, (const uint8_t *)key, GM_UPGRADE_KEY_SIZE - 1);
    SHA1Update(&sha1, (const uint8_t *)guid, sizeof guid - 1);
    SHA1Final(hash, &sha1);
    (void)gm_base64_encode(out, hash, sizeof hash);
}

static bool is_upgrade(const char *head)
{
    return gm_http_head_field_contains(head, "Upgrade", "websocket") &&
           gm_http_head_field_contains(head, "Connection", "upgrade");
}

void gm_upgrade_request(const char *address, const char *key, char out[static GM_UPGRADE_TEXT_SIZE])
{
    const char *host = strstr(address, "://") + 3;
    const int host_chars = (int)strcspn(host, "/");
    (void)snprintf(out, GM_UPGRADE_TEXT_SIZE,
                   "GET %s HTTP/1.1\r\nHost: %.*s\r\nUser-Agent: gradmill\r\n"
                   "Upgrade: websocket\r\nConnection: Upgrade\r\n"
                   "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: %s\r\n\r\n",
                   host[host_chars] == '/' ? host + host_chars : "/", host_chars, host, key);
}

/* Requests with an Origin header are refused. Only browsers send one, and a web page must not reach
   a broker on its visitor's network. */
static bool request_is_valid(const char *request, const char *key)
{
    return strncmp(request, "GET ", 4) == 0 && is_upgrade(request) &&
           gm_http_head_field_contains(request, "Sec-WebSocket-Version", "13") && key != NULL &&
           strcspn(key, " \t\r\n") == GM_UPGRADE_KEY_SIZE - 1 &&
           gm_http_head_field(request, "Origin") == NULL;
}

enum gm_status gm_upgrade_answer(char text[static GM_UPGRADE_TEXT_SIZE], struct gm_error *err)
{
    char accept[ACCEPT_SIZE];
    const char *key = gm_http_head_field(text, "Sec-WebSocket-Key");
    if (!request_is_valid(text, key)) {
        (void)snprintf(text, GM_UPGRADE_TEXT_SIZE,
                       "HTTP/1.1 426 Upgrade Required\r\nUpgrade: websocket\r\n"
                       "Sec-WebSocket-Version: 13\r\nConnection: close\r\n"
                       "Content-Type: text/plain\r\nContent-Length: %zu\r\n\r\n%s",
                       sizeof REFUSAL - 1, REFUSAL);
        return gm_error_set(err, GM_PEER, "the request is no WebSocket upgrade");
    }
    accept_header_derive(key, accept);
    (void)snprintf(text, GM_UPGRADE_TEXT_SIZE,
                   "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                   "Connection: Upgrade\r\nSec-WebSocket-Accept: %s\r\n\r\n",
                   accept);
    return GM_OK;
}

static const char *refusal_explain(long code)
{
    if (code == 101)
        return "its WebSocket handshake is wrong";
    if (code == 426)
        return "the request reached the broker without its Upgrade and Connection headers, which "
               "the reverse proxy must pass on";
    if (code / 100 == 3)
        return "it redirects, which is not followed: check the address, and that it begins wss://";
    if (code == 401 || code == 403 || code == 407)
        return "it wants a login, or forbids WebSocket";
    if (code == 429)
        return "it limits the rate of connections";
    if (code / 100 == 5)
        return "it cannot reach the broker";
    return "it opens no WebSocket there: check ws:// or wss://, the host, the port and the path";
}

enum gm_status gm_upgrade_response_check(const char *response, const char *key,
                                         struct gm_error *err)
{
    char accept[ACCEPT_SIZE];
    const long code = gm_http_head_code(response);
    if (code == 0)
        return gm_error_set(err, GM_PEER, "no web server answers there");
    accept_header_derive(key, accept);
    const char *theirs = gm_http_head_field(response, "Sec-WebSocket-Accept");
    if (code == 101 && is_upgrade(response) && theirs != NULL &&
        strncmp(theirs, accept, ACCEPT_SIZE - 1) == 0)
        return GM_OK;
    const char *server = gm_http_head_field(response, "Server");
    const size_t chars = server != NULL ? strspn(server, GM_ALPHANUMERIC "./-_") : 0;
    if (chars == 0 || chars > SERVER_CHARS_MAX)
        return gm_error_set(err, GM_PEER, "a web server answers HTTP %ld: %s", code,
                            refusal_explain(code));
    return gm_error_set(err, GM_PEER, "%.*s answers HTTP %ld: %s", (int)chars, server, code,
                        refusal_explain(code));
}
