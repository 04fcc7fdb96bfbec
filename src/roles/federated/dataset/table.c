#include "roles/federated/dataset/table.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/federated/dataset/people.h"
#include "training/data/json_records.h"

enum { CELL_SIZE = 256 };
enum { ROLE_NONE = GM_SITE_COLUMNS_MAX, ROLE_PERSON, ROLE_TARGET };
enum { MET_NAME = 1, MET_VALUE = 2, MET_IN_RANGE = 4 };

enum gm_status gm_site_table_open(struct gm_site_table *table,
                                  const struct gm_site_columns *columns, struct gm_error *err)
{
    *table = (struct gm_site_table){.columns = columns};
    gm_csv_init(&table->csv);
    table->inputs = gm_mem_new(columns->count, sizeof *table->inputs);
    table->met = gm_mem_new(columns->count, sizeof *table->met);
    return table->inputs != NULL && table->met != NULL
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

void gm_site_table_close(struct gm_site_table *table)
{
    gm_mem_free(table->inputs);
    gm_mem_free(table->met);
    gm_mem_free(table->roles);
    gm_csv_fini(&table->csv);
    *table = (struct gm_site_table){0};
}

/* ---- values ---- */

static const char *role_name(const struct gm_site_columns *columns, uint32_t role)
{
    return role == ROLE_PERSON   ? columns->person
           : role == ROLE_TARGET ? columns->target
                                 : columns->inputs[role].name;
}

/* Parses a number. If cells are separated by ";", a comma may be the decimal point. A table with
   both commas and points is refused, since nothing says which separates thousands. */
static enum gm_status number_read(struct gm_site_table *table, const char *text, double *out,
                                  struct gm_error *err)
{
    char plain[CELL_SIZE], *end;
    (void)snprintf(plain, sizeof plain, "%s", text);
    char *mark = table->csv.separator == ';' ? strpbrk(plain, ",.") : NULL;
    const char point = mark != NULL ? *mark : table->point;
    if (mark != NULL)
        *mark = '.';
    *out = strtod(plain, &end);
    if (end == plain || *end != '\0' || !isfinite(*out))
        return gm_error_set(err, GM_INVALID, "\"%.40s\" is not a number", text);
    if (table->point != '\0' && point != table->point)
        return gm_error_set(err, GM_INVALID,
                            "\"%.40s\" has a \"%c\" where numbers before it have a \"%c\": save "
                            "them without a thousands separator",
                            text, point, table->point);
    table->point = point;
    return GM_OK;
}

static float value_scale_to_range(const struct gm_site_column *column, double value)
{
    const double part = (value - column->low) / (column->high - column->low);
    return (float)(2 * fmin(fmax(part, 0), 1) - 1);
}

static enum gm_status target_value_set(struct gm_site_table *table, double value,
                                       struct gm_error *err)
{
    const uint64_t classes = table->columns->classes;
    const float real = (float)value;
    if (classes == 0) {
        memcpy(&table->target, &real, sizeof real);
        return GM_OK;
    }
    if (value < 0 || value >= (double)classes || value != floor(value))
        return gm_error_set(err, GM_INVALID, "%s: %g is not a class from 0 to %llu",
                            table->columns->target, value, (unsigned long long)classes - 1);
    table->target = (uint32_t)value;
    return GM_OK;
}

static enum gm_status cell_parse(struct gm_site_table *table, uint32_t role, const char *text,
                                 struct gm_error *err)
{
    const struct gm_site_columns *columns = table->columns;
    const struct gm_bytes bytes = {(const uint8_t *)text, strlen(text)};
    double value = 0;
    if (role == ROLE_NONE || (role == ROLE_PERSON && gm_people_name_hash(bytes, &table->who)))
        return GM_OK;
    if (role < ROLE_NONE && gm_csv_is_missing_value(text)) {
        table->inputs[role] = 0;
        return GM_OK;
    }
    if (text[0] == '\0' || role == ROLE_PERSON)
        return gm_error_set(err, GM_INVALID, "%s: is empty", role_name(columns, role));
    if (number_read(table, text, &value, err) != GM_OK)
        return gm_error_at(err, GM_INVALID, "%s", role_name(columns, role));
    if (role == ROLE_TARGET)
        return target_value_set(table, value, err);
    const struct gm_site_column *column = &columns->inputs[role];
    table->inputs[role] = value_scale_to_range(column, value);
    table->met[role] |=
        MET_VALUE | (value >= column->low && value <= column->high ? MET_IN_RANGE : 0);
    return GM_OK;
}

/* ---- JSON ---- */

static enum gm_status field_take(struct gm_site_table *table, const json_t *record, uint32_t role,
                                 struct gm_error *err)
{
    const json_t *value = json_object_get(record, role_name(table->columns, role));
    char text[CELL_SIZE] = "";
    if (json_is_string(value))
        (void)snprintf(text, sizeof text, "%s", json_string_value(value));
    else if (json_is_integer(value))
        (void)snprintf(text, sizeof text, "%lld", (long long)json_integer_value(value));
    else if (json_is_real(value))
        (void)snprintf(text, sizeof text, "%.17g", json_real_value(value));
    else if (json_is_boolean(value))
        (void)snprintf(text, sizeof text, "%d", json_is_true(value));
    else if (value != NULL && !json_is_null(value))
        return gm_error_set(err, GM_INVALID, "%s: is a list or an object, expected one value",
                            role_name(table->columns, role));
    if (role < ROLE_NONE && value != NULL)
        table->met[role] |= MET_NAME;
    return cell_parse(table, role, text, err);
}

static enum gm_status json_record_parse(struct gm_site_table *table, struct gm_bytes line,
                                        struct gm_error *err)
{
    json_t *record;
    int within;
    GM_TRY(gm_json_record_decode(line, &record, &within, err));
    enum gm_status status = field_take(table, record, ROLE_PERSON, err);
    if (status == GM_OK)
        status = field_take(table, record, ROLE_TARGET, err);
    for (uint32_t i = 0; i < table->columns->count && status == GM_OK; i++)
        status = field_take(table, record, i, err);
    json_decref(record);
    return status;
}

/* ---- CSV ---- */

/* Assigns roles to the columns of the header, which was just split. *lacks becomes the name of a
   required column that is missing, or NULL. */
static enum gm_status roles_find(const struct gm_site_table *table, uint32_t *roles,
                                 const char **lacks, struct gm_error *err)
{
    const struct gm_csv *csv = &table->csv;
    for (size_t i = 0; i < csv->count; i++)
        roles[i] = ROLE_NONE;
    for (uint32_t i = 0; i < table->columns->count + 2; i++) {
        const uint32_t role = i < 2 ? ROLE_PERSON + i : i - 2;
        size_t at;
        *lacks = role_name(table->columns, role);
        GM_TRY(gm_csv_column_find(csv, *lacks, &at, err));
        if (at == csv->count || roles[at] != ROLE_NONE)
            return GM_OK;
        roles[at] = role;
    }
    *lacks = NULL;
    return GM_OK;
}

/* Takes the line as the header if it is one, and otherwise leaves the table as it was. */
static enum gm_status header_parse_if_present(struct gm_site_table *table, struct gm_bytes line,
                                              const char **lacks, struct gm_error *err)
{
    struct gm_csv *csv = &table->csv;
    const char separator = csv->separator;
    const bool spaced = csv->spaced;
    csv->separator = table->hint;
    if (table->hint == '\0')
        csv->separator = gm_csv_separator_of(line, ',');
    enum gm_status status = gm_csv_split(csv, line, 0, err);
    uint32_t *roles = gm_mem_new(csv->count, sizeof *roles);
    if (status == GM_OK)
        status = roles != NULL ? roles_find(table, roles, lacks, err)
                               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (status != GM_OK || *lacks != NULL) {
        gm_mem_free(roles);
        csv->separator = separator;
        csv->spaced = spaced;
        return status;
    }
    gm_mem_free(table->roles);
    table->roles = roles;
    table->cell_count = csv->count;
    for (size_t i = 0; i < table->columns->count; i++)
        table->met[i] |= MET_NAME;
    return GM_OK;
}

static enum gm_status csv_row_parse(struct gm_site_table *table, struct gm_bytes line,
                                    struct gm_error *err)
{
    GM_TRY(gm_csv_split(&table->csv, line, table->cell_count, err));
    for (size_t i = 0; i < table->cell_count; i++) {
        const struct gm_bytes cell = gm_csv_cell_trimmed(&table->csv, i);
        char text[CELL_SIZE];
        (void)snprintf(text, sizeof text, "%.*s",
                       (int)(cell.size_bytes < CELL_SIZE ? cell.size_bytes : CELL_SIZE),
                       (const char *)cell.data);
        GM_TRY(cell_parse(table, table->roles[i], text, err));
    }
    return GM_OK;
}

/* ---- lines of either format ---- */

bool gm_site_table_next(const struct gm_site_table *table, struct gm_bytes *rest, bool last,
                        struct gm_bytes *line)
{
    /* With a line feed as separator, the CSV reader takes a JSON line as one cell and ignores its
       quotes. */
    static const struct gm_csv objects = {.separator = '\n'};
    const bool json = rest->size_bytes > 0 && rest->data[0] == '{';
    return gm_csv_row_next(json ? &objects : &table->csv, rest, last, line);
}

enum gm_status gm_site_table_line_parse(struct gm_site_table *table, struct gm_bytes line,
                                        bool *found, struct gm_error *err)
{
    const char *lacks = table->columns->person;
    const bool first = !table->begun;
    *found = false;
    if (gm_csv_row_empty(line))
        return GM_OK;
    if (first && gm_csv_separator_line_parse(&table->csv, line)) {
        table->hint = table->csv.separator;
        return GM_OK;
    }
    table->begun = true;
    if (first && line.data[0] != '{')
        GM_TRY(header_parse_if_present(table, line, &lacks, err));
    *found = lacks != NULL;
    if (!*found)
        return GM_OK;
    if (line.data[0] == '{')
        return json_record_parse(table, line, err);
    if (table->cell_count > 0)
        return csv_row_parse(table, line, err);
    return gm_error_set(err, GM_INVALID, "the first line names no column \"%s\": it reads %.*s",
                        lacks, (int)(line.size_bytes < 100 ? line.size_bytes : 100),
                        (const char *)line.data);
}

enum gm_status gm_site_table_check(const struct gm_site_table *table, struct gm_error *err)
{
    for (size_t i = 0; i < table->columns->count; i++) {
        const struct gm_site_column *column = &table->columns->inputs[i];
        if ((table->met[i] & MET_NAME) == 0)
            return gm_error_set(err, GM_INVALID,
                                "no record has \"%s\"; if it was not measured, say so with null",
                                column->name);
        if ((table->met[i] & (MET_VALUE | MET_IN_RANGE)) == MET_VALUE)
            return gm_error_set(
                err, GM_INVALID,
                "%s: no value lies from %g to %g, as the policy has it: another unit?",
                column->name, column->low, column->high);
    }
    return GM_OK;
}
