#include "training/data/csv_records.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/text/chat_json.h"
#include "training/data/dataset.h"
#include "training/data/text/text_record.h"
#include "training/data/text/text_record_templates.h"
#include "training/data/text/text_record_values.h"

enum {
    ROW_BYTES_MAX = 256 << 20,
    HEADER_BYTES_MAX = 8 << 20,
    COLUMNS_MAX = 16384,
    HEADER_SHOWN_BYTES = 200
};

void gm_csv_records_init(struct gm_csv_records *records, struct gm_text_file *text,
                         const json_t *columns, char separator)
{
    *records = (struct gm_csv_records){.text = text,
                                       .columns = columns,
                                       .separator = separator,
                                       .line = 1,
                                       .templated = gm_columns_have_template(columns)};
    gm_csv_init(&records->csv);
    gm_buf_init(&records->buffer, (size_t)ROW_BYTES_MAX);
}

void gm_csv_records_fini(struct gm_csv_records *records)
{
    json_decref(records->names);
    json_decref(records->header);
    json_decref(records->cells);
    gm_csv_fini(&records->csv);
    gm_buf_fini(&records->buffer);
}

/* ---- rows ---- */

/* Reads more of the file. It doubles the buffered text, since an incomplete row is rescanned from
   its start, which would otherwise take quadratic time. */
static enum gm_status buffer_fill(struct gm_csv_records *records, struct gm_error *err)
{
    struct gm_buf *buffer = &records->buffer;
    if (records->at > 0)
        memmove(buffer->data, buffer->data + records->at, buffer->size_bytes - records->at);
    buffer->size_bytes -= records->at;
    records->at = 0;
    const size_t wanted = 2 * buffer->size_bytes;
    while (!records->ended && buffer->size_bytes <= wanted) {
        const size_t before = buffer->size_bytes;
        const enum gm_status status = gm_text_file_read(records->text, buffer, err);
        if (buffer->status == GM_LIMIT)
            return gm_error_set(err, GM_INVALID,
                                "%s:%" PRIu64 ": the row that begins here does not end in 128 MiB; "
                                "is a closing quote missing?",
                                records->text->file.path, records->line);
        GM_TRY(status);
        if (records->names == NULL && before > HEADER_BYTES_MAX)
            return gm_error_set(err, GM_INVALID,
                                "%s:%" PRIu64 ": the header does not end in 4 MiB; is a closing "
                                "quote missing?",
                                records->text->file.path, records->line);
        records->ended = buffer->size_bytes == before;
    }
    return GM_OK;
}

/* The next row that is not empty; its data is NULL at the end of the file. */
static enum gm_status row_read(struct gm_csv_records *records, struct gm_bytes *row, uint64_t *line,
                               struct gm_error *err)
{
    for (;;) {
        struct gm_bytes rest = gm_buf_view(&records->buffer);
        if (records->at > 0)
            rest = (struct gm_bytes){rest.data + records->at, rest.size_bytes - records->at};
        *row = (struct gm_bytes){NULL, 0};
        if (gm_csv_row_next(&records->csv, &rest, records->ended, row)) {
            records->at = records->buffer.size_bytes - rest.size_bytes;
            *line = records->line;
            records->line += gm_csv_row_lines(*row);
            if (!gm_csv_row_empty(*row))
                return GM_OK;
        } else if (records->ended) {
            return GM_OK;
        } else {
            GM_TRY(buffer_fill(records, err));
        }
    }
}

/* ---- the header ---- */

static enum gm_status header_refuse(struct gm_bytes header, const char *column,
                                    struct gm_error *err)
{
    const int size =
        (int)(header.size_bytes < HEADER_SHOWN_BYTES ? header.size_bytes : HEADER_SHOWN_BYTES);
    if (column != NULL)
        return gm_error_set(err, GM_INVALID, "the header has no column \"%.100s\": it reads %.*s",
                            column, size, (const char *)header.data);
    return gm_error_set(err, GM_INVALID,
                        "the first line must be a header with a field such as \"prompt\", or "
                        "\"columns\" in \"data\" must say "
                        "which of its columns to train on, as in {\"instruction\": \"question\", "
                        "\"output\": \"answer\"}; the line reads %.*s",
                        size, (const char *)header.data);
}

/* Assigns field names to the columns that the job's "columns" mapping mentions. */
static enum gm_status mapped_columns_assign(struct gm_csv_records *records, struct gm_bytes header,
                                            struct gm_error *err)
{
    const char *field;
    json_t *column;
    json_object_foreach((json_t *)records->columns, field, column)
    {
        size_t at;
        if (json_is_null(column))
            continue;
        GM_TRY(gm_csv_column_find(&records->csv, json_string_value(column), &at, err));
        if (at == records->csv.count && gm_column_is_template(column))
            continue;
        if (at == records->csv.count)
            return header_refuse(header, json_string_value(column), err);
        if (json_array_set_new(records->names, at, json_string(field)) != 0)
            return gm_error_no_memory(err);
    }
    return GM_OK;
}

static char *case_lower(char *name)
{
    for (char *c = name; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return name;
}

/* A column that the job does not map becomes the field of its own name, unless the job fills that
   field from another column. */
static enum gm_status unmapped_column_assign(struct gm_csv_records *records, size_t index,
                                             char *name, struct gm_error *err)
{
    size_t at = index;
    if (name[0] == '\0' || json_object_get(records->columns, case_lower(name)) != NULL)
        return GM_OK;
    if (gm_dataset_field_known(name))
        GM_TRY(gm_csv_column_find(&records->csv, name, &at, err));
    return at != index || json_array_set_new(records->names, index, json_string(name)) == 0
               ? GM_OK
               : gm_error_no_memory(err);
}

static enum gm_status unmapped_columns_assign(struct gm_csv_records *records, struct gm_error *err)
{
    for (size_t i = 0; i < records->csv.count; i++) {
        if (!json_is_null(json_array_get(records->names, i)))
            continue;
        const struct gm_bytes cell = gm_csv_cell_trimmed(&records->csv, i);
        char *name = gm_mem_new(cell.size_bytes + 1, 1);
        if (name == NULL)
            return gm_error_no_memory(err);
        memcpy(name, cell.data, cell.size_bytes);
        const enum gm_status status = unmapped_column_assign(records, i, name, err);
        gm_mem_free(name);
        GM_TRY(status);
    }
    return GM_OK;
}

/* Fails unless the header has fields that can be trained on, or the job has a "columns" mapping. */
static enum gm_status names_check(const struct gm_csv_records *records, struct gm_bytes header,
                                  struct gm_error *err)
{
    json_t *row = json_object();
    bool done = row != NULL;
    for (size_t i = 0; i < records->csv.count && done; i++) {
        json_t *name = json_array_get(records->names, i);
        done = json_is_null(name) || json_object_set(row, json_string_value(name), name) == 0;
    }
    const bool known = done && gm_text_record_known(row);
    json_decref(row);
    if (!done)
        return gm_error_no_memory(err);
    return known || records->columns != NULL ? GM_OK : header_refuse(header, NULL, err);
}

static enum gm_status header_parse(struct gm_csv_records *records, struct gm_bytes header,
                                   struct gm_error *err)
{
    struct gm_csv *csv = &records->csv;
    if (csv->separator == 0 && gm_csv_separator_line_parse(csv, header))
        return GM_OK;
    if (csv->separator == 0)
        csv->separator = gm_csv_separator_of(header, records->separator);
    GM_TRY(gm_csv_split(csv, header, 0, err));
    if (csv->count > COLUMNS_MAX)
        return gm_error_set(err, GM_LIMIT, "the header has more than %d columns", COLUMNS_MAX);
    records->names = json_array();
    records->header = json_array();
    for (size_t i = 0; i < csv->count; i++) {
        const struct gm_bytes name = gm_csv_cell_trimmed(csv, i);
        if (json_array_append_new(records->names, json_null()) != 0 ||
            json_array_append_new(records->header, gm_json_from_bytes(name)) != 0)
            return gm_error_no_memory(err);
    }
    GM_TRY(mapped_columns_assign(records, header, err));
    GM_TRY(unmapped_columns_assign(records, err));
    return names_check(records, header, err);
}

/* ---- cells ---- */

static enum gm_status value_read(const char *field, struct gm_bytes cell, json_t **out,
                                 struct gm_error *err)
{
    if (gm_record_holds_list(field, (const char *)cell.data))
        return gm_record_list_parse(field, cell, out, err);
    const bool absent = cell.size_bytes == 0 &&
                        (gm_text_record_field_is_list(field) || strcmp(field, "system") == 0);
    *out = absent ? json_null() : json_stringn_nocheck((const char *)cell.data, cell.size_bytes);
    return *out != NULL ? GM_OK : gm_error_no_memory(err);
}

static enum gm_status template_cells_store(struct gm_csv_records *records, struct gm_error *err)
{
    json_decref(records->cells);
    records->cells = json_object();
    int failed = 0;
    for (size_t i = 0; i < records->csv.count && failed == 0; i++) {
        const char *written = json_string_value(json_array_get(records->header, i));
        char *lower = gm_mem_copy_text(written);
        json_t *value = gm_cell_value(gm_csv_cell(&records->csv, i));
        failed = lower == NULL || json_object_set_nocheck(records->cells, written, value) != 0;
        if (failed == 0 && json_object_get(records->cells, case_lower(lower)) == NULL)
            failed = json_object_set_nocheck(records->cells, lower, value);
        json_decref(value);
        gm_mem_free(lower);
    }
    return failed == 0 ? GM_OK : gm_error_no_memory(err);
}

static enum gm_status row_parse(struct gm_csv_records *records, struct gm_bytes row, json_t *out,
                                struct gm_error *err)
{
    GM_TRY(gm_csv_split(&records->csv, row, json_array_size(records->names), err));
    for (size_t i = 0; i < records->csv.count; i++) {
        const char *field = json_string_value(json_array_get(records->names, i));
        json_t *value;
        if (field == NULL)
            continue;
        GM_TRY(value_read(field, gm_csv_cell(&records->csv, i), &value, err));
        if (json_object_set_new(out, field, value) != 0)
            return gm_error_no_memory(err);
        /* Also store the cell under its column's own name, unless that is a standard field, which
           "columns" may have assigned to another column. */
        const char *written = json_string_value(json_array_get(records->header, i));
        if (records->spells && !gm_dataset_field_known(written) &&
            json_object_get(out, written) == NULL && json_object_set(out, written, value) != 0)
            return gm_error_no_memory(err);
    }
    return records->templated ? template_cells_store(records, err) : GM_OK;
}

enum gm_status gm_csv_records_next(struct gm_csv_records *records, json_t **out, uint64_t *line,
                                   struct gm_error *err)
{
    enum gm_status status = GM_OK;
    *out = NULL;
    while (status == GM_OK && *out == NULL) {
        struct gm_bytes row;
        GM_TRY(row_read(records, &row, line, err));
        if (row.data == NULL)
            return GM_OK;
        if (records->names == NULL) {
            status = header_parse(records, row, err);
        } else {
            *out = json_object();
            status = *out != NULL ? row_parse(records, row, *out, err) : gm_error_no_memory(err);
        }
    }
    if (status == GM_OK)
        return GM_OK;
    json_decref(*out);
    *out = NULL;
    return gm_error_at(err, status, "%s:%" PRIu64, records->text->file.path, *line);
}
