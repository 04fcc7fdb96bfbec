/* Parses the records of a table: a CSV file with a header, or JSON Lines. It works row by row, so
   that a growing file is read in the same way as a finished one. */
#ifndef GM_FEDERATED_DATASET_TABLE_H
#define GM_FEDERATED_DATASET_TABLE_H

#include "foundations/trust/hash.h"
#include "training/data/csv.h"

enum { GM_SITE_COLUMNS_MAX = 1024 };

/* An input column of the model. The range from `low` to `high` is mapped to [-1, 1] with clamping,
   and a missing value becomes 0. Fixed ranges give all sites the same scale, whatever data each
   has. */
struct gm_site_column {
    const char *name;
    double low, high;
};

/* The roles of a table's columns. Columns that are not listed are ignored. */
struct gm_site_columns {
    const char *person, *target;
    uint64_t classes; /* The number of classes, or 0 for regression. */
    size_t count;     /* The number of input columns, or 0 if the dataset is not a numeric table. */
    struct gm_site_column *inputs;
};

struct gm_site_table {
    const struct gm_site_columns *columns;
    struct gm_csv csv;
    char hint;         /* the separator that a "sep=" line has named, or 0 */
    char point;        /* The decimal separator, once a number has revealed it. */
    bool begun;        /* It is too late for a header line. */
    size_t cell_count; /* The header's number of cells, or 0 if no header was read. */
    /* For each cell, the index of its input column, or a special role from table.c. */
    uint32_t *roles;
    uint8_t *met;  /* For each input column, flags for the kinds of value seen so far. */
    float *inputs; /* The input values of the last record. */
    struct gm_hash who;
    uint32_t target; /* A class index, or the bits of an f32. */
};

enum gm_status gm_site_table_open(struct gm_site_table *table,
                                  const struct gm_site_columns *columns,
                                  struct gm_error *err) GM_MUST_USE;
void gm_site_table_close(struct gm_site_table *table);
/* Takes the first line off the text, as gm_csv_row_next does; a row of CSV may span several. */
bool gm_site_table_next(const struct gm_site_table *table, struct gm_bytes *rest, bool last,
                        struct gm_bytes *line);
/* Parses one line. *found is true for a record, which stays in `table` until the next line, and
   false for a header or an empty line. A GM_INVALID error names the column. */
enum gm_status gm_site_table_line_parse(struct gm_site_table *table, struct gm_bytes line,
                                        bool *found, struct gm_error *err) GM_MUST_USE;
/* Call this after the last line. Returns GM_INVALID if the model would read the same value in every
   record of some column, which suggests a misspelled name or a wrong unit. */
enum gm_status gm_site_table_check(const struct gm_site_table *table,
                                   struct gm_error *err) GM_MUST_USE;

#endif
