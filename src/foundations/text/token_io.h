/* Converts between text and tokens: as bytes, with a published model's tokenizer, or as numeric ids
   when the model has no tokenizer. */
#ifndef GM_TEXT_TOKEN_IO_H
#define GM_TEXT_TOKEN_IO_H

#include "foundations/text/model_files.h"

enum gm_token_io_kind { GM_TOKEN_IO_NUMBERS, GM_TOKEN_IO_BYTES, GM_TOKEN_IO_WORDS };

struct gm_token_io {
    enum gm_token_io_kind kind;
    struct gm_model_files voice; /* the tokenizer's files, used only with GM_TOKEN_IO_WORDS */
};

enum gm_token_io_kind gm_token_io_kind(bool has_tokenizer, uint32_t vocab);
/* Opens the tokenizer in the model's `folder`, if there is one. `adapter` is the folder of a
   fine-tuned adapter, or NULL. */
enum gm_status gm_token_io_open(const char *folder, const char *adapter, uint32_t vocab,
                                struct gm_token_io *out, struct gm_error *err) GM_MUST_USE;
void gm_token_io_close(struct gm_token_io *speech);

/* Appends the text's token ids, 4 little-endian bytes each. Returns GM_USAGE if the model takes
   only numeric ids. */
enum gm_status gm_token_io_encode(const struct gm_token_io *speech, const char *text,
                                  struct gm_buf *ids, struct gm_error *err) GM_MUST_USE;

/* Returns whether `token` is a stop token, which ends generation. */
bool gm_token_io_is_stop_token(const struct gm_token_io *speech, uint32_t token);
/* Appends the decoded text of the tokens. A model with only numeric ids yields nothing. */
void gm_token_io_decode(const struct gm_token_io *speech, const uint32_t *tokens, size_t count,
                        struct gm_buf *out);

#endif
