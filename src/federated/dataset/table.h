/* Records of a table: a CSV file whose first line names its columns, or JSON objects, one on each
   line. Row by row, so that a file that grows is read as one that does not. */
#ifndef GM_FEDERATED_DATASET_TABLE_H
#define GM_FEDERATED_DATASET_TABLE_H

#include "data/csv.h"
#include "trust/hash.h"

enum { GM_SITE_COLUMNS_MAX = 1024 };

/* A column that a model reads: from `low` to `high` it becomes -1 to 1, what lies beyond is cut
   off, and a missing value is 0. So it is the same at all sites, whatever each has measured. */
struct gm_site_column {
    const char *name;
    double low, high;
};

/* What the columns mean; others are left alone. */
struct gm_site_columns {
    const char *person, *target;
    uint64_t classes; /* 0: targets are numbers */
    size_t count;     /* 0: it is no table of numbers */
    struct gm_site_column *inputs;
};

struct gm_site_table {
    const struct gm_site_columns *columns;
    struct gm_csv csv;
    char hint;         /* the separator that a "sep=" line has named, or 0 */
    char point;        /* the decimal one, once a number has shown it */
    bool begun;        /* a header may no longer come */
    size_t cell_count; /* of the header; 0: none was read */
    uint32_t *roles;   /* by cell: an input's number, or what table.c says */
    uint8_t *met;      /* by input: what records have had of it so far */
    float *inputs;     /* of the last record */
    struct gm_hash who;
    uint32_t target; /* a class, or the bits of an f32 */
};

enum gm_status gm_site_table_open(struct gm_site_table *table,
                                  const struct gm_site_columns *columns,
                                  struct gm_error *err) GM_MUST_USE;
void gm_site_table_close(struct gm_site_table *table);
/* Takes the first line off the text, as gm_csv_row_next does; a row of CSV may span several. */
bool gm_site_table_next(const struct gm_site_table *table, struct gm_bytes *rest, bool last,
                        struct gm_bytes *line);
/* *found: the line is a record, which is in `table` until the next one; else a header, or empty.
   GM_INVALID names the column. */
enum gm_status gm_site_table_line(struct gm_site_table *table, struct gm_bytes line, bool *found,
                                  struct gm_error *err) GM_MUST_USE;
/* After all lines. GM_INVALID: a model would read the same in every record of some column, as it is
   misspelt or in another unit. */
enum gm_status gm_site_table_check(const struct gm_site_table *table,
                                   struct gm_error *err) GM_MUST_USE;

#endif
