#include "foundations/http/server/http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/linux_only.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/library.h"
#include "foundations/base/os/socket.h"
#include "foundations/base/text.h"

typedef int gm_mhd_handler(void *ctx, void *connection, const char *url, const char *method,
                           const char *version, const char *upload, size_t *upload_bytes,
                           void **kept);

/* These constants are copied from microhttpd.h, which never changes their values. */
enum {
    USE_AUTO_INTERNAL_THREAD = 65536 | 8,
    OPTION_END = 0,
    OPTION_CONNECTION_MEMORY_LIMIT = 1,
    OPTION_CONNECTION_LIMIT = 2,
    OPTION_CONNECTION_TIMEOUT = 3,
    OPTION_PER_IP_CONNECTION_LIMIT = 5,
    OPTION_LISTEN_SOCKET = 12,
    KIND_HEADER = 1,
    KIND_COOKIE = 2,
    KIND_ARGUMENT = 8,
    MEMORY_COPIED = 2,
};
enum { REQUEST_BYTES = 16 << 10, CONNECTIONS = 64, CONNECTIONS_EACH = 16, SILENCE_S = 20 };
enum { TOKEN_MIN = 16, TOKEN_MAX = 256, URL_SIZE = 128, BACKLOG = 64 };
enum { HOST_SIZE = 46 }; /* This has room for the longest IPv6 address. */

struct gm_http {
    struct gm_http_config config;
    char token[TOKEN_MAX + 1];
    char url[URL_SIZE];
    /* A browser shares cookies among a host's ports, so the name has the port. */
    char cookie_name[sizeof "gradmill-65535"];
    char cookie[TOKEN_MAX + 64];
    void *daemon;
#define GM_MHD(result, name, parameters) result(*name) parameters;
#include "foundations/http/server/mhd.def"
#undef GM_MHD
};

/* ---- loading libmicrohttpd ---- */

static enum gm_status library_load(struct gm_http *http, struct gm_error *err)
{
    static const char *const names[] = {"libmicrohttpd.so.12", NULL};
    const struct gm_library_entry entries[] = {
#define GM_MHD(result, name, parameters) {#name, &http->name},
#include "foundations/http/server/mhd.def"
#undef GM_MHD
    };
    if (gm_library_load(names, entries, sizeof entries / sizeof *entries))
        return GM_OK;
    GM_TRY(gm_linux_require("the status page", err));
    return gm_error_set(
        err, GM_UNAVAILABLE,
        "libmicrohttpd.so.12 was not found, and the status page needs it: install libmicrohttpd12");
}

bool gm_http_possible(void)
{
    struct gm_http http;
    struct gm_error err;
    return library_load(&http, &err) == GM_OK;
}

/* ---- the listening address ---- */

struct place {
    struct gm_ip ip;
    uint16_t port;
};

/* Parses "ADDRESS:PORT". Both parts must be numeric, and an IPv6 address is in brackets. */
static enum gm_status listen_address_parse(const char *text, struct place *out,
                                           struct gm_error *err)
{
    char host[HOST_SIZE];
    uint64_t port;
    const bool six = text[0] == '[';
    const char *colon = strrchr(text, ':');
    const char *end = six ? strchr(text, ']') : colon;
    const char *begin = text + six;
    *out = (struct place){.port = 0};
    if (colon == NULL || end == NULL || (six && end + 1 != colon) ||
        (size_t)(end - begin) >= sizeof host)
        return gm_error_set(err, GM_USAGE, "\"%s\" is not an address such as 127.0.0.1:7780", text);
    memcpy(host, begin, (size_t)(end - begin));
    host[end - begin] = '\0';
    GM_TRY(gm_text_u64("port", colon + 1, 0, UINT16_MAX, &port, err));
    out->port = (uint16_t)port;
    if (gm_ip_parse(host, &out->ip) && out->ip.version == (six ? 6 : 4))
        return GM_OK;
    return gm_error_set(err, GM_USAGE, "\"%s\": \"%s\" is not a numeric IP address", text, host);
}

static void names_make(struct gm_http *http, uint16_t port)
{
    const char *text = http->config.address;
    (void)snprintf(http->url, sizeof http->url, "http://%.*s:%u/", (int)(strrchr(text, ':') - text),
                   text, (unsigned)port);
    (void)snprintf(http->cookie_name, sizeof http->cookie_name, "gradmill-%u", (unsigned)port);
    (void)snprintf(http->cookie, sizeof http->cookie, "%s=%s; Path=/; HttpOnly; SameSite=Strict",
                   http->cookie_name, http->token);
}

/* ---- requests ---- */

/* Compares in constant time, so that the timing does not reveal where a guess is wrong. */
static bool token_equal(const char *token, const char *said, size_t length)
{
    const size_t wanted = strlen(token);
    unsigned wrong = length != wanted;
    for (size_t i = 0; i < wanted && length > 0; i++)
        wrong |= (unsigned)(token[i] ^ said[i % length]);
    return wrong == 0;
}

/* Returns whether the request carries the access token: as "?token=...", in the cookie that
   remembers it, or as "Authorization: Bearer ...". */
static bool request_has_token(const struct gm_http *http, void *connection)
{
    static const char bearer[] = "Bearer ";
    const char *said = http->MHD_lookup_connection_value(connection, KIND_ARGUMENT, "token");
    if (said == NULL)
        said = http->MHD_lookup_connection_value(connection, KIND_COOKIE, http->cookie_name);
    if (said == NULL) {
        said = http->MHD_lookup_connection_value(connection, KIND_HEADER, "Authorization");
        if (said == NULL || strncmp(said, bearer, sizeof bearer - 1) != 0)
            return false;
        said += sizeof bearer - 1;
    }
    return token_equal(http->token, said, strlen(said));
}

const char *gm_http_argument(const struct gm_http_answer *answer, const char *name)
{
    const char *value =
        answer->http->MHD_lookup_connection_value(answer->connection, KIND_ARGUMENT, name);
    return value != NULL ? value : "";
}

bool gm_http_wants_html(const struct gm_http_answer *answer)
{
    const char *accepted =
        answer->http->MHD_lookup_connection_value(answer->connection, KIND_HEADER, "Accept");
    return accepted != NULL && strstr(accepted, "text/html") != NULL;
}

static void refuse(struct gm_http_answer *answer, unsigned code, const char *text)
{
    answer->code = code;
    answer->type = "text/plain; charset=utf-8";
    gm_buf_append(&answer->body, text, strlen(text));
}

static bool is_public(const struct gm_http *http, const char *path)
{
    const char *prefix = http->config.public_prefix;
    return strcmp(path, "/healthz") == 0 ||
           (prefix != NULL && strncmp(path, prefix, strlen(prefix)) == 0);
}

static void answer_make(const struct gm_http *http, void *connection, const char *path,
                        const char *method, struct gm_http_answer *answer)
{
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        refuse(answer, 405, "this server is read-only\n");
    else if (is_public(http, path) || request_has_token(http, connection))
        http->config.serve(http->config.ctx, path, answer);
    else if (http->config.guest_serve == NULL ||
             !http->config.guest_serve(http->config.ctx, path, answer))
        refuse(answer, 401,
               "a token is needed: http://.../?token=...; it is in page.token in the "
               "folder of --dir, or in the file of --http-token\n");
    if (answer->body.status != GM_OK) {
        gm_buf_fini(&answer->body);
        gm_buf_init(&answer->body, SIZE_MAX);
        refuse(answer, 503, "not enough memory\n");
    }
}

static int request_handle(void *ctx, void *connection, const char *url, const char *method,
                          const char *version, const char *upload, size_t *upload_bytes,
                          void **kept)
{
    static const struct {
        const char *name, *value;
    } headers[] = {
        {"Cache-Control", "no-store"},
        {"X-Content-Type-Options", "nosniff"},
        {"Referrer-Policy", "no-referrer"},
        {"Content-Security-Policy", "default-src 'self'; frame-ancestors 'none'"},
    };
    const struct gm_http *http = ctx;
    struct gm_http_answer answer = {
        .code = 200, .type = "text/plain; charset=utf-8", .http = http, .connection = connection};
    (void)version;
    (void)upload;
    (void)kept;
    *upload_bytes = 0;
    gm_buf_init(&answer.body, SIZE_MAX);
    answer_make(http, connection, url, method, &answer);
    void *response = http->MHD_create_response_from_buffer(answer.body.size_bytes, answer.body.data,
                                                           MEMORY_COPIED);
    gm_buf_fini(&answer.body);
    if (response == NULL)
        return 0;
    (void)http->MHD_add_response_header(response, "Content-Type", answer.type);
    for (size_t i = 0; i < sizeof headers / sizeof *headers; i++)
        (void)http->MHD_add_response_header(response, headers[i].name, headers[i].value);
    /* The cookie contains the token, so only a client that has sent it gets the cookie. */
    if (request_has_token(http, connection))
        (void)http->MHD_add_response_header(response, "Set-Cookie", http->cookie);
    const int queued = http->MHD_queue_response(connection, answer.code, response);
    http->MHD_destroy_response(response);
    return queued;
}

/* ---- starting and stopping ---- */

static enum gm_status daemon_start(struct gm_http *http, struct gm_error *err)
{
    struct place place;
    gm_socket listener;
    GM_TRY(listen_address_parse(http->config.address, &place, err));
    if (!gm_ip_is_loopback(&place.ip) && strlen(http->token) < TOKEN_MIN)
        return gm_error_set(
            err, GM_USAGE,
            "%s: others can reach this address, so a token is needed, of at least %d characters",
            http->config.address, TOKEN_MIN);
    GM_TRY(library_load(http, err));
    const enum gm_status status = gm_socket_listen(&place.ip, place.port, BACKLOG, &listener, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s: cannot serve pages there", http->config.address);
    names_make(http, gm_socket_port(listener));
    http->daemon = http->MHD_start_daemon(
        USE_AUTO_INTERNAL_THREAD, 0, NULL, NULL, request_handle, http, OPTION_LISTEN_SOCKET,
        listener, OPTION_CONNECTION_MEMORY_LIMIT, (size_t)REQUEST_BYTES, OPTION_CONNECTION_LIMIT,
        (unsigned)CONNECTIONS, OPTION_PER_IP_CONNECTION_LIMIT, (unsigned)CONNECTIONS_EACH,
        OPTION_CONNECTION_TIMEOUT, (unsigned)SILENCE_S, OPTION_END);
    if (http->daemon != NULL)
        return GM_OK;
    gm_socket_close(listener);
    return gm_error_set(err, GM_UNAVAILABLE, "libmicrohttpd did not start");
}

enum gm_status gm_http_open(const struct gm_http_config *config, struct gm_http **out,
                            struct gm_error *err)
{
    struct gm_http *http = gm_mem_new(1, sizeof *http);
    if (http == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    http->config = *config;
    enum gm_status status = GM_OK;
    if (config->token[0] == '\0' || strlen(config->token) > TOKEN_MAX)
        status = gm_error_set(err, GM_USAGE, "a token has 1 to %d bytes", TOKEN_MAX);
    else
        memcpy(http->token, config->token, strlen(config->token) + 1);
    if (status == GM_OK)
        status = daemon_start(http, err);
    if (status != GM_OK) {
        gm_mem_free(http);
        return status;
    }
    *out = http;
    return GM_OK;
}

const char *gm_http_url(const struct gm_http *http)
{
    return http->url;
}

void gm_http_close(struct gm_http *http)
{
    if (http == NULL)
        return;
    http->MHD_stop_daemon(http->daemon);
    gm_mem_free(http);
}
