/* Converts text to tokens and back according to a published model's tokenizer.json. It supports
   byte pair encoding with the pre-tokenizers, normalizers and added tokens of GPT-2, SmolLM, Llama,
   Qwen, Mistral and Gemma, and gives the same ids as Hugging Face's tokenizers. A file that needs
   any other feature is refused, with an error that names the feature.

   A tokenizer is immutable once open, and threads may share it. */
#ifndef GM_TEXT_TOKENIZER_H
#define GM_TEXT_TOKENIZER_H

#include "foundations/base/bytes.h"

#define GM_TOKEN_NONE UINT32_MAX

struct gm_tokenizer;

enum gm_status gm_tokenizer_open(const char *path, struct gm_tokenizer **out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_tokenizer_free(struct gm_tokenizer *tokenizer); /* NULL is allowed */

/* Appends the token ids of `text`, which must be valid UTF-8, as 4 little-endian bytes each. Names
   of added tokens in the text ("<|im_end|>") become those tokens. No BOS or EOS is added; see
   gm_tokenizer_bos_token. `begins` is false for the later parts of a text that is encoded in parts.
 */
enum gm_status gm_tokenizer_encode(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                                   bool begins, struct gm_buf *ids,
                                   struct gm_error *err) GM_MUST_USE;

/* Maps the ascending byte `offsets` into `text`, in place, to offsets into the concatenated texts
   of its tokens, which normalization can shift. *size is the length of that concatenation. */
enum gm_status gm_tokenizer_offsets_map(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                                        size_t *offsets, size_t count, size_t *size,
                                        struct gm_error *err) GM_MUST_USE;

/* Returns the length of the longest prefix of `text` that can be encoded separately without
   changing any token, whatever follows `text`. Returns 0 if there is no such split point. */
size_t gm_tokenizer_split_point(const struct gm_tokenizer *tokenizer, struct gm_bytes text);

/* Returns the vocabulary size, which is the largest id plus one. */
uint32_t gm_tokenizer_vocab_size(const struct gm_tokenizer *tokenizer);
/* Fits the vocabulary to a model with `rows` embedding rows. Gemma 3's text-only models have no row
   for the last token, which stands for images. That token is then removed, and texts that contain
   it are refused. */
void gm_tokenizer_vocab_fit(struct gm_tokenizer *tokenizer, uint32_t rows);
/* Returns a token's bytes, which may be part of a character, or an empty view for an unused id. */
struct gm_bytes gm_tokenizer_token_text(const struct gm_tokenizer *tokenizer, uint32_t id);
/* Returns whether the token is a special one, such as BOS, EOS or a role marker, and not text. */
bool gm_tokenizer_is_special(const struct gm_tokenizer *tokenizer, uint32_t id);
/* Returns whether the token is among the file's "added_tokens", as chat markers are. */
bool gm_tokenizer_is_added(const struct gm_tokenizer *tokenizer, uint32_t id);
/* Returns the id of the added token with this name, or GM_TOKEN_NONE. */
uint32_t gm_tokenizer_added_token_find(const struct gm_tokenizer *tokenizer, const char *name);
/* Returns the BOS token that the model expects before every text, or GM_TOKEN_NONE. */
uint32_t gm_tokenizer_bos_token(const struct gm_tokenizer *tokenizer);
/* What the decoder in tokenizer.json strips from the start of a decoded text. */
enum gm_token_strip {
    GM_STRIP_NOTHING,
    GM_STRIP_SPACE,  /* one space, as the Strip decoder does */
    GM_STRIP_SPACES, /* all leading spaces of the first token, as the Metaspace decoder does */
};
enum gm_token_strip gm_tokenizer_strip_mode(const struct gm_tokenizer *tokenizer);
/* Returns whether the token is a byte fallback such as <0x0A>, used for characters that the
   vocabulary lacks. */
bool gm_tokenizer_is_fallback(const struct gm_tokenizer *tokenizer, uint32_t id);
/* Whether a space is put after every added token, as in old files from SentencePiece. */
bool gm_tokenizer_is_legacy(const struct gm_tokenizer *tokenizer);
/* Returns whether both have the same tokens and split text alike, even if their files differ. */
bool gm_tokenizer_equal(const struct gm_tokenizer *a, const struct gm_tokenizer *b);

#endif
