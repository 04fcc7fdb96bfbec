/* Tokenizes the NUL-separated texts on standard input with the given tokenizer.json, and prints a
   line of ids for each. Fails if a text gives other ids when it is encoded in parts, or if its byte
   offsets cannot be mapped to tokens, which training on chats needs. */
#include <stdio.h>
#include <string.h>

#include "foundations/text/tokenizer.h"

static enum gm_status ids_print(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                                struct gm_buf *ids, struct gm_buf *parts, struct gm_error *err)
{
    const size_t cut = gm_tokenizer_split_point(tokenizer, text);
    const struct gm_bytes rest = {text.data + cut, text.size_bytes - cut};
    size_t mapped_bytes, token_bytes = 0;
    ids->size_bytes = parts->size_bytes = 0;
    GM_TRY(gm_tokenizer_encode(tokenizer, text, true, ids, err));
    GM_TRY(gm_tokenizer_encode(tokenizer, (struct gm_bytes){text.data, cut}, true, parts, err));
    GM_TRY(gm_tokenizer_encode(tokenizer, rest, cut == 0, parts, err));
    GM_TRY(gm_tokenizer_offsets_map(tokenizer, text, NULL, 0, &mapped_bytes, err));
    for (size_t i = 0; i < ids->size_bytes; i += 4) {
        (void)printf("%u ", gm_load_u32(ids->data + i));
        token_bytes += gm_tokenizer_token_text(tokenizer, gm_load_u32(ids->data + i)).size_bytes;
    }
    (void)printf("\n");
    if (!gm_bytes_equal(gm_buf_view(ids), gm_buf_view(parts)))
        return gm_error_set(err, GM_INVALID, "other ids when it is cut at byte %zu", cut);
    if (mapped_bytes != token_bytes)
        return gm_error_set(err, GM_INVALID, "%zu bytes are mapped, and the tokens have %zu",
                            mapped_bytes, token_bytes);
    return GM_OK;
}

int main(int argc, char **argv)
{
    struct gm_error err = {0};
    struct gm_tokenizer *tokenizer;
    struct gm_buf input, ids, parts;
    enum gm_status status = GM_OK;
    size_t size;
    if (argc != 2 || gm_tokenizer_open(argv[1], &tokenizer, &err) != GM_OK) {
        (void)fprintf(stderr, "tokens: %s\n", err.text);
        return 2;
    }
    gm_buf_init(&input, SIZE_MAX);
    gm_buf_init(&ids, SIZE_MAX);
    gm_buf_init(&parts, SIZE_MAX);
    do {
        static char piece[1 << 16];
        size = fread(piece, 1, sizeof piece, stdin);
        gm_buf_append(&input, piece, size);
    } while (size > 0);
    for (size_t at = 0; at < input.size_bytes && status == GM_OK; at += size + 1) {
        const char *text = (const char *)input.data + at;
        size = strnlen(text, input.size_bytes - at);
        status = ids_print(tokenizer, (struct gm_bytes){input.data + at, size}, &ids, &parts, &err);
        if (status != GM_OK)
            (void)fprintf(stderr, "tokens: \"%.*s\": %s\n", size < 200 ? (int)size : 200, text,
                          err.text);
    }
    gm_buf_fini(&input);
    gm_buf_fini(&ids);
    gm_buf_fini(&parts);
    gm_tokenizer_free(tokenizer);
    return status != GM_OK;
}
