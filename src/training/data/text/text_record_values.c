#include "training/data/text/text_record_values.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "foundations/base/json/json_decode.h"
#include "foundations/text/chat_json.h"

/* ---- lists that are stored as strings ---- */

static bool has_key(const char *text, const char *key)
{
    char json[16], python[16];
    (void)snprintf(json, sizeof json, "\"%s\":", key);
    (void)snprintf(python, sizeof python, "'%s':", key);
    return strstr(text, json) != NULL || strstr(text, python) != NULL;
}

static bool is_list_of_objects(const char *text)
{
    return text[0] == '[' && text[1 + strspn(text + 1, " \n")] == '{';
}

/* Returns whether more text follows the JSON list at the start of `text`, as in a prompt that
   quotes a conversation and then asks about it. */
static bool has_text_after_list(const char *text)
{
    size_t size = strlen(text);
    while (size > 0 && strchr(" \t\r\n", text[size - 1]) != NULL)
        size--;
    if (text[size - 1] == ']')
        return false;
    json_t *list = json_loads(text, JSON_DISABLE_EOF_CHECK, NULL);
    json_decref(list);
    return list != NULL;
}

bool gm_record_holds_list(const char *field, const char *text)
{
    static const char *const turns[] = {"prompt", "completion", "chosen", "rejected"};
    if (text[0] != '[')
        return false;
    for (size_t i = 0; i < sizeof turns / sizeof *turns; i++) {
        if (strcmp(field, turns[i]) == 0)
            return is_list_of_objects(text) && has_key(text, "role") && has_key(text, "content") &&
                   !has_text_after_list(text);
    }
    return gm_text_record_field_is_list(field);
}

enum gm_status gm_record_list_parse(const char *column, struct gm_bytes text, json_t **out,
                                    struct gm_error *err)
{
    int line;
    const enum gm_status status =
        gm_json_decode(text, JSON_ALLOW_NUL, GM_JSON_MEMORY_LARGE, out, &line, err);
    if (status == GM_OK)
        return GM_OK;
    return gm_error_at(
        err, status,
        "\"%.100s\" holds a list, which must be written as JSON (json.dumps in Python)", column);
}

bool gm_record_is_like_messages(const char *text)
{
    text += strspn(text, " \n");
    return (text[0] == '{' || is_list_of_objects(text)) &&
           ((has_key(text, "role") && (has_key(text, "content") || has_key(text, "tool_calls"))) ||
            (has_key(text, "from") && has_key(text, "value")));
}

bool gm_record_holds_messages(const char *text)
{
    json_error_t end;
    text += strspn(text, " \n");
    const char *last = strrchr(text, ']');
    if (!is_list_of_objects(text) || !gm_record_is_like_messages(text) || last == NULL ||
        last[1 + strspn(last + 1, " \t\r\n")] != '\0')
        return false;
    json_t *list = json_loads(text, JSON_DISABLE_EOF_CHECK, &end);
    const bool goes_on = list != NULL && text + end.position <= last;
    json_decref(list);
    return !goes_on;
}

/* ---- numbers ---- */

json_t *gm_record_scalar_text(const json_t *value)
{
    char text[40];
    if (json_is_boolean(value))
        return json_string(json_is_true(value) ? "True" : "False");
    if (json_is_integer(value))
        return json_sprintf("%lld", json_integer_value(value));
    const double number = json_real_value(value);
    if (number == floor(number) && fabs(number) < 1e16)
        return json_sprintf("%.1f", number);
    for (int digits = 1; digits <= 17; digits++) {
        (void)snprintf(text, sizeof text, "%.*g", digits, number);
        if (strtod(text, NULL) == number)
            break;
    }
    return json_string(text);
}

/* ---- values without text ---- */

static const char not_text_key[] = "$not_text";

bool gm_record_is_not_text(const json_t *value)
{
    return json_object_size(value) == 1 && json_is_string(json_object_get(value, not_text_key));
}

enum gm_status gm_record_not_text_refuse(const char *column, const json_t *value,
                                         struct gm_error *err)
{
    return gm_error_set(err, GM_INVALID, "\"%.100s\" is read, but has no text: it holds %.100s",
                        column, json_string_value(json_object_get(value, not_text_key)));
}

void gm_record_placeholder_detect(const json_t *value, bool noted[GM_NOTE_COUNT])
{
    const char *text = json_is_string(value) ? json_string_value(value) : "";
    noted[GM_NOTE_NAN] |= strcmp(text, "NaN") == 0 || strcmp(text, "nan") == 0;
    noted[GM_NOTE_PLACEHOLDER] |= strcmp(text, "<not text>") == 0;
}

/* ---- labels and weights that mark a record as not to be learned ---- */

static bool string_is_word(const json_t *value, const char *word)
{
    const char *text = json_string_value(value);
    if (text == NULL)
        return false;
    text += strspn(text, " ");
    const size_t size = strlen(word);
    return strncasecmp(text, word, size) == 0 && text[size + strspn(text + size, " ")] == '\0';
}

static bool is_false(const json_t *value)
{
    return json_is_false(value) || string_is_word(value, "false");
}

/* Converts a number, a boolean, or a string that spells either. Returns NaN for anything else. */
static double number_of(const json_t *value)
{
    const char *text = json_string_value(value);
    char *end;
    if (is_false(value) || json_is_true(value) || string_is_word(value, "true"))
        return !is_false(value);
    if (text == NULL)
        return json_is_number(value) ? json_number_value(value) : NAN;
    const double number = strtod(text, &end);
    return end != text && end[strspn(end, " ")] == '\0' ? number : NAN;
}

enum gm_status gm_record_bad_example_refuse(const char *field, const char *value,
                                            struct gm_error *err)
{
    return gm_error_set(
        err, GM_UNSUPPORTED,
        "\"%s\": %s marks a record that should not be learned; remove such records, "
        "or if it means something else, set \"columns\": {\"%s\": null} in \"data\"",
        field, value, field);
}

/* Returns the word of disapproval that the value is, or NULL. */
static const char *bad_word_find(const json_t *value)
{
    static const char *const words[] = {"bad", "rejected", "no"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (string_is_word(value, words[i]))
            return words[i];
    }
    return number_of(value) == -1 ? "-1" : NULL;
}

/* A label that the answer repeats is a class to be learned, and no verdict on that answer. So is a
   number beside an answer of one word, which names that class. */
static bool label_disapproves(const json_t *value, const json_t *answer)
{
    const json_t *last = json_array_get(answer, json_array_size(answer) - 1);
    const json_t *said = last != NULL ? json_object_get(last, "content") : answer;
    const char *word = bad_word_find(value), *text = json_string_value(said);
    if (word == NULL || text == NULL)
        return word != NULL;
    text += strspn(text, " ");
    if (word[0] == '-' && text[strcspn(text, " .!")] == '\0')
        return false;
    return strncasecmp(text, word, strlen(word)) != 0 || isalnum((unsigned char)text[strlen(word)]);
}

/* Checks whether a "label" marks the record as a bad example. Only a record with a prompt and an
   answer is refused: on plain text a label is usually a class, and on a preference pair it is the
   index of the winner. */
static enum gm_status label_check(const char *field, const json_t *value, bool answered,
                                  bool noted[GM_NOTE_COUNT], struct gm_error *err)
{
    const double number = number_of(value);
    noted[GM_NOTE_LABEL_CLASS] = !isnan(number) && number != 0 && number != 1;
    if (answered && is_false(value))
        return gm_record_bad_example_refuse(field, "false", err);
    noted[GM_NOTE_LABEL_ZERO] = answered && number == 0;
    noted[GM_NOTE_LABEL_DOUBTFUL] = number == 0 || (!answered && bad_word_find(value) != NULL);
    return GM_OK;
}

enum gm_status gm_record_label_check(const json_t *record, enum gm_record_kind kind,
                                     const json_t *answer, bool noted[GM_NOTE_COUNT],
                                     struct gm_error *err)
{
    const bool finished = kind == GM_RECORD_TEXT || kind == GM_RECORD_TOKENS;
    const bool answered = !finished && kind != GM_RECORD_PAIR;
    const char *field;
    json_t *value;
    json_object_foreach((json_t *)record, field, value)
    {
        const bool weight = strcasecmp(field, "weight") == 0;
        const bool label = strcasecmp(field, "label") == 0, tag = strcasecmp(field, "kto_tag") == 0;
        if (label)
            GM_TRY(label_check(field, value, answered, noted, err));
        noted[GM_NOTE_LABEL_BAD] |= answered && (label || tag) && label_disapproves(value, answer);
        if (!weight && !tag)
            continue;
        const double number = number_of(value);
        if (weight && !isnan(number) && number != 1 && (number == 0 || !finished))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "a \"%s\" for the whole record is not supported; to learn all "
                                "records alike, set \"columns\": {\"%s\": null} in \"data\", and "
                                "remove any that should not be learned",
                                field, field);
        if (number == 0)
            return gm_record_bad_example_refuse(field, is_false(value) ? "false" : "0", err);
    }
    return GM_OK;
}
