/* A table for the status page, filtered, sorted and cut to one page by the broker, so that a
   refresh sends a few rows however many there are. */
#ifndef GM_BROKER_REPORT_LISTING_H
#define GM_BROKER_REPORT_LISTING_H

#include "foundations/base/bytes.h"

enum gm_cell_kind {
    GM_CELL_TEXT,
    GM_CELL_ID, /* The cell holds hex digits, and a filter matches only their start. */
    GM_CELL_COUNT,
    GM_CELL_CREDITS,
    GM_CELL_REAL, /* NaN means that the cell has no value. */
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
    const char *state;    /* The string must be static. */
    const char *activity; /* This is a more detailed state, in tables that have one. */
    uint64_t rank;        /* Rows are ordered by this if no sort is requested, and to break ties. */
    char texts[GM_ROW_TEXT_BYTES];
    size_t text_bytes;
};

/* Empties the row, and adds the cell "state". */
void gm_row_begin(struct gm_row *row, const char *state, uint64_t rank);
/* Allocates memory for a cell's text, which lasts as long as the row. */
char *gm_row_text_alloc(struct gm_row *row, size_t size_bytes);
/* `text` is not copied. */
void gm_row_text(struct gm_row *row, const char *name, const char *text);
void gm_row_id(struct gm_row *row, const char *name, const uint8_t *bytes, size_t size_bytes);
void gm_row_count(struct gm_row *row, const char *name, uint64_t count);
void gm_row_credits(struct gm_row *row, const char *name, uint64_t nano);
void gm_row_real(struct gm_row *row, const char *name, double real);
void gm_row_flag(struct gm_row *row, const char *name, bool flag);
/* Writes the row's cells as fields of a JSON object that the caller has opened. */
void gm_row_write(const struct gm_row *row, struct gm_buf *out);

enum { GM_LISTING_ROWS_DEFAULT = 25, GM_LISTING_ROWS_MAX = 200 };

/* Selects and orders a table's rows. An empty string means no filter, or the default order. */
struct gm_listing_query {
    const char *filter; /* All these words must occur in the row, in upper or lower case. */
    const char *state;
    const char *sort; /* This names the cell to sort by. */
    bool descending;
    uint64_t offset, limit;
    bool by_activity; /* `state` and the counts of states refer to each row's `activity` instead. */
};

struct gm_listing {
    size_t count;
    /* Fills in the row at index `at`, or returns false if there is none. */
    bool (*row_get)(const void *ctx, size_t at, struct gm_row *row);
    const void *ctx;
    /* Appends further JSON fields, which are not cells, to a row that is being written. It may be
       NULL. */
    void (*more_write)(const void *ctx, size_t at, struct gm_buf *out);
};

/* Writes {"total", "states", "matched", "offset", "rows"}. An offset past the end gives the last
   page. Returns GM_USAGE and writes nothing if the rows lack the cell to sort by. */
enum gm_status gm_listing_write(const struct gm_listing *listing,
                                const struct gm_listing_query *query,
                                struct gm_buf *out) GM_MUST_USE;

#endif
