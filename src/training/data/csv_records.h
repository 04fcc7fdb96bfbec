/* Reads the rows of a CSV or TSV file one by one as JSON objects, with memory proportional to the
   longest row. Internal to src/training/data. */
#ifndef GM_DATA_CSV_RECORDS_H
#define GM_DATA_CSV_RECORDS_H

#include <jansson.h>

#include "training/data/csv.h"
#include "training/data/text/text_file.h"

struct gm_csv_records {
    struct gm_text_file *text; /* not owned */
    const json_t *columns;     /* the job's "columns" mapping (data/dataset.h); not owned */
    char separator;            /* the separator to use if the header contains none */
    struct gm_csv csv;
    /* For each column, the record field that it fills, or null. NULL until the header is read. */
    json_t *names;
    json_t *header; /* each column's name as it is written in the header */
    bool spells;    /* Also store each cell under its column's name as the header spells it. */
    bool templated; /* some entry of `columns` is a template */
    json_t *cells;  /* for templates, the last row by column name, as written and in lower case */
    struct gm_buf buffer;
    size_t at;     /* the offset of the first unread byte in `buffer` */
    uint64_t line; /* the line number at `at`, counted from 1 */
    bool ended;    /* The whole rest of the file is in `buffer`. */
};

void gm_csv_records_init(struct gm_csv_records *records, struct gm_text_file *text,
                         const json_t *columns, char separator);
void gm_csv_records_fini(struct gm_csv_records *records);

/* Returns the next row as an object for the caller to json_decref, and its first line number. *out
   is NULL at the end of the file. Fields are named by `columns`, or else by the header in lower
   case. Cells are strings, except those that hold a JSON list of messages, tools or token ids. */
enum gm_status gm_csv_records_next(struct gm_csv_records *records, json_t **out, uint64_t *line,
                                   struct gm_error *err) GM_MUST_USE;

#endif
