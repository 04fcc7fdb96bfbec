#include "training/rollout/prompts_v1.h"

#include "foundations/text/chat_json.h"
#include "training/data/text/text_record_ids.h"
#include "training/data/text/text_record_messages.h"
#include "training/data/text/text_record_prompt.h"
#include "training/data/text/text_record_values.h"

enum field { PROMPT, MESSAGES, INPUT_IDS, TEXT, FIELD_COUNT };
static const char *const fields[FIELD_COUNT] = {"prompt", "messages", "input_ids", "text"};

static enum field prompt_field_find(const json_t *record)
{
    enum field field = PROMPT;
    while (field < TEXT && gm_json_field(record, fields[field]) == NULL)
        field++;
    return field;
}

static enum gm_status template_open(struct gm_prompt_v1 *r, struct gm_error *err)
{
    const struct gm_token_io *speech = r->options->speech;
    const enum gm_status status = speech->kind == GM_TOKEN_IO_WORDS
                                      ? gm_chat_template_open(&speech->voice, &r->template, err)
                                      : GM_NOT_FOUND;
    if (status == GM_NOT_FOUND)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "the prompt is a conversation, and the model has no chat template");
    return status;
}

static enum gm_status conversation_encode(struct gm_prompt_v1 *r, const json_t *record,
                                          json_t *messages, struct gm_error *err)
{
    if (r->template == NULL)
        GM_TRY(template_open(r, err));
    const json_t *defaults = r->options->defaults.variables;
    struct gm_conversation conversation = {.messages = json_array(),
                                           .variables = defaults != NULL ? json_deep_copy(defaults)
                                                                         : json_object()};
    struct gm_record_messages read = {.template = r->template, .list = conversation.messages};
    gm_buf_init(&read.learned, SIZE_MAX);
    enum gm_status status = gm_record_messages_add(&read, messages, "user", false, err);
    if (status == GM_OK)
        status = gm_record_variables_get(record, conversation.variables, err);
    if (status == GM_OK)
        status = gm_record_prompt_integers_check(&conversation, err);
    if (status == GM_OK)
        status = gm_chat_template_prompt(r->template, &conversation,
                                         json_array_size(conversation.messages), &r->ids, err);
    gm_buf_fini(&read.learned);
    json_decref(conversation.messages);
    json_decref(conversation.variables);
    return status;
}

static enum gm_status numbers_encode(struct gm_prompt_v1 *r, const json_t *list,
                                     struct gm_error *err)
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

static enum gm_status text_encode(struct gm_prompt_v1 *r, const json_t *text, struct gm_error *err)
{
    if (r->options->speech->kind == GM_TOKEN_IO_NUMBERS)
        return gm_error_set(err, GM_INVALID,
                            "the model has no tokenizer, so a prompt must be a list of token ids");
    if (strlen(json_string_value(text)) != json_string_length(text))
        return gm_error_set(err, GM_INVALID, "the prompt has a NUL character");
    return gm_token_io_encode(r->options->speech, json_string_value(text), &r->ids, err);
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

enum gm_status gm_prompt_v1_read(struct gm_prompt_v1 *r, const json_t *record, struct gm_error *err)
{
    const struct gm_record_defaults *defaults = &r->options->defaults;
    const enum field field = prompt_field_find(record);
    json_t *given = gm_json_field(record, fields[field]);
    if (given == NULL)
        return gm_error_set(err, GM_INVALID,
                            "the record has no \"prompt\", \"messages\", \"input_ids\" or "
                            "\"text\"; \"columns\": {\"prompt\": NAME} takes another field");
    json_decref(r->prompt);
    r->ids.size_bytes = 0;
    json_t *prompt = r->prompt = defaults->chat && json_is_string(given)
                                     ? json_pack("[{sssO}]", "role", "user", "content", given)
                                     : json_copy(given);
    if (prompt == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const size_t count = json_array_size(prompt);
    if (field == MESSAGES && count > 1 &&
        gm_json_has_role(json_array_get(prompt, count - 1), "assistant"))
        (void)json_array_remove(prompt, count - 1);
    const json_t *own = json_object_get(record, "system");
    GM_TRY(system_insert(
        prompt, json_string_length(own) > 0 ? json_string_value(own) : defaults->system, err));
    if (json_is_string(prompt))
        return text_encode(r, prompt, err);
    if (is_conversation(prompt))
        return conversation_encode(r, record, prompt, err);
    if (json_is_array(prompt))
        return numbers_encode(r, prompt, err);
    return gm_error_set(err, GM_INVALID, "the prompt is %s; expected a text, messages or token ids",
                        gm_record_type_name(prompt));
}

static bool input_ids_include_answer(const json_t *record, uint32_t vocab)
{
    struct gm_sample_tokens tokens;
    gm_sample_tokens_init(&tokens);
    const bool answered = gm_record_ids_read(record, vocab, &tokens, NULL) == GM_OK &&
                          gm_record_prompt_token_count(&tokens) < tokens.learned.size_bytes;
    gm_sample_tokens_fini(&tokens);
    return answered;
}

bool gm_prompt_v1_misreads_record(const struct gm_prompt_v1 *r, const json_t *record)
{
    const enum field field = prompt_field_find(record);
    const char *text = json_string_value(json_object_get(record, fields[field]));
    if (text != NULL)
        return gm_record_holds_messages(text) || (field == INPUT_IDS && text[0] == '[') ||
               (field == TEXT && gm_record_text_is_answered(record));
    if (field == INPUT_IDS)
        return input_ids_include_answer(record, r->options->model->vocab);
    return gm_record_prompt_message_count(r->prompt) < json_array_size(r->prompt) &&
           (field == MESSAGES || gm_record_prompt_is_answered(r->prompt, r->options->columns));
}

void gm_prompt_v1_fini(struct gm_prompt_v1 *r)
{
    gm_chat_template_free(r->template);
    json_decref(r->prompt);
    gm_buf_fini(&r->ids);
}
