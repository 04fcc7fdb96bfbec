/* Inside the layer: the rows of a CSV or TSV file as objects, one by one. Memory is that of the
   longest row. */
#ifndef GM_DATA_CSV_RECORDS_H
#define GM_DATA_CSV_RECORDS_H

#include <jansson.h>

#include "data/csv.h"
#include "data/text/text_file.h"

struct gm_csv_records {
    struct gm_text_file *text; /* not owned */
    const json_t *columns;     /* not owned; as in data/dataset.h */
    char separator;            /* if the header has none */
    struct gm_csv csv;
    json_t *names;  /* by column: its field, or null; NULL before the header */
    json_t *header; /* by column: its name as it is written */
    bool spells;    /* the caller wants a cell under that name too */
    bool templated; /* some entry of `columns` is a template */
    json_t
        *cells; /* then: the last row for templates, by the header as written and in lower case */
    struct gm_buf buffer;
    size_t at;     /* in `buffer`; what lies before it was given */
    uint64_t line; /* of `at`, from 1 */
    bool ended;    /* `buffer` has the rest of the file */
};

void gm_csv_records_init(struct gm_csv_records *records, struct gm_text_file *text,
                         const json_t *columns, char separator);
void gm_csv_records_fini(struct gm_csv_records *records);

/* The next row and the line that it begins on; NULL after the last. json_decref ends it. Its fields
   are named by `columns`, or else by the header in lower case. Cells are strings, except for
   those that hold a list as JSON: messages, tools or token ids. */
enum gm_status gm_csv_records_next(struct gm_csv_records *records, json_t **out, uint64_t *line,
                                   struct gm_error *err) GM_MUST_USE;

#endif
