/* Prints the end-of-turn token of the chat template of the model in the given folder. Then, for
   each list of messages on an input line, it prints a line of token ids, with "+" on those that
   count in the loss. */
#include <stdio.h>

#include "foundations/text/chat_json.h"
#include "foundations/text/chat_template.h"

enum { MESSAGES_MAX = 64 };

static enum gm_status chat_print(struct gm_chat_template *template,
                                 const struct gm_tokenizer *tokenizer, json_t *messages,
                                 struct gm_error *err)
{
    uint8_t learned[MESSAGES_MAX];
    struct gm_conversation conversation = {.messages = messages, .learned = learned};
    struct gm_text_sample sample;
    struct gm_sample_tokens tokens;
    for (size_t i = 0; i < MESSAGES_MAX; i++)
        learned[i] = gm_json_has_role(json_array_get(messages, i), "assistant");
    gm_text_sample_init(&sample);
    gm_sample_tokens_init(&tokens);
    enum gm_status status = gm_chat_template_write(template, &conversation, &sample, err);
    if (status == GM_OK)
        status = gm_text_sample_encode(&sample, tokenizer, &tokens, err);
    for (size_t i = 0; status == GM_OK && i < tokens.learned.size_bytes; i++)
        (void)printf("%s%u ", tokens.learned.data[i] != 0 ? "+" : "",
                     gm_load_u32(tokens.ids.data + 4 * i));
    (void)printf("\n");
    gm_sample_tokens_fini(&tokens);
    gm_text_sample_fini(&sample);
    return status;
}

int main(int argc, char **argv)
{
    struct gm_error err = {0};
    struct gm_model_files model = {0};
    struct gm_chat_template *template = NULL;
    enum gm_status status = argc == 2 ? gm_model_files_open(argv[1], &model, &err) : GM_USAGE;
    if (status == GM_OK)
        status = gm_chat_template_open(&model, &template, &err);
    if (status == GM_OK)
        (void)printf("%u\n", gm_chat_template_turn_end(template));
    for (json_t *messages;
         status == GM_OK && (messages = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL)) != NULL;) {
        status = chat_print(template, model.tokenizer, messages, &err);
        json_decref(messages);
    }
    if (status != GM_OK)
        (void)fprintf(stderr, "chat_tokens: %s\n", err.text);
    gm_chat_template_free(template);
    gm_model_files_close(&model);
    return status != GM_OK;
}
