#include "foundations/http/client/get.h"

#include <strings.h>

#include "foundations/http/client/curl.h"

enum { CONNECT_S = 20, SLOW_BYTES_PER_S = 1000, SLOW_S = 30 };

bool gm_http_is_url(const char *text)
{
    return strncasecmp(text, "http://", 7) == 0 || strncasecmp(text, "https://", 8) == 0;
}

/* Turns a finished request into a status. The HTTP code is checked before the size limit, since an
   error page may be longer than the expected file. */
static enum gm_status response_check(const struct gm_curl *curl, void *handle, int code,
                                     const char *url, enum gm_status taken, struct gm_error *err)
{
    long http = 0;
    const char *moved = NULL;
    (void)curl->curl_easy_getinfo(handle, GM_CURL_INFO_RESPONSE_CODE, &http);
    (void)curl->curl_easy_getinfo(handle, GM_CURL_INFO_REDIRECT_URL, &moved);
    if (moved != NULL)
        return gm_error_set(err, GM_PEER, "%s: redirects to %s", url, moved);
    if (http != 0 && http != 200)
        return gm_error_set(err, http == 404 ? GM_NOT_FOUND : GM_PEER, "%s: HTTP %ld%s", url, http,
                            http == 404                  ? ", no such file"
                            : http == 401 || http == 403 ? ", the server does not make it public"
                                                         : "");
    if (taken != GM_OK)
        return gm_error_set(err, taken, "%s: the response is too long", url);
    if (code != 0)
        return gm_error_set(err, code == GM_CURL_CODE_TIMEDOUT ? GM_TIMEOUT : GM_PEER, "%s: %s",
                            url, curl->curl_easy_strerror(code));
    return GM_OK;
}

enum gm_status gm_http_get(const char *url, struct gm_buf *out, struct gm_error *err)
{
    struct gm_curl curl;
    const size_t before_bytes = out->size_bytes;
    GM_TRY(gm_curl_load(&curl, err));
    void *handle = curl.curl_easy_init();
    if (handle == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    (void)curl.curl_easy_setopt(handle, GM_CURL_URL, url);
    (void)curl.curl_easy_setopt(handle, GM_CURL_PROTOCOLS, (long)GM_CURL_PROTOCOLS_HTTP_HTTPS);
    (void)curl.curl_easy_setopt(handle, GM_CURL_USERAGENT, "gradmill");
    (void)curl.curl_easy_setopt(handle, GM_CURL_NOSIGNAL, 1L);
    (void)curl.curl_easy_setopt(handle, GM_CURL_CONNECTTIMEOUT, (long)CONNECT_S);
    (void)curl.curl_easy_setopt(handle, GM_CURL_LOW_SPEED_LIMIT, (long)SLOW_BYTES_PER_S);
    (void)curl.curl_easy_setopt(handle, GM_CURL_LOW_SPEED_TIME, (long)SLOW_S);
    (void)curl.curl_easy_setopt(handle, GM_CURL_WRITEFUNCTION, gm_curl_chunk_append);
    (void)curl.curl_easy_setopt(handle, GM_CURL_WRITEDATA, out);
    const int code = curl.curl_easy_perform(handle);
    const enum gm_status status = response_check(&curl, handle, code, url, out->status, err);
    curl.curl_easy_cleanup(handle);
    if (status != GM_OK) { /* Restore the buffer, since the caller may reuse it for another file. */
        out->size_bytes = before_bytes;
        out->status = GM_OK;
    }
    return status;
}
