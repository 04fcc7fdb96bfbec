#include "training/data/text/text_record_format.h"

#include <assert.h>
#include <stdio.h>

#include "foundations/base/text_view.h"
#include "foundations/text/chat_json.h"
#include "training/data/text/text_record_columns.h"
#include "training/data/text/text_record_messages.h"
#include "training/data/text/text_record_prompt.h"
#include "training/data/text/text_record_values.h"

static enum gm_status alloc_check(const json_t *value, struct gm_error *err)
{
    return value != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

static bool has_key(const json_t *record, const char *key)
{
    return gm_json_field(record, key) != NULL;
}

/* ---- fields ---- */

bool gm_record_format_uses_key(const struct gm_record_format *format, const char *key)
{
    for (size_t i = 0; i < format->read_count; i++) {
        if (strcmp(format->read[i], key) == 0)
            return true;
    }
    return false;
}

enum gm_status gm_record_format_texts_check(const struct gm_record_format *format,
                                            const json_t *record, enum gm_status status,
                                            struct gm_error *err)
{
    for (size_t i = 0; i < format->read_count; i++) {
        const json_t *value = json_object_get(record, format->read[i]);
        if (gm_record_is_not_text(value))
            return gm_record_not_text_refuse(
                gm_record_column_name(format->options->columns, format->read[i]), value, err);
    }
    return status;
}

static json_t *field_take(struct gm_record_format *format, const json_t *record, const char *key)
{
    assert(format->read_count < GM_RECORD_FIELDS_MAX);
    format->read[format->read_count++] = key;
    return gm_json_field(record, key);
}

/* Returns whether a string field holds encoded JSON, as each answer of a ShareGPT pair does. A
   completion after a plain prompt is literal text, even if it looks like a conversation. */
static bool string_holds_json(const json_t *record, const char *key, const char *text)
{
    const char *prompt = json_string_value(json_object_get(record, "prompt"));
    if (has_key(record, "conversations") &&
        (strcmp(key, "chosen") == 0 || strcmp(key, "rejected") == 0) &&
        gm_record_is_like_messages(text))
        return true;
    const bool asked =
        strcmp(key, "completion") == 0 && prompt != NULL && !gm_record_holds_list("prompt", prompt);
    return !asked && gm_record_holds_list(key, text);
}

/* Sets *out to a new reference to the field, or NULL if it is missing. As for a CSV cell, encoded
   lists are parsed and numbers become text. */
static enum gm_status value_field_read(struct gm_record_format *format, const json_t *record,
                                       const char *key, json_t **out, struct gm_error *err)
{
    json_t *value = field_take(format, record, key);
    const char *text = json_string_value(value);
    if (text != NULL && !format->options->as_released && string_holds_json(record, key, text))
        return gm_record_list_parse(gm_record_column_name(format->options->columns, key),
                                    gm_json_bytes(value), out, err);
    format->noted[GM_NOTE_MESSAGES_AS_TEXT] |= text != NULL && gm_record_is_like_messages(text);
    if ((!json_is_number(value) && !json_is_boolean(value)) || gm_text_record_field_is_list(key)) {
        *out = json_incref(value);
        return GM_OK;
    }
    format->noted[GM_NOTE_NUMBER] = true;
    return alloc_check(*out = gm_record_scalar_text(value), err);
}

/* Reads a field that must be a string or, with `or_messages`, may also be a list or an object. */
static enum gm_status text_read(struct gm_record_format *format, const json_t *record,
                                const char *key, bool or_messages, json_t **out,
                                struct gm_error *err)
{
    GM_TRY(value_field_read(format, record, key, out, err));
    const bool messages = or_messages && (json_is_array(*out) || json_is_object(*out));
    if (!json_is_string(*out) && !messages)
        return gm_error_set(
            err, GM_INVALID, "\"%.100s\" is %s, expected a string%s%s",
            gm_record_column_name(format->options->columns, key),
            gm_record_type_name(json_object_get(record, key)),
            or_messages ? " or a list of messages" : "",
            json_is_null(json_object_get(record, key)) ? "; remove the records that lack it" : "");
    format->chat |= messages;
    return GM_OK;
}

static enum gm_status messages_field_read(struct gm_record_format *format, const json_t *record,
                                          const char *key, json_t **out, struct gm_error *err)
{
    (void)field_take(format, record, key);
    format->chat = true;
    GM_TRY(gm_record_json_get(record, key, JSON_ARRAY, out, err));
    return *out != NULL ? GM_OK : alloc_check(*out = json_array(), err);
}

/* ---- Alpaca ---- */

static json_t *strings_join(const struct gm_bytes *parts, size_t count)
{
    struct gm_buf text;
    gm_buf_init(&text, UINT32_MAX);
    for (size_t i = 0; i < count; i++)
        gm_buf_append(&text, parts[i].data, parts[i].size_bytes);
    json_t *joined = text.status == GM_OK ? gm_json_from_bytes(gm_buf_view(&text)) : NULL;
    gm_buf_fini(&text);
    return joined;
}

/* Builds the prompt. A model without a chat template gets Stanford Alpaca's, which it expects. */
static json_t *alpaca_question(struct gm_bytes instruction, struct gm_bytes input, bool chat)
{
    const bool more = input.size_bytes > 0;
    const struct gm_bytes plain[] = {instruction, gm_text_view(more ? "\n\n" : ""), input};
    const struct gm_bytes stanford[] = {
        gm_text_view("Below is an instruction that describes a task"),
        gm_text_view(more ? ", paired with an input that provides further context" : ""),
        gm_text_view(". Write a response that appropriately completes the request.\n\n"
                     "### Instruction:\n"),
        instruction,
        gm_text_view(more ? "\n\n### Input:\n" : ""),
        input,
        gm_text_view("\n\n### Response:\n")};
    return chat ? strings_join(plain, sizeof plain / sizeof *plain)
                : strings_join(stanford, sizeof stanford / sizeof *stanford);
}

static int turn_append(json_t *messages, const char *role, json_t *text)
{
    return json_array_append_new(messages, json_pack("{s:s,s:O}", "role", role, "content", text));
}

/* "history" has earlier questions and answers in pairs. */
static enum gm_status history_read(const json_t *history, json_t *question, json_t *messages,
                                   struct gm_error *err)
{
    const json_t *pair;
    size_t i;
    int failed = 0;
    bool pairs = json_is_array(history) || !gm_json_is_filled(history);
    json_array_foreach(history, i, pair)
    {
        pairs = pairs && json_array_size(pair) == 2;
        failed |= turn_append(messages, "user", json_array_get(pair, 0));
        failed |= turn_append(messages, "assistant", json_array_get(pair, 1));
    }
    if (!pairs)
        return gm_error_set(err, GM_INVALID, "\"history\" is not a list of [question, answer]");
    return alloc_check((failed | turn_append(messages, "user", question)) == 0 ? messages : NULL,
                       err);
}

static enum gm_status alpaca_prompt_read(struct gm_record_format *format, const json_t *record,
                                         bool has_template, struct gm_error *err)
{
    json_t *instruction = NULL, *input = NULL, *question = NULL, *history = NULL;
    enum gm_status status = text_read(format, record, "instruction", false, &instruction, err);
    if (status == GM_OK && has_key(record, "input"))
        status = text_read(format, record, "input", false, &input, err);
    else if (status == GM_OK && has_key(record, "context")) /* Dolly's name for "input" */
        status = text_read(format, record, "context", false, &input, err);
    format->chat |= has_template;
    format->noted[GM_NOTE_ALPACA] = !format->chat;
    if (status == GM_OK) {
        question = alpaca_question(gm_json_bytes(instruction), gm_json_bytes(input), format->chat);
        format->prompt = format->chat ? json_array() : json_incref(question);
        status = alloc_check(question, err);
    }
    if (status == GM_OK && format->chat)
        status = value_field_read(format, record, "history", &history, err);
    if (status == GM_OK && format->chat)
        status = history_read(history, question, format->prompt, err);
    json_decref(history);
    json_decref(instruction);
    json_decref(input);
    json_decref(question);
    return status;
}

/* ---- supervised records ---- */

static bool is_pair(const json_t *record)
{
    return (has_key(record, "chosen") && has_key(record, "rejected")) ||
           has_key(record, "preferred_output");
}

static enum gm_status dpo_objective_error(struct gm_error *err)
{
    return gm_error_set(err, GM_INVALID,
                        "a preference pair, which needs \"objective\": \"dpo\" in the job");
}

static bool has_ids(const json_t *record)
{
    const bool masked = has_key(record, "labels") || has_key(record, "completion_mask") ||
                        has_key(record, "assistant_masks") || has_key(record, "loss_mask");
    const bool texts =
        has_key(record, "messages") || has_key(record, "prompt") || has_key(record, "text");
    return has_key(record, "input_ids") && (masked || !texts);
}

static enum gm_status token_id_fields_read(struct gm_record_format *format, const json_t *record,
                                           struct gm_error *err)
{
    static const char *const keys[] = {"input_ids",       "labels",    "completion_mask",
                                       "assistant_masks", "loss_mask", "attention_mask"};
    format->kind = GM_RECORD_TOKENS;
    GM_TRY(alloc_check(format->answers[0] = json_object(), err));
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        json_t *list;
        GM_TRY(value_field_read(format, record, keys[i], &list, err));
        if (list != NULL && json_object_set_new(format->answers[0], keys[i], list) != 0)
            return alloc_check(NULL, err);
    }
    return GM_OK;
}

static enum gm_status supervised_fields_read(struct gm_record_format *format, const json_t *record,
                                             bool has_template, struct gm_error *err)
{
    json_t **answer = &format->answers[0];
    if (has_ids(record))
        return token_id_fields_read(format, record, err);
    const json_t *messages = json_object_get(record, "messages");
    const bool completes =
        has_key(record, "prompt") && json_object_get(record, "completion") != NULL;
    if (is_pair(record) &&
        gm_json_has_role(json_array_get(messages, json_array_size(messages) - 1), "user"))
        return dpo_objective_error(err);
    if (json_is_array(messages) || (gm_json_is_filled(messages) && !completes))
        return messages_field_read(format, record, "messages", answer, err);
    if (completes) {
        GM_TRY(text_read(format, record, "prompt", true, &format->prompt, err));
        return text_read(format, record, "completion", true, answer, err);
    }
    if (gm_record_is_raw_text(record, format->options->allowed, has_template)) {
        format->kind = GM_RECORD_TEXT;
        return text_read(format, record, "text", false, answer, err);
    }
    if (is_pair(record))
        return dpo_objective_error(err);
    if (has_key(record, "conversations"))
        return messages_field_read(format, record, "conversations", answer, err);
    const char *output =
        has_key(record, "response") && !has_key(record, "output") ? "response" : "output";
    if (has_key(record, "instruction") && json_object_get(record, output) != NULL) {
        GM_TRY(text_read(format, record, output, false, answer, err));
        return alpaca_prompt_read(format, record, has_template, err);
    }
    if (has_key(record, "text") && has_key(record, "prompt"))
        return gm_error_set(
            err, GM_INVALID,
            "there is a \"prompt\" and a \"text\", but no \"completion\"; if the text "
            "is the answer, set \"columns\": {\"completion\": \"text\"} in \"data\", "
            "and to learn it alone, {\"prompt\": null}");
    char columns[128];
    gm_record_columns_guess(record, true, columns, sizeof columns);
    return gm_record_fields_refuse(
        record,
        "\"text\", \"messages\", \"conversations\", \"prompt\" and \"completion\", "
        "\"instruction\" and \"output\", or \"input_ids\"",
        columns, err);
}

/* ---- preference pairs ---- */

/* This and common_messages_extract() extract the common prompt from a pair's answers, like TRL's
   extract_prompt: it ends where they differ, and each answer keeps at least its last item. */
static enum gm_status common_text_extract(struct gm_record_format *format, struct gm_error *err)
{
    const struct gm_bytes a = gm_json_bytes(format->answers[0]);
    const struct gm_bytes b = gm_json_bytes(format->answers[1]);
    const size_t size = a.size_bytes < b.size_bytes ? a.size_bytes : b.size_bytes;
    size_t at = 0;
    while (at < size && a.data[at] == b.data[at])
        at++;
    const bool differ = at < size;
    at -= !differ && at > 0;
    while (at > 0 && (a.data[at] & 0xc0) == 0x80)
        at--;
    at -= differ && at > 0 && a.data[at - 1] == ' ';
    format->prompt = gm_json_from_bytes((struct gm_bytes){a.data, at});
    for (int i = 0; i < 2; i++) {
        const struct gm_bytes whole = i == 0 ? a : b;
        json_t *rest =
            gm_json_from_bytes((struct gm_bytes){whole.data + at, whole.size_bytes - at});
        json_decref(format->answers[i]);
        GM_TRY(alloc_check(format->answers[i] = rest, err));
    }
    return alloc_check(format->prompt, err);
}

static enum gm_status common_messages_extract(struct gm_record_format *format, struct gm_error *err)
{
    const json_t *a = format->answers[0], *b = format->answers[1];
    size_t at = 0;
    while (at + 1 < json_array_size(a) && at + 1 < json_array_size(b) &&
           json_equal(json_array_get(a, at), json_array_get(b, at)))
        at++;
    int failed = (format->prompt = json_array()) == NULL;
    for (size_t k = 0; k < at; k++)
        failed |= json_array_append(format->prompt, json_array_get(a, k));
    for (int i = 0; i < 2; i++) {
        json_t *rest = json_array();
        for (size_t k = at; k < json_array_size(format->answers[i]); k++)
            failed |= json_array_append(rest, json_array_get(format->answers[i], k));
        json_decref(format->answers[i]);
        format->answers[i] = rest;
    }
    return alloc_check(failed == 0 ? format->prompt : NULL, err);
}

static enum gm_status implicit_prompt_find(struct gm_record_format *format, const json_t *record,
                                           bool has_template, struct gm_error *err)
{
    static const char *const keys[] = {"question", "query", "input", "context"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys && !format->chat; i++) {
        if (gm_json_is_filled(json_object_get(record, keys[i])))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "\"%s\" is not read; if it is the prompt, set \"columns\": "
                                "{\"%s\": \"%s\"} in \"data\"",
                                keys[i], has_template ? "instruction" : "prompt", keys[i]);
    }
    GM_TRY(format->chat ? common_messages_extract(format, err) : common_text_extract(format, err));
    if (!gm_json_is_filled(format->prompt))
        return gm_error_set(err, GM_INVALID,
                            "there is no \"prompt\", and \"chosen\" and \"rejected\" do not begin "
                            "with the same one");
    return GM_OK;
}

static bool begins_with_question(const json_t *messages)
{
    const json_t *first = json_array_get(messages, 0);
    const char *from = json_string_value(json_object_get(first, "from"));
    return gm_json_has_role(first, "user") || gm_json_has_role(first, "system") ||
           (from != NULL && (strcmp(from, "human") == 0 || strcmp(from, "system") == 0));
}

static enum gm_status preference_pair_read(struct gm_record_format *format, const json_t *record,
                                           bool has_template, struct gm_error *err)
{
    format->kind = GM_RECORD_PAIR;
    if (has_key(record, "preferred_output")) {
        format->source = field_take(format, record, "input");
        if (!has_key(format->source, "messages"))
            return gm_error_set(err, GM_INVALID, "\"input\" has no \"messages\"");
        GM_TRY(text_read(format, record, "preferred_output", true, &format->answers[0], err));
        GM_TRY(text_read(format, record, "non_preferred_output", true, &format->answers[1], err));
        return messages_field_read(format, format->source, "messages", &format->prompt, err);
    }
    if (!has_key(record, "chosen") && !has_key(record, "rejected"))
        return gm_record_fields_refuse(
            record, "\"chosen\" and \"rejected\", since the job's objective is \"dpo\"",
            "{\"chosen\": \"better\", \"rejected\": \"worse\"}", err);
    GM_TRY(text_read(format, record, "chosen", true, &format->answers[0], err));
    GM_TRY(text_read(format, record, "rejected", true, &format->answers[1], err));
    /* In the UltraFeedback dataset, both answers are conversations that include the prompt. */
    if (begins_with_question(format->answers[0]))
        return implicit_prompt_find(format, record, has_template, err);
    if (has_key(record, "prompt"))
        return text_read(format, record, "prompt", true, &format->prompt, err);
    if (has_key(record, "messages") || has_key(record, "conversations"))
        return messages_field_read(format, record,
                                   has_key(record, "messages") ? "messages" : "conversations",
                                   &format->prompt, err);
    if (has_key(record, "instruction"))
        return alpaca_prompt_read(format, record, has_template, err);
    return implicit_prompt_find(format, record, has_template, err);
}

/* ---- prompts ---- */

static enum gm_status prompt_field_read(struct gm_record_format *format, const json_t *record,
                                        const char *key, struct gm_error *err)
{
    json_t *value = field_take(format, record, key);
    if (json_is_number(json_array_get(value, 0))) {
        format->kind = GM_RECORD_TOKENS;
        return alloc_check(format->answers[0] = json_pack("{s:O}", "input_ids", value), err);
    }
    const json_t *answer = json_object_get(record, is_pair(record) ? "chosen" : "completion");
    const bool encoded =
        json_is_string(value) && gm_record_holds_messages(json_string_value(value));
    format->chat = encoded || has_key(json_array_get(answer, 0), "role");
    GM_TRY(encoded ? gm_record_list_parse(key, gm_json_bytes(value), &format->prompt, err)
                   : text_read(format, record, key, true, &format->prompt, err));
    format->noted[GM_NOTE_PROMPT_SOLVED] = gm_record_prompt_ends_in_answer(record, format->prompt);
    if (gm_record_prompt_message_count(format->prompt) == json_array_size(format->prompt) ||
        gm_record_prompt_is_answered(format->prompt, format->options->columns))
        return GM_OK;
    return gm_error_set(
        err, GM_UNSUPPORTED,
        "the prompt ends with a message of the assistant, and a begun answer cannot be continued; "
        "if that is the solution, call the field \"messages\"");
}

/* Finds a record's prompt. As in TRL, "prompt" wins: it is often added beside a conversation. */
static enum gm_status prompt_find(struct gm_record_format *format, const json_t *record,
                                  bool has_template, struct gm_error *err)
{
    char columns[128];
    if (has_key(record, "prompt"))
        return prompt_field_read(format, record, "prompt", err);
    if (has_ids(record))
        return token_id_fields_read(format, record, err);
    if (has_key(record, "messages") || has_key(record, "conversations"))
        return messages_field_read(format, record,
                                   has_key(record, "messages") ? "messages" : "conversations",
                                   &format->prompt, err);
    if (has_key(record, "instruction") &&
        (!has_key(record, "text") || has_key(record, "output") || has_key(record, "response")))
        return alpaca_prompt_read(format, record, has_template, err);
    if (has_key(record, "text"))
        return prompt_field_read(format, record, "text", err);
    if (is_pair(record))
        return preference_pair_read(format, record, has_template, err);
    gm_record_columns_guess(record, false, columns, sizeof columns);
    return gm_record_fields_refuse(
        record,
        "\"prompt\", \"messages\", \"conversations\", \"instruction\", \"text\" or \"input_ids\"",
        columns, err);
}

/* ---- all formats ---- */

/* Applies the job's default system message, unless the conversation has its own. */
static enum gm_status defaults_apply(struct gm_record_format *format, struct gm_error *err)
{
    const struct gm_record_defaults *all = &format->options->defaults;
    const json_t *first =
        json_array_get(format->prompt != NULL ? format->prompt : format->answers[0], 0);
    format->noted[GM_NOTE_NO_CHAT] =
        !format->chat && (all->system != NULL || all->variables != NULL);
    const bool implicit = format->kind == GM_RECORD_PAIR && !format->options->prompts &&
                          !gm_record_format_uses_key(format, "prompt");
    const char *advice =
        implicit    ? "write \"chosen\" and \"rejected\" as messages, or give the pair a \"prompt\""
        : all->chat ? "write the prompt as messages"
                    : "write the prompt as messages, set \"chat\": true in \"data\", or generate "
                      "with --chat";
    if (format->noted[GM_NOTE_NO_CHAT] && format->prompt != NULL)
        return gm_error_set(err, GM_INVALID, "%s needs a conversation: %s",
                            all->system != NULL ? "a system message" : "\"chat_template_kwargs\"",
                            advice);
    if (!format->chat || all->system == NULL || format->system != NULL ||
        gm_record_message_is_of(first, "system") || gm_json_has_role(first, "developer"))
        return GM_OK;
    format->system = json_string(all->system);
    return format->system != NULL
               ? GM_OK
               : gm_error_set(err, GM_INVALID, "the system message is not valid UTF-8");
}

static enum gm_status system_refuse(const struct gm_record_format *format, const json_t *columns,
                                    bool has_template, struct gm_error *err)
{
    const char *system = gm_record_column_name(columns, "system");
    char output[80] = "";
    if (!has_template)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "\"%.40s\" is not read, because the model has no chat template; set "
                            "\"chat_template\" in the job, or \"system\" to null in \"columns\"",
                            system);
    if (format->kind != GM_RECORD_PAIR && !format->options->prompts)
        (void)snprintf(output, sizeof output, ", \"output\": \"%.40s\"",
                       gm_record_column_name(columns, "completion"));
    return gm_error_set(err, GM_UNSUPPORTED,
                        "\"%.40s\" is not read, because a \"prompt\" string bypasses the chat "
                        "template; to use it, set \"columns\": {\"system\": \"%.40s\", "
                        "\"instruction\": \"%.40s\"%s} in \"data\"",
                        system, system, gm_record_column_name(columns, "prompt"), output);
}

/* Rejects a record marked as bad. An older release's run only warns, to resume on the same data. */
static enum gm_status bad_example_check(const struct gm_record_format *format, const json_t *record,
                                        struct gm_error *err)
{
    const enum gm_status status =
        gm_record_label_check(record, format->kind, format->answers[0], format->noted, err);
    if (!format->options->as_released)
        return status;
    format->noted[GM_NOTE_LABEL_DOUBTFUL] |= status != GM_OK;
    format->noted[GM_NOTE_LABEL_ZERO] = false;
    return GM_OK;
}

/* Rejects unused fields such as images or tools, unless they only describe a plain text. */
static enum gm_status unused_fields_refuse(const struct gm_record_format *format,
                                           const json_t *record, struct gm_error *err)
{
    static const char *const media[] = {"images", "image", "videos", "video", "audios", "audio"};
    static const char *const chat[] = {"tools", "functions", "history"};
    if (!format->options->prompts) /* a prompt's label is for the reward function */
        GM_TRY(bad_example_check(format, record, err));
    if (format->kind == GM_RECORD_TEXT || format->kind == GM_RECORD_TOKENS)
        return GM_OK;
    for (size_t i = 0; i < sizeof media / sizeof *media; i++) {
        if (gm_json_is_filled(json_object_get(record, media[i])))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "\"%s\" is not read: only text can be trained on. Remove the field "
                                "to train on the text alone, or set it to null in \"columns\"",
                                media[i]);
    }
    for (size_t i = 0; i < sizeof chat / sizeof *chat; i++) {
        if (gm_json_is_filled(json_object_get(record, chat[i])) &&
            !gm_record_format_uses_key(format, chat[i]))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "\"%s\" is not read in a record of this format; write the record "
                                "as a list of messages, or remove the field",
                                chat[i]);
    }
    return GM_OK;
}

/* DataFrame.to_json writes one object of columns by default, each with its cells by row number. */
static bool is_data_frame(const json_t *record)
{
    const char *name;
    json_t *column;
    if (has_key(record, "columns") && has_key(record, "data") && !gm_text_record_known(record))
        return true; /* pandas' orient="split" */
    json_object_foreach((json_t *)record, name, column)
    {
        const char *row = json_object_iter_key(json_object_iter(column));
        if (row == NULL || row[strspn(row, "0123456789")] != '\0')
            return false;
    }
    return json_object_size(record) > 0;
}

enum gm_status gm_record_format_find(const json_t *record, const struct gm_record_options *options,
                                     bool noted[GM_NOTE_COUNT], struct gm_record_format *out,
                                     struct gm_error *err)
{
    const bool has_template = json_object_get(options->model->templates, "default") != NULL;
    const bool preference = options->preference;
    *out = (struct gm_record_format){.kind = GM_RECORD_ANSWER, .options = options};
    out->noted = noted;
    if (is_data_frame(record))
        return gm_error_set(err, GM_INVALID,
                            "this is a whole table as pandas writes it, not a record; save it with "
                            "to_json(path, orient=\"records\", lines=True)");
    GM_TRY(gm_record_fields_choose(record, options->columns, &out->chosen_fields, err));
    out->source = record = out->chosen_fields != NULL ? out->chosen_fields : record;
    GM_TRY(options->prompts ? prompt_find(out, record, has_template, err)
           : preference     ? preference_pair_read(out, record, has_template, err)
                            : supervised_fields_read(out, record, has_template, err));
    out->chat |= options->defaults.chat && out->prompt != NULL &&
                 (options->prompts || gm_record_format_uses_key(out, "prompt"));
    if (!out->chat && out->prompt != NULL && gm_json_is_filled(json_object_get(record, "system")))
        return system_refuse(out, options->columns, has_template, err);
    if (out->chat) {
        out->kind = preference ? GM_RECORD_PAIR : GM_RECORD_CHAT;
        if (gm_json_is_filled(json_object_get(record, "system")))
            GM_TRY(text_read(out, record, "system", false, &out->system, err));
        if (!preference && !options->prompts && has_key(options->columns, "reasoning") &&
            gm_json_is_filled(json_object_get(record, "reasoning")))
            GM_TRY(text_read(out, record, "reasoning", false, &out->reasoning, err));
    }
    if (out->chat && out->source == record) {
        (void)field_take(out, record, "tools");
        (void)field_take(out, record, "functions");
        (void)field_take(out, record, "documents");
        (void)field_take(out, record, "chat_template_kwargs");
    }
    GM_TRY(defaults_apply(out, err));
    return unused_fields_refuse(out, record, err);
}

void gm_record_format_fini(struct gm_record_format *format)
{
    json_decref(format->chosen_fields);
    json_decref(format->system);
    json_decref(format->reasoning);
    json_decref(format->prompt);
    json_decref(format->answers[0]);
    json_decref(format->answers[1]);
}
