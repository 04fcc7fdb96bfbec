#include "data/text/text_record_columns.h"

#include <stdio.h>
#include <strings.h>

#include "text/chat_json.h"

/* What published datasets call these things. */
static const char *const questions[] = {"instruction", "prompt", "question", "query",
                                        "problem",     "input",  NULL};
static const char *const answers[] = {"output", "response", "completion",
                                      "answer", "solution", NULL};
static const char *const systems[] = {"system", "system_prompt", "system_message", NULL};
static const char *const inputs[] = {"input", NULL}, *const contexts[] = {"context", NULL};
static const char *const chosen[] = {"chosen", "chosen_response", "response_chosen", NULL};
static const char *const rejected[] = {"rejected", "rejected_response", "response_rejected", NULL};
static const char *const options[] = {"choices", "options", "A", "option_a", NULL};
static const char *const texts[] = {"text", "sentence", "utterance", "review", "content", NULL};
static const char *const labels[] = {"label_text", "label_name", "category", "intent", "sentiment",
                                     "emotion",    "topic",      "class",    "label",  NULL};

struct found {
    const char *name; /* as the record spells it; NULL: it has none */
    const json_t *value;
    unsigned count; /* of the names that it has */
};

/* The record's field with the first of these names, in any case. */
static struct found field_among(const json_t *record, const char *const *names)
{
    struct found found = {0};
    const char *name;
    json_t *value;
    for (; *names != NULL; names++) {
        json_object_foreach((json_t *)record, name, value)
        {
            if (strcasecmp(name, *names) == 0 && found.count++ == 0)
                found = (struct found){name, value, 1};
        }
    }
    return found;
}

static bool holds_messages(const json_t *value)
{
    const json_t *first = json_array_get(value, 0);
    return gm_json_field(first, "role") != NULL || gm_json_field(first, "from") != NULL;
}

static struct found conversation_find(const json_t *record)
{
    struct found found = {0};
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)record, name, value)
    {
        if (holds_messages(value))
            found = (struct found){name, value, found.count + 1};
    }
    return found;
}

void gm_record_columns_guess(const json_t *record, bool answered, char *out, size_t size)
{
    const struct found question = field_among(record, questions);
    const struct found answer = field_among(record, answers);
    const struct found conversation = conversation_find(record);
    char output[40] = "";
    if (answered)
        (void)snprintf(output, sizeof output, ", \"output\": \"%s\"",
                       answer.name != NULL ? answer.name : "answer");
    if (conversation.name != NULL)
        (void)snprintf(out, size, "{\"messages\": \"%.40s\"}", conversation.name);
    else
        (void)snprintf(out, size, "{\"instruction\": \"%s\"%s%s}",
                       question.name != NULL ? question.name : "question", output,
                       gm_json_field(record, "system_prompt") != NULL
                           ? ", \"system\": \"system_prompt\""
                           : "");
}

/* A column that has its field's name needs no entry. Without memory, *columns becomes NULL. */
static void column_set(json_t **columns, const char *field, struct found column)
{
    if (column.name == NULL || strcmp(column.name, field) == 0 ||
        json_object_set_new(*columns, field, json_string(column.name)) == 0)
        return;
    json_decref(*columns);
    *columns = NULL;
}

/* Beside another question, "input" is its material, as in Alpaca. The answer to a multiple-choice
   question means nothing without the options, which no field of a record takes. */
json_t *gm_record_columns_plain(const json_t *record, bool answered)
{
    const struct found question = field_among(record, questions);
    const struct found input = field_among(record, inputs), answer = field_among(record, answers);
    const struct found conversation = conversation_find(record);
    const bool has_material = input.count > 0 && question.count > input.count;
    const bool chats = holds_messages(question.value);
    json_t *columns = json_object();
    if (question.count - has_material == 1 && (!answered || answer.count == 1) &&
        field_among(record, options).count == 0) {
        column_set(&columns, chats ? "prompt" : "instruction", question);
        column_set(&columns, "input", has_material ? input : (struct found){0});
        column_set(&columns, "context", field_among(record, contexts));
        if (answered) {
            column_set(&columns, chats ? "completion" : "output", answer);
        } else {
            column_set(&columns, "chosen", field_among(record, chosen));
            column_set(&columns, "rejected", field_among(record, rejected));
        }
    } else if (conversation.count == 1 && answer.count == 0) {
        column_set(&columns, "messages", conversation);
    }
    if (json_object_size(columns) > 0) {
        column_set(&columns, "system", field_among(record, systems));
        return columns;
    }
    json_decref(columns);
    return NULL;
}

/* A "label" of 0 that stayed in the record would mark it as bad. */
json_t *gm_record_columns_labelled(const json_t *record)
{
    const struct found text = field_among(record, texts), label = field_among(record, labels);
    if (!json_is_string(text.value) ||
        !(json_is_string(label.value) || json_is_integer(label.value)))
        return NULL;
    const bool has_number =
        strcmp(label.name, "label") != 0 && json_object_get(record, "label") != NULL;
    return json_pack("{s:s, s:s, s:o*}", "instruction", text.name, "output", label.name, "label",
                     has_number ? json_null() : NULL);
}
