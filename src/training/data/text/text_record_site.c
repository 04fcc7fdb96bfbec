#include "training/data/text/text_record_site.h"

#include "foundations/base/mem.h"
#include "foundations/text/chat_json.h"
#include "training/data/text/text_record_values.h"

/* ---- conversations ---- */

/* Reads a message's "content", which is a string or a list of text parts. The parts of a list are
   concatenated in `joined`. */
static enum gm_status content_read(const json_t *content, struct gm_buf *joined,
                                   struct gm_bytes *out, struct gm_error *err)
{
    const json_t *part;
    size_t i;
    if (json_is_string(content)) {
        *out = gm_json_bytes(content);
        return GM_OK;
    }
    json_array_foreach(content, i, part)
    {
        const json_t *text = json_object_get(part, "text");
        if (!json_is_string(text))
            return gm_error_set(err, GM_UNSUPPORTED, "a part of \"content\" is not a string");
        gm_buf_append(joined, json_string_value(text), json_string_length(text));
    }
    if (!json_is_array(content))
        return gm_error_set(err, GM_INVALID, "\"content\" is not a string");
    if (joined->status != GM_OK)
        return gm_error_set(err, joined->status, "not enough memory");
    *out = gm_buf_view(joined);
    return GM_OK;
}

static enum gm_status message_read(const json_t *object, bool learns, struct gm_buf *joined,
                                   struct gm_chat_message *out, struct gm_error *err)
{
    const char *role = json_string_value(json_object_get(object, "role"));
    const json_t *weight = json_object_get(object, "weight");
    if (role == NULL)
        return gm_error_set(err, GM_INVALID, "has no \"role\"");
    if (!gm_role_find(role, &out->role))
        return gm_error_set(err, GM_UNSUPPORTED,
                            "the role \"%.40s\" is not supported (expected system, user or "
                            "assistant)",
                            role);
    if (json_array_size(json_object_get(object, "tool_calls")) > 0)
        return gm_error_set(err, GM_UNSUPPORTED, "tool calls are not supported");
    out->learned = learns && out->role == GM_ROLE_ASSISTANT &&
                   !(json_is_number(weight) && json_number_value(weight) == 0);
    return content_read(json_object_get(object, "content"), joined, &out->text, err);
}

/* A parsed conversation. joined[i] holds the text of message i if that came in several parts. */
struct chat {
    struct gm_chat_message *messages;
    struct gm_buf *joined;
    size_t count, room;
};

static enum gm_status messages_read(struct chat *chat, const json_t *list, bool learns,
                                    struct gm_error *err)
{
    const json_t *each;
    size_t i;
    json_array_foreach(list, i, each)
    {
        struct gm_buf *joined = &chat->joined[chat->count];
        gm_buf_init(joined, UINT32_MAX);
        enum gm_status status =
            message_read(each, learns, joined, &chat->messages[chat->count++], err);
        if (status != GM_OK)
            return gm_error_at(err, status, "message %zu", chat->count);
    }
    return GM_OK;
}

static enum gm_status chat_read(const json_t *asked, const json_t *answer,
                                const struct gm_chat_format *format, struct gm_text_sample *out,
                                struct gm_error *err)
{
    struct chat chat = {.room = json_array_size(asked) + json_array_size(answer)};
    if (format == NULL && out != NULL)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "a conversation, but federated sites use only the built-in chat "
                            "templates, and the model's is not one of them");
    chat.messages = gm_mem_new(chat.room, sizeof *chat.messages);
    chat.joined = gm_mem_new(chat.room, sizeof *chat.joined);
    if (chat.messages == NULL || chat.joined == NULL) {
        gm_mem_free(chat.joined);
        gm_mem_free(chat.messages);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    enum gm_status status = messages_read(&chat, asked, answer == NULL, err);
    if (status == GM_OK)
        status = messages_read(&chat, answer, true, err);
    if (status == GM_OK && out != NULL)
        status = gm_chat_write(format, chat.messages, chat.count, false, out, err);
    for (size_t i = 0; i < chat.count; i++)
        gm_buf_fini(&chat.joined[i]);
    gm_mem_free(chat.joined);
    gm_mem_free(chat.messages);
    return status;
}

/* ---- reading a record of any format ---- */

static void text_add(struct gm_text_sample *out, const json_t *text, bool learned)
{
    if (out != NULL)
        gm_text_sample_add(out, gm_json_bytes(text), learned);
}

enum gm_status gm_text_record_site_read(const json_t *record, const struct gm_chat_format *chat,
                                        enum gm_record_kind *kind, struct gm_text_sample *out,
                                        struct gm_error *err)
{
    const json_t *messages = json_object_get(record, "messages");
    const json_t *prompt = json_object_get(record, "prompt");
    const json_t *completion = json_object_get(record, "completion");
    const json_t *text = json_object_get(record, "text");
    *kind = GM_RECORD_CHAT;
    if (json_is_array(messages))
        return chat_read(messages, NULL, chat, out, err);
    if (json_is_array(prompt) && json_is_array(completion))
        return chat_read(prompt, completion, chat, out, err);
    if (json_is_string(prompt) && json_is_string(completion)) {
        *kind = GM_RECORD_ANSWER;
        text_add(out, prompt, false);
        text_add(out, completion, true);
        return GM_OK;
    }
    if (!json_is_string(text) || messages != NULL || prompt != NULL)
        return gm_error_set(err, GM_INVALID,
                            "a federated site expected a string \"text\", a list \"messages\", or "
                            "\"prompt\" and \"completion\" as two strings or two lists");
    *kind = GM_RECORD_TEXT;
    text_add(out, text, true);
    return GM_OK;
}

/* ---- rejecting fields that a federated site would silently ignore ---- */

static enum gm_status fields_refuse(const json_t *object, const char *const *keys,
                                    struct gm_error *err)
{
    for (; *keys != NULL; keys++) {
        if (gm_json_is_filled(json_object_get(object, *keys)))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "\"%s\" would be left out: a federated site reads only the texts "
                                "of system, user and assistant messages",
                                *keys);
    }
    return GM_OK;
}

static enum gm_status messages_check(const json_t *list, struct gm_error *err)
{
    static const char *const keys[] = {"reasoning_content",
                                       "thinking",
                                       "reasoning",
                                       "tool_calls",
                                       "function_call",
                                       "images",
                                       "image",
                                       "audio",
                                       "refusal",
                                       "train",
                                       "training",
                                       "loss",
                                       NULL};
    const json_t *message;
    size_t i;
    json_array_foreach(list, i, message)
    {
        const json_t *weight = gm_json_field(message, "weight");
        const double value = json_number_value(weight);
        enum gm_status status = fields_refuse(message, keys, err);
        if (status == GM_OK && weight != NULL && !json_is_true(weight) &&
            !(json_is_number(weight) && (value == 0 || value == 1)))
            status = gm_error_set(err, GM_UNSUPPORTED,
                                  "at a federated site \"weight\" must be the number 0 or 1");
        if (status == GM_OK && gm_json_has_role(message, "assistant") &&
            (weight == NULL || value != 0) && json_is_false(json_object_get(message, "label")))
            status = gm_error_set(err, GM_UNSUPPORTED,
                                  "\"label\": false is not read; use \"weight\": 0");
        if (status != GM_OK)
            return gm_error_at(err, status, "message %zu", i + 1);
    }
    return GM_OK;
}

enum gm_status gm_text_record_site_check(const json_t *record, struct gm_error *err)
{
    static const char *const keys[] = {"system", "tools", "functions", "chat_template_kwargs",
                                       "images", "image", "videos",    "audios",
                                       NULL};
    enum gm_record_kind kind;
    bool noted[GM_NOTE_COUNT] = {0};
    GM_TRY(gm_text_record_site_read(record, NULL, &kind, NULL, err));
    GM_TRY(gm_record_label_check(record, kind, NULL, noted, err));
    if (noted[GM_NOTE_LABEL_ZERO])
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "\"label\": 0 marks a record that should not be learned; remove such records, "
            "or that field if it means something else");
    if (kind == GM_RECORD_TEXT)
        return GM_OK;
    for (size_t i = 0; kind == GM_RECORD_ANSWER && i < 2; i++) {
        const char *key = i == 0 ? "prompt" : "completion";
        if (gm_record_holds_list(key, json_string_value(json_object_get(record, key))))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "\"%s\" is a string that holds messages; a federated site needs "
                                "them as a list",
                                key);
    }
    GM_TRY(fields_refuse(record, keys, err));
    GM_TRY(messages_check(json_object_get(record, "messages"), err));
    GM_TRY(messages_check(json_object_get(record, "prompt"), err));
    return messages_check(json_object_get(record, "completion"), err);
}
