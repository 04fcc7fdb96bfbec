#include "foundations/text/tool_calls.h"

#include <math.h>
#include <strings.h>

#include "foundations/base/buf_print.h"
#include "foundations/text/big_integers.h"
#include "foundations/text/chat.h"
#include "foundations/text/chat_json.h"

json_t *gm_tool_name(const json_t *call)
{
    return json_object_get(json_object_get(call, "function"), "name");
}

const json_t *gm_tool_find(const json_t *tools, const json_t *name)
{
    for (size_t i = 0; i < json_array_size(tools); i++) {
        if (json_equal(gm_tool_name(json_array_get(tools, i)), name))
            return json_array_get(tools, i);
    }
    return NULL;
}

/* If *text starts with `word` after any white space, advances past it and returns true. */
static bool word_skip_if_next(const char **text, const char *word)
{
    const char *at = *text + strspn(*text, " \t\r\n");
    const bool found = strncmp(at, word, strlen(word)) == 0;
    *text = found ? at + strlen(word) : *text;
    return found;
}

/* Returns a new string of the text before `end`, and advances past `end`. Returns NULL if `end`
   does not occur. */
static json_t *string_read_until(const char **text, const char *end)
{
    const char *begin = *text, *found = strstr(begin, end);
    *text = found != NULL ? found + strlen(end) : begin + strlen(begin);
    return found != NULL ? json_stringn(begin, (size_t)(found - begin)) : NULL;
}

/* Appends `string` as a JSON literal, and releases the reference to it. */
static void quoted_append(struct gm_buf *out, json_t *string)
{
    json_t *quoted = gm_json_to_string(string);
    gm_buf_append(out, gm_json_bytes(quoted).data, json_string_length(quoted));
    json_decref(quoted);
    json_decref(string);
}

/* Parses JSON, and returns NULL if it is invalid. Integers beyond 64 bits are allowed only with
   `tools`, which is given for calls that will be executed. */
static json_t *json_read(struct gm_bytes text, const json_t *tools)
{
    struct gm_buf wrapped;
    gm_buf_init(&wrapped, SIZE_MAX);
    if (tools != NULL) {
        gm_big_integers_wrap(text, &wrapped);
        text = gm_buf_view(&wrapped);
    }
    json_t *value = wrapped.status == GM_OK ? json_loadb((const char *)text.data, text.size_bytes,
                                                         JSON_DECODE_ANY, NULL)
                                            : NULL;
    gm_buf_fini(&wrapped);
    return value;
}

static bool is_big_integer(const json_t *value)
{
    return json_object_get(value, GM_JSON_BIG_INTEGER) != NULL;
}

/* Parses Gemma's call format, whose keys are unquoted and whose strings stand unescaped between
   <|"|> markers. */
static json_t *gemma_call_parse(const char *text, const json_t *tools)
{
    static const char quote[] = "<|\"|>";
    struct gm_buf json;
    json_t *name = string_read_until(&text, "{");
    gm_buf_init(&json, SIZE_MAX);
    gm_buf_append(&json, "{", 1);
    while (*text != '\0') {
        const size_t size = strcspn(text, "{}[],:<\" \n");
        if (strncmp(text, quote, strlen(quote)) == 0) {
            text += strlen(quote);
            quoted_append(&json, string_read_until(&text, quote));
            continue;
        }
        if (size > 0 && text[size] == ':')
            quoted_append(&json, json_stringn(text, size));
        else
            gm_buf_append(&json, text, size > 0 ? size : 1);
        text += size > 0 ? size : 1;
    }
    json_t *arguments = json_read(gm_buf_view(&json), tools);
    gm_buf_fini(&json);
    return json_pack("{s:o, s:o}", "name", name, "arguments", arguments);
}

static bool string_equals_nocase(const json_t *string, const char *word)
{
    return json_is_string(string) && strcasecmp(json_string_value(string), word) == 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the parser */
static bool schema_allows_type(const json_t *schema, const char *type)
{
    const json_t *types = json_object_get(schema, "type");
    const json_t *choices =
        json_object_get(schema, json_object_get(schema, "anyOf") ? "anyOf" : "oneOf");
    bool found = string_equals_nocase(types, type) ||
                 (strcmp(type, "null") == 0 && json_is_true(json_object_get(schema, "nullable")));
    for (size_t i = 0; i < json_array_size(types); i++)
        found = found || string_equals_nocase(json_array_get(types, i), type);
    for (size_t i = 0; i < json_array_size(choices); i++)
        found = found || schema_allows_type(json_array_get(choices, i), type);
    return found;
}

/* Converts an untyped argument to a type that its schema allows, as transformers does. `text` is
   trimmed, and `parsed` is that text as JSON, or NULL. Returns NULL if the value stays a string. */
static json_t *value_coerce(const json_t *text, json_t *parsed, const json_t *schema)
{
    const double number = json_real_value(parsed);
    if (is_big_integer(parsed))
        return schema_allows_type(schema, "integer") || schema_allows_type(schema, "number")
                   ? json_incref(parsed)
                   : NULL;
    if (schema_allows_type(schema, "integer") && json_is_real(parsed) && number == trunc(number) &&
        fabs(number) < 0x1p63)
        return json_integer((json_int_t)number);
    if ((schema_allows_type(schema, "integer") && json_is_integer(parsed)) ||
        (schema_allows_type(schema, "number") && json_is_number(parsed)) ||
        (schema_allows_type(schema, "object") && json_is_object(parsed)) ||
        (schema_allows_type(schema, "array") && json_is_array(parsed)))
        return json_incref(parsed);
    const bool yes = string_equals_nocase(text, "true") || string_equals_nocase(text, "1");
    if (schema_allows_type(schema, "boolean") &&
        (yes || string_equals_nocase(text, "false") || string_equals_nocase(text, "0")))
        return json_boolean(yes);
    if (schema_allows_type(schema, "null") &&
        (string_equals_nocase(text, "null") || string_equals_nocase(text, "None")))
        return json_null();
    return NULL;
}

/* Strips the one line feed that the template writes on each side of a value. Any other white space
   belongs to the value. */
static json_t *string_unwrap(struct gm_bytes written)
{
    const size_t from = written.size_bytes > 0 && written.data[0] == '\n';
    const size_t to = written.size_bytes -
                      (written.size_bytes > from && written.data[written.size_bytes - 1] == '\n');
    return gm_json_from_bytes((struct gm_bytes){written.data + from, to - from});
}

/* Parses Qwen3.5's <function=name> format. Without schemas, a parameter that is not valid JSON is a
   string. */
static json_t *qwen_call_read(const char *text, const json_t *tools)
{
    json_t *name = string_read_until(&text, ">"), *arguments = json_object();
    const json_t *function = json_object_get(gm_tool_find(tools, name), "function");
    const json_t *schemas = json_object_get(json_object_get(function, "parameters"), "properties");
    int failed = 0;
    while (failed == 0 && word_skip_if_next(&text, "<parameter=")) {
        json_t *key = string_read_until(&text, ">"),
               *written = string_read_until(&text, "</parameter>");
        const struct gm_bytes bytes = gm_chat_trim(gm_json_bytes(written));
        json_t *string = gm_json_from_bytes(bytes);
        json_t *parsed = json_read(bytes, tools);
        json_t *value =
            tools != NULL
                ? value_coerce(string, parsed, json_object_get(schemas, json_string_value(key)))
                : json_incref(parsed);
        value = value != NULL ? value : string_unwrap(gm_json_bytes(written));
        failed = json_object_set_new(arguments, json_string_value(key), value);
        json_decref(parsed);
        json_decref(string);
        json_decref(key);
        json_decref(written);
    }
    if (failed == 0 && word_skip_if_next(&text, "</function>"))
        return json_pack("{s:o, s:o}", "name", name, "arguments", arguments);
    json_decref(name);
    json_decref(arguments);
    return NULL;
}

static bool call_add(json_t *calls, const json_t *given, bool may_omit)
{
    json_t *name = json_object_get(given, "name"), *arguments = json_object_get(given, "arguments");
    /* Llama calls the arguments "parameters". */
    arguments = arguments != NULL ? arguments : json_object_get(given, "parameters");
    const bool omits = may_omit && (arguments == NULL || json_is_null(arguments));
    return json_is_string(name) && (json_is_object(arguments) || omits) &&
           !is_big_integer(arguments) &&
           json_array_append_new(
               calls, json_pack("{s:s, s:{s:O, s:o}}", "type", "function", "function", "name", name,
                                "arguments", omits ? json_object() : json_incref(arguments))) == 0;
}

/* Appends `given`, a call or a list of calls, if all are valid. It releases the reference to
   `given`. */
static bool calls_add(json_t *calls, json_t *given, const json_t *tools)
{
    json_t *read = json_array();
    bool valid = json_array_size(given) > 0 || call_add(read, given, tools != NULL);
    for (size_t i = 0; valid && i < json_array_size(given); i++)
        valid = call_add(read, json_array_get(given, i), tools != NULL);
    valid = valid && json_array_extend(calls, read) == 0;
    json_decref(given);
    json_decref(read);
    return valid;
}

bool gm_tool_calls_read(struct gm_bytes text, const json_t *tools, json_t *calls)
{
    json_t *string = gm_json_from_bytes(text);
    const char *at = (const char *)gm_json_bytes(string).data;
    json_t *given = word_skip_if_next(&at, "call:") ? gemma_call_parse(at, tools)
                    : word_skip_if_next(&at, "<function=")
                        ? qwen_call_read(at, tools)
                        : json_read((struct gm_bytes){(const uint8_t *)at, strlen(at)}, tools);
    json_decref(string);
    return calls_add(calls, given, tools);
}

/* ---- formats that are parsed only to compare answers ---- */

static size_t name_size(const char *text)
{
    return strcspn(text, "{}[]()=,:'\" \t\r\n");
}

/* Parses Ministral's name[ARGS]{...} format. The markers are optional, since they are missing from
   the text if they are special tokens. */
static json_t *ministral_calls_parse(const char *text)
{
    json_t *calls = json_array();
    for (const char *end = text + strlen(text); *(text += strspn(text, " \t\r\n")) != '\0';) {
        const char *name = text;
        const size_t size = name_size(name);
        json_error_t read = {0};
        text += size;
        (void)word_skip_if_next(&text, "[ARGS]");
        json_t *arguments =
            size > 0 ? json_loadb(text, (size_t)(end - text), JSON_DISABLE_EOF_CHECK, &read) : NULL;
        if (json_array_append_new(
                calls, json_pack("{s:s%, s:o}", "name", name, size, "arguments", arguments)) != 0) {
            json_decref(calls);
            return NULL;
        }
        text += read.position;
        (void)word_skip_if_next(&text, "[TOOL_CALLS]");
    }
    return calls;
}

/* Appends a Python string literal as a JSON one, and returns the position after it. */
static const char *python_string_append(struct gm_buf *json, const char *text)
{
    const char quote = *text++;
    gm_buf_print(json, "\"");
    for (; *text != '\0' && *text != quote; text++) {
        const bool escapes = *text == '\\' && text[1] != '\0';
        if (escapes && strchr("\"\\/bfnrtu", text[1]) != NULL)
            gm_buf_append(json, text++, 2);
        else if (escapes && text[1] == '\'')
            gm_buf_append(json, ++text, 1);
        else if (*text == '"' || *text == '\\' || (uint8_t)*text < ' ')
            gm_buf_print(json, "\\u%04x", (unsigned)*text);
        else
            gm_buf_append(json, text, 1);
    }
    gm_buf_append(json, "\"", *text == quote);
    return text + (*text == quote);
}

/* Appends a function's name, a keyword or a constant as JSON, and returns its end. */
static const char *python_word_append(struct gm_buf *json, const char *word)
{
    static const char *const constants[][2] = {
        {"True", "true"}, {"False", "false"}, {"None", "null"}};
    const size_t size = name_size(word);
    const char *end = word + size;
    const bool calls = word_skip_if_next(&end, "(");
    if (calls || word_skip_if_next(&end, "=")) {
        gm_buf_print(json, "%s", calls ? "{\"name\":" : "");
        quoted_append(json, json_stringn(word, size));
        gm_buf_print(json, "%s", calls ? ",\"arguments\":{" : ":");
        return end;
    }
    for (size_t i = 0; i < sizeof constants / sizeof *constants; i++) {
        if (size == strlen(constants[i][0]) && strncmp(word, constants[i][0], size) == 0) {
            gm_buf_print(json, "%s", constants[i][1]);
            return end;
        }
    }
    gm_buf_append(json, word, size);
    return end;
}

/* Parses LFM2's format, a list of Python calls whose values may also be JSON. */
static json_t *python_calls_parse(const char *text)
{
    struct gm_buf json;
    gm_buf_init(&json, SIZE_MAX);
    while (*text != '\0') {
        if (*text == '"' || *text == '\'') {
            text = python_string_append(&json, text);
        } else if (name_size(text) > 0) {
            text = python_word_append(&json, text);
        } else {
            gm_buf_append(&json, *text == ')' ? "}}" : text, *text == ')' ? 2 : 1);
            text++;
        }
    }
    json_t *calls = json.status == GM_OK ? json_read(gm_buf_view(&json), NULL) : NULL;
    gm_buf_fini(&json);
    return calls;
}

bool gm_tool_calls_read_for_comparison(struct gm_bytes text, json_t *calls)
{
    if (gm_tool_calls_read(text, NULL, calls))
        return true;
    json_t *string = gm_json_from_bytes(text);
    const char *at = (const char *)gm_json_bytes(string).data;
    const bool valid = calls_add(calls, ministral_calls_parse(at), NULL) ||
                       calls_add(calls, python_calls_parse(at), NULL);
    json_decref(string);
    return valid;
}
