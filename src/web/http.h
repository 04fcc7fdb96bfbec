/* A small read-only HTTP server for the status page and metrics, through libmicrohttpd, which is
   loaded at run time. Remote clients need a token, and cross-site requests to the loopback are
   refused. */
#ifndef GM_WEB_HTTP_H
#define GM_WEB_HTTP_H

#include "base/bytes.h"

struct gm_http;

struct gm_http_answer {
    unsigned code;              /* 200 */
    const char *type;           /* static: "text/html; charset=utf-8" */
    struct gm_buf body;         /* of gm_buf_init; the server frees it */
    const struct gm_http *http; /* these two are for the functions below */
    void *connection;
};

/* An argument after the '?' of the request that is being answered, decoded; "" if it is absent. */
const char *gm_http_argument(const struct gm_http_answer *answer, const char *name);
/* Whether that request accepts HTML by name, as a browser's does and curl's does not. */
bool gm_http_wants_html(const struct gm_http_answer *answer);

/* In a thread of the server's, several at a time. `path` begins with '/', without what follows a
 * '?'. */
typedef void gm_http_serve(void *ctx, const char *path, struct gm_http_answer *out);

struct gm_http_config {
    const char *address;       /* "127.0.0.1:7780", "[::1]:0" */
    const char *token;         /* letters, digits, - and _; NULL: for the loopback alone */
    const char *public_prefix; /* paths that begin so need no token; NULL: none */
    gm_http_serve *serve;
    void *ctx;
};

/* Whether the library is here. */
bool gm_http_possible(void);
/* GM_UNAVAILABLE: the library is not here, and what to install. GM_USAGE: others could reach the
   address, and there is no token. */
enum gm_status gm_http_open(const struct gm_http_config *config, struct gm_http **out,
                            struct gm_error *err) GM_MUST_USE;
/* "http://127.0.0.1:7780/", with the port that it has. */
const char *gm_http_url(const struct gm_http *http);
void gm_http_close(struct gm_http *http); /* NULL is allowed */

#endif
