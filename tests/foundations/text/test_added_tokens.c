/* Checks that the tokenizer finds any set of added tokens exactly as a naive search does, up to its
   stated limits. */
#include "gm_test.h"

#include <jansson.h>

#include "foundations/text/tokenizer.h"
#include "gm_folder.h"

enum { FIRST_ID = 3, NAME_MAX_BYTES = 1024, NAMES = 12, TEXT_BYTES = 5000 };

static uint32_t random_below(uint64_t *seed, uint32_t count)
{
    *seed = *seed * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(*seed >> 33) % count;
}

/* Makes a tokenizer with the characters "ab." and these added tokens. It takes ownership of
   `names`. */
static enum gm_status tokenizer_make(json_t *names, struct gm_tokenizer **out, struct gm_error *err)
{
    struct gm_folder folder = gm_folder_new();
    json_t *added = json_array();
    for (size_t i = 0; i < json_array_size(names); i++)
        (void)json_array_append_new(added, json_pack("{s:i, s:O}", "id", (int)(FIRST_ID + i),
                                                     "content", json_array_get(names, i)));
    json_t *root =
        json_pack("{s:o, s:{s:s, s:b}, s:{s:s, s:{s:i, s:i, s:i}, s:[]}}", "added_tokens", added,
                  "pre_tokenizer", "type", "ByteLevel", "add_prefix_space", 0, "model", "type",
                  "BPE", "vocab", "a", 0, "b", 1, ".", 2, "merges");
    cr_assert_eq(json_dump_file(root, gm_folder_path(&folder, "t.json"), 0), 0);
    const enum gm_status status = gm_tokenizer_open(gm_folder_path(&folder, "t.json"), out, err);
    json_decref(root);
    json_decref(names);
    gm_folder_free(&folder);
    return status;
}

/* Returns the length of the longest added token that `text` begins with, or 0 if none. `id` gets
   the first such token. */
static size_t longest_match_at(const json_t *names, const char *text, uint32_t *id)
{
    size_t longest = 0;
    for (uint32_t i = 0; i < json_array_size(names); i++) {
        const json_t *name = json_array_get(names, i);
        const size_t size = json_string_length(name);
        if (size > longest && strncmp(text, json_string_value(name), size) == 0) {
            longest = size;
            *id = FIRST_ID + i;
        }
    }
    return longest;
}

/* Returns where the text may be split: the last position between a letter and a full stop that no
   added token reaches from before. */
static size_t expected_split_offset(const json_t *names, const char *text)
{
    size_t part = 0, reach = 0;
    uint32_t id;
    for (size_t at = 0; text[at] != '\0'; at++) {
        if (at > reach && text[at] == '.' && text[at - 1] != '.')
            part = at;
        const size_t end = at + longest_match_at(names, text + at, &id);
        reach = end > reach ? end : reach;
    }
    return part;
}

static void ids_check(const json_t *names, const char *text, const struct gm_buf *ids)
{
    size_t count = 0;
    for (size_t at = 0; text[at] != '\0'; count++) {
        uint32_t id = text[at] == '.' ? 2 : (uint32_t)(text[at] - 'a');
        const size_t size = longest_match_at(names, text + at, &id);
        if (4 * count >= ids->size_bytes || gm_load_u32(ids->data + 4 * count) != id)
            cr_assert(false, "byte %zu: expected token %u", at, id);
        at += size > 0 ? size : 1;
    }
    cr_assert_eq(4 * count, ids->size_bytes);
}

Test(added_tokens, are_the_leftmost_longest_matches)
{
    static char text[TEXT_BYTES + 1];
    for (uint64_t round = 0; round < 60; round++) {
        uint64_t seed = round;
        struct gm_tokenizer *tokenizer;
        struct gm_error err = {0};
        struct gm_buf ids;
        json_t *names = json_array();
        for (size_t i = 0; i < TEXT_BYTES; i++)
            text[i] = "ab.aaaaaaaaa"[random_below(&seed, round % 2 == 0 ? 3 : 12)];
        for (size_t i = 0; i < NAMES; i++) {
            const uint32_t size = 1 + random_below(&seed, i < round % NAMES ? NAME_MAX_BYTES : 7);
            const uint32_t at = i == 0 ? TEXT_BYTES - size : random_below(&seed, TEXT_BYTES - size);
            (void)json_array_append_new(names, json_stringn(text + at, size));
        }
        const struct gm_bytes bytes = {(const uint8_t *)text, TEXT_BYTES};
        cr_assert_eq(tokenizer_make(json_incref(names), &tokenizer, &err), GM_OK, "%s", err.text);
        gm_buf_init(&ids, SIZE_MAX);
        cr_assert_eq(gm_tokenizer_encode(tokenizer, bytes, true, &ids, &err), GM_OK);
        ids_check(names, text, &ids);
        cr_assert_eq(gm_tokenizer_split_point(tokenizer, bytes),
                     expected_split_offset(names, text));
        gm_buf_fini(&ids);
        gm_tokenizer_free(tokenizer);
        json_decref(names);
    }
}

static json_t *names_make(size_t count, size_t size)
{
    char name[NAME_MAX_BYTES + 2];
    json_t *names = json_array();
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(name, sizeof name, "%*zu", (int)size, i);
        (void)json_array_append_new(names, json_string(name));
    }
    return names;
}

Test(added_tokens, beyond_the_limits_are_refused)
{
    struct gm_tokenizer *tokenizer;
    struct gm_error err = {0};
    cr_assert_eq(tokenizer_make(names_make(1, NAME_MAX_BYTES), &tokenizer, &err), GM_OK);
    gm_tokenizer_free(tokenizer);
    cr_assert_eq(tokenizer_make(names_make(1, NAME_MAX_BYTES + 1), &tokenizer, &err), GM_LIMIT);
    cr_assert_not_null(strstr(err.text, "added token 3 has 1025 bytes (the limit is 1024)"));
    cr_assert_eq(tokenizer_make(names_make(8193, NAME_MAX_BYTES), &tokenizer, &err), GM_LIMIT);
    cr_assert_not_null(strstr(err.text, "the limit of 8 MiB in all"), "%s", err.text);
}

Test(added_tokens, an_image_token_without_a_row_is_refused_only_in_texts)
{
    const struct gm_bytes text = {(const uint8_t *)"ab<image_soft_token>", 20};
    struct gm_error err = {0};
    struct gm_tokenizer *tokenizer;
    struct gm_buf ids;
    gm_buf_init(&ids, 1024);
    cr_assert_eq(tokenizer_make(json_pack("[ss]", "ab", "<image_soft_token>"), &tokenizer, &err),
                 GM_OK);
    gm_tokenizer_vocab_fit(tokenizer, FIRST_ID);
    cr_assert_eq(gm_tokenizer_encode(tokenizer, text, true, &ids, &err), GM_OK);
    gm_tokenizer_vocab_fit(tokenizer, FIRST_ID + 1);
    cr_assert_eq(gm_tokenizer_vocab_size(tokenizer), FIRST_ID + 1);
    cr_assert_eq(gm_tokenizer_encode(tokenizer, (struct gm_bytes){text.data, 5}, true, &ids, &err),
                 GM_OK);
    cr_assert_eq(gm_tokenizer_encode(tokenizer, text, true, &ids, &err), GM_UNSUPPORTED);
    gm_buf_fini(&ids);
    gm_tokenizer_free(tokenizer);
}
