#include "training/data/records.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "training/data/dataset.h"
#include "training/data/text/text_record.h"
#include "training/data/text/text_record_columns.h"

/* ---- formats ---- */

static bool ends_with(const char *path, size_t size, const char *end)
{
    const size_t end_size = strlen(end);
    return size >= end_size && strncasecmp(path + size - end_size, end, end_size) == 0;
}

static bool has_extension(const char *path, const char *extension)
{
    const size_t size = strlen(path);
    return ends_with(path, size - (ends_with(path, size, ".gz") ? strlen(".gz") : 0), extension);
}

/* The object that the file begins with, or NULL. */
static json_t *first_object_read(const char *path, const atomic_bool *stop)
{
    struct gm_text_file file;
    struct gm_json_records records;
    json_t *record = NULL;
    uint64_t line;
    if (gm_text_file_open(&file, path, NULL) != GM_OK)
        return NULL;
    file.stop = stop;
    gm_json_records_init(&records, &file);
    const enum gm_status status = gm_json_records_next(&records, &record, &line, NULL);
    gm_json_records_fini(&records);
    gm_text_file_close(&file);
    return status == GM_OK ? record : NULL;
}

static bool begins_with_object(const char *path, bool any, const atomic_bool *stop)
{
    json_t *record = first_object_read(path, stop);
    const bool found = record != NULL && (any || gm_text_record_known(record));
    json_decref(record);
    return found;
}

bool gm_dataset_has_texts(const char *path)
{
    return begins_with_object(path, false, NULL);
}

enum gm_text_format gm_text_format_from_extension(const char *path)
{
    if (has_extension(path, ".jsonl") || has_extension(path, ".json") ||
        has_extension(path, ".ndjson"))
        return GM_FORMAT_JSON;
    if (has_extension(path, ".tsv"))
        return GM_FORMAT_TSV;
    return has_extension(path, ".csv") ? GM_FORMAT_CSV : GM_FORMAT_PLAIN;
}

enum gm_text_format gm_text_format_of(const char *path, const json_t *columns,
                                      const atomic_bool *stop)
{
    const enum gm_text_format named = gm_text_format_from_extension(path);
    if (named == GM_FORMAT_JSON || begins_with_object(path, columns != NULL, stop))
        return GM_FORMAT_JSON;
    return named == GM_FORMAT_PLAIN && columns != NULL ? GM_FORMAT_CSV : named;
}

enum gm_status gm_plain_name_check(const char *path, struct gm_error *err)
{
    static const char *const others[] = {".parquet", ".pq",  ".arrow", ".feather", ".xlsx",
                                         ".xls",     ".ods", ".docx",  ".pdf",     ".zip",
                                         ".zst",     ".xz",  ".bz2",   ".7z",      ".tar",
                                         ".tgz",     ".npy", ".npz",   ".pkl",     ".sqlite"};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        if (has_extension(path, others[i]))
            return gm_error_set(
                err, GM_INVALID,
                "%s: is not a %s file, but plain text, such as a pointer of Git LFS "
                "or an error page; download it again, or rename it to .txt",
                path, others[i]);
    }
    return GM_OK;
}

bool gm_plain_is_table(const char *path, const atomic_bool *stop)
{
    struct gm_text_file file;
    struct gm_csv_records table;
    uint64_t line;
    if (gm_text_file_open(&file, path, NULL) != GM_OK)
        return false;
    file.stop = stop;
    /* With an empty "columns" mapping, the CSV reader accepts any header. */
    json_t *none = json_object(), *row;
    gm_csv_records_init(&table, &file, none, '\t');
    const bool has_row =
        gm_csv_records_next(&table, &row, &line, NULL) == GM_OK && json_object_size(row) > 1;
    json_t *columns = has_row ? gm_record_columns_infer(row, true) : NULL;
    const bool found = columns != NULL || (has_row && gm_text_record_known(row));
    json_decref(columns);
    json_decref(row);
    gm_csv_records_fini(&table);
    json_decref(none);
    gm_text_file_close(&file);
    return found;
}

/* ---- records ---- */

void gm_records_init(struct gm_records *records, struct gm_text_file *text,
                     enum gm_text_format format, const json_t *columns)
{
    assert(format != GM_FORMAT_PLAIN && json_object_size(columns) <= GM_COLUMNS_MAX);
    *records =
        (struct gm_records){.format = format,
                            .columns = columns,
                            .templates = {.columns = columns, .table = format != GM_FORMAT_JSON}};
    gm_json_records_init(&records->json, text);
    gm_csv_records_init(&records->table, text, columns, format == GM_FORMAT_TSV ? '\t' : ',');
}

void gm_records_fini(struct gm_records *records)
{
    gm_record_templates_fini(&records->templates);
    gm_json_records_fini(&records->json);
    gm_csv_records_fini(&records->table);
}

/* Renames the record's fields as "columns" says. All are renamed at once, so that two can be
   swapped. */
static bool fields_rename(struct gm_records *records, json_t *record)
{
    json_t *renamed = json_object(), *column;
    const char *field;
    bool done = renamed != NULL;
    uint64_t bit = 1;
    json_object_foreach((json_t *)records->columns, field, column)
    {
        json_t *value = json_object_get(record, json_string_value(column));
        done = done && (value == NULL || json_object_set(renamed, field, value) == 0);
        records->found |= value != NULL || gm_column_is_template(column) ? bit : 0;
        bit <<= 1;
    }
    json_object_foreach((json_t *)records->columns, field, column)
    {
        (void)json_object_del(record, field);
        (void)json_object_del(record, json_string_value(column));
    }
    done = done && json_object_update(record, renamed) == 0;
    json_decref(renamed);
    return done;
}

/* Reads the next record, with its fields renamed. If "columns" has templates, *row gets the
   original fields for them to read. */
static enum gm_status renamed_record_read(struct gm_records *records, json_t **out, json_t **row,
                                          uint64_t *line, struct gm_error *err)
{
    if (records->format != GM_FORMAT_JSON) {
        GM_TRY(gm_csv_records_next(&records->table, out, line, err));
        *row = json_incref(records->table.cells);
        return GM_OK;
    }
    records->ended = true;
    GM_TRY(gm_json_records_next(&records->json, out, line, err));
    records->ended = *out == NULL;
    records->count += *out != NULL;
    if (*out == NULL || records->columns == NULL)
        return GM_OK;
    if (records->table.templated && (*row = json_copy(*out)) == NULL)
        return gm_error_no_memory(err);
    return fields_rename(records, *out) ? GM_OK : gm_error_no_memory(err);
}

enum gm_status gm_records_next(struct gm_records *records, json_t **out, uint64_t *line,
                               struct gm_error *err)
{
    records->templates.keeps_sources = records->table.spells;
    for (;;) {
        json_t *record = NULL, *row = NULL;
        enum gm_status status = renamed_record_read(records, &record, &row, line, err);
        const bool skips = status == GM_OK && record != NULL && records->draw != NULL &&
                           !gm_subset_includes_next(records->draw);
        if (status == GM_OK && record != NULL && row != NULL && !skips) {
            status = gm_record_templates_apply(&records->templates, row, record, err);
            if (status != GM_OK)
                (void)gm_error_at(err, status, "%s:%" PRIu64, records->json.text->file.path, *line);
        }
        json_decref(row);
        *out = status == GM_OK && !skips ? json_incref(record) : NULL;
        json_decref(record);
        if (!skips)
            return status;
    }
}

/* Counts the file's records by decrementing draw->left. The draw selects none, so a single read
   passes over the whole file. */
static enum gm_status file_records_count(const char *path, const json_t *columns,
                                         const atomic_bool *stop, struct gm_subset_draw *draw,
                                         struct gm_error *err)
{
    const enum gm_text_format format = gm_text_format_of(path, columns, stop);
    struct gm_text_file file;
    struct gm_records records;
    json_t *none;
    uint64_t line;
    if (format == GM_FORMAT_PLAIN)
        return gm_error_set(err, GM_INVALID,
                            "%s: is plain text, and a random sample can only be drawn of records",
                            path);
    GM_TRY(gm_text_file_open(&file, path, err));
    file.stop = stop;
    gm_records_init(&records, &file, format, columns);
    records.json.big_integers = true;
    records.draw = draw;
    const enum gm_status status = gm_records_next(&records, &none, &line, err);
    gm_records_fini(&records);
    gm_text_file_close(&file);
    return status;
}

enum gm_status gm_records_sampling_begin(const struct gm_files *files, const json_t *columns,
                                         struct gm_subset subset, const atomic_bool *stop,
                                         struct gm_subset_draw *out, struct gm_error *err)
{
    struct gm_subset_draw counting = {.left = UINT64_MAX};
    for (size_t i = 0; i < files->count && subset.count > 0; i++)
        GM_TRY(file_records_count(files->paths[i], columns, stop, &counting, err));
    *out = (struct gm_subset_draw){UINT64_MAX - counting.left, subset.count, subset.seed};
    return GM_OK;
}

/* The first field that `columns` names and no record has had, or NULL. */
static const char *missing_field_find(const struct gm_records *records)
{
    const char *field;
    json_t *column;
    uint64_t bit = 1;
    json_object_foreach((json_t *)records->columns, field, column)
    {
        if (records->count > 0 && !json_is_null(column) && (records->found & bit) == 0)
            return field;
        bit <<= 1;
    }
    return NULL;
}

enum gm_status gm_records_columns_check(struct gm_records *records, struct gm_error *err)
{
    enum { LOOK_AHEAD = 10000 };
    json_t *record;
    uint64_t line;
    while (!records->ended && missing_field_find(records) != NULL && records->count < LOOK_AHEAD &&
           gm_records_next(records, &record, &line, NULL) == GM_OK && record != NULL)
        json_decref(record);
    const char *field = missing_field_find(records);
    if (field == NULL)
        return GM_OK;
    return gm_error_set(err, GM_INVALID,
                        "%s: \"columns\" takes \"%.40s\" from the field \"%.100s\", which is in "
                        "none of the %" PRIu64 " records that were read",
                        records->json.text->file.path, field,
                        json_string_value(json_object_get(records->columns, field)),
                        records->count);
}
