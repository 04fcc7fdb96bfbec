/* HTTP requests to the Hugging Face Hub. The access token is sent only to the Hub's own host, and
   never to the target of a redirect. Transient failures are retried (hub/retry.h). */
#ifndef GM_HUB_HTTP_H
#define GM_HUB_HTTP_H

#include "foundations/http/client/curl.h"
#include "foundations/hub/hub.h"
#include "foundations/hub/login.h"

enum { GM_HUB_WORD_SIZE = 96, GM_HUB_ENDPOINT_SIZE = 256 };

struct gm_hub_http {
    struct gm_curl curl;
    void *handle;
    char endpoint[GM_HUB_ENDPOINT_SIZE]; /* HF_ENDPOINT, without a slash at its end */
    struct gm_hub_login login;
    bool reached; /* The endpoint has responded at least once. */
    const struct gm_hub_watch *watch;
    const struct gm_hub_source *source; /* NULL means the user's own Hub and token. */
};

/* Opens a client. Returns GM_UNAVAILABLE if libcurl is not installed. After a failure there is
   nothing to close. */
enum gm_status gm_hub_http_open(struct gm_hub_http *http, const struct gm_hub_source *source,
                                const struct gm_hub_watch *watch, struct gm_error *err) GM_MUST_USE;
void gm_hub_http_close(struct gm_hub_http *http);

/* What the headers of a response, and of the redirects before it, say of a file. */
struct gm_hub_answer {
    uint32_t code; /* The HTTP status code. */
    bool linked;   /* A redirect has given the file's hash in X-Linked-ETag. */
    bool sized;
    uint64_t size_bytes;             /* The size of the whole file, if `sized` is set. */
    char hash[GM_HUB_WORD_SIZE];     /* The ETag, or "" if there is none. */
    char revision[GM_HUB_WORD_SIZE]; /* The commit from X-Repo-Commit, or "". */
};

/* Sends a HEAD request for `path`, which begins with a slash. An HTTP error is returned in `out`
   like any response, unless it was retried in vain (GM_BUSY, GM_PEER). GM_PEER and GM_TIMEOUT can
   also mean that there was no response. */
enum gm_status gm_hub_http_head(struct gm_hub_http *http, const char *path,
                                struct gm_hub_answer *out, struct gm_error *err) GM_MUST_USE;

/* Receives the next bytes of a download, which begin at `offset` in the file. */
typedef enum gm_status gm_hub_take(void *ctx, uint64_t offset, const void *data, size_t size_bytes,
                                   struct gm_error *err);
/* Downloads the file from `offset` on, or from its start if the server does not support ranges. A
   broken connection is resumed for as long as it makes progress. */
enum gm_status gm_hub_http_get(struct gm_hub_http *http, const char *path, uint64_t offset,
                               gm_hub_take *take, void *ctx, struct gm_error *err) GM_MUST_USE;

#endif
