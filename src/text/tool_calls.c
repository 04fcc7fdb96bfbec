#include "text/tool_calls.h"

#include "text/chat.h"
#include "text/chat_json.h"

/* Takes the word off the text, if that begins with it after any white space. */
static bool word_take(const char **text, const char *word)
{
    const char *at = *text + strspn(*text, " \t\r\n");
    const bool found = strncmp(at, word, strlen(word)) == 0;
    *text = found ? at + strlen(word) : *text;
    return found;
}

/* A new string of what comes before `end`, which is taken too; NULL: there is no end. */
static json_t *string_take(const char **text, const char *end)
{
    const char *begin = *text, *found = strstr(begin, end);
    *text = found != NULL ? found + strlen(end) : begin + strlen(begin);
    return found != NULL ? json_stringn(begin, (size_t)(found - begin)) : NULL;
}

/* Takes the string. */
static void quoted_append(struct gm_buf *out, json_t *string)
{
    json_t *quoted = gm_json_to_string(string);
    gm_buf_append(out, gm_json_bytes(quoted).data, json_string_length(quoted));
    json_decref(quoted);
    json_decref(string);
}

/* Gemma's keys are bare, and its strings stand between marks, without escapes. */
static json_t *gemma_read(const char *text)
{
    static const char quote[] = "<|\"|>";
    struct gm_buf json;
    json_t *name = string_take(&text, "{");
    gm_buf_init(&json, SIZE_MAX);
    gm_buf_append(&json, "{", 1);
    while (*text != '\0') {
        const size_t size = strcspn(text, "{}[],:<\" \n");
        if (strncmp(text, quote, strlen(quote)) == 0) {
            text += strlen(quote);
            quoted_append(&json, string_take(&text, quote));
            continue;
        }
        if (size > 0 && text[size] == ':')
            quoted_append(&json, json_stringn(text, size));
        else
            gm_buf_append(&json, text, size > 0 ? size : 1);
        text += size > 0 ? size : 1;
    }
    json_t *arguments = json_loadb((const char *)json.data, json.size_bytes, 0, NULL);
    gm_buf_fini(&json);
    return json_pack("{s:o, s:o}", "name", name, "arguments", arguments);
}

/* A parameter that is no JSON is a string. */
static json_t *tags_read(const char *text)
{
    json_t *name = string_take(&text, ">"), *arguments = json_object();
    int failed = 0;
    while (failed == 0 && word_take(&text, "<parameter=")) {
        json_t *key = string_take(&text, ">"), *written = string_take(&text, "</parameter>");
        const struct gm_bytes bytes = gm_chat_trim(gm_json_bytes(written));
        json_t *value =
            json_loadb((const char *)bytes.data, bytes.size_bytes, JSON_DECODE_ANY, NULL);
        failed = json_object_set_new(arguments, json_string_value(key),
                                     value != NULL ? value : gm_json_from_bytes(bytes));
        json_decref(key);
        json_decref(written);
    }
    if (failed == 0 && word_take(&text, "</function>"))
        return json_pack("{s:o, s:o}", "name", name, "arguments", arguments);
    json_decref(name);
    json_decref(arguments);
    return NULL;
}

static bool call_add(json_t *calls, const json_t *given)
{
    json_t *name = json_object_get(given, "name"), *arguments = json_object_get(given, "arguments");
    arguments = arguments != NULL ? arguments : json_object_get(given, "parameters"); /* Llama's */
    return json_is_string(name) && json_is_object(arguments) &&
           json_array_append_new(calls,
                                 json_pack("{s:s, s:{s:O, s:O}}", "type", "function", "function",
                                           "name", name, "arguments", arguments)) == 0;
}

bool gm_tool_calls_read(struct gm_bytes text, json_t *calls)
{
    json_t *string = gm_json_from_bytes(text), *read = json_array();
    const char *at = (const char *)gm_json_bytes(string).data;
    json_t *given = word_take(&at, "call:")        ? gemma_read(at)
                    : word_take(&at, "<function=") ? tags_read(at)
                                                   : json_loads(at, 0, NULL);
    bool valid = json_array_size(given) > 0 || call_add(read, given);
    for (size_t i = 0; valid && i < json_array_size(given); i++)
        valid = call_add(read, json_array_get(given, i));
    valid = valid && json_array_extend(calls, read) == 0;
    json_decref(given);
    json_decref(read);
    json_decref(string);
    return valid;
}
