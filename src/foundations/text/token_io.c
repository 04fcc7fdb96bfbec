#include "foundations/text/token_io.h"

#include <string.h>

enum { BYTE_VOCAB = 256 };

enum gm_token_io_kind gm_token_io_kind(bool has_tokenizer, uint32_t vocab)
{
    return has_tokenizer         ? GM_TOKEN_IO_WORDS
           : vocab == BYTE_VOCAB ? GM_TOKEN_IO_BYTES
                                 : GM_TOKEN_IO_NUMBERS;
}

enum gm_status gm_token_io_open(const char *folder, const char *adapter, uint32_t vocab,
                                struct gm_token_io *out, struct gm_error *err)
{
    *out = (struct gm_token_io){0};
    const enum gm_status status =
        gm_model_files_open_adapted(folder, adapter, NULL, &out->voice, err);
    out->kind = gm_token_io_kind(status == GM_OK, vocab);
    return status == GM_NOT_FOUND ? GM_OK : status;
}

void gm_token_io_close(struct gm_token_io *speech)
{
    gm_model_files_close(&speech->voice);
}

static enum gm_status tokenizer_encode_with_bos(const struct gm_model_files *voice,
                                                struct gm_bytes text, struct gm_buf *ids,
                                                struct gm_error *err)
{
    const uint32_t first = gm_tokenizer_bos_token(voice->tokenizer);
    uint8_t *at = first == GM_TOKEN_NONE ? NULL : gm_buf_extend(ids, sizeof first);
    if (at != NULL)
        gm_store_u32(at, first);
    return gm_tokenizer_encode(voice->tokenizer, text, true, ids, err);
}

enum gm_status gm_token_io_encode(const struct gm_token_io *speech, const char *text,
                                  struct gm_buf *ids, struct gm_error *err)
{
    const struct gm_bytes bytes = {(const uint8_t *)text, strlen(text)};
    if (speech->kind == GM_TOKEN_IO_WORDS)
        return tokenizer_encode_with_bos(&speech->voice, bytes, ids, err);
    if (speech->kind == GM_TOKEN_IO_NUMBERS)
        return gm_error_set(err, GM_USAGE,
                            "--prompt: the model's tokens are not bytes, and no tokenizer.json "
                            "lies beside it; give ids with --prompt-tokens");
    for (size_t i = 0; i < bytes.size_bytes; i++) {
        uint8_t *at = gm_buf_extend(ids, sizeof(uint32_t));
        if (at != NULL)
            gm_store_u32(at, bytes.data[i]);
    }
    return ids->status == GM_OK ? GM_OK : gm_error_set(err, ids->status, "not enough memory");
}

bool gm_token_io_is_stop_token(const struct gm_token_io *speech, uint32_t token)
{
    for (uint32_t i = 0; i < speech->voice.stop_count; i++) {
        if (speech->voice.stops[i] == token)
            return true;
    }
    return false;
}

/* Returns a token's text, which is empty for special tokens. For a byte-level model, the single
   byte is stored in `*room`. */
static struct gm_bytes token_text(const struct gm_token_io *speech, uint32_t token, uint8_t *room)
{
    *room = (uint8_t)token;
    if (speech->kind == GM_TOKEN_IO_BYTES)
        return (struct gm_bytes){room, 1};
    if (speech->kind == GM_TOKEN_IO_NUMBERS ||
        gm_tokenizer_is_special(speech->voice.tokenizer, token))
        return (struct gm_bytes){NULL, 0};
    return gm_tokenizer_token_text(speech->voice.tokenizer, token);
}

void gm_token_io_decode(const struct gm_token_io *speech, const uint32_t *tokens, size_t count,
                        struct gm_buf *out)
{
    uint8_t room;
    for (size_t i = 0; i < count; i++) {
        const struct gm_bytes text = token_text(speech, tokens[i], &room);
        gm_buf_append(out, text.data, text.size_bytes);
    }
}
