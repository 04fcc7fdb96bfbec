/* Inside the layer: the records of a file, whether it is JSON or a table, with their fields named
   as the job's "columns" say. */
#ifndef GM_DATA_RECORDS_H
#define GM_DATA_RECORDS_H

#include "data/csv_records.h"
#include "data/json_records.h"
#include "data/subset.h"
#include "data/text/text_record_templates.h"

enum gm_text_format { GM_FORMAT_PLAIN, GM_FORMAT_JSON, GM_FORMAT_CSV, GM_FORMAT_TSV };

/* What the ending of a name says, before any ".gz". */
enum gm_text_format gm_text_format_named(const char *path);
/* Decided by the file's name and by how it begins. With `columns` no file is plain text. `stop` may
 * be NULL. */
enum gm_text_format gm_text_format_of(const char *path, const json_t *columns,
                                      const atomic_bool *stop);

/* For a file of that format. GM_INVALID: its name is that of another kind of file, so it is most
   likely what a failed download has left. */
enum gm_status gm_plain_name_check(const char *path, struct gm_error *err) GM_MUST_USE;
/* Whether a file of that format begins as a table does, with a header that names fields of records.
   Excel saves "Unicode Text" so. */
bool gm_plain_is_table(const char *path, const atomic_bool *stop);

struct gm_records {
    enum gm_text_format format;
    const json_t *columns; /* not owned; as in data/dataset.h */
    uint64_t count;        /* of records so far */
    uint64_t found;        /* bit i: some record had the field that entry i of `columns` names */
    bool ended;            /* the JSON has ended, or has an error */
    struct gm_subset_draw *draw; /* NULL, or which records are given; the caller sets it */
    struct gm_record_templates templates;
    struct gm_json_records json;
    struct gm_csv_records table;
};

void gm_records_init(struct gm_records *records, struct gm_text_file *text,
                     enum gm_text_format format, const json_t *columns);
void gm_records_fini(struct gm_records *records);

/* The next record and the line that it begins on; NULL after the last. json_decref ends it. */
enum gm_status gm_records_next(struct gm_records *records, json_t **out, uint64_t *line,
                               struct gm_error *err) GM_MUST_USE;
/* Prepares the draw of a subset from all records of the files, which it reads to count them. A
   subset of no size is all of them, and then nothing is read. `stop` may be NULL. */
enum gm_status gm_records_draw_begin(const struct gm_files *files, const json_t *columns,
                                     struct gm_subset subset, const atomic_bool *stop,
                                     struct gm_subset_draw *out, struct gm_error *err) GM_MUST_USE;
/* After the last record that is wanted. GM_INVALID: `columns` names a field that no record has
   had; if some are left, it reads on for a while before it says so. */
enum gm_status gm_records_check(struct gm_records *records, struct gm_error *err) GM_MUST_USE;

#endif
