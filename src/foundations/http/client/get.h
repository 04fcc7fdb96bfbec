/* Downloads of small files. */
#ifndef GM_HTTP_CLIENT_GET_H
#define GM_HTTP_CLIENT_GET_H

#include "foundations/base/bytes.h"

/* Whether it begins with http:// or https://. */
bool gm_http_is_url(const char *text);

/* Appends the file at an http or https URL. Redirects are not followed. GM_NOT_FOUND: HTTP 404;
   GM_LIMIT: `out` has no room for it; GM_PEER and GM_TIMEOUT: any other failure of the server. */
enum gm_status gm_http_get(const char *url, struct gm_buf *out, struct gm_error *err) GM_MUST_USE;

#endif
