#include "training/data/text/text_record_templates.h"

#include <ctype.h>

#include "foundations/base/json/json_decode.h"
#include "foundations/text/chat_json.h"
#include "foundations/text/jinja/jinja.h"
#include "training/data/text/text_record_values.h"

/* A template can read a column of any name through this variable, as in row["Answer 1"]. */
static const char whole_row[] = "row";

bool gm_column_is_template(const json_t *column)
{
    const char *text = json_string_value(column);
    return text != NULL && (strstr(text, "{{") != NULL || strstr(text, "{%") != NULL);
}

bool gm_columns_have_template(const json_t *columns)
{
    const char *field;
    json_t *column;
    json_object_foreach((json_t *)columns, field, column)
    {
        if (gm_column_is_template(column))
            return true;
    }
    return false;
}

/* ---- rendering ---- */

struct filling {
    json_t *row, *variables;
    json_t *sources; /* The columns that the templates name or have read. */
    /* The name of a column that a template has read but that holds no text, or NULL. */
    const char *not_text;
    int failed;
};

static void column_read_record(void *ctx, const json_t *object, const char *key)
{
    struct filling *f = ctx;
    const char *name;
    json_t *value;
    if (object != f->row && object != f->variables)
        return;
    json_object_foreach(f->row, name, value)
    {
        if (key != NULL && strcmp(key, name) != 0)
            continue;
        f->failed |= json_object_set_nocheck(f->sources, name, value);
        f->not_text = gm_record_is_not_text(value) ? name : f->not_text;
    }
}

static enum gm_status field_render(struct filling *f, const struct gm_jinja *template, json_t **out,
                                   struct gm_error *err)
{
    struct gm_buf text;
    const char *name;
    json_t *value;
    json_object_foreach(f->row, name, value)
    {
        if (gm_jinja_uses_variable(template, name))
            f->failed |= json_object_set_nocheck(f->sources, name, value);
    }
    if (gm_jinja_uses_variable(template, whole_row) &&
        json_object_get(f->variables, whole_row) == NULL)
        f->failed |= json_object_set(f->variables, whole_row, f->row);
    gm_buf_init(&text, UINT32_MAX);
    const struct gm_jinja_output output = {
        .text = &text, .on_read = column_read_record, .ctx = f, .strict = true};
    enum gm_status status = gm_jinja_render(template, f->variables, &output, err);
    if (f->not_text != NULL)
        status = gm_record_not_text_refuse(f->not_text, json_object_get(f->row, f->not_text), err);
    if (status == GM_OK)
        *out = gm_json_from_bytes(gm_buf_view(&text));
    gm_buf_fini(&text);
    return status;
}

static enum gm_status fields_fill(struct gm_record_templates *templates, struct filling *f,
                                  json_t *record, struct gm_error *err)
{
    const char *field;
    json_t *column, *text = NULL;
    size_t entry = 0;
    json_object_foreach((json_t *)templates->columns, field, column)
    {
        struct gm_jinja **parsed = &templates->parsed[entry++];
        /* If the field already has a value, the braces were part of a real column's name, and there
           is no template to render. */
        if (!gm_column_is_template(column) || json_object_get(record, field) != NULL)
            continue;
        enum gm_status status =
            *parsed == NULL ? gm_jinja_parse(gm_json_bytes(column), parsed, err) : GM_OK;
        if (status == GM_OK)
            status = field_render(f, *parsed, &text, err);
        if (status != GM_OK)
            return gm_error_at(err, status, "the template of \"%.40s\" in \"columns\"", field);
        f->failed |= json_object_set_new(record, field, text);
    }
    return GM_OK;
}

static void source_column_remove(const struct gm_record_templates *templates, const char *name,
                                 json_t *record)
{
    char lower[256] = "";
    for (size_t i = 0; templates->table && i + 1 < sizeof lower && name[i] != '\0'; i++)
        lower[i] = (char)tolower((unsigned char)name[i]);
    if (json_object_get(templates->columns, name) == NULL)
        (void)json_object_del(record, name);
    if (templates->table && json_object_get(templates->columns, lower) == NULL)
        (void)json_object_del(record, lower);
}

enum gm_status gm_record_templates_apply(struct gm_record_templates *templates, json_t *row,
                                         json_t *record, struct gm_error *err)
{
    struct filling f = {.row = row, .variables = json_copy(row), .sources = json_object()};
    const char *name;
    json_t *value;
    const enum gm_status status = f.variables != NULL && f.sources != NULL
                                      ? fields_fill(templates, &f, record, err)
                                      : gm_error_no_memory(err);
    json_object_foreach(f.sources, name, value) source_column_remove(templates, name, record);
    if (templates->keeps_sources)
        f.failed |= json_object_set(record, GM_RECORD_SOURCES, f.sources);
    json_decref(f.variables);
    json_decref(f.sources);
    return status == GM_OK && f.failed != 0 ? gm_error_no_memory(err) : status;
}

void gm_record_templates_fini(struct gm_record_templates *templates)
{
    for (size_t i = 0; i < GM_COLUMNS_MAX; i++)
        gm_jinja_free(templates->parsed[i]);
}

/* ---- parsing cells and restoring columns ---- */

static bool cell_equals(struct gm_bytes cell, const char *word)
{
    return cell.size_bytes == strlen(word) && memcmp(cell.data, word, cell.size_bytes) == 0;
}

json_t *gm_cell_value(struct gm_bytes cell)
{
    json_t *value = NULL;
    int line;
    if (cell_equals(cell, "True") || cell_equals(cell, "False"))
        return json_boolean(cell_equals(cell, "True"));
    if (cell.size_bytes > 0 && strchr("[{-0123456789", cell.data[0]) != NULL &&
        gm_json_decode(cell, JSON_DECODE_ANY | JSON_ALLOW_NUL, GM_JSON_MEMORY_LARGE, &value, &line,
                       NULL) == GM_NO_MEMORY)
        return NULL;
    const bool whole = json_is_integer(value) && isdigit(cell.data[cell.size_bytes - 1]) &&
                       !cell_equals(cell, "-0");
    if (whole || json_is_array(value) || json_is_object(value))
        return value;
    json_decref(value);
    return gm_json_from_bytes(cell);
}

bool gm_record_columns_restore(json_t *record, const json_t *columns)
{
    json_t *sources = json_incref(json_object_get(record, GM_RECORD_SOURCES)), *column;
    const char *field;
    int failed = 0;
    json_object_foreach((json_t *)columns, field, column)
    {
        const char *name = json_string_value(column);
        json_t *cell = json_object_get(record, field);
        if (name != NULL && !gm_column_is_template(column) && cell != NULL &&
            json_object_get(record, name) == NULL)
            failed |= json_object_set(record, name, cell);
    }
    if (json_is_object(sources) && gm_columns_have_template(columns)) {
        (void)json_object_del(record, GM_RECORD_SOURCES);
        failed |= json_object_update_missing(record, sources);
    }
    json_decref(sources);
    return failed == 0;
}
