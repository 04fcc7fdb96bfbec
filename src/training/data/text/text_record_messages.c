#include "training/data/text/text_record_messages.h"

#include <stdio.h>

#include "foundations/base/json/json_decode.h"
#include "foundations/text/chat_json.h"

/* Converts the result of a Jansson call, or of several joined by `|`, to GM_OK or GM_NO_MEMORY. */
static enum gm_status jansson_status(int failed, struct gm_error *err)
{
    return failed == 0 ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

const char *gm_record_type_name(const json_t *value)
{
    return value == NULL           ? "missing"
           : json_is_null(value)   ? "null"
           : json_is_string(value) ? "a string"
           : json_is_number(value) ? "a number"
           : json_is_array(value)  ? "a list"
           : json_is_object(value) ? "an object"
                                   : "true or false";
}

static enum gm_status string_parse(const json_t *string, const char *key, json_t **out,
                                   struct gm_error *err)
{
    int line;
    const enum gm_status status =
        gm_json_decode(gm_json_bytes(string), JSON_DECODE_ANY | JSON_ALLOW_NUL,
                       GM_JSON_MEMORY_SMALL, out, &line, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "the string \"%s\"", key);
}

enum gm_status gm_record_json_get(const json_t *record, const char *key, json_type type,
                                  json_t **out, struct gm_error *err)
{
    json_t *value = json_object_get(record, key);
    *out = NULL;
    if (json_string_length(value) > 0)
        GM_TRY(string_parse(value, key, &value, err));
    else
        json_incref(value);
    enum gm_status status = GM_OK;
    if (gm_json_is_filled(value) && json_typeof(value) == type)
        *out = json_incref(value);
    else if (gm_json_is_filled(value))
        status =
            gm_error_set(err, GM_INVALID, "\"%s\" is %s, expected %s", key,
                         gm_record_type_name(value), type == JSON_ARRAY ? "a list" : "an object");
    json_decref(value);
    return status;
}

/* ---- tools ---- */

static json_t *function_wrap(json_t *function)
{
    return json_pack("{s:s,s:O}", "type", "function", "function", function);
}

static enum gm_status tools_add(const json_t *record, const char *key, json_t *tools,
                                struct gm_error *err)
{
    json_t *list, *tool;
    size_t i;
    GM_TRY(gm_record_json_get(record, key, JSON_ARRAY, &list, err));
    enum gm_status status = GM_OK;
    for (i = 0; status == GM_OK && (tool = json_array_get(list, i)) != NULL; i++) {
        if (!json_is_object(tool))
            status = gm_error_set(err, GM_INVALID, "item %zu of \"%s\" is %s, expected an object",
                                  i + 1, key, gm_record_type_name(tool));
        else if (strcmp(key, "functions") == 0)
            status = jansson_status(json_array_append_new(tools, function_wrap(tool)), err);
        else
            status = jansson_status(json_array_append(tools, tool), err);
    }
    json_decref(list);
    return status;
}

enum gm_status gm_record_variables_get(const json_t *record, json_t *variables,
                                       struct gm_error *err)
{
    const char *key;
    json_t *tools = json_array(), *more = NULL, *value;
    enum gm_status status = tools_add(record, "tools", tools, err);
    if (status == GM_OK)
        status = tools_add(record, "functions", tools, err);
    if (status == GM_OK && json_array_size(tools) > 0)
        status = jansson_status(json_object_set(variables, "tools", tools), err);
    if (status == GM_OK)
        status = gm_record_json_get(record, "chat_template_kwargs", JSON_OBJECT, &more, err);
    json_object_foreach(more, key, value)
    {
        /* Arrow fills keys that only other records have with nulls, which must not override the
           job's values. */
        const json_t *known = json_object_get(variables, key);
        if (status == GM_OK && (!json_is_null(value) || known == NULL || known == tools))
            status = jansson_status(json_object_set(variables, key, value), err);
    }
    json_decref(tools);
    json_decref(more);
    return status;
}

/* OpenAI's files have the arguments as a string of JSON, which most templates would quote again. */
static enum gm_status call_add(json_t *calls, json_t *given, struct gm_error *err)
{
    json_t *inner = json_object_get(given, "function"), *arguments;
    json_t *function = json_is_object(inner) ? inner : given;
    if (!json_is_string(json_object_get(function, "name")))
        return gm_error_set(err, GM_INVALID, "a tool call has no \"name\"");
    const bool flat = function == given;
    const char *key =
        flat && json_object_get(given, "arguments") == NULL ? "parameters" : "arguments";
    GM_TRY(gm_record_json_get(function, key, JSON_OBJECT, &arguments, err));
    json_t *call = json_copy(given);
    function = json_copy(function);
    int failed =
        json_object_set_new(function, "arguments", arguments != NULL ? arguments : json_object());
    failed |= json_object_set_new(call, "function", function);
    if (flat) {
        (void)json_object_del(call, "name");
        (void)json_object_del(call, key);
    }
    if (gm_json_field(call, "type") == NULL)
        failed |= json_object_set_new(call, "type", json_string("function"));
    return jansson_status(failed | json_array_append_new(calls, call), err);
}

/* `given` is a call or a list of calls. */
static enum gm_status calls_add(json_t *calls, json_t *given, struct gm_error *err)
{
    json_t *call;
    size_t i;
    if (!json_is_array(given))
        return gm_json_is_filled(given) ? call_add(calls, given, err) : GM_OK;
    json_array_foreach(given, i, call) GM_TRY(call_add(calls, call, err));
    return GM_OK;
}

static enum gm_status calls_read(json_t *message, struct gm_error *err)
{
    static const char *const keys[] = {"tool_calls", "function_call"};
    json_t *calls = json_array();
    enum gm_status status = GM_OK;
    for (size_t i = 0; i < 2 && status == GM_OK; i++) {
        json_t *given = json_object_get(message, keys[i]), *parsed = NULL;
        if (json_string_length(given) > 0)
            status = string_parse(given, keys[i], &parsed, err);
        if (status == GM_OK)
            status = calls_add(calls, parsed != NULL ? parsed : given, err);
        json_decref(parsed);
        (void)json_object_del(message, keys[i]);
    }
    if (status == GM_OK && json_array_size(calls) > 0)
        status = jansson_status(json_object_set(message, "tool_calls", calls), err);
    json_decref(calls);
    return status;
}

/* ---- the parts of a message ---- */

static enum gm_status key_rename(json_t *message, const char *from, const char *to,
                                 struct gm_error *err)
{
    json_t *value = json_object_get(message, from);
    if (value == NULL || json_object_get(message, to) != NULL)
        return GM_OK;
    return jansson_status(
        json_object_set(message, to, value) != 0 || json_object_del(message, from) != 0, err);
}

static bool role_is_mentioned(const struct gm_chat_template *template, const char *role)
{
    char single[48], twice[48];
    (void)snprintf(single, sizeof single, "'%s'", role);
    (void)snprintf(twice, sizeof twice, "\"%s\"", role);
    return gm_chat_template_mentions(template, single) ||
           gm_chat_template_mentions(template, twice);
}

/* Returns the standard name of a role, such as "user" for "human", or NULL if it is unknown. */
static const char *role_name(const char *role)
{
    static const char *const roles[][2] = {
        {"user", "user"},         {"assistant", "assistant"}, {"system", "system"},
        {"tool", "tool"},         {"human", "user"},          {"gpt", "assistant"},
        {"chatgpt", "assistant"}, {"model", "assistant"},     {"function_call", "assistant"},
        {"function", "tool"},     {"observation", "tool"},    {"function_response", "tool"}};
    for (size_t i = 0; role != NULL && i < sizeof roles / sizeof *roles; i++) {
        if (strcmp(role, roles[i][0]) == 0)
            return roles[i][1];
    }
    return NULL;
}

bool gm_record_message_is_of(const json_t *message, const char *role)
{
    const json_t *given = gm_json_field(message, "role");
    const char *name =
        role_name(json_string_value(given != NULL ? given : json_object_get(message, "from")));
    return name != NULL && strcmp(name, role) == 0;
}

json_t *gm_record_message_standardize(json_t *message, bool keeps_keys)
{
    json_t *from = gm_json_field(message, "from"), *value = gm_json_field(message, "value");
    const char *role = role_name(json_string_value(from));
    json_t *copy = json_copy(message);
    int failed = 0;
    if (from == NULL || gm_json_field(message, "role") != NULL)
        return copy;
    failed |=
        json_object_set_new(copy, "role", role != NULL ? json_string(role) : json_incref(from));
    if (value != NULL && gm_json_field(message, "content") == NULL)
        failed |= json_object_set(copy, "content", value);
    if (!keeps_keys) {
        (void)json_object_del(copy, "from");
        (void)json_object_del(copy, "value");
    }
    if (failed == 0)
        return copy;
    json_decref(copy);
    return NULL;
}

static enum gm_status role_read(const struct gm_chat_template *template, json_t *message,
                                struct gm_error *err)
{
    const char *role = json_string_value(json_object_get(message, "role")), *name = role_name(role);
    if (role == NULL)
        return gm_error_set(err, GM_INVALID, "has no \"role\"");
    if (strcmp(role, "function_call") == 0) /* In ShareGPT, this role's text is the tool call. */
        GM_TRY(key_rename(message, "content", "function_call", err));
    if (name == NULL && role_is_mentioned(template, role))
        return GM_OK;
    if (name == NULL && strcmp(role, "developer") == 0)
        name = "system";
    if (name == NULL)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "the role \"%.40s\" is not supported (expected system, user, "
                            "assistant, tool, or one that the chat template names)",
                            role);
    return strcmp(name, role) == 0
               ? GM_OK
               : jansson_status(json_object_set_new(message, "role", json_string(name)), err);
}

static enum gm_status content_parts_read(json_t *message, const json_t *given, struct gm_error *err)
{
    json_t *parts = json_array(), *part;
    size_t i;
    enum gm_status status = jansson_status(parts == NULL, err);
    for (i = 0; status == GM_OK && (part = json_array_get(given, i)) != NULL; i++) {
        const char *type = json_string_value(json_object_get(part, "type"));
        json_t *text = json_is_string(part) ? part : json_object_get(part, "text");
        if (json_is_string(text))
            status = jansson_status(
                json_array_append_new(parts, json_pack("{s:s,s:O}", "type", "text", "text", text)),
                err);
        else
            status = gm_error_set(err, GM_UNSUPPORTED,
                                  "part %zu of \"content\" (%.40s) has no \"text\"; only text can "
                                  "be trained on",
                                  i + 1, type != NULL ? type : gm_record_type_name(part));
    }
    if (status == GM_OK)
        status = jansson_status(json_object_set(message, "content", parts), err);
    json_decref(parts);
    return status;
}

static enum gm_status content_read(json_t *message, struct gm_error *err)
{
    const json_t *content = json_object_get(message, "content");
    const json_t *first = json_array_get(content, 0);
    const bool has_parts = json_is_array(content) && (!gm_json_has_role(message, "tool") ||
                                                      json_object_get(first, "type") != NULL);
    if (json_is_string(content))
        return GM_OK;
    if (has_parts)
        return content_parts_read(message, content, err);
    if (content != NULL && gm_json_has_role(message, "tool"))
        return jansson_status(json_object_set_new(message, "content", gm_json_to_string(content)),
                              err);
    if (content == NULL && (json_object_get(message, "tool_calls") != NULL ||
                            json_object_get(message, "reasoning_content") != NULL))
        return jansson_status(json_object_set_new(message, "content", json_string("")), err);
    return gm_error_set(err, GM_INVALID, "\"content\" is %s, expected a string",
                        content == NULL ? "missing or null" : gm_record_type_name(content));
}

/* As in transformers, templates find the reasoning under both of its usual names. */
static enum gm_status reasoning_read(json_t *message, struct gm_error *err)
{
    static const char *const keys[] = {"reasoning_content", "thinking", "reasoning"};
    json_t *reasoning = NULL;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        json_t *value = json_object_get(message, keys[i]);
        if (value != NULL && !json_is_string(value))
            return gm_error_set(err, GM_INVALID, "\"%s\" is %s, expected a string", keys[i],
                                gm_record_type_name(value));
        if (gm_json_is_filled(value) && gm_json_is_filled(reasoning) &&
            !json_equal(value, reasoning))
            return gm_error_set(err, GM_INVALID, "has two different reasonings; remove \"%s\"",
                                keys[i]);
        reasoning = value == NULL || gm_json_is_filled(reasoning) ? reasoning : value;
    }
    return reasoning == NULL ? GM_OK
                             : jansson_status(json_object_set(message, keys[0], reasoning) |
                                                  json_object_set(message, keys[1], reasoning),
                                              err);
}

/* Returns 1 for 1 or true, 0 for 0 or false, and -1 for any other value. */
static int json_flag_value(const json_t *value)
{
    const double number = json_is_number(value) ? json_number_value(value) : -1;
    return json_is_true(value) || number == 1 ? 1 : json_is_false(value) || number == 0 ? 0 : -1;
}

static enum gm_status loss_weight_read(json_t *message, bool as_released, uint8_t *learned,
                                       struct gm_error *err)
{
    static const char *const others[] = {"train", "training", "loss", "loss_mask", "train_detail"};
    const json_t *weight = json_object_get(message, "weight");
    const int flag = weight == NULL ? 1 : json_flag_value(weight);
    const bool answers = gm_json_has_role(message, "assistant");
    if (flag < 0 && answers)
        return gm_error_set(err, GM_UNSUPPORTED, "\"weight\" must be 0, 1, false or true");
    *learned = *learned != 0 && answers && flag == 1;
    if (answers || flag == 0) /* Any other "weight" stays, and is reported as an unused field. */
        (void)json_object_del(message, "weight");
    if (*learned != 0 && !as_released && json_flag_value(json_object_get(message, "label")) == 0)
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "\"label\": false is not read; \"weight\": 0 leaves a message out of the loss");
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        const json_t *value = json_object_get(message, others[i]);
        if (gm_json_is_filled(value) && json_flag_value(value) != *learned)
            return gm_error_set(err, GM_UNSUPPORTED,
                                "\"%s\" is not read: only the assistant's messages are learned, "
                                "and \"weight\": 0 leaves one out",
                                others[i]);
    }
    return GM_OK;
}

static enum gm_status media_refuse(const json_t *message, struct gm_error *err)
{
    static const char *const keys[] = {"images", "image", "audio", "videos", "refusal"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (gm_json_is_filled(json_object_get(message, keys[i])))
            return gm_error_set(
                err, GM_UNSUPPORTED,
                "\"%s\" is not read; only the text in \"content\" can be trained on", keys[i]);
    }
    return GM_OK;
}

/* The template closes the turn, so an answer that ends with the same token would have it twice. */
static enum gm_status turn_end_remove(struct gm_record_messages *messages, json_t *message,
                                      struct gm_error *err)
{
    const struct gm_bytes end = messages->turn_end;
    struct gm_bytes text = gm_json_bytes(json_object_get(message, "content"));
    while (text.size_bytes > 0 && text.data[text.size_bytes - 1] <= ' ')
        text.size_bytes--;
    if (end.size_bytes == 0 || text.size_bytes < end.size_bytes ||
        !gm_json_has_role(message, "assistant") ||
        memcmp(text.data + text.size_bytes - end.size_bytes, end.data, end.size_bytes) != 0)
        return GM_OK;
    text.size_bytes -= end.size_bytes;
    messages->turn_end_removed = true;
    return jansson_status(json_object_set_new(message, "content", gm_json_from_bytes(text)), err);
}

/* ---- messages ---- */

static enum gm_status message_add(struct gm_record_messages *messages, json_t *given, bool learns,
                                  struct gm_error *err)
{
    if (!json_is_object(given))
        return gm_error_set(err, GM_INVALID, "is %s, expected an object with a \"role\"",
                            gm_record_type_name(given));
    json_t *message = json_object(), *value;
    const char *key;
    uint8_t learned = learns;
    GM_TRY(jansson_status(json_array_append_new(messages->list, message), err));
    json_object_foreach(given, key, value)
    {
        if (!json_is_null(value))
            GM_TRY(jansson_status(json_object_set_nocheck(message, key, value), err));
    }
    GM_TRY(key_rename(message, "from", "role", err));
    GM_TRY(key_rename(message, "value", "content", err));
    GM_TRY(role_read(messages->template, message, err));
    GM_TRY(media_refuse(message, err));
    GM_TRY(calls_read(message, err));
    GM_TRY(reasoning_read(message, err));
    GM_TRY(content_read(message, err));
    GM_TRY(turn_end_remove(messages, message, err));
    GM_TRY(loss_weight_read(message, messages->as_released, &learned, err));
    gm_buf_append(&messages->learned, &learned, 1);
    return jansson_status(messages->learned.status != GM_OK, err);
}

enum gm_status gm_record_messages_add(struct gm_record_messages *messages, json_t *value,
                                      const char *role, bool learns, struct gm_error *err)
{
    json_t *list = json_is_array(value) ? json_incref(value)
                   : json_is_string(value)
                       ? json_pack("[{s:s,s:O}]", "role", role, "content", value)
                       : json_pack("[O]", value);
    enum gm_status status = jansson_status(list == NULL, err);
    for (size_t i = 0; i < json_array_size(list) && status == GM_OK; i++) {
        const size_t number = json_array_size(messages->list) + 1;
        status = message_add(messages, json_array_get(list, i), learns, err);
        if (status != GM_OK)
            (void)gm_error_at(err, status, "message %zu", number);
    }
    json_decref(list);
    return status;
}

enum gm_status gm_record_reasoning_add(struct gm_record_messages *messages, json_t *reasoning,
                                       struct gm_error *err)
{
    json_t *last = json_array_get(messages->list, json_array_size(messages->list) - 1);
    if (!gm_json_has_role(last, "assistant"))
        return gm_error_set(err, GM_INVALID,
                            "there is a reasoning, but the last message is no answer");
    GM_TRY(jansson_status(json_object_set(last, "reasoning", reasoning), err));
    return reasoning_read(last, err);
}

enum gm_status gm_record_system_add(struct gm_record_messages *messages, json_t *system,
                                    struct gm_error *err)
{
    const json_t *first = json_array_get(messages->list, 0);
    if (gm_json_has_role(first, "system"))
        return json_equal(json_object_get(first, "content"), system)
                   ? GM_OK
                   : gm_error_set(err, GM_INVALID,
                                  "there is a field \"system\" and a different system message; "
                                  "remove one");
    json_t *message = json_pack("{s:s,s:O}", "role", "system", "content", system);
    if (json_array_insert_new(messages->list, 0, message) != 0 ||
        gm_buf_extend(&messages->learned, 1) == NULL)
        return jansson_status(1, err);
    memmove(messages->learned.data + 1, messages->learned.data, messages->learned.size_bytes - 1);
    messages->learned.data[0] = 0;
    return GM_OK;
}

bool gm_record_messages_quote_turn_end(const struct gm_record_messages *messages)
{
    const struct gm_bytes end = messages->turn_end;
    for (size_t i = 0; i < json_array_size(messages->list) && end.size_bytes > 0; i++) {
        const json_t *message = json_array_get(messages->list, i);
        const struct gm_bytes text = gm_json_bytes(json_object_get(message, "content"));
        for (size_t at = 0; at + end.size_bytes <= text.size_bytes; at++) {
            if (text.data[at] == end.data[0] &&
                memcmp(text.data + at, end.data, end.size_bytes) == 0 &&
                gm_json_has_role(message, "user"))
                return true;
        }
    }
    return false;
}

bool gm_record_text_is_blank(struct gm_bytes text)
{
    for (size_t i = 0; i < text.size_bytes; i++) {
        if (text.data[i] > ' ')
            return false;
    }
    return true;
}

bool gm_record_messages_have_blank_answer(const struct gm_record_messages *messages)
{
    const json_t *message, *part;
    size_t i, k;
    json_array_foreach(messages->list, i, message)
    {
        const json_t *content = json_object_get(message, "content");
        bool blank = messages->learned.data[i] != 0 &&
                     gm_record_text_is_blank(gm_json_bytes(content)) &&
                     json_object_get(message, "tool_calls") == NULL;
        json_array_foreach(content, k, part)
        {
            blank = blank && gm_record_text_is_blank(gm_json_bytes(json_object_get(part, "text")));
        }
        if (blank &&
            gm_record_text_is_blank(gm_json_bytes(json_object_get(message, "reasoning_content"))))
            return true;
    }
    return false;
}
