/* Decodes chat answers with the tokenizer in the given folder. Each input line is a JSON list of a
   prompt's ids and an answer's ids, and gives one output line with the message. The program fails
   if a token changes text that was already emitted, which would garble a stream. With a second
   argument, answers are parsed as `eval` does for matching them. */
#include <stdio.h>

#include "foundations/text/answer_text.h"
#include "foundations/text/chat_json.h"

enum { PROMPT_MAX = 256 };

static bool parts_only_grew(const struct gm_answer_text *text, json_t *before[GM_PART_CALL])
{
    bool grown = true;
    for (enum gm_answer_part part = GM_PART_CONTENT; part < GM_PART_CALL; part++) {
        const struct gm_bytes was = gm_json_bytes(before[part]),
                              is = gm_answer_text_part(text, part);
        grown &= is.size_bytes >= was.size_bytes && memcmp(is.data, was.data, was.size_bytes) == 0;
        json_decref(before[part]);
        before[part] = gm_json_from_bytes(is);
    }
    return grown;
}

static bool answer_print(const struct gm_token_io *speech, enum gm_answer_kind kind,
                         const json_t *given, const json_t *answer)
{
    const size_t count = gm_u64_min(json_array_size(given), PROMPT_MAX);
    uint32_t prompt[PROMPT_MAX];
    struct gm_answer_text text;
    json_t *before[GM_PART_CALL] = {NULL};
    bool good = true;
    for (size_t i = 0; i < count; i++)
        prompt[i] = (uint32_t)json_integer_value(json_array_get(given, i));
    gm_answer_text_init(&text, speech, kind, prompt, count);
    for (size_t i = 0; i < json_array_size(answer); i++) {
        gm_answer_text_token_add(&text, (uint32_t)json_integer_value(json_array_get(answer, i)));
        good &= parts_only_grew(&text, before);
    }
    json_t *message = gm_answer_text_to_message(&text);
    good &= parts_only_grew(&text, before) && json_dumpf(message, stdout, JSON_ENSURE_ASCII) == 0;
    (void)putchar('\n');
    json_decref(message);
    json_decref(before[GM_PART_CONTENT]);
    json_decref(before[GM_PART_REASONING]);
    gm_answer_text_fini(&text);
    return good;
}

int main(int argc, char **argv)
{
    struct gm_error err = {0};
    struct gm_token_io speech;
    bool good = true;
    const enum gm_answer_kind kind = argc > 2 ? GM_ANSWER_PARSED_CHAT : GM_ANSWER_CHAT;
    if (argc < 2 || gm_token_io_open(argv[1], NULL, 0, &speech, &err) != GM_OK) {
        (void)fprintf(stderr, "answer_text: %s\n", err.text);
        return 2;
    }
    for (json_t *line; (line = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL)) != NULL;) {
        good &= answer_print(&speech, kind, json_array_get(line, 0), json_array_get(line, 1));
        json_decref(line);
    }
    gm_token_io_close(&speech);
    return good ? 0 : 1;
}
