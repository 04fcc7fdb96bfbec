/* A worker's status page and Prometheus metrics, with the same content as `gradmill top`. */
#ifndef GM_LENDING_PAGES_H
#define GM_LENDING_PAGES_H

#include "features/call/http_options.h"
#include "features/lending/owner.h"
#include "foundations/http/server/http.h"

struct gm_worker_pages {
    struct gm_http *http; /* the HTTP server, or NULL if no pages are served */
    struct gm_owner *owner;
    char token[GM_HTTP_TOKEN_SIZE];
};

/* Starts the HTTP server if --http is given. `owner` must outlive the pages. */
enum gm_status gm_worker_pages_open(struct gm_worker_pages *pages, const struct gm_args *args,
                                    struct gm_owner *owner, struct gm_error *err) GM_MUST_USE;
void gm_worker_pages_close(struct gm_worker_pages *pages);

#endif
