/* Serves the broker's status page and its Prometheus metrics. This runs in the HTTP server's
   threads, which read the broker's state under its lock. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/json/json_write.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/http/server/page.h"
#include "networking/wire/address.h"
#include "roles/broker/report/curve.h"
#include "roles/broker/report/listing.h"
#include "roles/broker/report/overview.h"
#include "roles/broker/report/public.h"
#include "roles/broker/report/tables.h"
#include "roles/broker/server/state.h"

enum { FRESH_MS = 1000, ALIVE_MS = 30000, LOG_FILE_BYTES_MAX = 20 << 20, FILTER_BYTES_MAX = 200 };

static void text_answer(struct gm_http_answer *answer, unsigned code, const char *text)
{
    answer->code = code;
    gm_buf_append(&answer->body, text, strlen(text));
}

/* ---- the overview ---- */

/* Adds the recent log lines to an open JSON object, and closes it. */
static void log_put(struct gm_broker_runner *runner, struct gm_buf *out)
{
    char line[GM_LOG_RECENT_SIZE];
    gm_json_write_open(out, "log", '[');
    for (unsigned i = 0; gm_log_recent(runner->config.log, i, line); i++)
        gm_json_write_text(out, NULL, line);
    gm_json_write_close(out, ']');
    gm_json_write_close(out, '}');
}

static void overview_make(struct gm_broker_runner *runner, struct gm_buf *out)
{
    (void)pthread_mutex_lock(&runner->core);
    gm_broker_overview(runner->broker, gm_broker_time_now(), out);
    (void)pthread_mutex_unlock(&runner->core);
    log_put(runner, out);
}

/* All clients that ask at about the same time share one answer, so that they hardly delay the
   broker. */
static void cached_serve(struct gm_broker_runner *runner, struct gm_broker_cached_json *cached,
                         void (*make)(struct gm_broker_runner *, struct gm_buf *),
                         struct gm_http_answer *answer)
{
    const uint64_t now_ms = gm_broker_now_ms();
    (void)pthread_mutex_lock(&runner->pages.lock);
    if (cached->text.size_bytes == 0 || now_ms - cached->made_ms >= FRESH_MS) {
        gm_buf_fini(&cached->text);
        gm_buf_init(&cached->text, GM_OVERVIEW_BYTES_MAX);
        make(runner, &cached->text);
        cached->made_ms = now_ms;
    }
    answer->type = "application/json";
    gm_buf_append(&answer->body, cached->text.data, cached->text.size_bytes);
    if (cached->text.status != GM_OK)
        answer->body.status = cached->text.status;
    (void)pthread_mutex_unlock(&runner->pages.lock);
}

/* ---- the public page ---- */

static void public_page_make(struct gm_broker_runner *runner, struct gm_buf *out)
{
    const char *address = runner->config.public_address;
    char bound[GM_ADDRESS_CHARS];
    if (address == NULL)
        address = gm_address_with_port(runner->config.address, gm_broker_runner_port(runner), bound,
                                       NULL) == GM_OK
                      ? bound
                      : runner->config.address;
    (void)pthread_mutex_lock(&runner->core);
    gm_broker_public_write(runner->broker, gm_broker_time_now(), address, out);
    (void)pthread_mutex_unlock(&runner->core);
}

/* Serves a request without the token. An operator whose token is wrong is told so instead. */
static bool guest_serve(void *ctx, const char *path, struct gm_http_answer *answer)
{
    static const char *const files[] = {"/public.html", "/public.js", "/dom.js",
                                        "/format.js",   "/page.css",  "/icon.svg"};
    struct gm_broker_runner *runner = ctx;
    if (strcmp(path, "/") == 0 && gm_http_argument(answer, "token")[0] == '\0')
        path = files[0];
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (strcmp(path, files[i]) == 0)
            return gm_page_serve(path, answer);
    }
    if (strcmp(path, "/v1/public") != 0)
        return false;
    cached_serve(runner, &runner->pages.public_page, public_page_make, answer);
    return true;
}

/* ---- JSON for the status page ---- */

/* Parses a number from the URL's query. *out is unchanged if the argument is absent. */
static enum gm_status number_read(const struct gm_http_answer *answer, const char *name,
                                  uint64_t min, uint64_t max, uint64_t *out, struct gm_error *err)
{
    const char *text = gm_http_argument(answer, name);
    return text[0] == '\0' ? GM_OK : gm_text_u64(name, text, min, max, out, err);
}

static enum gm_status table_write(const struct gm_broker *broker, const char *name,
                                  struct gm_http_answer *answer, struct gm_error *err)
{
    const char *sort = gm_http_argument(answer, "sort");
    struct gm_listing_query query = {.filter = gm_http_argument(answer, "filter"),
                                     .state = gm_http_argument(answer, "state"),
                                     .sort = sort + (sort[0] == '-'),
                                     .descending = sort[0] == '-',
                                     .by_activity =
                                         strcmp(gm_http_argument(answer, "by"), "activity") == 0,
                                     .limit = GM_LISTING_ROWS_DEFAULT};
    GM_TRY(number_read(answer, "offset", 0, UINT32_MAX, &query.offset, err));
    GM_TRY(number_read(answer, "limit", 1, GM_LISTING_ROWS_MAX, &query.limit, err));
    if (strlen(query.filter) > FILTER_BYTES_MAX)
        return gm_error_set(err, GM_USAGE, "filter: more than %d bytes", FILTER_BYTES_MAX);
    const enum gm_status status =
        gm_broker_table_write(broker, gm_broker_time_now().mono_ms, name, &query, &answer->body);
    if (status == GM_USAGE)
        return gm_error_set(err, status, "sort: the table has no such field");
    return status == GM_OK ? GM_OK
                           : gm_error_set(err, status, "%s",
                                          status == GM_NOT_FOUND ? "there is no such page"
                                                                 : "not enough memory");
}

static enum gm_status job_write(const struct gm_broker *broker, const char *hex, bool curves,
                                struct gm_http_answer *answer, struct gm_error *err)
{
    struct gm_curve_range range = {0, UINT32_MAX};
    uint8_t id[GM_ID_BYTES];
    GM_TRY(number_read(answer, "from", 0, UINT32_MAX, &range.first, err));
    GM_TRY(number_read(answer, "to", 0, UINT32_MAX, &range.end, err));
    range.end++;
    if (strlen(hex) != 2 * sizeof id || !gm_hex_decode(id, sizeof id, hex) ||
        !gm_broker_job_write(broker, gm_broker_time_now(), id, curves ? &range : NULL,
                             &answer->body))
        return gm_error_set(err, GM_NOT_FOUND, "the broker has no such job");
    return GM_OK;
}

/* Serves one JSON resource of the status page. `name` is the path after "/v1/". */
static void json_serve(struct gm_broker_runner *runner, const char *name,
                       struct gm_http_answer *answer)
{
    static const char job[] = "jobs/", curves[] = "curves/";
    const bool events = strcmp(name, "events") == 0;
    enum gm_status status = GM_OK;
    struct gm_error err;
    (void)pthread_mutex_lock(&runner->core);
    if (events)
        gm_broker_anomalies_write(runner->broker, &answer->body);
    else if (strcmp(name, "summary") == 0)
        gm_broker_summary(runner->broker, gm_broker_time_now(), &answer->body);
    else if (strncmp(name, job, sizeof job - 1) == 0)
        status = job_write(runner->broker, name + sizeof job - 1, false, answer, &err);
    else if (strncmp(name, curves, sizeof curves - 1) == 0)
        status = job_write(runner->broker, name + sizeof curves - 1, true, answer, &err);
    else
        status = table_write(runner->broker, name, answer, &err);
    (void)pthread_mutex_unlock(&runner->core);
    if (events)
        log_put(runner, &answer->body);
    if (status == GM_OK) {
        answer->type = "application/json";
        return;
    }
    text_answer(answer,
                status == GM_NOT_FOUND   ? 404
                : status == GM_NO_MEMORY ? 503
                                         : 400,
                err.text);
    gm_buf_append(&answer->body, "\n", 1);
}

/* ---- metrics, explanations, health and the log ---- */

static void metrics_serve(struct gm_broker_runner *runner, struct gm_http_answer *answer)
{
    char traffic[256];
    (void)snprintf(
        traffic, sizeof traffic,
        "# HELP gradmill_blob_bytes_total Bytes of blobs that passed through the broker.\n"
        "# TYPE gradmill_blob_bytes_total counter\n"
        "gradmill_blob_bytes_total{way=\"in\"} %llu\n"
        "gradmill_blob_bytes_total{way=\"out\"} %llu\n",
        (unsigned long long)atomic_load(&runner->blob_in_bytes),
        (unsigned long long)atomic_load(&runner->blob_out_bytes));
    gm_buf_append(&answer->body, traffic, strlen(traffic));
    answer->type = "text/plain; version=0.0.4; charset=utf-8";
    (void)pthread_mutex_lock(&runner->core);
    gm_broker_metrics(runner->broker, gm_broker_time_now(), &answer->body);
    (void)pthread_mutex_unlock(&runner->core);
}

/* Serves the explanation of the job, lease or worker whose id is `name`, in hex. */
static void explanation_serve(struct gm_broker_runner *runner, const char *name,
                              struct gm_http_answer *answer)
{
    uint8_t bytes[GM_KEY_SIZE];
    struct gm_bytes what = {bytes, strlen(name) / 2};
    if (what.size_bytes > sizeof bytes || !gm_hex_decode(bytes, what.size_bytes, name))
        what.size_bytes = 0;
    (void)pthread_mutex_lock(&runner->core);
    const bool known =
        gm_broker_explanation_write(runner->broker, gm_broker_time_now(), what, &answer->body);
    (void)pthread_mutex_unlock(&runner->core);
    if (!known)
        text_answer(answer, 404, "no job, lease or worker of that name\n");
}

static void health_serve(const struct gm_broker_runner *runner, struct gm_http_answer *answer)
{
    const bool alive = gm_broker_now_ms() - atomic_load(&runner->alive_ms) < ALIVE_MS;
    text_answer(answer, alive ? 200 : 503,
                alive ? "ok\n" : "the broker is not processing requests\n");
}

/* Serves the transparency log's files, as a static web server would. */
static void log_serve(const struct gm_broker_runner *runner, const char *name,
                      struct gm_http_answer *answer)
{
    const bool plain = strstr(name, "..") == NULL && name[0] != '/';
    char *folder = runner->log_folder == NULL ? NULL : gm_path_join(runner->log_folder, "public");
    char *path = folder != NULL && plain ? gm_path_join(folder, name) : NULL;
    struct gm_buf file;
    gm_buf_init(&file, LOG_FILE_BYTES_MAX);
    answer->type = "application/octet-stream";
    if (path != NULL && gm_file_read(path, &file, NULL) == GM_OK)
        gm_buf_append(&answer->body, file.data, file.size_bytes);
    else
        text_answer(answer, 404, "the log has no such file\n");
    gm_buf_fini(&file);
    gm_mem_free(path);
    gm_mem_free(folder);
}

static void serve(void *ctx, const char *path, struct gm_http_answer *answer)
{
    static const char log[] = "/log/", story[] = "/v1/explain/", part[] = "/v1/";
    struct gm_broker_runner *runner = ctx;
    if (gm_page_serve(path, answer))
        return;
    if (strcmp(path, "/v1/overview") == 0)
        cached_serve(runner, &runner->pages.overview, overview_make, answer);
    else if (strcmp(path, "/v1/public") == 0)
        cached_serve(runner, &runner->pages.public_page, public_page_make, answer);
    else if (strcmp(path, "/metrics") == 0)
        metrics_serve(runner, answer);
    else if (strcmp(path, "/healthz") == 0)
        health_serve(runner, answer);
    else if (strncmp(path, story, sizeof story - 1) == 0)
        explanation_serve(runner, path + sizeof story - 1, answer);
    else if (strncmp(path, part, sizeof part - 1) == 0)
        json_serve(runner, path + sizeof part - 1, answer);
    else if (strncmp(path, log, sizeof log - 1) == 0)
        log_serve(runner, path + sizeof log - 1, answer);
    else
        text_answer(answer, 404, "there is no such page\n");
}

enum gm_status gm_broker_pages_open(struct gm_broker_runner *runner, struct gm_error *err)
{
    const struct gm_http_config config = {
        .address = runner->config.http_address,
        .token = runner->config.http_token,
        .public_prefix = runner->config.public_log ? "/log/" : NULL,
        .serve = serve,
        .guest_serve = runner->config.public_page ? guest_serve : NULL,
        .ctx = runner};
    (void)pthread_mutex_init(&runner->pages.lock, NULL);
    runner->pages.ready = true;
    return config.address == NULL ? GM_OK : gm_http_open(&config, &runner->pages.http, err);
}

void gm_broker_pages_close(struct gm_broker_runner *runner)
{
    struct gm_broker_pages *pages = &runner->pages;
    gm_http_close(pages->http);
    pages->http = NULL;
    gm_buf_fini(&pages->overview.text);
    gm_buf_fini(&pages->public_page.text);
    if (pages->ready)
        (void)pthread_mutex_destroy(&pages->lock);
    pages->ready = false;
}

const char *gm_broker_runner_url(const struct gm_broker_runner *runner)
{
    return runner->pages.http == NULL ? NULL : gm_http_url(runner->pages.http);
}
