/* Reads the records of a JSON, CSV or TSV file, and renames their fields as the job's "columns"
   say. Internal to src/training/data. */
#ifndef GM_DATA_RECORDS_H
#define GM_DATA_RECORDS_H

#include "training/data/csv_records.h"
#include "training/data/json_records.h"
#include "training/data/subset.h"
#include "training/data/text/text_record_templates.h"

enum gm_text_format { GM_FORMAT_PLAIN, GM_FORMAT_JSON, GM_FORMAT_CSV, GM_FORMAT_TSV };

/* Returns the format that the file's extension implies, ignoring a final ".gz". */
enum gm_text_format gm_text_format_from_extension(const char *path);
/* Detects a file's format from its name and its first bytes. If `columns` is given, the result is
   never plain text. `stop` may be NULL. */
enum gm_text_format gm_text_format_of(const char *path, const json_t *columns,
                                      const atomic_bool *stop);

/* Checks a file that was detected as plain text. Returns GM_INVALID if its extension belongs to a
   binary format, since it is then most likely left over from a failed download. */
enum gm_status gm_plain_name_check(const char *path, struct gm_error *err) GM_MUST_USE;
/* Returns whether a file that was detected as plain text begins with a table header that names
   known record fields. Excel's "Unicode Text" files look like that. */
bool gm_plain_is_table(const char *path, const atomic_bool *stop);

struct gm_records {
    enum gm_text_format format;
    const json_t *columns; /* the job's "columns" mapping (data/dataset.h); not owned */
    uint64_t count;        /* the JSON records read so far */
    /* Bit i is set once a record has had the field that entry i of `columns` names. */
    uint64_t found;
    bool ended; /* the JSON has ended, or has an error */
    /* The caller may set this to read only a random subset; NULL reads all records. */
    struct gm_subset_draw *draw;
    struct gm_record_templates templates;
    struct gm_json_records json;
    struct gm_csv_records table;
};

void gm_records_init(struct gm_records *records, struct gm_text_file *text,
                     enum gm_text_format format, const json_t *columns);
void gm_records_fini(struct gm_records *records);

/* Returns the next record, for the caller to json_decref, and the line on which it begins. *out is
   NULL at the end of the file. */
enum gm_status gm_records_next(struct gm_records *records, json_t **out, uint64_t *line,
                               struct gm_error *err) GM_MUST_USE;
/* Prepares to draw a random subset of the files' records, which it reads in order to count them. If
   subset.count is 0, all records are taken and nothing is read. `stop` may be NULL. */
enum gm_status gm_records_sampling_begin(const struct gm_files *files, const json_t *columns,
                                         struct gm_subset subset, const atomic_bool *stop,
                                         struct gm_subset_draw *out,
                                         struct gm_error *err) GM_MUST_USE;
/* Call this after reading the last wanted record. It returns GM_INVALID if `columns` names a field
   that no record had, but first looks for that field in some of the unread records. */
enum gm_status gm_records_columns_check(struct gm_records *records,
                                        struct gm_error *err) GM_MUST_USE;

#endif
