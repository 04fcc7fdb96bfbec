/* Support for an HTTP proxy: parses its URL, decides which hosts go through it, and formats CONNECT
   requests (RFC 9110). It does no I/O. No message ever quotes the URL, which may hold a
   password. */
#ifndef GM_WIRE_PROXY_H
#define GM_WIRE_PROXY_H

#include <stdatomic.h>

#include "foundations/http/client/curl.h"
#include "networking/wire/address.h"

enum { GM_PROXY_SECRET_CHARS = 512, GM_PROXY_REQUEST_CHARS = 4096 };

struct gm_proxy {
    char host[GM_ADDRESS_CHARS]; /* empty if there is no proxy */
    char port[8];
    char name[GM_ADDRESS_CHARS + 16]; /* "host:port" */
    char user[GM_PROXY_SECRET_CHARS], password[GM_PROXY_SECRET_CHARS];
    bool always;        /* Never try a direct connection to a host that the proxy serves. */
    const char *exempt; /* the value of the environment variable NO_PROXY, or NULL */
    /* Why the proxy named in the environment cannot be used, if it cannot. */
    struct gm_error unusable;
    atomic_bool preferred; /* The last connection went through the proxy, so it is tried first. */
};

/* `option` is the proxy's URL, "none" or "" for no proxy, or NULL to use the environment's. Only a
   bad option returns GM_USAGE, since a proxy in the environment may be meant for other programs. */
enum gm_status gm_proxy_init(struct gm_proxy *proxy, const char *option,
                             struct gm_error *err) GM_MUST_USE;
/* Whether the proxy may be used for this host: a name, or an IP address without brackets. */
bool gm_proxy_is_used_for(const struct gm_proxy *proxy, const char *host);
/* Formats the CONNECT request. Returns false if `host` is not valid in a request. */
bool gm_proxy_request_format(const struct gm_proxy *proxy, const char *host, const char *port,
                             char out[static GM_PROXY_REQUEST_CHARS]);
/* Checks the proxy's response to CONNECT. Returns GM_OK if the tunnel is open, and otherwise
   GM_PEER with advice for the user. */
enum gm_status gm_proxy_response_check(const struct gm_proxy *proxy, const char *response,
                                       const char *port, struct gm_error *err) GM_MUST_USE;
/* Returns GM_PEER with advice for a proxy's status code other than 2xx. `basic` says whether the
   proxy accepts Basic authentication. */
enum gm_status gm_proxy_refusal_explain(const struct gm_proxy *proxy, long code, bool basic,
                                        const char *port, struct gm_error *err) GM_MUST_USE;
/* Makes a libcurl handle use `proxy`, or no proxy if it is NULL, regardless of the environment. */
void gm_proxy_apply(const struct gm_proxy *proxy, const struct gm_curl *curl, void *handle);

#endif
