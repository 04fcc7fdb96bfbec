/* gradmill generate: lets a trained model go on with a text, or answer. */
#include <stdio.h>
#include <string.h>

#include "api/device.h"
#include "base/text.h"
#include "cli/local/chat.h"
#include "cli/verb.h"

/* ---- the prompt ---- */

/* "1,2,3" */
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

static enum gm_status prompt_begin(const struct gm_args *args, struct gm_generator *teller,
                                   struct gm_error *err)
{
    const char *text = gm_args_value(args, "--prompt");
    const char *numbers = gm_args_value(args, "--prompt-tokens");
    struct gm_buf ids;
    if ((text == NULL) == (numbers == NULL))
        return gm_error_set(err, GM_USAGE, "one of --prompt and --prompt-tokens is needed");
    gm_buf_init(&ids, SIZE_MAX);
    enum gm_status status = text != NULL
                                ? gm_token_io_read(&teller->speech, text, &ids, err)
                                : numbers_read(numbers, teller->writer.model->vocab, &ids, err);
    if (status == GM_OK)
        status = gm_generator_begin(teller, gm_buf_view(&ids), err);
    gm_buf_fini(&ids);
    return status;
}

/* ---- output ---- */

static json_t *tokens_json(const uint32_t *tokens, size_t count)
{
    json_t *array = json_array();
    for (size_t i = 0; array != NULL && i < count; i++) {
        if (json_array_append_new(array, json_integer(tokens[i])) != 0) {
            json_decref(array);
            return NULL;
        }
    }
    return array;
}

static enum gm_status result_json(const struct gm_generator *teller, struct gm_error *err)
{
    const uint32_t *chosen = teller->tokens + teller->before_count;
    const size_t count = teller->count - teller->before_count;
    json_t *object =
        json_pack("{s:o, s:o}", "prompt_tokens", tokens_json(teller->tokens, teller->before_count),
                  "tokens", tokens_json(chosen, count));
    struct gm_buf text;
    gm_buf_init(&text, SIZE_MAX);
    gm_token_io_text(&teller->speech, chosen, count, &text);
    if (object != NULL && teller->speech.kind != GM_TOKEN_IO_NUMBERS &&
        json_object_set_new(object, "text",
                            gm_json_text((const char *)text.data, text.size_bytes)) != 0) {
        json_decref(object);
        object = NULL;
    }
    gm_buf_fini(&text);
    return gm_json_print(object, err);
}

static enum gm_status answered(const struct gm_generator *teller, struct gm_error *err)
{
    if (teller->quiet)
        return result_json(teller, err);
    (void)fputc('\n', stdout);
    (void)fflush(stdout);
    return GM_OK;
}

/* ---- the run ---- */

static enum gm_status generate_do(const struct gm_args *args, struct gm_generator *teller,
                                  struct gm_error *err)
{
    const char *system = gm_args_value(args, "--system");
    if (system != NULL && !gm_args_has(args, "--chat"))
        return gm_error_set(err, GM_USAGE, "--system needs --chat");
    GM_TRY(gm_generator_open(args, teller, err));
    if (gm_args_has(args, "--chat"))
        return gm_chat_run(teller, system, gm_args_value(args, "--prompt"), answered, err);
    GM_TRY(prompt_begin(args, teller, err));
    for (size_t i = 0; i < teller->count && !teller->quiet; i++)
        gm_token_io_print(&teller->speech, teller->tokens[i], i == 0);
    GM_TRY(gm_generator_go(teller, err));
    return answered(teller, err);
}

static enum gm_status generate_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_generator teller = {.quiet = gm_args_has(args, "--json")};
    enum gm_status status = generate_do(args, &teller, err);
    gm_generator_close(&teller);
    return status;
}

static const struct gm_option generate_options[] = {
    {"--prompt", "TEXT", "the text to continue, or with --chat the user's message", NULL},
    {"--prompt-tokens", "IDS", "the prompt as token ids, such as 1,2,3; works with any model",
     NULL},
    {"--chat", NULL,
     "use the model's chat template to answer --prompt, or each line of standard input", NULL},
    {"--system", "TEXT", "with --chat: the system prompt", NULL},
    {"--base", "MODEL",
     "for an adapter: its base model, a folder or the name of a pulled model, instead of the one "
     "that it names",
     NULL},
    {"--tokens", "N", "the maximum number of new tokens", "200"},
    {"--temperature", "T", "the sampling temperature; 0: greedy decoding", "0.8"},
    {"--top-k", "K", "sample from the K likeliest tokens only; 0: all", "0"},
    {"--seed", "S", "the random seed for sampling", "0"},
    {"--window", "N",
     "the context length in tokens, ideally the one used in training; 0: the model's maximum", "0"},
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
    "invalid UTF-8; \"tokens\" are exact.";

const struct gm_verb gm_verb_generate = {
    .text = {.name = "generate",
             .usage = "DIR|MODEL.safetensors|ORG/NAME --prompt TEXT|--chat [options]",
             .summary = "generate text with a trained model, or chat with it",
             .details = generate_details,
             .options = generate_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = generate_run,
};
