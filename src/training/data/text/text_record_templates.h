/* An entry of a job's "columns" may be a Jinja template, which builds a field of the record from
   several columns or from a part of one, as in "{{ passage }}\n\n{{ answers.text[0] }}". */
#ifndef GM_DATA_TEXT_RECORD_TEMPLATES_H
#define GM_DATA_TEXT_RECORD_TEMPLATES_H

#include <jansson.h>

#include "foundations/base/bytes.h"

enum { GM_COLUMNS_MAX = 64 };

/* The key under which a record may keep the columns that its templates have read. */
#define GM_RECORD_SOURCES "$columns"

bool gm_column_is_template(const json_t *column);
bool gm_columns_have_template(const json_t *columns);

/* The caller sets the first three fields, and zeroes the rest. */
struct gm_record_templates {
    const json_t *columns; /* the job's "columns" mapping; not owned */
    /* The rows come from a CSV table, so a record's fields are the column names in lower case. */
    bool table;
    bool keeps_sources;
    /* The parsed template of each entry of `columns`, filled on first use. */
    struct gm_jinja *parsed[GM_COLUMNS_MAX];
};

/* Renders each templated field that the record lacks, from `row`, which has the file's original
   columns. The columns that a template uses are removed from the record, so that none is read
   twice. A missing or null value is an error, and never empty text. Errors name no file or line. */
enum gm_status gm_record_templates_apply(struct gm_record_templates *templates, json_t *row,
                                         json_t *record, struct gm_error *err) GM_MUST_USE;
void gm_record_templates_fini(struct gm_record_templates *templates);

/* Converts a CSV cell to the value that templates see: a list or object if the cell holds one as
   JSON, an integer or boolean if that prints exactly like the cell, and otherwise a string. Returns
   NULL if out of memory. */
json_t *gm_cell_value(struct gm_bytes cell) GM_MUST_USE;

/* Restores the columns that were renamed or used by templates, under their original names, for
   reward functions to read. Returns false if out of memory. */
bool gm_record_columns_restore(json_t *record, const json_t *columns) GM_MUST_USE;

#endif
