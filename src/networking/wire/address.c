#include "networking/wire/address.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "foundations/http/client/url.h"

/* Where the port's digits begin; NULL when the text is no address. */
static const char *port_text(const char *address)
{
    if (strncmp(address, "tcp://", 6) != 0)
        return NULL;
    const char *colon = strrchr(address + 6, ':');
    return colon == NULL || colon == address + 6 ? NULL : colon + 1;
}

bool gm_address_is_websocket(const char *address)
{
    return strncmp(address, "wss://", 6) == 0 || strncmp(address, "ws://", 5) == 0;
}

enum gm_status gm_address_port(const char *address, uint32_t *out, struct gm_error *err)
{
    const char *text = port_text(address);
    uint64_t port;
    if (gm_address_is_websocket(address))
        return gm_error_set(err, GM_USAGE,
                            "%s: a broker listens at tcp://HOST:PORT, where it also accepts "
                            "WebSocket from a reverse proxy",
                            address);
    if (text == NULL || gm_text_u64("port", text, 0, UINT16_MAX, &port, NULL) != GM_OK)
        return gm_error_set(err, GM_USAGE, "\"%s\" is not an address such as tcp://127.0.0.1:7700",
                            address);
    *out = (uint32_t)port;
    return GM_OK;
}

static enum gm_status tcp_split(const char *address, char host[static GM_ADDRESS_CHARS],
                                char port[static GM_ADDRESS_CHARS], struct gm_error *err)
{
    uint32_t number;
    GM_TRY(gm_address_port(address, &number, err));
    const char *first = address + strlen("tcp://");
    const char *last = port_text(address) - 2;
    const bool brackets = *first == '[' && *last == ']';
    const int chars = (int)(last - first) + 1 - 2 * brackets;
    (void)snprintf(port, GM_ADDRESS_CHARS, "%u", number);
    if (chars < 1 || chars >= GM_ADDRESS_CHARS || number == 0 || *first == '*')
        return gm_error_set(err, GM_USAGE, "\"%s\" names no machine, as tcp://127.0.0.1:7700 does",
                            address);
    (void)snprintf(host, GM_ADDRESS_CHARS, "%.*s", chars, first + brackets);
    /* Invitations and pages print addresses in commands that others paste into a shell. */
    if (host[strspn(host, GM_ALPHANUMERIC ".-_:%")] != '\0')
        return gm_error_set(err, GM_USAGE, "\"%s\" has a character that no host's name has",
                            address);
    return GM_OK;
}

/* Brokers name other brokers, so nothing passes that could add a header or a query to a request. */
static bool websocket_split(const char *address, char host[static GM_ADDRESS_CHARS],
                            char port[static GM_ADDRESS_CHARS])
{
    struct gm_url_authority url;
    if (strlen(address) + 1 >= GM_ADDRESS_CHARS ||
        !gm_url_authority_parse(strstr(address, "://") + 3, false, &url) ||
        url.path[strspn(url.path, GM_ALPHANUMERIC "/.-_~")] != '\0')
        return false;
    const unsigned usual_port = address[2] == 's' ? 443 : 80;
    (void)snprintf(host, GM_ADDRESS_CHARS, "%s", url.host);
    (void)snprintf(port, GM_ADDRESS_CHARS, "%u", url.port != 0 ? url.port : usual_port);
    return true;
}

enum gm_status gm_address_split(const char *address, char host[static GM_ADDRESS_CHARS],
                                char port[static GM_ADDRESS_CHARS], struct gm_error *err)
{
    if (strncmp(address, "https://", 8) == 0)
        return gm_error_set(err, GM_USAGE, "a broker behind %s has the address wss://%s", address,
                            address + 8);
    if (!gm_address_is_websocket(address))
        return tcp_split(address, host, port, err);
    if (!websocket_split(address, host, port))
        return gm_error_set(err, GM_USAGE, "\"%s\" is not of the form wss://HOST[:PORT][/PATH]",
                            address);
    return GM_OK;
}

enum gm_status gm_address_with_port(const char *address, uint32_t port,
                                    char out[static GM_ADDRESS_CHARS], struct gm_error *err)
{
    uint32_t old;
    GM_TRY(gm_address_port(address, &old, err));
    int host_chars = (int)(port_text(address) - address);
    int chars = snprintf(out, GM_ADDRESS_CHARS, "%.*s%u", host_chars, address, port);
    if (port > UINT16_MAX || chars < 0 || chars >= GM_ADDRESS_CHARS)
        return gm_error_set(err, GM_USAGE, "%s: port %u is out of range", address, port);
    return GM_OK;
}

const char *gm_address_first(const char *list, char out[static GM_ADDRESS_CHARS])
{
    const size_t chars = strcspn(list, ",");
    (void)snprintf(out, GM_ADDRESS_CHARS, "%.*s", (int)chars, list);
    return list[chars] == ',' ? list + chars + 1 : NULL;
}

bool gm_address_listed(const char *list, const char *address)
{
    char one[GM_ADDRESS_CHARS] = "";
    while (list != NULL && strcmp(one, address) != 0)
        list = gm_address_first(list, one);
    return strcmp(one, address) == 0;
}

void gm_address_add(char *list, size_t size, const char *address)
{
    const size_t length = strlen(list);
    if (!gm_address_listed(list, address) && length + 1 + strlen(address) < size)
        (void)snprintf(list + length, size - length, "%s%s", length > 0 ? "," : "", address);
}

void gm_address_list_without(const char *list, const char *start, char *out, size_t size)
{
    char one[GM_ADDRESS_CHARS];
    out[0] = '\0';
    while (list != NULL) {
        list = gm_address_first(list, one);
        if (strncmp(one, start, strlen(start)) != 0)
            gm_address_add(out, size, one);
    }
}

enum gm_status gm_address_list_check(const char *list, struct gm_error *err)
{
    char address[GM_ADDRESS_CHARS], host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
    if (strlen(list) >= GM_ADDRESSES_CHARS)
        return gm_error_set(err, GM_USAGE, "%.40s...: too many addresses", list);
    for (const char *rest = list; rest != NULL;) {
        rest = gm_address_first(rest, address);
        GM_TRY(gm_address_split(address, host, port, err));
    }
    return GM_OK;
}
