/* CSV and TSV as spreadsheets and Python write them, parsed from UTF-8 text in memory. Lines end in
   LF, CRLF or CR. A cell that begins with a quote may hold separators, line breaks and doubled
   quotes; anywhere else a quote is an ordinary character. */
#ifndef GM_DATA_CSV_H
#define GM_DATA_CSV_H

#include "base/bytes.h"

/* A row's cells, without their quotes. */
struct gm_csv {
    char separator; /* 0 until a "sep=" line or the header has said it */
    bool spaced;    /* the header has a space after each separator, which is then part of it */
    size_t count;
    struct gm_buf text; /* the cells, each followed by a zero */
    struct gm_buf ends; /* size_t: where in `text` each cell's zero is */
};

void gm_csv_init(struct gm_csv *csv);
void gm_csv_fini(struct gm_csv *csv);

/* Takes the first row off `rest`, and gives it without its line end. False: `rest` is empty, or it
   has no whole row and is not the `last` text. A row whose quotes are wrong ends with the line on
   which the cell begins, so that gm_csv_split can refuse it and the next row is still found. */
bool gm_csv_row_next(const struct gm_csv *csv, struct gm_bytes *rest, bool last,
                     struct gm_bytes *row);
/* The lines that a row takes up, at least 1. */
uint64_t gm_csv_row_lines(struct gm_bytes row);
/* Spreadsheets write rows that nobody filled as separators alone. */
bool gm_csv_row_empty(struct gm_bytes row);

/* Whether the row is Excel's "sep=;", which comes before the header and sets the separator. */
bool gm_csv_hint_take(struct gm_csv *csv, struct gm_bytes row);
/* The comma, semicolon or tab that the header has most of outside quotes, or `otherwise`. */
char gm_csv_separator_of(struct gm_bytes header, char otherwise);

/* Splits a row into cells. `expected`: the header's count of cells; 0 for the header itself. */
enum gm_status gm_csv_split(struct gm_csv *csv, struct gm_bytes row, size_t expected,
                            struct gm_error *err) GM_MUST_USE;
/* A zero follows the bytes. They are valid until the next split. */
struct gm_bytes gm_csv_cell(const struct gm_csv *csv, size_t index);
/* The same without the spaces, tabs and no-break spaces around it; no zero need follow. */
struct gm_bytes gm_csv_cell_trimmed(const struct gm_csv *csv, size_t index);

/* Finds a column in the header, which was the last row split: by its exact name, or else in any
   case of the letters A to Z. *index is `count` if there is none; GM_INVALID if there are two. */
enum gm_status gm_csv_column_find(const struct gm_csv *csv, const char *name, size_t *index,
                                  struct gm_error *err) GM_MUST_USE;

/* Whether a trimmed cell of a numeric column stands for a missing value: "", "NaN", "n/a", ... */
bool gm_csv_missing(const char *cell);

#endif
