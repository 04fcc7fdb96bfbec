/* An HTTP proxy: its URL, the hosts that it is for, and the text of a CONNECT request (RFC 9110).
   No I/O. No message ever quotes the URL, which may hold a password. */
#ifndef GM_WIRE_PROXY_H
#define GM_WIRE_PROXY_H

#include <stdatomic.h>

#include "http/curl.h"
#include "wire/address.h"

enum { GM_PROXY_SECRET_CHARS = 512, GM_PROXY_REQUEST_CHARS = 4096 };

struct gm_proxy {
    char host[GM_ADDRESS_CHARS]; /* "": there is no proxy */
    char port[8];
    char name[GM_ADDRESS_CHARS + 16]; /* "host:port" */
    char user[GM_PROXY_SECRET_CHARS], password[GM_PROXY_SECRET_CHARS];
    bool always;              /* no direct connection is tried */
    const char *exempt;       /* NO_PROXY, in the environment; may be NULL */
    struct gm_error unusable; /* what is wrong with the environment's proxy, if anything */
    atomic_bool preferred;    /* the last connection was made through it */
};

/* `option` is a URL, "none" or "", or NULL for the environment's proxy. GM_USAGE only for the
   option: a proxy in the environment may be meant for other programs. */
enum gm_status gm_proxy_init(struct gm_proxy *proxy, const char *option,
                             struct gm_error *err) GM_MUST_USE;
/* Whether the proxy may be used for this host: a name, or an IP address without brackets. */
bool gm_proxy_serves(const struct gm_proxy *proxy, const char *host);
/* False: the host cannot be written in a request. */
bool gm_proxy_request(const struct gm_proxy *proxy, const char *host, const char *port,
                      char out[static GM_PROXY_REQUEST_CHARS]);
/* GM_OK if the response opens the tunnel, else GM_PEER and what to do about it. */
enum gm_status gm_proxy_response(const struct gm_proxy *proxy, const char *response,
                                 const char *port, struct gm_error *err) GM_MUST_USE;
/* The same for a status code other than 2xx. `basic`: it accepts Basic authentication. */
enum gm_status gm_proxy_refusal(const struct gm_proxy *proxy, long code, bool basic,
                                const char *port, struct gm_error *err) GM_MUST_USE;
/* Makes a handle of libcurl use this proxy, or none for NULL, whatever the environment says. */
void gm_proxy_apply(const struct gm_proxy *proxy, const struct gm_curl *curl, void *handle);

#endif
