/* The host and port of a URL. Strangers name URLs, so this accepts only what every HTTP client
   reads in the same way: no credentials, escapes, backslashes or blanks. */
#ifndef GM_HTTP_CLIENT_URL_H
#define GM_HTTP_CLIENT_URL_H

#include <stdint.h>

#define GM_ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

enum { GM_URL_HOST_CHARS = 256 };

struct gm_url_authority {
    char host[GM_URL_HOST_CHARS]; /* a name or an IP address, without brackets */
    uint16_t port;                /* 0 if the URL names none */
    const char *path;             /* the rest of the text, which is "" or begins with a slash */
};

/* Parses "host", "host:port" or "[::1]:port" at the start of `text`, which follows a URL's "://".
   With `zone_allowed`, an IPv6 address may name its interface, as in "[fe80::1%eth0]". */
bool gm_url_authority_parse(const char *text, bool zone_allowed, struct gm_url_authority *out);

#endif
