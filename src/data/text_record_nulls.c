#include "data/text_record_nulls.h"

#include "text/chat_json.h"

static bool has_null(json_t *value)
{
    const char *key;
    json_t *each;
    size_t i;
    bool found = json_is_null(value);
    json_array_foreach(value, i, each) found = found || has_null(each);
    json_object_foreach(value, key, each) found = found || has_null(each);
    return found;
}

/* These keywords hold values, which may be null, and not schemas. */
static bool holds_values(const char *keyword)
{
    return strcmp(keyword, "default") == 0 || strcmp(keyword, "const") == 0 ||
           strcmp(keyword, "enum") == 0 || strcmp(keyword, "examples") == 0;
}

/* With `names`, the keys are those of parameters. Returns whether anything was removed. */
static bool schema_prune(json_t *schema, bool names)
{
    const char *key;
    json_t *each;
    void *next;
    size_t i;
    bool removed = false;
    json_array_foreach(schema, i, each) removed |= schema_prune(each, false);
    json_object_foreach_safe(schema, next, key, each)
    {
        if (!names && holds_values(key))
            continue;
        removed |= json_is_null(each)
                       ? json_object_del(schema, key) == 0
                       : schema_prune(each, !names && strcmp(key, "properties") == 0);
    }
    return removed;
}

static bool names_null(const json_t *type)
{
    const char *name = json_string_value(type);
    return name != NULL && (strstr(name, "null") != NULL || strstr(name, "Optional") != NULL);
}

static bool allows_null(const json_t *schema)
{
    const json_t *type = json_object_get(schema, "type"), *each;
    size_t i;
    bool allows =
        type == NULL || names_null(type) || json_is_true(json_object_get(schema, "nullable"));
    json_array_foreach(type, i, each) allows |= names_null(each);
    return schema != NULL && allows;
}

/* An object without `properties` may hold anything. Returns whether anything was removed. */
static bool value_prune(json_t *value, const json_t *schema, const json_t *properties)
{
    const json_t *items = json_object_get(schema, "items");
    const char *key;
    json_t *each;
    void *next;
    size_t i;
    bool removed = false;
    json_array_foreach(value, i, each)
    {
        removed |= value_prune(each, items, json_object_get(items, "properties"));
    }
    if (properties == NULL)
        return removed;
    json_object_foreach_safe(value, next, key, each)
    {
        const json_t *own = json_object_get(properties, key);
        removed |= json_is_null(each) && !allows_null(own)
                       ? json_object_del(value, key) == 0
                       : value_prune(each, own, json_object_get(own, "properties"));
    }
    return removed;
}

/* The parameters by name of the function that is called, or NULL if `tools` lacks it. */
static const json_t *parameters_find(const json_t *tools, const json_t *called)
{
    const json_t *tool;
    size_t i;
    json_array_foreach(tools, i, tool)
    {
        const json_t *inner = json_object_get(tool, "function");
        const json_t *function = inner != NULL ? inner : tool;
        if (!json_equal(json_object_get(function, "name"), json_object_get(called, "name")))
            continue;
        const json_t *schema = json_object_get(function, "parameters");
        schema = schema != NULL ? schema : json_object_get(function, "input_schema");
        if (json_object_get(schema, "properties") != NULL)
            return json_object_get(schema, "properties");
        return schema != NULL ? schema : json_null(); /* some datasets list them directly */
    }
    return NULL;
}

/* Makes the member a copy, since the record is not ours to change. NULL: no memory. */
static json_t *member_copy(json_t *object, const char *key)
{
    json_t *copy = json_deep_copy(json_object_get(object, key));
    return json_object_set_new(object, key, copy) == 0 ? copy : NULL;
}

enum gm_status gm_record_nulls_remove(json_t *variables, json_t *messages, bool *removed,
                                      bool *kept, struct gm_error *err)
{
    json_t *tools = gm_json_field(variables, "tools"), *message, *call;
    size_t i, k;
    if (has_null(tools)) {
        if ((tools = member_copy(variables, "tools")) == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        *removed |= schema_prune(tools, false);
    }
    json_array_foreach(messages, i, message)
    {
        json_array_foreach(json_object_get(message, "tool_calls"), k, call)
        {
            json_t *function = json_object_get(call, "function");
            if (!has_null(json_object_get(function, "arguments")))
                continue;
            const json_t *parameters = parameters_find(tools, function);
            json_t *arguments = member_copy(function, "arguments");
            if (arguments == NULL)
                return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
            *kept |= parameters == NULL;
            *removed |= value_prune(arguments, NULL, parameters);
        }
    }
    return GM_OK;
}
