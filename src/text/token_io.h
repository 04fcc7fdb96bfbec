/* Converts between text and tokens: as bytes, with a published model's tokenizer, or as numeric ids
   when the model has no tokenizer. */
#ifndef GM_TEXT_TOKEN_IO_H
#define GM_TEXT_TOKEN_IO_H

#include "text/model_files.h"

enum gm_token_io_kind { GM_TOKEN_IO_NUMBERS, GM_TOKEN_IO_BYTES, GM_TOKEN_IO_WORDS };

struct gm_token_io {
    enum gm_token_io_kind kind;
    struct gm_model_files voice; /* WORDS */
};

enum gm_token_io_kind gm_token_io_kind(bool has_tokenizer, uint32_t vocab);
/* The model's folder, and its adapter's or NULL. */
enum gm_status gm_token_io_open(const char *folder, const char *adapter, uint32_t vocab,
                                struct gm_token_io *out, struct gm_error *err) GM_MUST_USE;
void gm_token_io_close(struct gm_token_io *speech);

/* Appends the text's tokens, 4 bytes each, little-endian. GM_USAGE: the model has numbers alone. */
enum gm_status gm_token_io_read(const struct gm_token_io *speech, const char *text,
                                struct gm_buf *ids, struct gm_error *err) GM_MUST_USE;

/* The token ends what the model says. */
bool gm_token_io_ends(const struct gm_token_io *speech, uint32_t token);
/* Appends what the tokens say; nothing for numbers. */
void gm_token_io_text(const struct gm_token_io *speech, const uint32_t *tokens, size_t count,
                      struct gm_buf *out);

#endif
