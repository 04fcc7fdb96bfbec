/* Checks that conversations are rendered as published models saw them in training. In the expected
   texts, what counts in the loss stands between "[" and "]". */
#include "gm_test.h"

#include "foundations/text/chat.h"
#include "foundations/trust/blake3/blake3.h"

#define SMOLLM2                                                                                    \
    "{% for message in messages %}{% if loop.first and messages[0]['role'] != 'system' %}{{ "      \
    "'<|im_start|>system\nYou are a helpful AI assistant named SmolLM, trained by Hugging "        \
    "Face<|im_end|>\n' }}{% endif %}{{'<|im_start|>' + message['role'] + '\n' + "                  \
    "message['content'] + '<|im_end|>' + '\n'}}{% endfor %}{% if add_generation_prompt %}{{ "      \
    "'<|im_start|>assistant\n' }}{% endif %}"
#define LLAMA3                                                                                     \
    "{% set loop_messages = messages %}{% for message in loop_messages %}{% set content = "        \
    "'<|start_header_id|>' + message['role'] + '<|end_header_id|>\n\n'+ message['content'] | "     \
    "trim + '<|eot_id|>' %}{% if loop.index0 == 0 %}{% set content = bos_token + content %}{% "    \
    "endif %}{{ content }}{% endfor %}{% if add_generation_prompt %}{{ "                           \
    "'<|start_header_id|>assistant<|end_header_id|>\n\n' }}{% endif %}"
#define MISTRAL                                                                                    \
    "{{ bos_token }}{% for message in messages %}{% if (message['role'] == 'user') != "            \
    "(loop.index0 % 2 == 0) %}{{ raise_exception('Conversation roles must alternate "              \
    "user/assistant/user/assistant/...') }}{% endif %}{% if message['role'] == 'user' %}{{ "       \
    "'[INST] ' + message['content'] + ' [/INST]' }}{% elif message['role'] == 'assistant' %}{{ "   \
    "message['content'] + eos_token}}{% else %}{{ raise_exception('Only user and assistant "       \
    "roles are supported!') }}{% endif %}{% endfor %}"

static struct gm_bytes bytes_of(const char *text)
{
    return (struct gm_bytes){(const uint8_t *)text, strlen(text)};
}

/* Returns the sample's text, with brackets around the parts that count in the loss. */
static const char *sample_with_brackets(const struct gm_text_sample *passage)
{
    static char out[4096];
    size_t size = 0, next = 0;
    for (size_t at = 0; at <= passage->text.size_bytes; at++) {
        for (; next < passage->ends.size_bytes / sizeof(size_t) &&
               ((const size_t *)(const void *)passage->ends.data)[next] == at;
             next++)
            out[size++] = next % 2 == 0 ? '[' : ']';
        if (at < passage->text.size_bytes)
            out[size++] = (char)passage->text.data[at];
    }
    if (next % 2 == 1)
        out[size++] = ']';
    out[size] = '\0';
    return out;
}

struct said {
    enum gm_role role;
    const char *text;
};

static void chat_check(const char *template, const struct said *said, size_t count, bool asks,
                       const char *expected)
{
    struct gm_chat_message messages[4];
    struct gm_text_sample passage;
    struct gm_error err = {0};
    const struct gm_chat_format *format = gm_chat_format_find(bytes_of(template));
    cr_assert_not_null(format);
    for (size_t i = 0; i < count; i++)
        messages[i] = (struct gm_chat_message){said[i].role, bytes_of(said[i].text),
                                               said[i].role == GM_ROLE_ASSISTANT};
    gm_text_sample_init(&passage);
    const enum gm_status status = gm_chat_write(format, messages, count, asks, &passage, &err);
    cr_assert_str_eq(status == GM_OK ? sample_with_brackets(&passage) : err.text, expected);
    gm_text_sample_fini(&passage);
}

Test(chat, looks_as_the_model_knows_it)
{
    const struct said talk[] = {
        {GM_ROLE_SYSTEM, "Be brief."}, {GM_ROLE_USER, " Hi \n"}, {GM_ROLE_ASSISTANT, "\u00a0Ho "}};
    chat_check(SMOLLM2, talk, 3, false,
               "<|im_start|>system\nBe brief.<|im_end|>\n<|im_start|>user\n Hi \n<|im_end|>\n"
               "<|im_start|>assistant\n[\u00a0Ho <|im_end|>\n]");
    chat_check(SMOLLM2, talk + 1, 1, true,
               "<|im_start|>system\nYou are a helpful AI assistant named SmolLM, trained by "
               "Hugging Face<|im_end|>\n<|im_start|>user\n Hi \n<|im_end|>\n"
               "<|im_start|>assistant\n");
    chat_check(LLAMA3, talk, 3, false,
               "<|begin_of_text|><|start_header_id|>system<|end_header_id|>\n\nBe brief.<|eot_id|>"
               "<|start_header_id|>user<|end_header_id|>\n\nHi<|eot_id|>"
               "<|start_header_id|>assistant<|end_header_id|>\n\n[Ho<|eot_id|>]");
    chat_check(MISTRAL, talk + 1, 2, false, "<s>[INST]  Hi \n [/INST][\u00a0Ho </s>]");
}

Test(chat, that_the_model_does_not_know_is_refused)
{
    const struct said talk[] = {
        {GM_ROLE_SYSTEM, "Be brief."}, {GM_ROLE_ASSISTANT, "Ho"}, {GM_ROLE_USER, "Hi"}};
    cr_assert_null(gm_chat_format_find(bytes_of(SMOLLM2 " ")));
    chat_check(MISTRAL, talk, 1, false,
               "a system message, which this model's conversations do not have");
    chat_check(MISTRAL, talk + 1, 2, false,
               "message 1: in this model's conversations user and assistant take turns, the user "
               "first");
}
