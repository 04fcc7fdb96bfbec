/* CSV and TSV as spreadsheets and Python write them, parsed from UTF-8 text in memory. Lines end in
   LF, CRLF or CR. A cell that begins with a quote may hold separators, line breaks and doubled
   quotes; anywhere else a quote is an ordinary character. */
#ifndef GM_DATA_CSV_H
#define GM_DATA_CSV_H

#include "foundations/base/bytes.h"

/* A row's cells, without their quotes. */
struct gm_csv {
    char separator; /* 0 until it is known from a "sep=" line or the header */
    /* The header has a space after each separator, so one is skipped there in all rows. */
    bool spaced;
    size_t count;
    struct gm_buf text; /* the cells, each followed by a zero */
    struct gm_buf ends; /* size_t: where in `text` each cell's zero is */
};

void gm_csv_init(struct gm_csv *csv);
void gm_csv_fini(struct gm_csv *csv);

/* Removes the first row from `rest`, and returns it in *row without its line ending. Returns false
   if `rest` is empty, or if its row is incomplete and `last` is false because more text will come.
   A row with bad quotes ends at the line where the bad cell begins, so that gm_csv_split can reject
   it and the next row is still found. */
bool gm_csv_row_next(const struct gm_csv *csv, struct gm_bytes *rest, bool last,
                     struct gm_bytes *row);
/* The lines that a row takes up, at least 1. */
uint64_t gm_csv_row_lines(struct gm_bytes row);
/* Returns whether all cells are blank. Spreadsheets write an unused row as separators alone. */
bool gm_csv_row_empty(struct gm_bytes row);

/* Whether the row is Excel's "sep=;", which comes before the header and sets the separator. */
bool gm_csv_separator_line_parse(struct gm_csv *csv, struct gm_bytes row);
/* Guesses the separator: whichever of comma, semicolon and tab is most frequent outside quotes in
   the header, or `otherwise` if none occurs. */
char gm_csv_separator_of(struct gm_bytes header, char otherwise);

/* Splits a row into cells, and fails unless there are `expected` of them. Pass 0 for the header
   itself. */
enum gm_status gm_csv_split(struct gm_csv *csv, struct gm_bytes row, size_t expected,
                            struct gm_error *err) GM_MUST_USE;
/* Returns a cell's text, which is followed by a NUL and valid until the next gm_csv_split. */
struct gm_bytes gm_csv_cell(const struct gm_csv *csv, size_t index);
/* Like gm_csv_cell, but without surrounding spaces, tabs and no-break spaces. The result may not be
   NUL-terminated. */
struct gm_bytes gm_csv_cell_trimmed(const struct gm_csv *csv, size_t index);

/* Finds a column in the header, which must be the last row that was split. It tries the exact name,
   and then ignores ASCII case. *index is csv->count if none matches; two matches give
   GM_INVALID. */
enum gm_status gm_csv_column_find(const struct gm_csv *csv, const char *name, size_t *index,
                                  struct gm_error *err) GM_MUST_USE;

/* Whether a trimmed cell of a numeric column stands for a missing value: "", "NaN", "n/a", ... */
bool gm_csv_is_missing_value(const char *cell);

#endif
