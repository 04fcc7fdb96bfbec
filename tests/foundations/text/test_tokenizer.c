/* Checks that token ids match those of Hugging Face's tokenizers (recorded by make.py) for every
   family and text. A feature of tokenizer.json that we lack must be refused by name. */
#include "gm_test.h"

#include <jansson.h>

#include "foundations/text/pretokenize.h"
#include "foundations/text/tokenizer.h"
#include "gm_folder.h"

#define HERE GM_SOURCE_FOLDER "/tests/foundations/text/"

static struct gm_tokenizer *tokenizer_open(const char *name)
{
    struct gm_tokenizer *tokenizer;
    struct gm_error err = {0};
    char path[512];
    (void)snprintf(path, sizeof path, HERE "%s", name);
    cr_assert_eq(gm_tokenizer_open(path, &tokenizer, &err), GM_OK, "%s", err.text);
    return tokenizer;
}

static json_t *json_of(const struct gm_buf *ids)
{
    json_t *list = json_array();
    for (size_t i = 0; i < ids->size_bytes; i += 4)
        (void)json_array_append_new(list, json_integer(gm_load_u32(ids->data + i)));
    return list;
}

/* Calls `check` for every line of ids.jsonl. */
static void cases_run(void (*check)(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                                    const json_t *ids))
{
    char line[16384], opened[64] = "";
    struct gm_tokenizer *tokenizer = NULL;
    unsigned count = 0;
    FILE *file = fopen(HERE "ids.jsonl", "r");
    cr_assert_not_null(file);
    while (fgets(line, sizeof line, file) != NULL) {
        json_t *entry = json_loads(line, 0, NULL);
        const char *name = json_string_value(json_object_get(entry, "file"));
        const json_t *text = json_object_get(entry, "text");
        cr_assert_not_null(name);
        if (strcmp(name, opened) != 0) {
            gm_tokenizer_free(tokenizer);
            tokenizer = tokenizer_open(name);
            (void)snprintf(opened, sizeof opened, "%s", name);
        }
        check(tokenizer,
              (struct gm_bytes){(const uint8_t *)json_string_value(text), json_string_length(text)},
              json_object_get(entry, "ids"));
        json_decref(entry);
        count++;
    }
    (void)fclose(file);
    gm_tokenizer_free(tokenizer);
    cr_assert_ge(count, 200);
}

static void ids_check(const struct gm_tokenizer *tokenizer, struct gm_bytes text, const json_t *ids)
{
    struct gm_buf found;
    struct gm_error err = {0};
    gm_buf_init(&found, 1 << 20);
    cr_assert_eq(gm_tokenizer_encode(tokenizer, text, true, &found, &err), GM_OK, "%s", err.text);
    json_t *list = json_of(&found);
    cr_assert(json_equal(list, ids), "%.*s", (int)text.size_bytes, (const char *)text.data);
    json_decref(list);
    gm_buf_fini(&found);
}

Test(tokenizer, gives_the_ids_of_the_published_one)
{
    cases_run(ids_check);
}

/* Checks that a text gives the same ids when it is encoded in two parts, split where
   gm_tokenizer_split_point() allows. */
static void parts_check(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                        const json_t *ids)
{
    struct gm_buf found;
    struct gm_error err = {0};
    const size_t cut = gm_tokenizer_split_point(tokenizer, text);
    const struct gm_bytes rest = {text.data + cut, text.size_bytes - cut};
    gm_buf_init(&found, 1 << 20);
    cr_assert_le(cut, text.size_bytes);
    if (cut > 0)
        cr_assert_eq(
            gm_tokenizer_encode(tokenizer, (struct gm_bytes){text.data, cut}, true, &found, &err),
            GM_OK);
    cr_assert_eq(gm_tokenizer_encode(tokenizer, rest, cut == 0, &found, &err), GM_OK);
    json_t *list = json_of(&found);
    cr_assert(json_equal(list, ids), "%.*s|%.*s", (int)cut, (const char *)text.data,
              (int)rest.size_bytes, (const char *)rest.data);
    json_decref(list);
    gm_buf_fini(&found);
}

Test(tokenizer, gives_the_same_ids_for_a_text_in_parts)
{
    cases_run(parts_check);
}

/* Makes a random text from pieces that tokenizers treat specially. */
static size_t text_make(uint64_t *seed, char out[static 256])
{
    static const char *const pieces[] = {"a",      "Zoo",        " ",          "  ",     "\n",
                                         "\r",     "\t",         "'s",         "'LL",    "12",
                                         "\u00bd", ".",          "-->",        "\u00e9", "\u00a0",
                                         "\u6c34", "\U0001f680", "<|im_end|>", "<|",     "\u0300"};
    size_t size = 0;
    while (size < 200) {
        *seed = *seed * 6364136223846793005u + 1442695040888963407u;
        const uint64_t draw = *seed >> 33;
        if (draw % 9 == 0 && size > 0)
            break;
        const char *piece = pieces[draw / 9 % (sizeof pieces / sizeof *pieces)];
        while (*piece != '\0')
            out[size++] = *piece++;
    }
    return size;
}

/* For any text, decoding its tokens must give it back, and a part that may be split off must give
   the same tokens on its own. */
Test(tokenizer, loses_nothing)
{
    static const char *const names[] = {"gpt2.json", "smollm2.json", "llama3.json"};
    for (size_t n = 0; n < 3; n++) {
        struct gm_tokenizer *tokenizer = tokenizer_open(names[n]);
        uint64_t seed = n + 1;
        for (int i = 0; i < 3000; i++) {
            char text[256];
            struct gm_buf whole, parts, said;
            const struct gm_bytes bytes = {(const uint8_t *)text, text_make(&seed, text)};
            const size_t cut = gm_tokenizer_split_point(tokenizer, bytes);
            gm_buf_init(&whole, 1 << 16);
            gm_buf_init(&parts, 1 << 16);
            gm_buf_init(&said, 1 << 16);
            cr_assert_eq(gm_tokenizer_encode(tokenizer, bytes, true, &whole, NULL), GM_OK);
            cr_assert_eq(gm_tokenizer_encode(tokenizer, (struct gm_bytes){bytes.data, cut}, true,
                                             &parts, NULL),
                         GM_OK);
            cr_assert_eq(gm_tokenizer_encode(
                             tokenizer, (struct gm_bytes){bytes.data + cut, bytes.size_bytes - cut},
                             cut == 0, &parts, NULL),
                         GM_OK);
            cr_assert(gm_bytes_equal(gm_buf_view(&whole), gm_buf_view(&parts)), "%.*s", (int)cut,
                      text);
            for (size_t at = 0; at < whole.size_bytes; at += 4) {
                const struct gm_bytes token =
                    gm_tokenizer_token_text(tokenizer, gm_load_u32(whole.data + at));
                gm_buf_append(&said, token.data, token.size_bytes);
            }
            cr_assert(gm_bytes_equal(gm_buf_view(&said), bytes), "%.*s", (int)bytes.size_bytes,
                      text);
            gm_buf_fini(&whole);
            gm_buf_fini(&parts);
            gm_buf_fini(&said);
        }
        gm_tokenizer_free(tokenizer);
    }
}

Test(tokenizer, splits_by_case_under_o200k)
{
    static const char *const words[] = {"Camel", "Case's", " HTTPServer", " DON'T", "\u6c34",
                                        "AB",    "123",    "4",           "\u0301", "X",
                                        ".\n/",  "x",      " ",           " y"};
    char text[128];
    size_t size = 0, at = 0;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        size += (size_t)snprintf(text + size, sizeof text - size, "%s", words[i]);
    for (size_t i = 0; i < sizeof words / sizeof *words; at += strlen(words[i++])) {
        const struct gm_bytes rest = {(const uint8_t *)text + at, size - at};
        cr_assert_eq(gm_pretokenize_word_size(GM_PRETOKENIZE_O200K, rest), strlen(words[i]), "%s",
                     words[i]);
    }
}

Test(tokenizer, says_what_tokens_stand_for)
{
    struct gm_tokenizer *tokenizer = tokenizer_open("llama3.json");
    const uint32_t end = gm_tokenizer_added_token_find(tokenizer, "<|end|>");
    const struct gm_bytes text = gm_tokenizer_token_text(tokenizer, end);
    cr_assert_eq(gm_tokenizer_bos_token(tokenizer), end);
    cr_assert_eq(text.size_bytes, 7);
    cr_assert(gm_tokenizer_is_special(tokenizer, end));
    cr_assert_eq(gm_tokenizer_vocab_size(tokenizer), end + 3);
    cr_assert_eq(gm_tokenizer_added_token_find(tokenizer, "<|nobody|>"), GM_TOKEN_NONE);
    cr_assert_eq(gm_tokenizer_token_text(tokenizer, UINT32_MAX).size_bytes, 0);
    gm_tokenizer_free(tokenizer);
}

Test(tokenizer, refuses_by_name_what_it_does_not_have)
{
    static const char *const cases[][2] = {
        {"{\"model\":{\"type\":\"Unigram\"}}", "the kind of tokenizer \"Unigram\""},
        {"{\"normalizer\":{\"type\":\"Lowercase\"}}", "the normalizer \"Lowercase\""},
        {"{\"pre_tokenizer\":{\"type\":\"Whitespace\"}}", "the pre-tokenizer \"Whitespace\""},
        {"{\"pre_tokenizer\":{\"type\":\"Split\",\"behavior\":\"Isolated\",\"invert\":false,"
         "\"pattern\":{\"Regex\":\"[a-z]+\"}}}",
         "the expression \"[a-z]+\""},
        {"{\"pre_tokenizer\":{\"type\":\"Sequence\",\"pretokenizers\":[{\"type\":\"ByteLevel\"},"
         "{\"type\":\"Split\",\"behavior\":\"Isolated\",\"pattern\":{\"Regex\":\"\\\\p{N}{1,3}\"}}]"
         "}}",
         "the expression \"\\p{N}{1,3}\""},
        {"{\"model\":{\"type\":\"BPE\",\"vocab\":{\"a\":0},\"merges\":[\"a b\"]}}",
         "merge 0 is not of the vocabulary"},
        {"{\"model\":{\"type\":\"BPE\",\"vocab\":{\"a\":-1},\"merges\":[]}}", ""},
        {"{\"version\":\"2.0\",\"post_processor\":{\"single\":[{\"ids\":[1]}]}}",
         "the format of tokenizers 1.x, is not supported; use the model's original"},
        {"[]", "expected an object"},
        {"{\"model\":", "not valid JSON"},
    };
    struct gm_folder folder = gm_folder_new();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_tokenizer *tokenizer;
        struct gm_error err = {0};
        gm_folder_write(&folder, "t.json", cases[i][0], strlen(cases[i][0]));
        cr_assert_neq(gm_tokenizer_open(gm_folder_path(&folder, "t.json"), &tokenizer, &err),
                      GM_OK);
        cr_assert_null(tokenizer);
        cr_assert_not_null(strstr(err.text, cases[i][1]), "%s", err.text);
    }
    gm_folder_free(&folder);
}
