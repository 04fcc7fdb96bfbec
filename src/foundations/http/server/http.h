/* A small read-only HTTP server for the status page and metrics, through libmicrohttpd, which is
   loaded at run time. Every path but /healthz needs a token, since other users share the loopback.
 */
#ifndef GM_HTTP_SERVER_HTTP_H
#define GM_HTTP_SERVER_HTTP_H

#include "foundations/base/bytes.h"

struct gm_http;

struct gm_http_answer {
    unsigned code;      /* the HTTP status code, 200 by default */
    const char *type;   /* the Content-Type, a static string such as "text/html; charset=utf-8" */
    struct gm_buf body; /* The server initializes and frees this buffer. */
    /* `http` and `connection` identify the request for the functions below. */
    const struct gm_http *http;
    void *connection;
};

/* Returns the decoded value of a query parameter of the request that is being answered, or "" if it
   is absent. */
const char *gm_http_argument(const struct gm_http_answer *answer, const char *name);
/* Returns whether the request's Accept header names text/html, as a browser's does and curl's does
   not. */
bool gm_http_wants_html(const struct gm_http_answer *answer);

/* The request handler. It is called on a thread of the server, possibly for several requests at
   once. `path` begins with '/' and has no query string. */
typedef void gm_http_serve(void *ctx, const char *path, struct gm_http_answer *out);

struct gm_http_config {
    const char *address;       /* where to listen, such as "127.0.0.1:7780" or "[::1]:0" */
    const char *token;         /* The access token is made of letters, digits, - and _. */
    const char *public_prefix; /* Paths with this prefix need no token. It may be NULL. */
    gm_http_serve *serve;
    /* If not NULL, this may answer any other request without the token, and returns whether it
       has. */
    bool (*guest_serve)(void *ctx, const char *path, struct gm_http_answer *out);
    void *ctx;
};

/* Returns whether libmicrohttpd can be loaded. */
bool gm_http_possible(void);
/* Starts the server. Returns GM_UNAVAILABLE, naming the package to install, if libmicrohttpd is
   missing, and GM_USAGE if other machines could reach the address but the token is short. */
enum gm_status gm_http_open(const struct gm_http_config *config, struct gm_http **out,
                            struct gm_error *err) GM_MUST_USE;
/* Returns the server's URL with the port that was bound, such as "http://127.0.0.1:7780/". */
const char *gm_http_url(const struct gm_http *http);
void gm_http_close(struct gm_http *http); /* NULL is allowed */

#endif
