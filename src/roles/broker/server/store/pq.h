/* A connection to a PostgreSQL server, and what its failures mean to a store. One caller at a time;
   blocking. */
#ifndef GM_BROKER_SERVER_STORE_PQ_H
#define GM_BROKER_SERVER_STORE_PQ_H

#include "roles/broker/state/records/entry.h"

struct gm_pq {
#define GM_PQ(result, name, parameters) result(*name) parameters;
#include "roles/broker/server/store/pq.def"
#undef GM_PQ
    void *line; /* The PGconn, or NULL if the connection is not open or was lost. */
    int sent;   /* The number of pipelined statements whose results are still unread. */
    /* The connection is dropped if the server is silent for this long. 0 means no timeout. */
    int wait_ms;
    bool silent; /* The connection was dropped because of that timeout. */
};

enum { GM_PQ_VALUES_MAX = 4 };

/* A statement's parameter, which is `bytes` if bytes.data is not NULL, and otherwise `number`. */
struct gm_pq_value {
    struct gm_bytes bytes;
    uint64_t number;
};

/* Loads libpq at run time, without connecting yet. */
enum gm_status gm_pq_load(struct gm_pq *pq, struct gm_error *err) GM_MUST_USE;
/* Connects to the first of the URL's servers that accepts writes. Returns GM_UNAVAILABLE if there
   is none, or if it refuses the login. */
enum gm_status gm_pq_open(struct gm_pq *pq, const char *url, struct gm_error *err) GM_MUST_USE;
void gm_pq_close(struct gm_pq *pq); /* It is safe to call this without a connection. */

/* Runs the statements in one transaction, and reads `count` numbers from the first row of the last
   one. Returns GM_NOT_FOUND if there is no row, and GM_STALE on a division by zero, which the
   store's statements provoke on purpose when they find that they are out of date. */
enum gm_status gm_pq_run(struct gm_pq *pq, const char *sql, int64_t *out, int count,
                         struct gm_error *err) GM_MUST_USE;
/* Runs one statement and copies the text in its first row, truncated to fit. The text is "" if
   there is no row or the value is NULL. */
enum gm_status gm_pq_run_text(struct gm_pq *pq, const char *sql, char *out, size_t size,
                              struct gm_error *err) GM_MUST_USE;
enum gm_status gm_pq_prepare(struct gm_pq *pq, const char *name, const char *sql,
                             struct gm_error *err) GM_MUST_USE;

/* A callback for each result row, which is valid only during the call. If it returns an error, the
   remaining rows are discarded and the query returns that error. */
typedef enum gm_status gm_pq_visit(void *ctx, const struct gm_pq *pq, const void *row,
                                   struct gm_error *err);
enum gm_status gm_pq_prepared_query(struct gm_pq *pq, const char *name,
                                    const struct gm_pq_value *values, int count, gm_pq_visit *visit,
                                    void *ctx, struct gm_error *err) GM_MUST_USE;
/* Decodes a row whose columns are kind, key and value. */
enum gm_status gm_pq_entry(const struct gm_pq *pq, const void *row, struct gm_entry *out,
                           struct gm_error *err) GM_MUST_USE;
struct gm_bytes gm_pq_bytes(const struct gm_pq *pq, const void *row, int column);
uint32_t gm_pq_u32(const struct gm_pq *pq, const void *row, int column);

/* These run prepared statements that return no rows as one atomic transaction. Call
   gm_pq_pipeline_begin, gm_pq_pipeline_send for each statement, and then gm_pq_pipeline_end, even
   if the earlier calls failed. */
enum gm_status gm_pq_pipeline_begin(struct gm_pq *pq, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_pq_pipeline_send(struct gm_pq *pq, const char *name,
                                   const struct gm_pq_value *values, int count,
                                   struct gm_error *err) GM_MUST_USE;
/* Commits. Sets *unknown if the connection was lost before the server reported the outcome. */
enum gm_status gm_pq_pipeline_end(struct gm_pq *pq, bool *unknown,
                                  struct gm_error *err) GM_MUST_USE;

#endif
