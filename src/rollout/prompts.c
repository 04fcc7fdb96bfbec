#include "rollout/prompts.h"

#include <string.h>

#include "data/files.h"
#include "data/records.h"
#include "data/text/text_record_messages.h"
#include "text/chat_json.h"

struct reading {
    const struct gm_prompt_options *options;
    struct gm_prompts *out;
    struct gm_chat_template *template; /* opened for the first conversation */
    struct gm_buf ids;                 /* of the prompt at hand, little-endian */
};

static enum gm_status no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the prompts");
}

static void end_add(struct gm_decode_ends *ends, uint32_t token)
{
    if (token != GM_TOKEN_NONE && ends->count < GM_DECODE_ENDS_MAX)
        ends->tokens[ends->count++] = token;
}

/* ---- one prompt ---- */

static enum gm_status template_open(struct reading *r, struct gm_error *err)
{
    const struct gm_token_io *speech = r->options->speech;
    const enum gm_status status = speech->kind == GM_TOKEN_IO_WORDS
                                      ? gm_chat_template_open(&speech->voice, &r->template, err)
                                      : GM_NOT_FOUND;
    if (status == GM_NOT_FOUND)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "the prompt is a conversation, and the model has no chat template");
    GM_TRY(status);
    r->out->turn_end = gm_chat_template_turn_end(r->template);
    end_add(&r->out->ends[true], r->out->turn_end);
    return GM_OK;
}

static enum gm_status conversation_encode(struct reading *r, const json_t *record, json_t *messages,
                                          struct gm_error *err)
{
    if (r->template == NULL)
        GM_TRY(template_open(r, err));
    struct gm_conversation conversation = {.messages = json_array(), .variables = json_object()};
    struct gm_record_messages read = {.template = r->template, .list = conversation.messages};
    gm_buf_init(&read.learned, SIZE_MAX);
    enum gm_status status = gm_record_messages_add(&read, messages, "user", false, err);
    if (status == GM_OK)
        status = gm_record_variables_get(record, conversation.variables, err);
    if (status == GM_OK)
        status = gm_chat_template_prompt(r->template, &conversation,
                                         json_array_size(conversation.messages), &r->ids, err);
    gm_buf_fini(&read.learned);
    json_decref(conversation.messages);
    json_decref(conversation.variables);
    return status;
}

static enum gm_status numbers_encode(struct reading *r, const json_t *list, struct gm_error *err)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *id = json_array_get(list, i);
        uint8_t word[sizeof(uint32_t)];
        if (!json_is_integer(id) || json_integer_value(id) < 0 ||
            json_integer_value(id) > UINT32_MAX)
            return gm_error_set(err, GM_INVALID, "token %zu of the prompt is no token id", i);
        gm_store_u32(word, (uint32_t)json_integer_value(id));
        gm_buf_append(&r->ids, word, sizeof word);
    }
    return GM_OK;
}

static enum gm_status text_encode(struct reading *r, const json_t *text, struct gm_error *err)
{
    if (r->options->speech->kind == GM_TOKEN_IO_NUMBERS)
        return gm_error_set(err, GM_INVALID,
                            "the model has no tokenizer, so a prompt must be a list of token ids");
    if (strlen(json_string_value(text)) != json_string_length(text))
        return gm_error_set(err, GM_INVALID, "the prompt has a NUL character");
    return gm_token_io_read(r->options->speech, json_string_value(text), &r->ids, err);
}

static bool is_conversation(const json_t *prompt)
{
    return json_is_object(json_array_get(prompt, 0));
}

static enum gm_status system_insert(json_t *prompt, const char *system, struct gm_error *err)
{
    if (system == NULL || gm_json_has_role(json_array_get(prompt, 0), "system"))
        return GM_OK;
    if (!is_conversation(prompt))
        return gm_error_set(err, GM_INVALID,
                            "a system message needs a conversation: write the prompt as messages, "
                            "or generate with --chat");
    if (json_array_insert_new(prompt, 0,
                              json_pack("{ssss}", "role", "system", "content", system)) != 0)
        return gm_error_set(err, GM_INVALID, "the system message is not valid UTF-8");
    return GM_OK;
}

/* Moves the prompt to the field "prompt", in the form in which the model gets it. */
static enum gm_status record_settle(const struct gm_prompt_options *options, json_t *record,
                                    struct gm_error *err)
{
    static const char *const fields[] = {"prompt", "messages", "input_ids", "text"};
    const size_t field_count = sizeof fields / sizeof *fields;
    size_t field = 0;
    while (field < field_count && (json_object_get(record, fields[field]) == NULL ||
                                   json_is_null(json_object_get(record, fields[field]))))
        field++;
    if (field == field_count)
        return gm_error_set(
            err, GM_INVALID,
            "the record has no \"prompt\", \"messages\", \"input_ids\" or \"text\"; training can "
            "take another field with \"columns\": {\"prompt\": NAME}");
    json_t *given = json_object_get(record, fields[field]);
    json_t *prompt = options->chat && json_is_string(given)
                         ? json_pack("[{sssO}]", "role", "user", "content", given)
                         : json_copy(given);
    const size_t count = json_array_size(prompt);
    if (field == 1 && count > 1 && gm_json_has_role(json_array_get(prompt, count - 1), "assistant"))
        (void)json_array_remove(prompt, count - 1);
    if (json_object_set_new(record, "prompt", prompt) != 0)
        return no_memory(err);
    const json_t *own = json_object_get(record, "system");
    return system_insert(
        prompt, json_string_length(own) > 0 ? json_string_value(own) : options->system, err);
}

static enum gm_status tokens_keep(struct reading *r, bool chat, struct gm_error *err)
{
    struct gm_prompts *out = r->out;
    const size_t count = r->ids.size_bytes / sizeof(uint32_t);
    const uint32_t vocab = r->options->model->vocab;
    if (count == 0)
        return gm_error_set(err, GM_INVALID, "the prompt is empty");
    if (count >= out->positions)
        return gm_error_set(err, GM_LIMIT,
                            "the prompt has %zu tokens, and with its answer it may have %u", count,
                            out->positions);
    const struct gm_prompt prompt = {out->tokens.size_bytes / sizeof(uint32_t), (uint32_t)count,
                                     chat};
    for (size_t i = 0; i < count; i++) {
        const uint32_t token = gm_load_u32(r->ids.data + i * sizeof token);
        if (token >= vocab)
            return gm_error_set(err, GM_INVALID, "token %zu is %u, and the model has only %u", i,
                                token, vocab);
        gm_buf_append(&out->tokens, &token, sizeof token);
    }
    gm_buf_append(&out->list, &prompt, sizeof prompt);
    out->longest = prompt.count > out->longest ? prompt.count : out->longest;
    return r->ids.status == GM_OK && out->tokens.status == GM_OK && out->list.status == GM_OK
               ? GM_OK
               : no_memory(err);
}

static enum gm_status record_encode(struct reading *r, json_t *record, struct gm_error *err)
{
    GM_TRY(record_settle(r->options, record, err));
    json_t *prompt = json_object_get(record, "prompt");
    r->ids.size_bytes = 0;
    if (json_is_string(prompt))
        GM_TRY(text_encode(r, prompt, err));
    else if (is_conversation(prompt))
        GM_TRY(conversation_encode(r, record, prompt, err));
    else if (json_is_array(prompt))
        GM_TRY(numbers_encode(r, prompt, err));
    else
        return gm_error_set(err, GM_INVALID,
                            "the prompt is %s; expected a text, messages or token ids",
                            gm_record_type_name(prompt));
    return tokens_keep(r, is_conversation(prompt), err);
}

/* Takes the record. */
static enum gm_status record_add(struct reading *r, json_t *record, const char *path, uint64_t line,
                                 struct gm_error *err)
{
    if (json_array_append_new(r->out->records, record) != 0)
        return no_memory(err);
    const enum gm_status status = record_encode(r, record, err);
    return status == GM_OK ? GM_OK
                           : gm_error_at(err, status, "%s:%llu", path, (unsigned long long)line);
}

/* ---- files ---- */

static enum gm_status records_read(struct reading *r, struct gm_text_file *text,
                                   enum gm_text_format format, struct gm_error *err)
{
    struct gm_records records;
    enum gm_status status;
    json_t *record;
    uint64_t line;
    gm_records_init(&records, text, format, r->options->columns);
    do {
        status = gm_records_next(&records, &record, &line, err);
        if (status == GM_OK && record != NULL)
            status = record_add(r, record, text->file.path, line, err);
    } while (status == GM_OK && record != NULL);
    if (status == GM_OK)
        status = gm_records_check(&records, err);
    gm_records_fini(&records);
    return status;
}

/* Blank lines are no prompts. */
static enum gm_status lines_read(struct reading *r, struct gm_text_file *text, struct gm_error *err)
{
    struct gm_buf all;
    enum gm_status status = gm_plain_name_check(text->file.path, err);
    gm_buf_init(&all, SIZE_MAX);
    for (size_t before = SIZE_MAX; status == GM_OK && all.size_bytes != before;) {
        before = all.size_bytes;
        status = gm_text_file_read(text, &all, err);
    }
    for (size_t at = 0, line = 1; status == GM_OK && at < all.size_bytes; line++) {
        const uint8_t *begin = all.data + at;
        size_t size = 0;
        bool blank = true;
        for (; at + size < all.size_bytes && begin[size] != '\n' && begin[size] != '\r'; size++)
            blank = blank && (begin[size] == ' ' || begin[size] == '\t');
        if (!blank)
            status = record_add(r, json_pack("{ss%}", "prompt", (const char *)begin, size),
                                text->file.path, line, err);
        at += size + 1;
    }
    gm_buf_fini(&all);
    return status;
}

static enum gm_status file_read(struct reading *r, const char *path, struct gm_error *err)
{
    struct gm_text_file text;
    const enum gm_text_format format =
        gm_text_format_of(path, r->options->columns, r->options->stop);
    GM_TRY(gm_text_file_open(&text, path, err));
    text.stop = r->options->stop;
    const enum gm_status status =
        format == GM_FORMAT_PLAIN ? lines_read(r, &text, err) : records_read(r, &text, format, err);
    gm_text_file_close(&text);
    return status;
}

static void ends_begin(struct gm_prompts *out, const struct gm_prompt_options *options)
{
    for (uint32_t i = 0; i < options->model->end_count; i++)
        end_add(&out->ends[false], options->model->ends[i]);
    for (uint32_t i = 0; i < options->speech->voice.stop_count; i++)
        end_add(&out->ends[false], options->speech->voice.stops[i]);
    out->ends[true] = out->ends[false];
}

enum gm_status gm_prompts_read(const char *pattern, const struct gm_prompt_options *options,
                               struct gm_prompts *out, struct gm_error *err)
{
    struct reading r = {.options = options, .out = out};
    struct gm_files files;
    *out = (struct gm_prompts){
        .records = json_array(), .positions = options->positions, .turn_end = GM_TOKEN_NONE};
    gm_buf_init(&out->tokens, SIZE_MAX);
    gm_buf_init(&out->list, SIZE_MAX);
    ends_begin(out, options);
    GM_TRY(gm_files_find(pattern, &files, err));
    gm_buf_init(&r.ids, SIZE_MAX);
    enum gm_status status = GM_OK;
    for (size_t i = 0; i < files.count && status == GM_OK; i++)
        status = file_read(&r, files.paths[i], err);
    if (status == GM_OK && gm_prompts_count(out) == 0)
        status = gm_error_set(err, GM_INVALID, "%s: has no prompt", pattern);
    gm_chat_template_free(r.template);
    gm_buf_fini(&r.ids);
    gm_files_fini(&files);
    return status;
}

void gm_prompts_fini(struct gm_prompts *prompts)
{
    json_decref(prompts->records);
    gm_buf_fini(&prompts->tokens);
    gm_buf_fini(&prompts->list);
    *prompts = (struct gm_prompts){.records = NULL};
}

size_t gm_prompts_count(const struct gm_prompts *prompts)
{
    return prompts->list.size_bytes / sizeof(struct gm_prompt);
}

const struct gm_prompt *gm_prompts_at(const struct gm_prompts *prompts, size_t index)
{
    return (const struct gm_prompt *)(const void *)prompts->list.data + index;
}

struct gm_decode_request gm_prompts_request(const struct gm_prompts *prompts, size_t index,
                                            uint32_t tokens_max, uint32_t first_number,
                                            uint32_t answer_count)
{
    const struct gm_prompt *prompt = gm_prompts_at(prompts, index);
    const uint32_t left = prompts->positions - prompt->count;
    return (struct gm_decode_request){
        .tokens = (const uint32_t *)(const void *)prompts->tokens.data + prompt->first,
        .count = prompt->count,
        .tokens_max = tokens_max < left ? tokens_max : left,
        .ends = &prompts->ends[prompt->chat],
        .first_number = first_number,
        .answer_count = answer_count};
}
