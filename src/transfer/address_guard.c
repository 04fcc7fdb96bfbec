#include "transfer/address_guard.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "http/url.h"
#include "wire/lookup.h"

enum { LINK_ONLY = 2, LOOKUP_WAIT_MS = 6000 };

/* An address range by its prefix. Its kind is 1 for loopback and private addresses, or
   LINK_ONLY. */
struct net {
    uint8_t start[4];
    int bits;
    int kind;
};

static const struct net nets_4[] = {
    {{0}, 8, 1},
    {{10}, 8, 1},
    {{100, 64}, 10, 1},
    {{127}, 8, 1},
    {{169, 254}, 16, LINK_ONLY},
    {{172, 16}, 12, 1},
    {{192, 168}, 16, 1},
};
static const struct net nets_6[] = {{{0xfc}, 7, 1}, {{0xfe, 0x80}, 10, LINK_ONLY}};

static int prefix_scope_find(const uint8_t *address, const struct net *nets, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        int same = 0;
        while (same < nets[i].bits &&
               ((address[same / 8] ^ nets[i].start[same / 8]) >> (7 - same % 8) & 1) == 0)
            same++;
        if (same == nets[i].bits)
            return nets[i].kind;
    }
    return 0;
}

static int address_scope(const struct gm_ip *address)
{
    static const uint8_t mapped[12] = {[10] = 0xff, 0xff};
    static const uint8_t unspecified[sizeof address->bytes] = {0};
    const uint8_t *bytes = address->bytes;
    if (address->version == 4)
        return prefix_scope_find(bytes, nets_4, sizeof nets_4 / sizeof *nets_4);
    if (address->version != 6)
        return LINK_ONLY;
    if (memcmp(bytes, mapped, sizeof mapped) == 0)
        return prefix_scope_find(bytes + sizeof mapped, nets_4, sizeof nets_4 / sizeof *nets_4);
    if (gm_ip_is_loopback(address) || memcmp(bytes, unspecified, sizeof unspecified) == 0)
        return 1;
    return prefix_scope_find(bytes, nets_6, sizeof nets_6 / sizeof *nets_6);
}

bool gm_address_guard_is_local(const struct gm_ip *address)
{
    return address_scope(address) != 0;
}

bool gm_address_guard_allows(const struct gm_ip *address, bool broker_is_near)
{
    const int kind = address_scope(address);
    return kind == 0 || (kind != LINK_ONLY && broker_is_near);
}

/* Resolves a host, and returns the most restricted kind among its addresses. Returns 0 (public)
   also if it has none. */
static int host_scope_resolve(const char *host)
{
    struct gm_host_addresses found;
    int kind = 0;
    if (gm_lookup(host, LOOKUP_WAIT_MS, NULL, &found, NULL) != GM_OK)
        return 0;
    for (size_t i = 0; i < found.count; i++)
        kind = address_scope(&found.all[i].ip) > kind ? address_scope(&found.all[i].ip) : kind;
    gm_mem_free(found.all);
    return kind;
}

bool gm_address_guard_host_parse(const char *url, char out[static GM_ADDRESS_CHARS])
{
    struct gm_url_authority parsed;
    const char *scheme_end = strstr(url, "://");
    if (scheme_end == NULL || !gm_url_authority_parse(scheme_end + 3, false, &parsed))
        return false;
    (void)snprintf(out, GM_ADDRESS_CHARS, "%s", parsed.host);
    return *parsed.path == '/';
}

bool gm_address_guard_allows_proxied(const char *url, bool broker_is_near)
{
    char host[GM_ADDRESS_CHARS];
    if (!gm_address_guard_host_parse(url, host) ||
        (!broker_is_near && strncmp(url, "https://", 8) != 0))
        return false;
    const int kind = host_scope_resolve(host);
    return kind == 0 || (kind != LINK_ONLY && broker_is_near);
}

bool gm_address_guard_has_local_broker(const char *brokers)
{
    while (brokers != NULL) {
        char one[GM_ADDRESS_CHARS], host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
        brokers = gm_address_first(brokers, one);
        if (gm_address_split(one, host, port, NULL) == GM_OK && host_scope_resolve(host) != 0)
            return true;
    }
    return false;
}
