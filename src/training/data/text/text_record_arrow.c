#include "training/data/text/text_record_arrow.h"

#include <math.h>

#include "foundations/text/chat_json.h"

static bool is_null(const json_t *value)
{
    return json_is_null(value);
}

/* Returns whether the value may be an integer that Arrow turned into a float. Above 2^53 the
   original cannot be recovered. */
static bool is_integral_float(const json_t *value)
{
    const double number = json_real_value(value);
    return json_is_real(value) && fabs(number) <= 0x1p53 && number == floor(number);
}

static bool has_any(json_t *value, bool (*is)(const json_t *value))
{
    const char *key;
    json_t *each;
    size_t i;
    bool found = is(value);
    json_array_foreach(value, i, each) found = found || has_any(each, is);
    json_object_foreach(value, key, each) found = found || has_any(each, is);
    return found;
}

/* Resolves a reference such as {"$ref": "#/$defs/Name"}, which Pydantic writes for nested models.
   `root` is the schema of all parameters; if it is NULL, `schema` is returned unchanged. */
static const json_t *reference_follow(const json_t *root, const json_t *schema)
{
    const char *path = json_string_value(json_object_get(schema, "$ref"));
    const char *name = path != NULL && strncmp(path, "#/", 2) == 0 ? strchr(path + 2, '/') : NULL;
    if (root == NULL || name == NULL)
        return schema;
    const json_t *group = json_object_getn(root, path + 2, (size_t)(name - path - 2));
    const json_t *found = json_object_get(group, name + 1);
    return found != NULL ? found : schema;
}

/* ---- nulls ---- */

/* These JSON Schema keywords hold values instead of schemas, so a null in them is legitimate. */
static bool is_literal_keyword(const char *keyword)
{
    return strcmp(keyword, "default") == 0 || strcmp(keyword, "const") == 0 ||
           strcmp(keyword, "enum") == 0 || strcmp(keyword, "examples") == 0;
}

/* Removes null members from a tool's schema, and returns whether there were any. `names` means that
   the keys are parameter names, and not schema keywords. */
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
        if (!names && is_literal_keyword(key))
            continue;
        removed |= json_is_null(each)
                       ? json_object_del(schema, key) == 0
                       : schema_prune(each, !names && strcmp(key, "properties") == 0);
    }
    return removed;
}

static bool type_name_allows_null(const json_t *type)
{
    const char *name = json_string_value(type);
    return name != NULL && (strstr(name, "null") != NULL || strstr(name, "Optional") != NULL);
}

static bool allows_null(const json_t *schema)
{
    const json_t *type = json_object_get(schema, "type"), *each;
    size_t i;
    bool allows = type == NULL || type_name_allows_null(type) ||
                  json_is_true(json_object_get(schema, "nullable"));
    json_array_foreach(type, i, each) allows |= type_name_allows_null(each);
    return schema != NULL && allows;
}

/* Removes the nulls that the schema forbids from a tool call's arguments, and returns whether there
   were any. An object without `properties` may hold anything. */
static bool value_prune(const json_t *root, json_t *value, const json_t *schema,
                        const json_t *properties)
{
    const json_t *items = reference_follow(root, json_object_get(schema, "items"));
    const char *key;
    json_t *each;
    void *next;
    size_t i;
    bool removed = false;
    json_array_foreach(value, i, each)
    {
        removed |= value_prune(root, each, items, json_object_get(items, "properties"));
    }
    if (properties == NULL)
        return removed;
    json_object_foreach_safe(value, next, key, each)
    {
        const json_t *own = reference_follow(root, json_object_get(properties, key));
        removed |= json_is_null(each) && !allows_null(own)
                       ? json_object_del(value, key) == 0
                       : value_prune(root, each, own, json_object_get(own, "properties"));
    }
    return removed;
}

/* ---- integers ---- */

enum { INTEGER = 1, FRACTION = 2 };

/* Returns which of INTEGER and FRACTION a type name, a list of them or a schema allows. Some
   datasets use Python's type names, as in "int, optional". */
static int allowed_number_types(const json_t *schema)
{
    const char *name = json_string_value(schema);
    const json_t *each;
    size_t i;
    int allowed = 0;
    if (name != NULL)
        return strstr(name, "number") != NULL || strstr(name, "float") != NULL ? FRACTION
               : strncmp(name, "int", 3) == 0 || strstr(name, "[int]") != NULL ? INTEGER
                                                                               : 0;
    json_array_foreach(schema, i, each) allowed |= allowed_number_types(each);
    if (!json_is_object(schema))
        return allowed;
    return allowed_number_types(json_object_get(schema, "type")) |
           allowed_number_types(json_object_get(schema, "anyOf")) |
           allowed_number_types(json_object_get(schema, "oneOf"));
}

struct narrowing {
    const json_t *root; /* the schema of all parameters, or NULL */
    bool *changed;
};

/* The schema's keyword, or that of the first of its alternatives that has it. */
static const json_t *keyword_find(const struct narrowing *n, const json_t *schema,
                                  const char *keyword)
{
    const json_t *found = gm_json_field(schema, keyword), *each;
    size_t i;
    json_array_foreach(json_object_get(schema, "anyOf"), i, each)
    {
        found = found != NULL ? found : gm_json_field(reference_follow(n->root, each), keyword);
    }
    return reference_follow(n->root, found);
}

/* Turns floats such as 2.0 back into integers where the schema asks for them. Returns a new
   reference; arrays and objects are changed in place. */
static json_t *value_integers_restore(const struct narrowing *n, json_t *node, const json_t *schema,
                                      const json_t *properties)
{
    const json_t *tuple = keyword_find(n, schema, "prefixItems");
    const char *key;
    json_t *each;
    size_t i;
    json_array_foreach(node, i, each)
    {
        const json_t *items = reference_follow(n->root, json_array_get(tuple, i));
        items = items != NULL ? items : keyword_find(n, schema, "items");
        json_t *item = value_integers_restore(n, each, items != NULL ? items : schema,
                                              keyword_find(n, items, "properties"));
        (void)json_array_set_new(node, i, item);
    }
    json_object_foreach(node, key, each)
    {
        const json_t *own = reference_follow(n->root, gm_json_field(properties, key));
        own = own != NULL ? own : keyword_find(n, schema, "additionalProperties");
        (void)json_object_set_new_nocheck(
            node, key, value_integers_restore(n, each, own, keyword_find(n, own, "properties")));
    }
    if (!is_integral_float(node) || allowed_number_types(schema) != INTEGER)
        return json_incref(node);
    *n->changed = true;
    return json_integer((json_int_t)json_real_value(node));
}

/* Restores the integers in a schema itself, since Arrow also turns an integer's bounds and default
   into floats. */
static void schema_integers_restore(const struct narrowing *n, json_t *schema)
{
    const bool integer = json_is_object(schema) && allowed_number_types(schema) == INTEGER;
    const char *key;
    json_t *each;
    size_t i;
    json_array_foreach(schema, i, each) schema_integers_restore(n, each);
    json_object_foreach(schema, key, each)
    {
        if (integer && !json_is_object(each))
            (void)json_object_set_new_nocheck(schema, key,
                                              value_integers_restore(n, each, schema, NULL));
        else
            schema_integers_restore(n, each);
    }
}

/* ---- tools and calls ---- */

/* Returns the called function's parameter schemas, keyed by name, or NULL if `tools` lacks the
   function. */
static const json_t *parameters_find(const json_t *tools, const json_t *called, const json_t **root)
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
        *root = schema;
        if (json_object_get(schema, "properties") != NULL)
            return json_object_get(schema, "properties");
        /* Some datasets list the parameters directly, without "properties". */
        return schema != NULL ? schema : json_null();
    }
    return NULL;
}

/* Replaces a member by a deep copy and returns that, since the original record must not change.
   Returns NULL if out of memory. */
static json_t *member_copy(json_t *object, const char *key)
{
    json_t *copy = json_deep_copy(json_object_get(object, key));
    return json_object_set_new(object, key, copy) == 0 ? copy : NULL;
}

static bool has_arrow_artifacts(json_t *value)
{
    return has_any(value, is_null) || has_any(value, is_integral_float);
}

enum gm_status gm_record_arrow_artifacts_remove(json_t *variables, json_t *messages, bool narrows,
                                                bool noted[GM_NOTE_COUNT], struct gm_error *err)
{
    json_t *tools = gm_json_field(variables, "tools"), *message, *call;
    struct narrowing narrowing = {NULL, &noted[GM_NOTE_INTEGERS]};
    size_t i, k;
    if (has_arrow_artifacts(tools)) {
        if ((tools = member_copy(variables, "tools")) == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        noted[GM_NOTE_NULLS_REMOVED] |= schema_prune(tools, false);
        if (narrows)
            schema_integers_restore(&narrowing, tools);
    }
    json_array_foreach(messages, i, message)
    {
        json_array_foreach(json_object_get(message, "tool_calls"), k, call)
        {
            json_t *function = json_object_get(call, "function");
            if (!has_arrow_artifacts(json_object_get(function, "arguments")))
                continue;
            const json_t *parameters = parameters_find(tools, function, &narrowing.root);
            json_t *arguments = member_copy(function, "arguments");
            if (arguments == NULL)
                return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
            noted[GM_NOTE_NULLS_KEPT] |= parameters == NULL && has_any(arguments, is_null);
            noted[GM_NOTE_REALS_KEPT] |=
                parameters == NULL && has_any(arguments, is_integral_float);
            noted[GM_NOTE_NULLS_REMOVED] |=
                value_prune(narrows ? narrowing.root : NULL, arguments, NULL, parameters);
            if (narrows)
                json_decref(value_integers_restore(&narrowing, arguments, NULL, parameters));
        }
    }
    return GM_OK;
}
