#include "training/data/text/text_record.h"

#include <stdio.h>

#include "foundations/text/chat_json.h"
#include "training/data/text/text_prompting.h"
#include "training/data/text/text_record_arrow.h"
#include "training/data/text/text_record_format.h"
#include "training/data/text/text_record_ids.h"
#include "training/data/text/text_record_messages.h"
#include "training/data/text/text_record_prompt.h"
#include "training/data/text/text_record_site.h"
#include "training/data/text/text_record_values.h"

enum { ID_BYTES = 4 };

struct gm_record_reader {
    struct gm_record_options options;
    struct gm_record_messages messages;
    struct gm_chat_template *template; /* opened for the first conversation */
    struct gm_text_sample sample;
    struct gm_buf prompt_ids;
    struct gm_text_record record;
    struct gm_record_notes notes;
    /* These describe the current record. */
    bool noted[GM_NOTE_COUNT];
    json_t *unread;
};

static size_t id_count(const struct gm_buf *ids)
{
    return ids->size_bytes / ID_BYTES;
}

static uint32_t id_at(const struct gm_buf *ids, size_t index)
{
    return gm_load_u32(ids->data + ID_BYTES * index);
}

/* ---- texts ---- */

static bool begins_with(const struct gm_tokenizer *tokenizer, struct gm_bytes text, uint32_t id)
{
    const struct gm_bytes name = gm_tokenizer_token_text(tokenizer, id);
    return name.size_bytes > 0 && text.size_bytes >= name.size_bytes &&
           memcmp(text.data, name.data, name.size_bytes) == 0;
}

/* Returns whether the last token is `id`; `before_blanks` skips trailing white space first. */
static bool ends_with(const struct gm_tokenizer *tokenizer, const struct gm_buf *ids, uint32_t id,
                      bool before_blanks)
{
    size_t count = id_count(ids);
    while (before_blanks && count > 0 && id_at(ids, count - 1) != id &&
           gm_record_text_is_blank(gm_tokenizer_token_text(tokenizer, id_at(ids, count - 1))))
        count--;
    return count > 0 && id_at(ids, count - 1) == id;
}

/* Encodes reader->sample with BOS and, if it `ends`, EOS, unless the text has them already. */
static enum gm_status text_encode(struct gm_record_reader *reader, bool ends,
                                  struct gm_sample_tokens *out, struct gm_error *err)
{
    const struct gm_model_files *model = reader->options.model;
    const uint32_t first = gm_tokenizer_bos_token(model->tokenizer);
    const bool site = reader->options.site; /* stored datasets must keep their tokens */
    if (first != GM_TOKEN_NONE &&
        (site || !begins_with(model->tokenizer, gm_buf_view(&reader->sample.text), first)))
        gm_sample_tokens_add(out, first, false);
    GM_TRY(gm_text_sample_encode(&reader->sample, model->tokenizer, out, err));
    if (first != GM_TOKEN_NONE && out->learned.size_bytes > 0)
        out->learned.data[0] = 0;
    if (ends && model->end != GM_TOKEN_NONE &&
        !ends_with(model->tokenizer, &out->ids, model->end, !site))
        gm_sample_tokens_add(out, model->end, true);
    return GM_OK;
}

static void sample_set(struct gm_record_reader *reader, const json_t *prompt, const json_t *answer)
{
    gm_text_sample_clear(&reader->sample);
    gm_text_sample_add(&reader->sample, gm_json_bytes(prompt), false);
    gm_text_sample_add(&reader->sample, gm_json_bytes(answer), true);
}

static enum gm_status federated_record_encode(struct gm_record_reader *reader, const json_t *record,
                                              struct gm_error *err)
{
    const struct gm_model_files *model = reader->options.model;
    struct gm_text_record *out = &reader->record;
    if (!reader->options.stored)
        GM_TRY(gm_text_record_site_check(record, err));
    gm_text_sample_clear(&reader->sample);
    GM_TRY(gm_text_record_site_read(record, model->chat, &out->kind, &reader->sample, err));
    if (reader->sample.text.size_bytes == 0)
        return reader->sample.text.status == GM_OK ? GM_OK : gm_error_no_memory(err);
    return out->kind == GM_RECORD_CHAT
               ? gm_text_sample_encode(&reader->sample, model->tokenizer, &out->tokens, err)
               : text_encode(reader, true, &out->tokens, err);
}

/* ---- prompts ---- */

/* Returns how many leading tokens match the prompt alone. As in TRL, the answer starts there. */
static size_t prompt_overlap(struct gm_record_reader *reader, const struct gm_sample_tokens *tokens)
{
    const struct gm_buf *prompt = &reader->prompt_ids;
    size_t count = 0;
    while (count < id_count(prompt) && count < id_count(&tokens->ids) &&
           id_at(prompt, count) == id_at(&tokens->ids, count))
        count++;
    reader->noted[GM_NOTE_PROMPT] |= count < id_count(prompt);
    return count;
}

static void loss_mask_set_from(struct gm_sample_tokens *tokens, size_t first)
{
    for (size_t i = 0; i < tokens->learned.size_bytes; i++)
        tokens->learned.data[i] = i >= first;
}

static void pair_loss_mask_set(struct gm_record_reader *reader)
{
    const size_t chosen = prompt_overlap(reader, &reader->record.tokens);
    const size_t rejected = prompt_overlap(reader, &reader->record.rejected);
    loss_mask_set_from(&reader->record.tokens, chosen < rejected ? chosen : rejected);
    loss_mask_set_from(&reader->record.rejected, chosen < rejected ? chosen : rejected);
}

static enum gm_status text_pair_encode(struct gm_record_reader *reader,
                                       const struct gm_record_format *format, struct gm_error *err)
{
    struct gm_text_record *out = &reader->record;
    sample_set(reader, format->prompt, NULL);
    GM_TRY(text_encode(reader, false, &out->tokens, err));
    gm_buf_append(&reader->prompt_ids, out->tokens.ids.data, out->tokens.ids.size_bytes);
    gm_sample_tokens_clear(&out->tokens);
    for (int i = 0; i < 2; i++) {
        sample_set(reader, format->prompt, format->answers[i]);
        GM_TRY(text_encode(reader, true, i == 0 ? &out->tokens : &out->rejected, err));
    }
    pair_loss_mask_set(reader);
    return GM_OK;
}

/* ---- conversations ---- */

static enum gm_status chat_template_ensure(struct gm_record_reader *reader, struct gm_error *err)
{
    const struct gm_model_files *model = reader->options.model;
    if (reader->template != NULL)
        return GM_OK;
    const enum gm_status status = gm_chat_template_open(model, &reader->template, err);
    if (status == GM_NOT_FOUND)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "a conversation, but the model has no chat template: set "
                            "\"chat_template\" in the job to a template file");
    GM_TRY(status);
    const uint32_t end = gm_chat_template_turn_end(reader->template);
    reader->messages.template = reader->template;
    if (end != GM_TOKEN_NONE)
        reader->messages.turn_end = gm_tokenizer_token_text(model->tokenizer, end);
    return GM_OK;
}

static void messages_clear(struct gm_record_messages *messages)
{
    (void)json_array_clear(messages->list);
    messages->learned.size_bytes = 0;
    messages->turn_end_removed = false;
}

/* Sets reader->messages to the prompt and `answer`; *answer_count of them are the answer's. */
static enum gm_status messages_set(struct gm_record_reader *reader,
                                   const struct gm_record_format *format, json_t *answer,
                                   size_t *answer_count, struct gm_error *err)
{
    struct gm_record_messages *messages = &reader->messages;
    messages_clear(messages);
    if (format->prompt != NULL)
        GM_TRY(gm_record_messages_add(messages, format->prompt, "user", false, err));
    const size_t before = json_array_size(messages->list);
    GM_TRY(gm_record_messages_add(messages, answer, "assistant", true, err));
    *answer_count = json_array_size(messages->list) - before;
    reader->noted[GM_NOTE_TURN_END] |= messages->turn_end_removed;
    if (format->reasoning != NULL)
        GM_TRY(gm_record_reasoning_add(messages, format->reasoning, err));
    return format->system != NULL ? gm_record_system_add(messages, format->system, err) : GM_OK;
}

static enum gm_status pair_answer_check(struct gm_record_reader *reader, size_t count,
                                        struct gm_error *err)
{
    const struct gm_record_messages *messages = &reader->messages;
    const size_t size = json_array_size(messages->list);
    if (count == 0 || count == size)
        return gm_error_set(err, GM_INVALID,
                            "a pair needs a prompt and two answers, but %s is empty",
                            count == 0 ? "an answer" : "the prompt");
    for (size_t i = size - count; i < size; i++) {
        const bool answers = gm_json_has_role(json_array_get(messages->list, i), "assistant");
        reader->noted[GM_NOTE_PAIR_TURNS] |= !answers;
        if (answers && messages->learned.data[i] == 0)
            return gm_error_set(err, GM_UNSUPPORTED,
                                "message %zu: an answer of a pair cannot have \"weight\" 0", i + 1);
    }
    return GM_OK;
}

/* Rejects an unused reasoning field, since the chat template would teach an empty reasoning. */
static enum gm_status reasoning_refuse(const struct gm_record_reader *reader, const json_t *record,
                                       struct gm_error *err)
{
    static const char *const keys[] = {"reasoning", "reasoning_content", "thinking", "thought"};
    const json_t *list = reader->messages.list;
    const json_t *last = json_array_get(list, json_array_size(list) - 1);
    const char *answer = json_string_value(json_object_get(last, "content"));
    if (last == NULL || gm_json_is_filled(json_object_get(last, "reasoning_content")) ||
        (answer != NULL && strstr(answer, "</think>") != NULL))
        return GM_OK;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (json_string_length(json_object_get(record, keys[i])) > 0 &&
            (gm_chat_template_mentions(reader->template, "reasoning_content") ||
             gm_chat_template_mentions(reader->template, "thinking")))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "\"%s\" is not read, so the model would learn not to reason; move "
                                "it into the assistant's message as \"reasoning_content\", or set "
                                "it to null in \"columns\". Outside of pairs, \"columns\": "
                                "{\"reasoning\": \"%s\"} in \"data\" moves it",
                                keys[i], keys[i]);
    }
    return GM_OK;
}

/* Tokenizes the conversation with answer `index`: 0, or 1 for a pair's rejected answer. */
static enum gm_status conversation_encode(struct gm_record_reader *reader,
                                          const struct gm_record_format *format, json_t *variables,
                                          int index, struct gm_error *err)
{
    struct gm_sample_tokens *out = index == 0 ? &reader->record.tokens : &reader->record.rejected;
    const struct gm_record_messages *messages = &reader->messages;
    const bool pair = format->kind == GM_RECORD_PAIR;
    size_t count;
    GM_TRY(messages_set(reader, format, format->answers[index], &count, err));
    const size_t size = json_array_size(messages->list);
    if (pair)
        GM_TRY(pair_answer_check(reader, count, err));
    if (size == 0)
        return GM_OK;
    GM_TRY(gm_record_arrow_artifacts_remove(variables, messages->list, !reader->options.as_released,
                                            reader->noted, err));
    GM_TRY(reasoning_refuse(reader, format->source, err));
    reader->noted[GM_NOTE_BLANK] |= index == 0 && gm_record_messages_have_blank_answer(messages);
    /* A completion of several messages may have turns of users and tools, which are not learned. */
    const bool follows = pair || (format->prompt != NULL && count == 1 && size > 1 &&
                                  messages->learned.data[size - 1] != 0);
    struct gm_conversation conversation = {.messages = messages->list,
                                           .variables = variables,
                                           .learned = pair ? NULL : messages->learned.data,
                                           .only_built_in_mask = follows,
                                           .unread = reader->unread};
    GM_TRY(gm_chat_template_write(reader->template, &conversation, &reader->sample, err));
    reader->noted[GM_NOTE_REASONING] |= conversation.losses.reasoning;
    reader->noted[GM_NOTE_ANSWER_CUT] |= conversation.losses.answer;
    reader->noted[GM_NOTE_OPENING] |= conversation.losses.opening;
    reader->noted[GM_NOTE_NO_STOP] = messages->turn_end.size_bytes == 0;
    GM_TRY(gm_text_sample_encode(&reader->sample, reader->options.model->tokenizer, out, err));
    if (!follows || index > 0 || reader->sample.ends.size_bytes > 0)
        return GM_OK;
    GM_TRY(gm_chat_template_prompt(reader->template, &conversation, size - count,
                                   &reader->prompt_ids, err));
    if (!pair)
        loss_mask_set_from(out, prompt_overlap(reader, out));
    return GM_OK;
}

/* Tokenizes a chat prompt. It is first rendered whole, to find fields that the template omits. */
static enum gm_status chat_prompt_encode(struct gm_record_reader *reader,
                                         const struct gm_record_format *format, json_t *variables,
                                         struct gm_error *err)
{
    struct gm_record_messages *messages = &reader->messages;
    struct gm_text_record *out = &reader->record;
    struct gm_conversation conversation = {
        .messages = messages->list, .variables = variables, .unread = reader->unread};
    GM_TRY(gm_record_prompt_make(format->prompt, &out->prompt, err));
    messages_clear(messages);
    GM_TRY(gm_record_messages_add(messages, out->prompt, "user", false, err));
    if (format->system != NULL)
        GM_TRY(gm_record_system_add(messages, format->system, err));
    const size_t count = json_array_size(messages->list);
    if (count > json_array_size(out->prompt) &&
        json_array_insert_new(out->prompt, 0, json_copy(json_array_get(messages->list, 0))) != 0)
        return gm_error_no_memory(err);
    GM_TRY(gm_record_prompt_integers_check(&conversation, err));
    GM_TRY(gm_record_arrow_artifacts_remove(variables, messages->list, true, reader->noted, err));
    GM_TRY(gm_chat_template_write(reader->template, &conversation, &reader->sample, err));
    reader->noted[GM_NOTE_TURN_END] = messages->turn_end_removed;
    reader->noted[GM_NOTE_NO_STOP] = messages->turn_end.size_bytes == 0;
    return gm_chat_template_prompt(reader->template, &conversation, count, &out->tokens.ids, err);
}

static enum gm_status unused_variables_count(struct gm_record_reader *reader, json_t *variables,
                                             struct gm_error *err)
{
    const char *key;
    json_t *value;
    json_object_foreach(variables, key, value)
    {
        char name[96];
        if (gm_chat_template_mentions(reader->template, key))
            continue;
        (void)snprintf(name, sizeof name, "chat_template_kwargs.%.60s", key);
        GM_TRY(gm_json_counter_increment(reader->unread, name, err));
    }
    return GM_OK;
}

/* Passes a retrieval-augmented chat's "documents" to the template, or notes them as unused. */
static enum gm_status documents_add(struct gm_record_reader *reader, const json_t *record,
                                    json_t *variables, struct gm_error *err)
{
    json_t *list;
    if (!gm_json_is_filled(json_object_get(record, "documents")))
        return GM_OK;
    if (!gm_chat_template_mentions(reader->template, "documents"))
        return gm_json_counter_increment(reader->unread, "documents", err);
    GM_TRY(gm_record_json_get(record, "documents", JSON_ARRAY, &list, err));
    return json_object_set_new(variables, "documents", list) == 0 ? GM_OK : gm_error_no_memory(err);
}

static enum gm_status chat_encode(struct gm_record_reader *reader,
                                  const struct gm_record_format *format, struct gm_error *err)
{
    GM_TRY(chat_template_ensure(reader, err));
    const json_t *defaults = reader->options.defaults.variables;
    const bool asks = reader->options.prompts;
    json_t *variables = defaults != NULL ? json_deep_copy(defaults) : json_object();
    enum gm_status status = variables == NULL
                                ? gm_error_no_memory(err)
                                : gm_record_variables_get(format->source, variables, err);
    if (status == GM_OK)
        status = documents_add(reader, format->source, variables, err);
    if (status == GM_OK && asks)
        status = chat_prompt_encode(reader, format, variables, err);
    for (int i = 0; i < 2 && status == GM_OK && !asks && format->answers[i] != NULL; i++)
        status = conversation_encode(reader, format, variables, i, err);
    if (status == GM_OK)
        status = unused_variables_count(reader, variables, err);
    reader->record.settings = gm_conversation_settings(reader->messages.list, variables);
    json_decref(variables);
    if (status == GM_OK && format->kind == GM_RECORD_PAIR)
        pair_loss_mask_set(reader);
    return status;
}

/* ---- notes ---- */

/* Returns whether a string prompt lacks the chat template's markers. Llama 2 and Mistral 7B have no
   special tokens for theirs, so the text is also searched for "[INST]". */
static bool bypasses_template(const struct gm_record_reader *reader,
                              const struct gm_record_format *format)
{
    const struct gm_model_files *model = reader->options.model;
    const struct gm_sample_tokens *tokens = &reader->record.tokens;
    if (format->chat || format->prompt == NULL ||
        !(reader->options.prompts || gm_record_format_uses_key(format, "prompt")) ||
        json_object_size(model->templates) == 0 ||
        strstr(json_string_value(format->prompt), "[INST]") != NULL)
        return false;
    for (size_t i = 0; i < id_count(&tokens->ids) && tokens->learned.data[i] == 0; i++) {
        const uint32_t id = id_at(&tokens->ids, i);
        if (gm_tokenizer_is_added(model->tokenizer, id) &&
            id != gm_tokenizer_bos_token(model->tokenizer) &&
            !gm_record_text_is_blank(gm_tokenizer_token_text(model->tokenizer, id)))
            return false;
    }
    return true;
}

/* Warns if a string prompt has already been through the chat template. */
static void markers_detect(struct gm_record_reader *reader, const struct gm_record_format *format)
{
    if (!json_is_string(format->prompt) || reader->noted[GM_NOTE_PROMPT_BYPASS] ||
        !(format->chat ? reader->options.defaults.chat : reader->options.prompts) ||
        json_object_size(reader->options.model->templates) == 0 ||
        chat_template_ensure(reader, NULL) != GM_OK)
        return;
    const struct gm_bytes text = gm_chat_trim(gm_json_bytes(format->prompt)),
                          end = reader->messages.turn_end;
    for (size_t at = 0; end.size_bytes > 0 && at + end.size_bytes <= text.size_bytes; at++) {
        if ((format->chat || at + end.size_bytes == text.size_bytes) &&
            memcmp(text.data + at, end.data, end.size_bytes) == 0)
            reader->noted[format->chat ? GM_NOTE_TEMPLATE_TWICE : GM_NOTE_PROMPT_ENDED] = true;
    }
    reader->noted[GM_NOTE_TEMPLATE_TWICE] |=
        format->chat && strstr(json_string_value(format->prompt), "[/INST]") != NULL;
}

static enum gm_status notes_count(struct gm_record_reader *reader, const json_t *record,
                                  const struct gm_record_format *format, struct gm_error *err)
{
    const char *key;
    json_t *value;
    const bool asks = reader->options.prompts; /* other fields are then for reward functions */
    reader->record.bypasses = bypasses_template(reader, format);
    reader->noted[asks ? GM_NOTE_PROMPT_BYPASS : GM_NOTE_BYPASS] = reader->record.bypasses;
    markers_detect(reader, format);
    reader->noted[GM_NOTE_TEMPLATE_INSIDE] = format->chat &&
                                             !reader->noted[GM_NOTE_TEMPLATE_TWICE] &&
                                             gm_record_messages_quote_turn_end(&reader->messages);
    reader->noted[GM_NOTE_RAW_TEXT] =
        format->kind == GM_RECORD_TEXT && gm_record_has_answer(format->source);
    reader->noted[GM_NOTE_BLANK] |= !asks && !format->chat && format->prompt != NULL &&
                                    reader->record.tokens.ids.size_bytes > 0 &&
                                    gm_record_text_is_blank(gm_json_bytes(format->answers[0]));
    json_object_foreach((json_t *)record, key, value)
    {
        if (gm_record_format_uses_key(format, key))
            gm_record_placeholder_detect(value, reader->noted);
        else if (!asks && gm_json_is_filled(value))
            GM_TRY(gm_json_counter_increment(
                reader->unread, gm_record_column_name(reader->options.columns, key), err));
    }
    return gm_record_notes_add(&reader->notes, reader->noted, reader->unread, err);
}

enum gm_status gm_record_reader_notes_merge(struct gm_record_reader *reader,
                                            const struct gm_record_reader *other,
                                            struct gm_error *err)
{
    if (other->template != NULL)
        GM_TRY(chat_template_ensure(reader, err));
    return gm_record_notes_add(&reader->notes, other->noted, other->unread, err);
}

void gm_record_reader_warnings_write(const struct gm_record_reader *reader, struct gm_buf *lines)
{
    gm_record_notes_write(&reader->notes, &reader->options, lines);
}

const json_t *gm_record_reader_unused_fields(const struct gm_record_reader *reader)
{
    return reader->unread;
}

/* ---- the reader ---- */

enum gm_status gm_record_reader_new(const struct gm_record_options *options,
                                    struct gm_record_reader **out, struct gm_error *err)
{
    struct gm_record_reader *reader = gm_mem_new(1, sizeof *reader);
    *out = NULL;
    if (reader == NULL)
        return gm_error_no_memory(err);
    *reader = (struct gm_record_reader){
        .options = *options,
        .messages = {.list = json_array(), .as_released = options->as_released},
        .unread = json_object(),
        .notes.unread = json_object()};
    if (options->vocab == 0)
        reader->options.vocab = gm_tokenizer_vocab_size(options->model->tokenizer);
    gm_buf_init(&reader->messages.learned, SIZE_MAX);
    gm_buf_init(&reader->prompt_ids, SIZE_MAX);
    gm_text_sample_init(&reader->sample);
    gm_sample_tokens_init(&reader->record.tokens);
    gm_sample_tokens_init(&reader->record.rejected);
    if (reader->messages.list == NULL || reader->unread == NULL || reader->notes.unread == NULL) {
        gm_record_reader_free(reader);
        return gm_error_no_memory(err);
    }
    *out = reader;
    return GM_OK;
}

void gm_record_reader_free(struct gm_record_reader *reader)
{
    if (reader == NULL)
        return;
    gm_chat_template_free(reader->template);
    json_decref(reader->messages.list);
    json_decref(reader->unread);
    json_decref(reader->record.prompt);
    json_decref(reader->record.settings);
    json_decref(reader->notes.unread);
    gm_buf_fini(&reader->messages.learned);
    gm_buf_fini(&reader->prompt_ids);
    gm_text_sample_fini(&reader->sample);
    gm_sample_tokens_fini(&reader->record.tokens);
    gm_sample_tokens_fini(&reader->record.rejected);
    gm_mem_free(reader);
}

static enum gm_status prompt_encode(struct gm_record_reader *reader,
                                    const struct gm_record_format *format, struct gm_error *err)
{
    struct gm_text_record *out = &reader->record;
    if (format->kind == GM_RECORD_TOKENS) {
        GM_TRY(gm_record_ids_read(format->answers[0], reader->options.vocab, &out->tokens, err));
        return gm_record_prompt_ids_cut(out, err);
    }
    if (reader->options.model->tokenizer == NULL)
        return gm_error_set(err, GM_INVALID, "the model has no tokenizer to read such a record");
    out->prompt = json_incref(format->prompt);
    sample_set(reader, format->prompt, NULL);
    return text_encode(reader, false, &out->tokens, err);
}

static enum gm_status format_encode(struct gm_record_reader *reader,
                                    const struct gm_record_format *format, struct gm_error *err)
{
    reader->record.kind = format->kind;
    if (format->chat)
        return chat_encode(reader, format, err);
    if (reader->options.prompts)
        return prompt_encode(reader, format, err);
    if (format->kind == GM_RECORD_TOKENS) {
        struct gm_sample_tokens *tokens = &reader->record.tokens;
        GM_TRY(gm_record_ids_read(format->answers[0], reader->options.vocab, tokens, err));
        reader->noted[GM_NOTE_STOP_MASKED] = gm_record_ids_mask_stop(tokens, reader->options.model);
        return GM_OK;
    }
    if (format->kind == GM_RECORD_PAIR)
        return text_pair_encode(reader, format, err);
    sample_set(reader, format->prompt, format->answers[0]);
    if (reader->sample.text.size_bytes == 0 && reader->sample.text.status == GM_OK)
        return GM_OK;
    return text_encode(reader, true, &reader->record.tokens, err);
}

static enum gm_status record_encode(struct gm_record_reader *reader, const json_t *record,
                                    struct gm_error *err)
{
    struct gm_record_format format;
    memset(reader->noted, 0, sizeof reader->noted);
    (void)json_object_clear(reader->unread);
    reader->prompt_ids.size_bytes = 0;
    enum gm_status status =
        gm_record_format_find(record, &reader->options, reader->noted, &format, err);
    status = gm_record_format_texts_check(&format, record, status, err);
    if (status == GM_OK)
        status = format_encode(reader, &format, err);
    if (status == GM_OK)
        status = notes_count(reader, record, &format, err);
    gm_record_format_fini(&format);
    return status;
}

enum gm_status gm_record_reader_encode(struct gm_record_reader *reader, const json_t *record,
                                       const struct gm_text_record **out, struct gm_error *err)
{
    struct gm_text_record *result = &reader->record;
    *out = result;
    result->noted = reader->noted;
    json_decref(result->prompt);
    json_decref(result->settings);
    result->prompt = result->settings = NULL;
    gm_sample_tokens_clear(&result->tokens);
    gm_sample_tokens_clear(&result->rejected);
    GM_TRY(reader->options.site ? federated_record_encode(reader, record, err)
                                : record_encode(reader, record, err));
    const bool whole =
        result->tokens.ids.status == GM_OK && result->tokens.learned.status == GM_OK &&
        result->rejected.ids.status == GM_OK && result->rejected.learned.status == GM_OK &&
        reader->prompt_ids.status == GM_OK;
    return whole ? GM_OK : gm_error_no_memory(err);
}

uint32_t gm_record_reader_turn_end_token(const struct gm_record_reader *reader)
{
    return reader->template != NULL ? gm_chat_template_turn_end(reader->template) : GM_TOKEN_NONE;
}

const struct gm_record_options *gm_record_reader_options(const struct gm_record_reader *reader)
{
    return &reader->options;
}
