#include "networking/transfer/address_guard.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/http/client/url.h"
#include "networking/wire/lookup.h"

enum { PUBLIC = 0, NEARBY = 1, FORBIDDEN = 2 };
enum { LOOKUP_WAIT_MS = 6000 };

/* An address range by its prefix. The first range of a list that matches decides. */
struct net {
    uint8_t start[16];
    int bits;
    int kind;
};

static const struct net nets_4[] = {
    {{169, 254}, 16, FORBIDDEN},           /* link-local, where most clouds serve metadata */
    {{100, 100, 100, 200}, 32, FORBIDDEN}, /* Alibaba Cloud */
    {{100, 96, 0, 96}, 32, FORBIDDEN},     /* Volcano Engine */
    {{168, 63, 129, 16}, 32, FORBIDDEN},   /* Azure */
    {{192, 0, 0, 192}, 32, FORBIDDEN},     /* Oracle Cloud */
    {{0}, 8, NEARBY},
    {{10}, 8, NEARBY},
    {{100, 64}, 10, NEARBY},
    {{127}, 8, NEARBY},
    {{172, 16}, 12, NEARBY},
    {{192, 168}, 16, NEARBY},
};
static const struct net nets_6[] = {
    {{0xfe, 0x80}, 10, FORBIDDEN},
    {{0xfd, 0x00, 0x0e, 0xc2}, 32, FORBIDDEN},               /* AWS */
    {{0xfd, 0x20, 0x00, 0xce}, 112, FORBIDDEN},              /* Google Cloud */
    {{0xfd, 0x00, 0x00, 0xc1}, 96, FORBIDDEN},               /* Oracle Cloud */
    {{0xfd, 0x00, 0xa9, 0xfe, 0xa9, 0xfe}, 112, FORBIDDEN},  /* Akamai */
    {{0xfd, 0x00, 0x00, 0x42, [15] = 0x42}, 128, FORBIDDEN}, /* Scaleway */
    {{0xfc}, 7, NEARBY},
};

/* An IPv6 range whose addresses stand for IPv4 ones, with the places of their four bytes. Its kind
   is the worst that such an address can have, apart from FORBIDDEN. */
struct embedding {
    struct net net;
    uint8_t at[4];
    uint8_t flip;
};

static const struct embedding embeddings[] = {
    {{{0}, 96, NEARBY}, {12, 13, 14, 15}, 0},                   /* compatible, and :: and ::1 */
    {{{[10] = 0xff, 0xff}, 96, NEARBY}, {12, 13, 14, 15}, 0},   /* mapped */
    {{{[8] = 0xff, 0xff}, 96, NEARBY}, {12, 13, 14, 15}, 0},    /* translated */
    {{{0, 0x64, 0xff, 0x9b}, 96, NEARBY}, {12, 13, 14, 15}, 0}, /* NAT64 */
    /* A network's own NAT64 has one of four layouts, and the other three read as nonsense. */
    {{{0, 0x64, 0xff, 0x9b, 0, 1}, 48, PUBLIC}, {12, 13, 14, 15}, 0},
    {{{0, 0x64, 0xff, 0x9b, 0, 1}, 48, PUBLIC}, {9, 10, 11, 12}, 0},
    {{{0, 0x64, 0xff, 0x9b, 0, 1}, 48, PUBLIC}, {7, 9, 10, 11}, 0},
    {{{0, 0x64, 0xff, 0x9b, 0, 1}, 48, PUBLIC}, {6, 7, 9, 10}, 0},
    {{{0x20, 0x02}, 16, NEARBY}, {2, 3, 4, 5}, 0},        /* 6to4 */
    {{{0x20, 0x01}, 32, NEARBY}, {12, 13, 14, 15}, 0xff}, /* Teredo */
};

static bool net_contains(const struct net *net, const uint8_t *address)
{
    int same = 0;
    while (same < net->bits &&
           ((address[same / 8] ^ net->start[same / 8]) >> (7 - same % 8) & 1) == 0)
        same++;
    return same == net->bits;
}

static int prefix_scope_find(const uint8_t *address, const struct net *nets, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (net_contains(&nets[i], address))
            return nets[i].kind;
    }
    return PUBLIC;
}

static int embedded_scope(const struct embedding *embedding, const uint8_t *address)
{
    uint8_t inner[4];
    if (!net_contains(&embedding->net, address))
        return PUBLIC;
    for (size_t i = 0; i < sizeof inner; i++)
        inner[i] = address[embedding->at[i]] ^ embedding->flip;
    const int kind = prefix_scope_find(inner, nets_4, sizeof nets_4 / sizeof *nets_4);
    return kind == NEARBY ? embedding->net.kind : kind;
}

static int address_scope(const struct gm_ip *address)
{
    if (address->version == 4)
        return prefix_scope_find(address->bytes, nets_4, sizeof nets_4 / sizeof *nets_4);
    if (address->version != 6)
        return FORBIDDEN;
    int kind = prefix_scope_find(address->bytes, nets_6, sizeof nets_6 / sizeof *nets_6);
    for (size_t i = 0; i < sizeof embeddings / sizeof *embeddings; i++) {
        const int inner = embedded_scope(&embeddings[i], address->bytes);
        kind = inner > kind ? inner : kind;
    }
    return kind;
}

bool gm_address_guard_is_local(const struct gm_ip *address)
{
    return address_scope(address) != PUBLIC;
}

bool gm_address_guard_allows(const struct gm_ip *address, bool broker_is_near)
{
    const int kind = address_scope(address);
    return kind == PUBLIC || (kind != FORBIDDEN && broker_is_near);
}

/* Resolves a host, and returns the most restricted kind among its addresses. Returns PUBLIC
   also if it has none. */
static int host_scope_resolve(const char *host)
{
    struct gm_host_addresses found;
    int kind = PUBLIC;
    if (gm_lookup(host, LOOKUP_WAIT_MS, NULL, &found, NULL) != GM_OK)
        return PUBLIC;
    for (size_t i = 0; i < found.count; i++)
        kind = address_scope(&found.all[i].ip) > kind ? address_scope(&found.all[i].ip) : kind;
    gm_mem_free(found.all);
    return kind;
}

/* Whether a host is an IPv4 address in another form than four decimal bytes, such as one number.
   A proxy may read it as an address although this machine does not. */
static bool host_is_odd_number(const char *host)
{
    size_t end = strlen(host);
    end -= end > 0 && host[end - 1] == '.';
    size_t start = end;
    while (start > 0 && host[start - 1] != '.')
        start--;
    const char *label = host + start;
    const bool hex = label[0] == '0' && (label[1] == 'x' || label[1] == 'X');
    const size_t digits =
        hex ? 2 + strspn(label + 2, "0123456789abcdefABCDEF") : strspn(label, "0123456789");
    return start + digits == end && !gm_ip_parse(host, &(struct gm_ip){0});
}

bool gm_address_guard_host_parse(const char *url, char out[static GM_ADDRESS_CHARS])
{
    struct gm_url_authority parsed;
    const char *scheme_end = strstr(url, "://");
    if (scheme_end == NULL || !gm_url_authority_parse(scheme_end + 3, false, &parsed))
        return false;
    (void)snprintf(out, GM_ADDRESS_CHARS, "%s", parsed.host);
    return *parsed.path == '/' && !host_is_odd_number(out);
}

bool gm_address_guard_allows_proxied(const char *url, bool broker_is_near)
{
    char host[GM_ADDRESS_CHARS];
    if (!gm_address_guard_host_parse(url, host) ||
        (!broker_is_near && strncmp(url, "https://", 8) != 0))
        return false;
    const int kind = host_scope_resolve(host);
    return kind == PUBLIC || (kind != FORBIDDEN && broker_is_near);
}

bool gm_address_guard_has_local_broker(const char *brokers)
{
    while (brokers != NULL) {
        char one[GM_ADDRESS_CHARS], host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
        brokers = gm_address_first(brokers, one);
        if (gm_address_split(one, host, port, NULL) == GM_OK && host_scope_resolve(host) != PUBLIC)
            return true;
    }
    return false;
}
