/* HTTP requests to the Hugging Face Hub. The access token goes to that machine alone, never where
   it redirects us. Failures that may pass are retried (hub/retry.h). */
#ifndef GM_HUB_HTTP_H
#define GM_HUB_HTTP_H

#include "http/curl.h"
#include "hub/hub.h"
#include "hub/login.h"

enum { GM_HUB_WORD_SIZE = 96, GM_HUB_ENDPOINT_SIZE = 256 };

struct gm_hub_http {
    struct gm_curl curl;
    void *handle;
    char endpoint[GM_HUB_ENDPOINT_SIZE]; /* HF_ENDPOINT, without a slash at its end */
    struct gm_hub_login login;
    bool reached; /* the endpoint has answered once */
    const struct gm_hub_watch *watch;
    const struct gm_hub_source *source; /* NULL: the user's own Hub and token */
};

/* GM_UNAVAILABLE: libcurl is not installed. On failure nothing is held. */
enum gm_status gm_hub_http_open(struct gm_hub_http *http, const struct gm_hub_source *source,
                                const struct gm_hub_watch *watch, struct gm_error *err) GM_MUST_USE;
void gm_hub_http_close(struct gm_hub_http *http);

/* What the headers of a response, and of the redirects before it, say of a file. */
struct gm_hub_answer {
    uint32_t code; /* of HTTP */
    bool linked;   /* a redirect has named the file's hash */
    bool sized;
    uint64_t size_bytes;             /* of the whole file, if `sized` */
    char hash[GM_HUB_WORD_SIZE];     /* the ETag; "": none */
    char revision[GM_HUB_WORD_SIZE]; /* "": none */
};

/* Asks about what lies under `path`, which begins with a slash. A refusal is an answer
   as well, unless retries did not help (GM_BUSY, GM_PEER). GM_PEER and GM_TIMEOUT also mean that
   there was none. */
enum gm_status gm_hub_http_ask(struct gm_hub_http *http, const char *path,
                               struct gm_hub_answer *out, struct gm_error *err) GM_MUST_USE;

/* Takes the next bytes of a file, which begin at `offset`. */
typedef enum gm_status gm_hub_take(void *ctx, uint64_t offset, const void *data, size_t size_bytes,
                                   struct gm_error *err);
/* Gets the file from `offset` on, or from its start, where a server knows no parts. A line that
   breaks is taken up again as long as something comes through it. */
enum gm_status gm_hub_http_get(struct gm_hub_http *http, const char *path, uint64_t offset,
                               gm_hub_take *take, void *ctx, struct gm_error *err) GM_MUST_USE;

#endif
