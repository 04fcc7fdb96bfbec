#include "data/text_record.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"

static const char *const known[] = {"messages", "prompt", "text"};

bool gm_text_record_known(const json_t *record)
{
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (json_object_get(record, known[i]) != NULL)
            return true;
    }
    return false;
}

static enum gm_status strange(const json_t *record, struct gm_error *err)
{
    char names[160] = "";
    size_t at = 0;
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)record, name, value)
    {
        if (at < sizeof names - 50)
            at += (size_t)snprintf(names + at, sizeof names - at, "%s\"%.40s\"", at > 0 ? ", " : "",
                                   name);
    }
    return gm_error_set(err, GM_INVALID,
                        "expected \"text\", \"messages\", or \"prompt\" and \"completion\", found "
                        "%s",
                        at > 0 ? names : "an empty object");
}

static struct gm_bytes bytes_of(const json_t *text)
{
    return (struct gm_bytes){(const uint8_t *)json_string_value(text), json_string_length(text)};
}

/* ---- conversations ---- */

/* A text, or a list of parts that are texts. */
static enum gm_status content_read(const json_t *content, struct gm_buf *joined,
                                   struct gm_bytes *out, struct gm_error *err)
{
    const json_t *part;
    size_t i;
    if (json_is_string(content)) {
        *out = bytes_of(content);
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

/* Texts of several parts, by message. */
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
                            "a conversation, but the model has no chat template that gradmill "
                            "knows: write the texts yourself, as \"prompt\" and \"completion\"");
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

/* ---- all forms ---- */

static void text_add(struct gm_text_sample *out, const json_t *text, bool learned)
{
    if (out != NULL)
        gm_text_sample_add(out, bytes_of(text), learned);
}

enum gm_status gm_text_record_read(const json_t *record, const struct gm_chat_format *chat,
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
        return strange(record, err);
    *kind = GM_RECORD_TEXT;
    text_add(out, text, true);
    return GM_OK;
}

enum gm_status gm_text_record_site_check(const json_t *record, struct gm_error *err)
{
    enum gm_record_kind kind;
    return gm_text_record_read(record, NULL, &kind, NULL, err);
}

/* ---- the reader ---- */

struct gm_record_reader {
    struct gm_record_options options;
    struct gm_text_sample sample;
    struct gm_record record;
    bool conversations;
};

enum gm_status gm_record_reader_new(const struct gm_record_options *options,
                                    struct gm_record_reader **out, struct gm_error *err)
{
    struct gm_record_reader *reader = *out = gm_mem_new(1, sizeof *reader);
    if (reader == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    *reader = (struct gm_record_reader){.options = *options};
    gm_text_sample_init(&reader->sample);
    gm_sample_tokens_init(&reader->record.tokens);
    gm_sample_tokens_init(&reader->record.rejected);
    return GM_OK;
}

void gm_record_reader_free(struct gm_record_reader *reader)
{
    if (reader == NULL)
        return;
    gm_text_sample_fini(&reader->sample);
    gm_sample_tokens_fini(&reader->record.tokens);
    gm_sample_tokens_fini(&reader->record.rejected);
    gm_mem_free(reader);
}

enum gm_status gm_record_reader_encode(struct gm_record_reader *reader, const json_t *record,
                                       const struct gm_record **out, struct gm_error *err)
{
    const struct gm_model_files *model = reader->options.model;
    const uint32_t first = gm_tokenizer_first(model->tokenizer);
    struct gm_sample_tokens *tokens = &reader->record.tokens;
    *out = &reader->record;
    gm_text_sample_clear(&reader->sample);
    gm_sample_tokens_clear(tokens);
    GM_TRY(gm_text_record_read(record, model->chat, &reader->record.kind, &reader->sample, err));
    const bool chat = reader->record.kind == GM_RECORD_CHAT;
    if (reader->sample.text.size_bytes == 0)
        return GM_OK;
    reader->conversations |= chat;
    if (!chat && first != GM_TOKEN_NONE)
        gm_sample_tokens_add(tokens, first, false);
    GM_TRY(gm_text_sample_encode(&reader->sample, model->tokenizer, tokens, err));
    if (!chat && model->end != GM_TOKEN_NONE &&
        gm_load_u32(tokens->ids.data + tokens->ids.size_bytes - 4) != model->end)
        gm_sample_tokens_add(tokens, model->end, true);
    return GM_OK;
}

void gm_record_reader_notes(const struct gm_record_reader *reader, struct gm_buf *lines)
{
    (void)reader;
    (void)lines;
}

uint32_t gm_record_reader_turn_end(const struct gm_record_reader *reader)
{
    return reader->conversations ? reader->options.model->end : GM_TOKEN_NONE;
}
