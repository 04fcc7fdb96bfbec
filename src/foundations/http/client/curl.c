#include "foundations/http/client/curl.h"

#include <pthread.h>
#include <stdlib.h>

#include "foundations/base/os/library.h"

#define LIBRARY_NAME   GM_LIBRARY_NAME("libcurl.so.4", "libcurl.dll")
#define LIBRARY_REMEDY GM_LIBRARY_NAME("install curl", "unpack the whole zip")

enum { CONNECT_S = 20, SILENCE_S = 30 };

/* Initializes libcurl once. Before version 7.84, two threads that create their first handles at the
   same time would race to do so. */
static void curl_start(const struct gm_curl *curl)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static bool started;
    (void)pthread_mutex_lock(&lock);
    started = started || curl->curl_global_init(GM_CURL_GLOBAL_DEFAULT) == 0;
    (void)pthread_mutex_unlock(&lock);
}

enum gm_status gm_curl_load(struct gm_curl *curl, struct gm_error *err)
{
    static const char *const names[] = {LIBRARY_NAME, "libcurl-gnutls.so.4", NULL};
    const struct gm_library_entry entries[] = {
#define GM_CURL(result, name, parameters) {#name, &curl->name},
#include "foundations/http/client/curl.def"
#undef GM_CURL
    };
    if (!gm_library_load(names, entries, sizeof entries / sizeof *entries))
        return gm_error_set(err, GM_UNAVAILABLE,
                            LIBRARY_NAME
                            " was not found, and HTTP requests need it: " LIBRARY_REMEDY);
    curl_start(curl);
    return GM_OK;
}

static const char *variable_get(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* Returns the name of the environment variable that sets the CA bundle, or NULL. */
static const char *ca_bundle_env_name(void)
{
    static const char *const names[] = {"SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE",
                                        NULL};
    const char *const *name = names;
    while (*name != NULL && variable_get(*name) == NULL)
        name++;
    return *name;
}

void gm_curl_trust_set(const struct gm_curl *curl, void *handle)
{
    /* Windows would refuse a certificate whose revocation list it cannot fetch, as happens behind
       many proxies. Linux does not check revocation. */
    (void)curl->curl_easy_setopt(handle, GM_CURL_SSL_OPTIONS, (long)GM_CURL_REVOKE_BEST_EFFORT);
    if (ca_bundle_env_name() != NULL)
        (void)curl->curl_easy_setopt(handle, GM_CURL_CAINFO, getenv(ca_bundle_env_name()));
    if (variable_get("SSL_CERT_DIR") != NULL)
        (void)curl->curl_easy_setopt(handle, GM_CURL_CAPATH, getenv("SSL_CERT_DIR"));
}

bool gm_curl_is_certificate_error(int code)
{
    return code == GM_CURL_CODE_PEER_UNVERIFIED || code == GM_CURL_CODE_CA_UNREADABLE;
}

enum gm_status gm_curl_certificate_error_explain(const char *why, struct gm_error *err)
{
    const char *name = ca_bundle_env_name();
    return gm_error_set(err, GM_PEER, "%s; %s%s", why,
                        name != NULL ? "the trusted certificates are those in "
                                     : "to trust a proxy's certificate, name its file in ",
                        name != NULL ? name
                                     : "SSL_CERT_FILE, REQUESTS_CA_BUNDLE or CURL_CA_BUNDLE");
}

static enum gm_status request_perform(const struct gm_curl *curl, void *handle, const char *url,
                                      struct gm_buf *answer, struct gm_error *err)
{
    long http = 0;
    const int code = curl->curl_easy_perform(handle);
    if (answer->status != GM_OK)
        return gm_error_set(err, answer->status, "%s: the response is too long", url);
    if (code != 0)
        return gm_error_set(err, code == GM_CURL_CODE_TIMEDOUT ? GM_TIMEOUT : GM_PEER, "%s: %s",
                            url, curl->curl_easy_strerror(code));
    (void)curl->curl_easy_getinfo(handle, GM_CURL_INFO_RESPONSE_CODE, &http);
    return http == 200 ? GM_OK : gm_error_set(err, GM_PEER, "%s: HTTP %ld", url, http);
}

enum gm_status gm_curl_post(const char *url, struct gm_bytes json, struct gm_buf *answer,
                            struct gm_error *err)
{
    struct gm_curl curl;
    GM_TRY(gm_curl_load(&curl, err));
    void *handle = curl.curl_easy_init();
    struct gm_curl_list *headers = curl.curl_slist_append(NULL, "Content-Type: application/json");
    enum gm_status status = GM_NO_MEMORY;
    if (handle != NULL && headers != NULL) {
        (void)curl.curl_easy_setopt(handle, GM_CURL_URL, url);
        (void)curl.curl_easy_setopt(handle, GM_CURL_PROTOCOLS, (long)GM_CURL_PROTOCOLS_HTTP_HTTPS);
        (void)curl.curl_easy_setopt(handle, GM_CURL_USERAGENT, "gradmill");
        (void)curl.curl_easy_setopt(handle, GM_CURL_HTTPHEADER, headers);
        (void)curl.curl_easy_setopt(handle, GM_CURL_NOSIGNAL, 1L);
        (void)curl.curl_easy_setopt(handle, GM_CURL_CONNECTTIMEOUT, (long)CONNECT_S);
        (void)curl.curl_easy_setopt(handle, GM_CURL_LOW_SPEED_LIMIT, 1L);
        (void)curl.curl_easy_setopt(handle, GM_CURL_LOW_SPEED_TIME, (long)SILENCE_S);
        (void)curl.curl_easy_setopt(handle, GM_CURL_POSTFIELDS, (const char *)json.data);
        (void)curl.curl_easy_setopt(handle, GM_CURL_POSTFIELDSIZE, (long)json.size_bytes);
        (void)curl.curl_easy_setopt(handle, GM_CURL_WRITEFUNCTION, gm_curl_chunk_append);
        (void)curl.curl_easy_setopt(handle, GM_CURL_WRITEDATA, answer);
        status = request_perform(&curl, handle, url, answer, err);
    }
    curl.curl_slist_free_all(headers);
    if (handle != NULL)
        curl.curl_easy_cleanup(handle);
    return status;
}

size_t gm_curl_chunk_append(char *data, size_t one, size_t length, void *ctx)
{
    struct gm_buf *answer = ctx;
    (void)one;
    gm_buf_append(answer, data, length);
    return answer->status == GM_OK ? length : 0;
}
