/* An entry of a job's "columns" may be a Jinja template, which builds a field of the record from
   several columns or from a part of one, as in "{{ passage }}\n\n{{ answers.text[0] }}". */
#ifndef GM_DATA_TEXT_RECORD_TEMPLATES_H
#define GM_DATA_TEXT_RECORD_TEMPLATES_H

#include <jansson.h>

#include "base/bytes.h"

enum { GM_COLUMNS_MAX = 64 };

/* The key under which a record may keep the columns that its templates have read. */
#define GM_RECORD_SOURCES "$columns"

bool gm_column_is_template(const json_t *column);
bool gm_columns_have_template(const json_t *columns);

/* The caller sets the first three fields, and zeroes the rest. */
struct gm_record_templates {
    const json_t *columns; /* not owned */
    bool table;            /* the record's own names are those of the row in lower case */
    bool keeps_sources;
    struct gm_jinja *parsed[GM_COLUMNS_MAX]; /* by entry, once it is needed */
};

/* Gives the record each templated field that it lacks, from the `row` as the file has it. The
   columns that a template names leave the record, so that none is read twice. A value that is
   missing or null is an error, and never an empty text. The message has no file and line. */
enum gm_status gm_record_templates_apply(struct gm_record_templates *templates, json_t *row,
                                         json_t *record, struct gm_error *err) GM_MUST_USE;
void gm_record_templates_fini(struct gm_record_templates *templates);

/* What a template sees of a table's cell: a list or an object if the cell has one as JSON, an
   integer or a boolean if that prints as the cell does, and otherwise the text. NULL: no memory. */
json_t *gm_cell_value(struct gm_bytes cell) GM_MUST_USE;

/* Gives back the columns that were renamed or kept as sources, under the file's own names, for
   reward functions. False: no memory. */
bool gm_record_columns_restore(json_t *record, const json_t *columns) GM_MUST_USE;

#endif
