#include "cli/fields.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "cli/figure.h"
#include "foundations/base/text.h"

unsigned long long gm_field_count(const gradmill_record *record, const char *name)
{
    return (unsigned long long)json_integer_value(json_object_get(record->object, name));
}

uint64_t gm_field_nano(const gradmill_record *record, const char *name)
{
    uint64_t nano;
    return gm_text_credits(name, gradmill_record_text(record, name), &nano, NULL) == GM_OK ? nano
                                                                                           : 0;
}

bool gm_field_is_true(const gradmill_record *record, const char *name)
{
    return json_is_true(json_object_get(record->object, name));
}

gradmill_record gm_field_record(const gradmill_record *record, const char *name)
{
    json_t *object = json_object_get(record->object, name);
    return (gradmill_record){.object = json_is_object(object) ? object : NULL};
}

gradmill_record gm_field_item(const gradmill_record *record, const char *name, size_t index)
{
    return (gradmill_record){.object =
                                 json_array_get(json_object_get(record->object, name), index)};
}

static void field_print(const char *name, const json_t *value)
{
    if (json_is_string(value))
        gm_figure_print_text(name, json_string_value(value));
    else if (json_is_integer(value))
        (void)printf(",\"%s\":%llu", name, (unsigned long long)json_integer_value(value));
    else if (json_is_boolean(value))
        (void)printf(",\"%s\":%s", name, json_is_true(value) ? "true" : "false");
    else if (value != NULL)
        gm_figure_print(name, json_is_real(value) ? (float)json_real_value(value) : NAN);
}

void gm_fields_print(const gradmill_record *record, const char *names)
{
    while (*names != '\0') {
        char name[32];
        const size_t length = strcspn(names, " ");
        (void)snprintf(name, sizeof name, "%.*s", (int)length, names);
        field_print(name, json_object_get(record->object, name));
        names += length + (names[length] == ' ');
    }
}

void gm_event_print(const char *event, const gradmill_record *record, const char *names)
{
    (void)printf("{\"event\":\"%s\"", event);
    gm_fields_print(record, names);
    (void)printf("}\n");
}

void gm_record_print(const gradmill_record *record)
{
    (void)json_dumpf(record->object, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
    (void)putchar('\n');
}

void gm_record_print_without(const gradmill_record *record, const char *name)
{
    const gradmill_record rest = {.object = json_copy(record->object)};
    (void)json_object_del(rest.object, name);
    gm_record_print(&rest);
    json_decref(rest.object);
}

enum gm_status gm_stdout_flush(struct gm_error *err)
{
    return fflush(stdout) == 0 && ferror(stdout) == 0
               ? GM_OK
               : gm_error_set(err, GM_IO, "standard output: cannot write");
}
