#include "training/data/text/text_record_prompt.h"

#include <ctype.h>

#include "foundations/text/chat_json.h"
#include "training/data/json_records.h"
#include "training/data/text/text_record_fields.h"
#include "training/data/text/text_record_messages.h"
#include "training/data/text/text_record_values.h"

size_t gm_record_prompt_message_count(const json_t *messages)
{
    size_t count = json_array_size(messages);
    while (count > 0 && gm_record_message_is_of(json_array_get(messages, count - 1), "assistant"))
        count--;
    return count;
}

size_t gm_record_prompt_token_count(const struct gm_sample_tokens *tokens)
{
    size_t count = tokens->learned.size_bytes;
    while (count > 0 && tokens->learned.data[count - 1] == 0)
        count--;
    while (count > 0 && tokens->learned.data[count - 1] != 0)
        count--;
    return count > 0 ? count : tokens->learned.size_bytes;
}

enum gm_status gm_record_prompt_make(json_t *given, json_t **out, struct gm_error *err)
{
    *out = json_is_array(given)    ? json_copy(given)
           : json_is_string(given) ? json_pack("[{s:s,s:O}]", "role", "user", "content", given)
                                   : json_pack("[O]", given);
    if (*out == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const size_t count = gm_record_prompt_message_count(*out);
    while (json_array_size(*out) > count)
        (void)json_array_remove(*out, json_array_size(*out) - 1);
    return count > 0 ? GM_OK : gm_error_set(err, GM_INVALID, "the prompt is empty");
}

enum gm_status gm_record_prompt_ids_cut(struct gm_text_record *record, struct gm_error *err)
{
    struct gm_sample_tokens *tokens = &record->tokens;
    const size_t count = gm_record_prompt_token_count(tokens);
    int failed = (record->prompt = json_array()) == NULL || tokens->ids.status != GM_OK;
    for (size_t i = 0; failed == 0 && i < count; i++)
        failed = json_array_append_new(
            record->prompt, json_integer(gm_load_u32(tokens->ids.data + i * sizeof(uint32_t))));
    if (failed != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    tokens->learned.size_bytes = count;
    tokens->ids.size_bytes = count * sizeof(uint32_t);
    return GM_OK;
}

static bool has_big_integer(json_t *value) /* NOLINT(misc-no-recursion): as deep as the parser */
{
    const char *key;
    json_t *member;
    size_t i;
    bool found = json_object_get(value, GM_JSON_BIG_INTEGER) != NULL;
    json_object_foreach(value, key, member) found = found || has_big_integer(member);
    json_array_foreach(value, i, member) found = found || has_big_integer(member);
    return found;
}

enum gm_status gm_record_prompt_integers_check(const struct gm_conversation *conversation,
                                               struct gm_error *err)
{
    if (has_big_integer(conversation->messages) || has_big_integer(conversation->variables))
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "a chat template takes no integer of more than 64 bits; write it as a string");
    return GM_OK;
}

bool gm_record_prompt_is_answered(const json_t *messages, const json_t *columns)
{
    static const char *const names[] = {"messages", "conversations", "conversation", "chosen"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(gm_record_column_name(columns, "prompt"), names[i]) == 0)
            return true;
    }
    return gm_json_field(json_array_get(messages, json_array_size(messages) - 1), "from") != NULL;
}

static json_t *filled_field_choose(const json_t *object, const char *key, const char *other)
{
    return gm_json_field(object, gm_json_is_filled(json_object_get(object, key)) ? key : other);
}

/* Returns the rest of `text` after the first occurrence of `value`, or NULL if there is none. White
   space around the value is ignored. */
static const char *text_after_value(const char *text, json_t *value)
{
    json_t *string = json_is_number(value) || json_is_boolean(value) ? gm_record_scalar_text(value)
                                                                     : json_incref(value);
    json_t *part = gm_json_from_bytes(gm_chat_trim(gm_json_bytes(string)));
    const char *wanted = json_string_length(part) > 0 ? json_string_value(part) : NULL;
    const char *found = wanted != NULL ? strstr(text, wanted) : NULL;
    const char *after = found != NULL ? found + strlen(wanted) : NULL;
    json_decref(string);
    json_decref(part);
    return after;
}

static const char *text_skip_past_value(const char *text, json_t *value)
{
    const char *after = text_after_value(text, value);
    return after != NULL ? after : text;
}

bool gm_record_text_is_answered(const json_t *record)
{
    const char *text = json_string_value(json_object_get(record, "text"));
    json_t *turns;
    if (text == NULL)
        return false;
    if (gm_record_json_get(record, "conversations", JSON_ARRAY, &turns, NULL) != GM_OK ||
        turns == NULL) {
        json_t *instruction = gm_json_field(record, "instruction");
        text = text_skip_past_value(text_skip_past_value(text, instruction),
                                    filled_field_choose(record, "input", "context"));
        return instruction != NULL &&
               text_after_value(text, filled_field_choose(record, "output", "response")) != NULL;
    }
    const size_t count = gm_record_prompt_message_count(turns);
    text = text_skip_past_value(
        text, filled_field_choose(json_array_get(turns, count - 1), "content", "value"));
    const bool answered = text_after_value(text, filled_field_choose(json_array_get(turns, count),
                                                                     "content", "value")) != NULL;
    json_decref(turns);
    return answered;
}

bool gm_record_prompt_ends_in_answer(const json_t *record, const json_t *text)
{
    static const char *const keys[] = {"answer", "solution", "completion", "output", "response"};
    const struct gm_bytes whole = gm_chat_trim(gm_json_bytes(text));
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        const struct gm_bytes answer =
            gm_chat_trim(gm_json_bytes(json_object_get(record, keys[i])));
        if (answer.size_bytes == 0 || answer.size_bytes >= whole.size_bytes)
            continue;
        const uint8_t *end = whole.data + whole.size_bytes - answer.size_bytes;
        if (isspace(end[-1]) && memcmp(end, answer.data, answer.size_bytes) == 0)
            return true;
    }
    return false;
}
