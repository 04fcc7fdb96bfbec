/* gradmill generate: lets a trained model go on with a text, or answer. */
#include <stdio.h>
#include <string.h>

#include "api/local_options.h"
#include "cli/call.h"
#include "cli/fields.h"
#include "cli/json_print.h"
#include "cli/local/generate_file.h"
#include "cli/verb.h"
#include "features/inference/model.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/file.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/utf8.h"
#include "foundations/text/chat_json.h"

struct generate {
    bool json, chat;
    bool terminal;  /* standard output is one */
    bool amid_line; /* some of an answer is printed */
    uint8_t before; /* the last byte printed */
    gradmill_model *model;
    struct gm_option_list options; /* of each answer */
    json_t *messages;
    struct gm_buf answer;
    bool reasons; /* the last text on the terminal was reasoning */
};

/* ---- output ---- */

/* What a model makes up must not steer a terminal: control characters show as "?". A pipe gets
   every byte as it is. */
static void byte_print(struct generate *run, uint8_t byte)
{
    bool control = (byte < 0x20 && byte != '\n' && byte != '\t') || byte == 0x7f;
    /* The second byte of U+0080 to U+009F, which some terminals obey. */
    bool control_c1 = byte >= 0x80 && byte < 0xa0 && run->before == 0xc2;
    (void)fputc(run->terminal && (control || control_c1) ? '?' : byte, stdout);
    run->before = byte;
}

/* The exact bytes, because a model of bytes need not write UTF-8. */
static void bytes_show(struct generate *run, const char *hex)
{
    uint8_t byte;
    for (; hex[0] != '\0' && gm_hex_decode(&byte, 1, (char[]){hex[0], hex[1], '\0'}); hex += 2) {
        if (!run->json)
            byte_print(run, byte);
    }
}

/* A pipe gets the answer without its reasoning. */
static void message_show(struct generate *run, const gradmill_record *event)
{
    const struct gm_bytes text = gm_json_bytes(json_object_get(event->object, "text"));
    const char *reasoning = gradmill_record_text(event, "reasoning_content");
    gm_buf_append(&run->answer, text.data, text.size_bytes);
    if (run->json)
        return;
    for (; run->terminal && *reasoning != '\0'; run->reasons = true)
        byte_print(run, (uint8_t)*reasoning++);
    if (run->reasons && text.size_bytes > 0)
        (void)fputs("\n\n", stdout);
    run->reasons &= text.size_bytes == 0;
    for (size_t i = 0; i < text.size_bytes; i++)
        byte_print(run, text.data[i]);
}

static void ids_print(const gradmill_record *event)
{
    const json_t *prompt = json_object_get(event->object, "prompt_tokens");
    for (size_t i = 0; i < json_array_size(prompt); i++)
        (void)printf("%s%lld", i > 0 ? "," : "", json_integer_value(json_array_get(prompt, i)));
    if (prompt == NULL)
        (void)printf(",%.0f", gradmill_record_number(event, "id"));
}

static bool event_show(struct gm_cli_call *call, const gradmill_record *event)
{
    struct generate *run = call->ctx;
    const char *kind = gradmill_record_text(event, "event");
    if (strcmp(gradmill_record_text(event, "level"), "warning") == 0) {
        gm_plain_print(stderr, "gradmill: warning: %s\n", gradmill_record_text(event, "text"));
        return true;
    }
    if (strcmp(kind, "token") != 0 && (strcmp(kind, "prompt") != 0 || run->chat))
        return false;
    if (!run->json && run->model->speech.kind == GM_TOKEN_IO_NUMBERS)
        ids_print(event);
    if (run->chat)
        message_show(run, event);
    else
        bytes_show(run, gradmill_record_text(event, "bytes"));
    run->amid_line = !run->json;
    (void)fflush(stdout);
    return true;
}

/* The text of an answer lacks its calls of tools. */
static void calls_print(struct generate *run, const json_t *calls)
{
    json_t *line = calls != NULL ? gm_json_to_string(calls) : NULL;
    const struct gm_bytes text = gm_json_bytes(line);
    if (line != NULL && run->answer.size_bytes > 0)
        byte_print(run, '\n');
    for (size_t i = 0; i < text.size_bytes; i++)
        byte_print(run, text.data[i]);
    json_decref(line);
}

static enum gm_status answer_end(struct gm_cli_call *call, gradmill_status status)
{
    struct generate *run = call->ctx;
    const json_t *result = gradmill_context_result(call->context)->object;
    if (status != GRADMILL_OK && run->amid_line)
        (void)fputc('\n', stderr); /* a pipe gets the model's bytes alone */
    run->amid_line = false;
    GM_TRY(gm_cli_status(call, status));
    if (run->json)
        return gm_json_print(json_pack("{s:O, s:O, s:O*, s:O*, s:O*}", "prompt_tokens",
                                       json_object_get(result, "prompt_tokens"), "tokens",
                                       json_object_get(result, "tokens"), "text",
                                       json_object_get(result, "text"), "reasoning_content",
                                       json_object_get(result, "reasoning_content"), "tool_calls",
                                       json_object_get(result, "tool_calls")),
                             call->err);
    if (gm_args_has(call->args, "--tools") ||
        json_object_get(json_object_get(run->model->defaults, "chat_template_kwargs"), "tools") !=
            NULL)
        calls_print(run, json_object_get(result, "tool_calls"));
    (void)fputc('\n', stdout);
    return gm_stdout_flush(call->err);
}

/* ---- a chat ---- */

static enum gm_status message_add(struct generate *run, const char *role, struct gm_bytes text,
                                  struct gm_error *err)
{
    if (!gm_utf8_valid(text))
        return gm_error_set(err, GM_INVALID, "the %s message is not valid UTF-8", role);
    json_t *message = json_pack("{s:s,s:o}", "role", role, "content", gm_json_from_bytes(text));
    return json_array_append_new(run->messages, message) == 0
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

static enum gm_status question_answer(struct gm_cli_call *call, struct gm_bytes question)
{
    struct generate *run = call->ctx;
    GM_TRY(message_add(run, "user", question, call->err));
    json_t *text = gm_json_to_string(run->messages);
    if (text == NULL)
        return gm_error_set(call->err, GM_NO_MEMORY, "not enough memory");
    run->answer.size_bytes = 0;
    const gradmill_status status =
        gradmill_model_chat(call->context, run->model, json_string_value(text), run->options.list);
    json_decref(text);
    GM_TRY(answer_end(call, status));
    const size_t dropped =
        (size_t)gradmill_record_number(gradmill_context_result(call->context), "dropped");
    for (size_t i = 0; i < dropped; i++)
        (void)json_array_remove(run->messages, 0);
    return message_add(run, "assistant", gm_buf_view(&run->answer), call->err);
}

/* The next line that says something; false after the last. */
static bool line_read(char **line, size_t *room, struct gm_bytes *out)
{
    size_t size;
    do {
        if (gm_terminal_is(stdin)) {
            (void)fputs("> ", stderr);
            (void)fflush(stderr);
        }
        size = gm_stdio_line_read(stdin, line, room);
        if (size == 0)
            return false;
        while (size > 0 && strchr("\r\n", (*line)[size - 1]) != NULL)
            size--;
    } while (size == 0);
    *out = (struct gm_bytes){(const uint8_t *)*line, size};
    return true;
}

static enum gm_status lines_answer(struct gm_cli_call *call)
{
    char *line = NULL;
    size_t room = 0;
    struct gm_bytes question;
    enum gm_status status = GM_OK;
    while (status == GM_OK && line_read(&line, &room, &question))
        status = question_answer(call, question);
    gm_mem_free(line);
    return status;
}

static enum gm_status chat_run(struct gm_cli_call *call)
{
    struct generate *run = call->ctx;
    const char *prompt = gm_args_value(call->args, "--prompt");
    const struct gm_error *why = &run->model->no_template;
    if (run->model->template == NULL) /* before anyone types a question */
        return gm_error_set(call->err, why->status, "%s", why->text);
    size_t count = 0;
    while (run->options.list[count] != NULL)
        count++;
    run->options.list[count] = "truncate"; /* in the place that --chat has left free */
    return prompt == NULL
               ? lines_answer(call)
               : question_answer(call, (struct gm_bytes){(const uint8_t *)prompt, strlen(prompt)});
}

/* ---- the run ---- */

static enum gm_status generate_work(struct gm_cli_call *call)
{
    struct generate *run = call->ctx;
    const struct gm_args *args = call->args;
    static const struct gm_option of_chat[] = {GM_CONVERSATION_OPTIONS};
    for (size_t i = 0; i < sizeof of_chat / sizeof *of_chat && !run->chat; i++) {
        if (gm_args_has(args, of_chat[i].name))
            return gm_error_set(call->err, GM_USAGE, "%s needs --chat", of_chat[i].name);
    }
    GM_TRY(
        gm_sampling_read(args, &(struct gm_sampling){0}, call->err)); /* before the model loads */
    GM_TRY(gm_option_list_pick(&run->options, args,
                               run->chat ? gm_chat_options : gm_generate_options, call->err));
    GM_TRY(gm_cli_status(
        call, gradmill_model_open(call->context, args->operands[0], call->options, &run->model)));
    if (run->chat)
        return chat_run(call);
    return answer_end(call,
                      gradmill_model_generate(call->context, run->model,
                                              gm_args_value(args, "--prompt"), run->options.list));
}

static enum gm_status generate_run(const struct gm_args *args, struct gm_error *err)
{
    GM_TRY(gm_cli_generate_options_check(args, err));
    if (gm_args_has(args, "--prompts"))
        return gm_cli_generate_file(args, err);
    struct generate run = {.json = gm_args_has(args, "--json"),
                           .chat = gm_args_has(args, "--chat"),
                           .terminal = gm_terminal_is(stdout),
                           .messages = json_array()};
    struct gm_cli_call call = {.args = args, .show = event_show, .ctx = &run};
    gm_buf_init(&run.answer, SIZE_MAX);
    const enum gm_status status = gm_cli_call_run(&call, gm_model_open_options, generate_work, err);
    gradmill_model_close(run.model);
    gm_option_list_fini(&run.options);
    json_decref(run.messages);
    gm_buf_fini(&run.answer);
    return status;
}

static const struct gm_option generate_options[] = {
    {"--prompt", "TEXT", "the text to continue, or with --chat the user's message", NULL},
    GM_PROMPT_TOKENS_OPTION,
    {"--chat", NULL,
     "use the model's chat template to answer --prompt, or each line of standard input", NULL},
    GM_CONVERSATION_OPTIONS,
    GM_BATCH_OPTIONS,
    GM_BASE_OPTION,
    GM_ADAPTER_OPTION,
    GM_SAMPLING_OPTIONS,
    GM_WINDOW_OPTION,
    {"--json", NULL, "print one JSON object per answer, with the token ids", NULL},
    GM_DEVICE_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

static const char generate_details[] =
    "DIR holds a model or a LoRA adapter; ORG/NAME[@REVISION] is a model that was pulled. "
    "config.json and tokenizer.json must be in the same folder as the weights, as in published "
    "models. Byte-level models (a vocabulary of 256) need no tokenizer; other models without one "
    "take and print token ids. The same command generates the same text on every machine. "
    "Generation stops early at an end-of-sequence token. With --json, \"text\" has U+FFFD for "
    "invalid UTF-8; \"tokens\" are exact.\n\n"
    "--prompts answers many prompts at once, and writes a JSON line for each answer, with its "
    "tokens' log-probabilities. FILE has a prompt on each line, or records with \"prompt\" or "
    "\"messages\". After Ctrl-C, --resume continues --out.";

const struct gm_verb gm_verb_generate = {
    .text = {.name = "generate",
             .usage = "DIR|MODEL.safetensors|ORG/NAME --prompt TEXT|--chat|--prompts FILE",
             .summary = "generate text with a trained model, or chat with it",
             .details = generate_details,
             .options = generate_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = generate_run,
};
