/* gradmill_model_generate and gradmill_model_chat: a prompt becomes tokens, and the model samples
   more. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/inference/answer_json.h"
#include "features/inference/calls.h"
#include "features/inference/model.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/text/answer_text.h"
#include "foundations/text/chat_json.h"
#include "training/data/text/text_record_messages.h"

enum { TOKENS_MAX = 1 << 24, PROMPT_MAX = 1 << 20 };

struct generation {
    gradmill_model *model;
    const char *input;
    bool chat;

    struct gm_call *call;
    struct gm_sampling sampling;
    struct gm_sampler sampler;
    struct gm_buf ids; /* The prompt's token ids, 4 bytes each, little-endian. */
    size_t dropped;    /* How many messages --truncate has dropped. */
    uint32_t *tokens;  /* The prompt's tokens, and then the generated ones. */
    size_t prompt_count, count;
    struct gm_answer_text text;       /* The decoded text of the generated tokens. */
    size_t told_bytes[GM_PART_COUNT]; /* How much of each part of `text` has been sent in events. */
};

static enum gm_status real_read(const struct gm_args *args, const char *name, double most,
                                float *out, struct gm_error *err)
{
    const char *text = gm_args_value(args, name);
    char *end = NULL;
    double value = strtod(text, &end);
    bool digits = strspn(text, "0123456789.eE+-") == strlen(text) && text[0] != '\0';
    if (!digits || *end != '\0' || !(value >= 0 && value <= most))
        return gm_error_set(err, GM_USAGE, "%s: \"%s\": expected a number from 0 to %g", name, text,
                            most);
    *out = (float)value;
    return GM_OK;
}

enum gm_status gm_sampling_read(const struct gm_args *args, struct gm_sampling *out,
                                struct gm_error *err)
{
    GM_TRY(real_read(args, "--temperature", 1000, &out->temperature, err));
    GM_TRY(real_read(args, "--top-p", 1, &out->top_p, err));
    GM_TRY(gm_args_u64(args, "--tokens", 1, TOKENS_MAX, &out->tokens, err));
    GM_TRY(gm_args_u64(args, "--top-k", 0, UINT32_MAX, &out->top, err));
    return gm_args_u64(args, "--seed", 0, UINT64_MAX, &out->seed, err);
}

/* ---- the prompt ---- */

/* Parses a comma-separated list of token ids, such as "1,2,3". */
static enum gm_status numbers_read(const char *text, uint32_t vocab, struct gm_buf *ids,
                                   struct gm_error *err)
{
    while (*text != '\0' || ids->size_bytes == 0) {
        char id[24];
        uint64_t value;
        size_t size = strcspn(text, ",");
        (void)snprintf(id, sizeof id, "%.*s", (int)(size < sizeof id ? size : sizeof id), text);
        GM_TRY(gm_text_u64("--prompt-tokens", id, 0, vocab - 1, &value, err));
        uint8_t *at = gm_buf_extend(ids, sizeof(uint32_t));
        if (at == NULL)
            return gm_error_set(err, ids->status, "not enough memory");
        gm_store_u32(at, (uint32_t)value);
        text += size + (text[size] == ',');
    }
    return GM_OK;
}

static enum gm_status prompt_read(struct generation *run, struct gm_error *err)
{
    const char *numbers = gm_args_value(&run->call->args, "--prompt-tokens");
    if ((run->input == NULL) == (numbers == NULL))
        return gm_error_set(err, GM_USAGE, "one of --prompt and --prompt-tokens is needed");
    return run->input != NULL
               ? gm_token_io_encode(&run->model->speech, run->input, &run->ids, err)
               : numbers_read(numbers, run->model->writer.model->vocab, &run->ids, err);
}

/* ---- a conversation ---- */

static enum gm_status system_add(const char *text, struct gm_record_messages *messages,
                                 struct gm_error *err)
{
    const json_t *first = json_array_get(messages->list, 0);
    if (text == NULL || gm_json_has_role(first, "system") || gm_json_has_role(first, "developer"))
        return GM_OK;
    json_t *system = json_string(text);
    if (system == NULL)
        return gm_error_set(err, GM_INVALID, "the system message is not valid UTF-8");
    const enum gm_status status = gm_record_system_add(messages, system, err);
    json_decref(system);
    return status;
}

/* Parses the chat's messages as training does, so that the model is prompted in the form that it
   has learned. */
static enum gm_status messages_read(const struct generation *run, json_t *list,
                                    struct gm_error *err)
{
    struct gm_record_messages messages = {.template = run->model->template, .list = list};
    json_t *given;
    int line;
    if (run->input == NULL)
        return gm_error_set(err, GM_USAGE, "chat needs messages");
    enum gm_status status =
        gm_json_decode((struct gm_bytes){(const uint8_t *)run->input, strlen(run->input)},
                       JSON_ALLOW_NUL, GM_JSON_MEMORY_SMALL, &given, &line, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "the messages, line %d", line);
    gm_buf_init(&messages.learned, SIZE_MAX);
    status = json_array_size(given) > 0
                 ? gm_record_messages_add(&messages, given, "user", false, err)
                 : gm_error_set(err, GM_INVALID, "expected a list of at least one message");
    if (status == GM_OK)
        status = system_add(gm_model_system_prompt(run->model, &run->call->args), &messages, err);
    gm_buf_fini(&messages.learned);
    json_decref(given);
    return status;
}

enum gm_status gm_chat_variables_read(const struct gm_args *args, json_t *variables,
                                      struct gm_error *err)
{
    json_t *record =
        json_pack("{s:s*, s:s*}", "tools", gm_args_value(args, "--tools"), "chat_template_kwargs",
                  gm_args_value(args, "--chat-template-kwargs"));
    if (json_object_size(record) <
        (size_t)gm_args_has(args, "--tools") + gm_args_has(args, "--chat-template-kwargs")) {
        json_decref(record);
        return gm_error_set(err, GM_INVALID,
                            "the tools or the template's variables are not valid UTF-8");
    }
    const enum gm_status status = gm_record_variables_get(record, variables, err);
    json_decref(record);
    return status;
}

/* Removes the oldest user message and the replies to it, unless it is the only one. Returns the
   number of messages removed. */
static size_t turn_drop(json_t *messages)
{
    const size_t count = json_array_size(messages);
    size_t first = 0;
    while (first < count && !gm_json_has_role(json_array_get(messages, first), "user"))
        first++;
    size_t end = first + 1;
    while (end < count && !gm_json_has_role(json_array_get(messages, end), "user"))
        end++;
    if (end >= count)
        return 0;
    for (size_t i = first; i < end; i++)
        (void)json_array_remove(messages, first);
    return end - first;
}

static enum gm_status conversation_fit(struct generation *run, struct gm_conversation *conversation,
                                       struct gm_error *err)
{
    const uint32_t window = run->model->writer.window;
    const bool truncates = gm_args_has(&run->call->args, "--truncate");
    for (size_t dropped = 1; dropped > 0; run->dropped += dropped) {
        if (atomic_load(run->call->cancelled))
            return GM_CANCELLED;
        run->ids.size_bytes = 0;
        GM_TRY(gm_chat_template_prompt(run->model->template, conversation,
                                       json_array_size(conversation->messages), &run->ids, err));
        const size_t count = run->ids.size_bytes / sizeof(uint32_t);
        if (!truncates && count > window)
            return gm_error_set(err, GM_LIMIT,
                                "the conversation has %zu tokens, and the model's window %u", count,
                                window);
        dropped = truncates && count + run->sampling.tokens > window
                      ? turn_drop(conversation->messages)
                      : 0;
    }
    return GM_OK;
}

static enum gm_status conversation_read(struct generation *run, struct gm_error *err)
{
    const struct gm_error *why = &run->model->no_template;
    if (run->model->template == NULL)
        return gm_error_set(err, why->status, "%s", why->text);
    struct gm_conversation conversation = {.messages = json_array(), .variables = json_object()};
    enum gm_status status = messages_read(run, conversation.messages, err);
    if (status == GM_OK)
        status = gm_chat_variables_read(&run->call->args, conversation.variables, err);
    if (status == GM_OK)
        status = gm_model_variables_add(run->model, &run->call->args, conversation.variables, err);
    gm_model_chat_warn(run->model, run->call);
    if (status == GM_OK)
        status = conversation_fit(run, &conversation, err);
    json_decref(conversation.messages);
    json_decref(conversation.variables);
    return status;
}

/* ---- events and the result ---- */

static void prompt_event_emit(const struct generation *run)
{
    struct gm_buf text;
    gm_buf_init(&text, SIZE_MAX);
    gm_token_io_decode(&run->model->speech, run->tokens, run->prompt_count, &text);
    gm_call_event_emit(run->call, json_pack("{s:s, s:o, s:o}", "event", "prompt", "prompt_tokens",
                                            gm_json_tokens(run->tokens, run->prompt_count), "bytes",
                                            gm_json_hex(text.data, text.size_bytes)));
    gm_buf_fini(&text);
}

static struct gm_bytes unsent_text_take(struct generation *run, enum gm_answer_part part)
{
    const struct gm_bytes all = gm_answer_text_part(&run->text, part);
    const size_t from = run->told_bytes[part];
    run->told_bytes[part] = all.size_bytes;
    return (struct gm_bytes){all.data + from, all.size_bytes - from};
}

/* Emits a "token" event. With a NULL token, it flushes the text that the decoder has held back. */
static void token_event_emit(struct generation *run, const uint32_t *token)
{
    const struct gm_bytes text = unsent_text_take(run, GM_PART_CONTENT);
    const struct gm_bytes reasoning = unsent_text_take(run, GM_PART_REASONING);
    struct gm_buf own;
    if (token == NULL && text.size_bytes + reasoning.size_bytes == 0)
        return;
    gm_buf_init(&own, SIZE_MAX);
    gm_token_io_decode(&run->model->speech, token, token != NULL, &own);
    gm_call_event_emit(run->call,
                       json_pack("{s:s, s:o*, s:o, s:o, s:o*}", "event", "token", "id",
                                 token != NULL ? json_integer(*token) : NULL, "text",
                                 gm_json_from_bytes(text), "bytes",
                                 gm_json_hex(own.data, own.size_bytes), "reasoning_content",
                                 reasoning.size_bytes > 0 ? gm_json_from_bytes(reasoning) : NULL));
    gm_buf_fini(&own);
}

static json_t *answer_finish_as_json(struct generation *run, const char *finish_reason)
{
    const bool has_text = run->model->speech.kind != GM_TOKEN_IO_NUMBERS;
    json_t *message = gm_answer_text_to_message(&run->text);
    if (message == NULL)
        return NULL;
    token_event_emit(run, NULL);
    json_t *result = json_pack(
        "{s:o, s:o, s:O*, s:s, s:o*, s:O*, s:O*}", "prompt_tokens",
        gm_json_tokens(run->tokens, run->prompt_count), "tokens",
        gm_json_tokens(run->tokens + run->prompt_count, run->count - run->prompt_count), "text",
        has_text ? json_object_get(message, "content") : NULL, "finish_reason", finish_reason,
        "dropped", run->chat ? json_integer((json_int_t)run->dropped) : NULL, "reasoning_content",
        json_object_get(message, "reasoning_content"), "tool_calls",
        json_object_get(message, "tool_calls"));
    json_decref(message);
    return result;
}

/* ---- sampling ---- */

static enum gm_status tokens_and_sampler_init(struct generation *run, struct gm_error *err)
{
    const size_t count = run->ids.size_bytes / sizeof(uint32_t);
    const uint32_t vocab = run->model->writer.model->vocab;
    if (count == 0 || count > PROMPT_MAX)
        return gm_error_set(err, GM_USAGE, "the prompt has %zu tokens; expected 1 to %d", count,
                            PROMPT_MAX);
    run->tokens = gm_mem_new(count + run->sampling.tokens, sizeof *run->tokens);
    if (run->tokens == NULL)
        return gm_error_no_memory(err);
    run->prompt_count = run->count = count;
    for (size_t i = 0; i < count; i++) {
        run->tokens[i] = gm_load_u32(run->ids.data + sizeof *run->tokens * i);
        if (run->tokens[i] >= vocab)
            return gm_error_set(err, GM_INVALID, "token %zu is %u, the model has only %u", i,
                                run->tokens[i], vocab);
    }
    GM_TRY(gm_sampler_init(&run->sampler, vocab, run->sampling.temperature,
                           (uint32_t)run->sampling.top, run->sampling.seed, err));
    run->sampler.top_p = run->sampling.top_p;
    return GM_OK;
}

/* A base model's EOS token is often not the one that ends a turn. */
static bool is_stop_token(const struct generation *run, uint32_t token)
{
    const gradmill_model *model = run->model;
    return gm_token_io_is_stop_token(&model->speech, token) ||
           gm_model_is_end(model->writer.model, token) ||
           (run->chat && token == gm_chat_template_turn_end(model->template));
}

static enum gm_status tokens_sample(struct generation *run, struct gm_error *err)
{
    bool stopped = false;
    uint64_t chosen = 0;
    for (; chosen < run->sampling.tokens && !atomic_load(run->call->cancelled); chosen++) {
        uint32_t next;
        GM_TRY(gm_writer_next(&run->model->writer, &run->sampler, run->tokens, run->count, chosen,
                              &next, err));
        stopped = is_stop_token(run, next);
        if (stopped)
            break;
        run->tokens[run->count++] = next;
        gm_answer_text_token_add(&run->text, next);
        token_event_emit(run, &next);
    }
    const bool cancelled = !stopped && chosen < run->sampling.tokens;
    GM_TRY(gm_call_result(run->call,
                          answer_finish_as_json(run, stopped     ? "stop"
                                                     : cancelled ? "cancelled"
                                                                 : "length"),
                          err));
    return cancelled ? GM_CANCELLED : GM_OK;
}

static enum gm_status prompt_read_and_generate(struct generation *run, struct gm_error *err)
{
    GM_TRY(gm_sampling_read(&run->call->args, &run->sampling, err));
    GM_TRY(run->chat ? conversation_read(run, err) : prompt_read(run, err));
    GM_TRY(tokens_and_sampler_init(run, err));
    prompt_event_emit(run);
    gm_answer_text_init(&run->text, &run->model->speech,
                        run->chat ? GM_ANSWER_CHAT : GM_ANSWER_CONTINUATION, run->tokens,
                        run->prompt_count);
    return tokens_sample(run, err);
}

static enum gm_status generation_run(struct gm_call *call, struct generation *run,
                                     struct gm_error *err)
{
    if (run->model == NULL)
        return gm_error_set(err, GM_USAGE, "there is no model");
    if (atomic_exchange(&run->model->busy, true))
        return gm_error_set(err, GM_BUSY, "the model is in use by another call");
    run->call = call;
    gm_buf_init(&run->ids, SIZE_MAX);
    const enum gm_status status = prompt_read_and_generate(run, err);
    gm_sampler_fini(&run->sampler);
    gm_mem_free(run->tokens);
    gm_buf_fini(&run->ids);
    gm_answer_text_fini(&run->text);
    atomic_store(&run->model->busy, false);
    return status;
}

enum gm_status gm_generation_run(struct gm_call *call, void *operands, struct gm_error *err)
{
    const struct gm_generation_operands *given = operands;
    struct generation run = {.model = given->model, .input = given->input, .chat = given->chat};
    return generation_run(call, &run, err);
}
