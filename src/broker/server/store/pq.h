/* A connection to a PostgreSQL server, and what its failures mean to a store. One caller at a time;
   blocking. */
#ifndef GM_BROKER_SERVER_STORE_PQ_H
#define GM_BROKER_SERVER_STORE_PQ_H

#include "broker/state/records/entry.h"

struct gm_pq {
#define GM_PQ(result, name, parameters) result(*name) parameters;
#include "broker/server/store/pq.def"
#undef GM_PQ
    void *line;  /* NULL: there is none, or it was lost */
    int sent;    /* statements whose results were not looked at yet */
    int wait_ms; /* for a word from the server, before the connection is given up; 0: for ever */
    bool silent; /* it was given up for that */
};

enum { GM_PQ_VALUES_MAX = 4 };

/* Bytes where `data` is not NULL, else a number. */
struct gm_pq_value {
    struct gm_bytes bytes;
    uint64_t number;
};

/* Finds libpq; nothing is connected yet. */
enum gm_status gm_pq_load(struct gm_pq *pq, struct gm_error *err) GM_MUST_USE;
/* Connects to the first of the URL's servers that takes writes. GM_UNAVAILABLE: there is none, or
   it does not let us in. */
enum gm_status gm_pq_open(struct gm_pq *pq, const char *url, struct gm_error *err) GM_MUST_USE;
void gm_pq_close(struct gm_pq *pq); /* also when there is none */

/* Statements in one transaction, and the first `count` numbers of the last one's first row.
   GM_NOT_FOUND: it gave none. GM_STALE: a division by zero, which is how ours say that they are
   late. */
enum gm_status gm_pq_run(struct gm_pq *pq, const char *sql, int64_t *out, int count,
                         struct gm_error *err) GM_MUST_USE;
/* One statement, and the text in its first row; "": there is none, or NULL. What does not fit is
   cut off. */
enum gm_status gm_pq_run_text(struct gm_pq *pq, const char *sql, char *out, size_t size,
                              struct gm_error *err) GM_MUST_USE;
enum gm_status gm_pq_prepare(struct gm_pq *pq, const char *name, const char *sql,
                             struct gm_error *err) GM_MUST_USE;

/* Called for every row, which lives for the call. What it returns other than GM_OK is returned, and
   the rest of the rows goes by. */
typedef enum gm_status gm_pq_visit(void *ctx, const struct gm_pq *pq, const void *row,
                                   struct gm_error *err);
enum gm_status gm_pq_ask(struct gm_pq *pq, const char *name, const struct gm_pq_value *values,
                         int count, gm_pq_visit *visit, void *ctx,
                         struct gm_error *err) GM_MUST_USE;
/* Of a row of kind, key and value. */
enum gm_status gm_pq_entry(const struct gm_pq *pq, const void *row, struct gm_entry *out,
                           struct gm_error *err) GM_MUST_USE;
struct gm_bytes gm_pq_bytes(const struct gm_pq *pq, const void *row, int column);
uint32_t gm_pq_u32(const struct gm_pq *pq, const void *row, int column);

/* A transaction of prepared statements without rows: begin, put for each, and end, whatever they
   returned. All of it is done, or none. */
enum gm_status gm_pq_begin(struct gm_pq *pq, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_pq_put(struct gm_pq *pq, const char *name, const struct gm_pq_value *values,
                         int count, struct gm_error *err) GM_MUST_USE;
/* *unknown: the connection was lost before the server said whether it is done. */
enum gm_status gm_pq_end(struct gm_pq *pq, bool *unknown, struct gm_error *err) GM_MUST_USE;

#endif
