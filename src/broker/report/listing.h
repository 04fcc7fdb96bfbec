/* A table for the status page, filtered, sorted and cut to one page by the broker, so that a
   refresh sends a few rows however many there are. */
#ifndef GM_BROKER_REPORT_LISTING_H
#define GM_BROKER_REPORT_LISTING_H

#include "base/bytes.h"

enum gm_cell_kind {
    GM_CELL_TEXT,
    GM_CELL_ID, /* hex digits: a filter matches only their start */
    GM_CELL_COUNT,
    GM_CELL_CREDITS,
    GM_CELL_REAL, /* NaN: it has no value */
    GM_CELL_FLAG,
};

enum { GM_ROW_CELLS = 32, GM_ROW_TEXT_BYTES = 3072 };

/* Each cell is a field of the row's JSON object. */
struct gm_row {
    struct gm_cell {
        const char *name;
        enum gm_cell_kind kind;
        const char *text;
        uint64_t count;
        double real;
    } cells[GM_ROW_CELLS];
    size_t cell_count;
    const char *state;    /* static */
    const char *activity; /* a finer state, where the table has one */
    uint64_t rank;        /* the order when none is asked for, and among equals */
    char texts[GM_ROW_TEXT_BYTES];
    size_t text_bytes;
};

/* Empties the row, and adds the cell "state". */
void gm_row_begin(struct gm_row *row, const char *state, uint64_t rank);
/* Memory for a cell's text that lasts as long as the row. */
char *gm_row_room(struct gm_row *row, size_t size_bytes);
void gm_row_text(struct gm_row *row, const char *name, const char *text); /* not copied */
void gm_row_id(struct gm_row *row, const char *name, const uint8_t *bytes, size_t size_bytes);
void gm_row_count(struct gm_row *row, const char *name, uint64_t count);
void gm_row_credits(struct gm_row *row, const char *name, uint64_t nano);
void gm_row_real(struct gm_row *row, const char *name, double real);
void gm_row_flag(struct gm_row *row, const char *name, bool flag);
/* The cells, as fields of an object that the caller has opened. */
void gm_row_write(const struct gm_row *row, struct gm_buf *out);

enum { GM_LISTING_ROWS_DEFAULT = 25, GM_LISTING_ROWS_MAX = 200 };

/* An empty text asks for nothing. */
struct gm_listing_query {
    const char *filter; /* words that must all occur in the row, in any case */
    const char *state;
    const char *sort; /* a cell's name */
    bool descending;
    uint64_t offset, limit;
    bool by_activity; /* `state` and the counts of states refer to the rows' activities */
};

struct gm_listing {
    size_t count;
    /* False: there is no row at this place. */
    bool (*row_get)(const void *ctx, size_t at, struct gm_row *row);
    const void *ctx;
    /* Adds fields that are no cells to a row that is written. It may be NULL. */
    void (*more_write)(const void *ctx, size_t at, struct gm_buf *out);
};

/* Writes {"total", "states", "matched", "offset", "rows"}. An offset past the end gives the last
   page. GM_USAGE, and nothing is written: the rows have no cell to sort by of that name. */
enum gm_status gm_listing_write(const struct gm_listing *listing,
                                const struct gm_listing_query *query,
                                struct gm_buf *out) GM_MUST_USE;

#endif
