#include "roles/broker/server/store/pq.h"

#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "foundations/base/os/library.h"

/* These values are copied from libpq-fe.h, where they never change. */
enum {
    LINE_OK = 0,
    RESULT_COMMAND_OK = 1,
    RESULT_TUPLES_OK = 2,
    RESULT_SINGLE_TUPLE = 9,
    RESULT_PIPELINE_SYNC = 10,
    RESULT_PIPELINE_ABORTED = 11,
    FIELD_SQLSTATE = 'C',
    BINARY = 1,
};
/* The results of this many pipelined statements fit in the socket's buffers, so the server never
   blocks on sending them. */
enum { PUTS_MAX = 256 };
/* Polling times out this often, since TLS may buffer bytes that the socket no longer shows. */
enum { LOOK_MS = 100 };

/* ---- failures ---- */

/* Sets the error from the first line of libpq's message. The other lines are only hints. */
static enum gm_status database_error_set(struct gm_error *err, enum gm_status status,
                                         const char *text)
{
    (void)gm_error_set(err, status, "postgres: %.*s", (int)strcspn(text, "\n"), text);
    return gm_error_because(err, GM_REASON_DATABASE, status);
}

static enum gm_status connection_fail(struct gm_pq *pq, struct gm_error *err)
{
    (void)database_error_set(
        err, GM_IO, pq->silent ? "the server does not answer" : pq->PQerrorMessage(pq->line));
    gm_pq_close(pq);
    return GM_IO;
}

/* Returns whether the connection is unusable. SQLSTATE class 57P means that the server is shutting
   down. A server that has become read-only (25006) is dropped too, so that the next connection
   finds the primary. */
static bool is_connection_lost(const struct gm_pq *pq, const void *result)
{
    const char *state = result == NULL ? NULL : pq->PQresultErrorField(result, FIELD_SQLSTATE);
    return pq->PQstatus(pq->line) != LINE_OK || result == NULL || state == NULL ||
           strncmp(state, "57P", 3) == 0 || strcmp(state, "25006") == 0;
}

static enum gm_status failure_status(const char *state)
{
    static const struct {
        const char *state;
        enum gm_status status;
    } known[] = {{"53100", GM_NO_SPACE},
                 {"53200", GM_NO_MEMORY},
                 {"22012", GM_STALE},
                 {"42501", GM_REFUSED}};
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (strcmp(known[i].state, state) == 0)
            return known[i].status;
    }
    return GM_IO;
}

/* Frees the result and returns its status. Closes the connection if it was lost. */
static enum gm_status result_check_and_free(struct gm_pq *pq, void *result, struct gm_error *err)
{
    const int kind = pq->PQresultStatus(result);
    enum gm_status status = GM_OK;
    if (kind == RESULT_COMMAND_OK || kind == RESULT_TUPLES_OK || kind == RESULT_SINGLE_TUPLE) {
        pq->PQclear(result);
        return GM_OK;
    }
    if (kind == RESULT_PIPELINE_ABORTED) { /* An earlier statement failed, and has set the error. */
        pq->PQclear(result);
        return GM_IO;
    }
    if (is_connection_lost(pq, result)) {
        pq->PQclear(result);
        return connection_fail(pq, err);
    }
    status = failure_status(pq->PQresultErrorField(result, FIELD_SQLSTATE));
    (void)database_error_set(err, status, pq->PQresultErrorMessage(result));
    pq->PQclear(result);
    return status;
}

/* ---- waiting ---- */

/* Waits for the socket, and shuts it down after wait_ms of silence, which makes libpq fail in its
   usual way. TCP's timeouts miss a frozen server, or a proxy that has lost the server, because
   their kernels still acknowledge everything. */
static void socket_await(struct gm_pq *pq, bool sending, int *silent_ms)
{
    struct pollfd socket = {pq->PQsocket(pq->line), sending ? POLLIN | POLLOUT : POLLIN, 0};
    const bool ready = poll(&socket, 1, LOOK_MS) > 0;
    *silent_ms = ready || pq->wait_ms == 0 ? 0 : *silent_ms + LOOK_MS;
    if (*silent_ms <= pq->wait_ms)
        return;
    pq->silent = true;
    (void)shutdown(socket.fd, SHUT_RDWR);
}

/* Works like PQgetResult, but with a timeout. */
static void *result_next(struct gm_pq *pq)
{
    int silent_ms = 0;
    while (pq->PQisBusy(pq->line) && pq->PQstatus(pq->line) == LINE_OK) {
        const bool sending = pq->PQflush(pq->line) == 1;
        if (pq->PQisBusy(pq->line) && pq->PQsocket(pq->line) >= 0)
            socket_await(pq, sending, &silent_ms);
        if (pq->PQconsumeInput(pq->line) != 1)
            break;
    }
    return pq->PQgetResult(pq->line);
}

/* Returns the result of the last statement, or of the one that failed. Returns NULL if `sent`, the
   return value of PQsend*(), is not 1. */
static void *result_last(struct gm_pq *pq, int sent)
{
    void *last = NULL, *result;
    while (sent == 1 && pq->PQstatus(pq->line) == LINE_OK && (result = result_next(pq)) != NULL) {
        pq->PQclear(last);
        last = result;
    }
    return last;
}

/* ---- the connection ---- */

/* Sets timeouts, because by default the server keeps a dead client's session and locks for two
   hours. The user's own settings for the connection, role or database take precedence, and settings
   that an older server lacks are skipped. */
static const char settings_sql[] =
    "SET client_min_messages TO error;"
    "SELECT set_config(name, ours, false) FROM pg_settings JOIN (VALUES"
    " ('tcp_keepalives_idle', '5'), ('tcp_keepalives_interval', '2'),"
    " ('tcp_keepalives_count', '3'), ('tcp_user_timeout', '10000'),"
    " ('idle_in_transaction_session_timeout', '5000'), ('lock_timeout', '3000'))"
    " AS wanted(name, ours) USING (name)"
    " WHERE source NOT IN ('client', 'user', 'database', 'database user')";

static enum gm_status session_begin(struct gm_pq *pq, struct gm_error *err)
{
    socklen_t size = sizeof pq->wait_ms;
    if (getsockopt(pq->PQsocket(pq->line), IPPROTO_TCP, TCP_USER_TIMEOUT, &pq->wait_ms, &size) != 0)
        pq->wait_ms = 0; /* A Unix socket has no such option, and gets no timeout. */
    if (pq->PQsetnonblocking(pq->line, 1) != 0)
        return connection_fail(pq, err);
    const enum gm_status status = gm_pq_run(pq, settings_sql, NULL, 0, err);
    if (status != GM_OK)
        gm_pq_close(pq);
    return status;
}

enum gm_status gm_pq_load(struct gm_pq *pq, struct gm_error *err)
{
    static const char *const names[] = {"libpq.so.5", NULL};
    const struct gm_library_entry entries[] = {
#define GM_PQ(result, name, parameters) {#name, &pq->name},
#include "roles/broker/server/store/pq.def"
#undef GM_PQ
    };
    pq->line = NULL;
    if (gm_library_load(names, entries, sizeof entries / sizeof *entries))
        return GM_OK;
    return gm_error_set(err, GM_UNAVAILABLE,
                        "libpq.so.5 of PostgreSQL 14 or later was not found: install libpq5");
}

enum gm_status gm_pq_open(struct gm_pq *pq, const char *url, struct gm_error *err)
{
    /* The URL, passed as dbname, overrides the parameters before it but not those after it. */
    const char *const names[] = {"fallback_application_name",
                                 "connect_timeout",
                                 "keepalives_idle",
                                 "keepalives_interval",
                                 "keepalives_count",
                                 "tcp_user_timeout",
                                 "dbname",
                                 "target_session_attrs",
                                 NULL};
    const char *const values[] = {"gradmill", "5", "5", "2", "3", "10000", url, "read-write", NULL};
    pq->sent = 0;
    pq->silent = false;
    pq->line = pq->PQconnectdbParams(names, values, 1);
    if (pq->line == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "postgres: not enough memory");
    if (pq->PQstatus(pq->line) == LINE_OK)
        return session_begin(pq, err);
    (void)database_error_set(err, GM_UNAVAILABLE, pq->PQerrorMessage(pq->line));
    gm_pq_close(pq);
    return GM_UNAVAILABLE;
}

void gm_pq_close(struct gm_pq *pq)
{
    if (pq->line != NULL)
        pq->PQfinish(pq->line);
    pq->line = NULL;
    pq->sent = 0;
}

/* ---- statements one by one ---- */

enum gm_status gm_pq_run(struct gm_pq *pq, const char *sql, int64_t *out, int count,
                         struct gm_error *err)
{
    void *result = result_last(pq, pq->PQsendQuery(pq->line, sql));
    const bool none = count > 0 && pq->PQntuples(result) == 0;
    for (int i = 0; i < count && !none; i++)
        out[i] = strtoll(pq->PQgetvalue(result, 0, i), NULL, 10);
    GM_TRY(result_check_and_free(pq, result, err));
    return none ? gm_error_set(err, GM_NOT_FOUND, "postgres: there is no such row") : GM_OK;
}

enum gm_status gm_pq_run_text(struct gm_pq *pq, const char *sql, char *out, size_t size,
                              struct gm_error *err)
{
    void *result = result_last(pq, pq->PQsendQuery(pq->line, sql));
    (void)snprintf(out, size, "%s", pq->PQntuples(result) > 0 ? pq->PQgetvalue(result, 0, 0) : "");
    return result_check_and_free(pq, result, err);
}

enum gm_status gm_pq_prepare(struct gm_pq *pq, const char *name, const char *sql,
                             struct gm_error *err)
{
    return result_check_and_free(
        pq, result_last(pq, pq->PQsendPrepare(pq->line, name, sql, 0, NULL)), err);
}

static bool statement_send(struct gm_pq *pq, const char *name, const struct gm_pq_value *values,
                           int count)
{
    char numbers[GM_PQ_VALUES_MAX][24];
    const char *data[GM_PQ_VALUES_MAX];
    int sizes[GM_PQ_VALUES_MAX], formats[GM_PQ_VALUES_MAX];
    for (int i = 0; i < count; i++) {
        const struct gm_bytes *bytes = &values[i].bytes;
        (void)snprintf(numbers[i], sizeof numbers[i], "%" PRIu64, values[i].number);
        data[i] = bytes->data != NULL ? (const char *)bytes->data : numbers[i];
        sizes[i] = (int)bytes->size_bytes;
        formats[i] = bytes->data != NULL ? BINARY : 0;
    }
    return pq->PQsendQueryPrepared(pq->line, name, count, data, sizes, formats, BINARY) == 1;
}

enum gm_status gm_pq_prepared_query(struct gm_pq *pq, const char *name,
                                    const struct gm_pq_value *values, int count, gm_pq_visit *visit,
                                    void *ctx, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    void *result;
    if (!statement_send(pq, name, values, count) || pq->PQsetSingleRowMode(pq->line) != 1)
        return connection_fail(pq, err);
    while (pq->line != NULL && (result = result_next(pq)) != NULL) {
        if (status == GM_OK && pq->PQresultStatus(result) == RESULT_SINGLE_TUPLE)
            status = visit(ctx, pq, result, err);
        const enum gm_status ended =
            result_check_and_free(pq, result, status == GM_OK ? err : NULL);
        if (status == GM_OK)
            status = ended;
    }
    return status;
}

struct gm_bytes gm_pq_bytes(const struct gm_pq *pq, const void *row, int column)
{
    return (struct gm_bytes){(const uint8_t *)pq->PQgetvalue(row, 0, column),
                             (size_t)pq->PQgetlength(row, 0, column)};
}

uint32_t gm_pq_u32(const struct gm_pq *pq, const void *row, int column)
{
    const uint8_t *p = gm_pq_bytes(pq, row, column).data; /* The value is big-endian. */
    return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | p[3];
}

enum gm_status gm_pq_entry(const struct gm_pq *pq, const void *row, struct gm_entry *out,
                           struct gm_error *err)
{
    const struct gm_bytes key = gm_pq_bytes(pq, row, 1);
    if (key.size_bytes > GM_ENTRY_KEY_MAX)
        return gm_error_set(err, GM_INVALID, "postgres: a key of %zu bytes", key.size_bytes);
    *out = (struct gm_entry){.key = {.kind = (enum gm_entry_kind)gm_pq_u32(pq, row, 0),
                                     .size_bytes = (uint32_t)key.size_bytes},
                             .value = gm_pq_bytes(pq, row, 2)};
    memcpy(out->key.bytes, key.data, key.size_bytes);
    return GM_OK;
}

/* ---- pipelined transactions ---- */

enum gm_status gm_pq_pipeline_begin(struct gm_pq *pq, struct gm_error *err)
{
    return pq->PQenterPipelineMode(pq->line) == 1 ? GM_OK : connection_fail(pq, err);
}

/* Reads the pending results and returns the first failure, after which the server skips the rest of
   the transaction. */
static enum gm_status pending_results_drain(struct gm_pq *pq, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    while (pq->line != NULL && pq->sent > 0) {
        const enum gm_status one =
            result_check_and_free(pq, result_next(pq), status == GM_OK ? err : NULL);
        if (status == GM_OK)
            status = one;
        if (pq->line == NULL)
            break;
        (void)result_next(pq); /* A NULL result ends each statement's results. */
        pq->sent--;
    }
    return status;
}

enum gm_status gm_pq_pipeline_send(struct gm_pq *pq, const char *name,
                                   const struct gm_pq_value *values, int count,
                                   struct gm_error *err)
{
    if (!statement_send(pq, name, values, count))
        return connection_fail(pq, err);
    if (++pq->sent < PUTS_MAX)
        return GM_OK;
    if (pq->PQsendFlushRequest(pq->line) != 1 || pq->PQflush(pq->line) < 0)
        return connection_fail(pq, err);
    return pending_results_drain(pq, err);
}

enum gm_status gm_pq_pipeline_end(struct gm_pq *pq, bool *unknown, struct gm_error *err)
{
    *unknown = false;
    if (pq->line == NULL) /* The connection was lost before the commit, so nothing was applied. */
        return GM_IO;
    if (pq->PQpipelineSync(pq->line) != 1) {
        *unknown = true;
        return connection_fail(pq, err);
    }
    enum gm_status status = pending_results_drain(pq, err);
    void *result = pq->line == NULL ? NULL : result_next(pq);
    const bool whole = result != NULL && pq->PQresultStatus(result) == RESULT_PIPELINE_SYNC;
    if (result != NULL)
        pq->PQclear(result);
    if (whole && pq->PQexitPipelineMode(pq->line) == 1)
        return status;
    /* The outcome is known only if a statement failed, and so aborted the transaction, before the
       connection was lost. */
    *unknown = status == GM_OK || status == GM_IO;
    return pq->line == NULL ? GM_IO : connection_fail(pq, err);
}
