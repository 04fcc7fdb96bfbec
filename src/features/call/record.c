#include "features/call/record.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

void gm_record_fini(struct gradmill_record *record)
{
    json_decref(record->object);
    free(record->json);
    *record = (struct gradmill_record){.object = NULL};
}

static const json_t *value_at(const gradmill_record *record, const char *path)
{
    const json_t *value = record != NULL && path != NULL ? record->object : NULL;
    while (value != NULL && *path != '\0') {
        const size_t length = strcspn(path, ".");
        if (!json_is_array(value))
            value = json_object_getn(value, path, length);
        else if (length > 0 && strspn(path, "0123456789") == length)
            value = json_array_get(value, strtoull(path, NULL, 10));
        else
            value = NULL;
        path += length + (path[length] == '.');
    }
    return value;
}

const char *gradmill_record_text(const gradmill_record *record, const char *path)
{
    const char *text = json_string_value(value_at(record, path));
    return text != NULL ? text : "";
}

double gradmill_record_number(const gradmill_record *record, const char *path)
{
    const json_t *value = value_at(record, path);
    if (json_is_boolean(value))
        return json_is_true(value);
    return json_is_number(value) ? json_number_value(value) : NAN;
}

size_t gradmill_record_count(const gradmill_record *record, const char *path)
{
    return json_array_size(value_at(record, path));
}

const char *gradmill_record_json(const gradmill_record *record)
{
    struct gradmill_record *cache = (struct gradmill_record *)record;
    if (record == NULL)
        return "{}";
    if (cache->json == NULL && cache->object != NULL)
        cache->json = json_dumps(cache->object, JSON_COMPACT | JSON_ENSURE_ASCII);
    return cache->json != NULL ? cache->json : "{}";
}
