/* Text to tokens and back, as a published model's tokenizer.json says: byte pair encoding with the
   cuts, normal forms and added tokens of GPT-2, SmolLM, Llama, Qwen, Mistral and Gemma. The ids are
   those of Hugging Face's tokenizers. A file that asks for anything else is refused by its name.

   Threads: constant once open, and may be shared. */
#ifndef GM_TEXT_TOKENIZER_H
#define GM_TEXT_TOKENIZER_H

#include "base/bytes.h"

#define GM_TOKEN_NONE UINT32_MAX

struct gm_tokenizer;

enum gm_status gm_tokenizer_open(const char *path, struct gm_tokenizer **out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_tokenizer_free(struct gm_tokenizer *tokenizer); /* NULL is allowed */

/* Appends the ids of `text`, valid UTF-8, 4 bytes each, little-endian. Names of added tokens in it
   ("<|im_end|>") are these tokens. Nothing is put around it: gm_tokenizer_first says what the model
   wants before a text. `begins` is false for the rest of a text that is given in parts. */
enum gm_status gm_tokenizer_encode(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                                   bool begins, struct gm_buf *ids,
                                   struct gm_error *err) GM_MUST_USE;

/* Puts in place of each of the ascending offsets into `text` the one that it comes to in the texts
   of its tokens, joined; `size` is all of these. */
enum gm_status gm_tokenizer_places(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                                   size_t *offsets, size_t count, size_t *size,
                                   struct gm_error *err) GM_MUST_USE;

/* The size of the largest part of `text` that may be given alone, however the text goes on: both
   sides have the tokens that they have together. 0: there is no such place. */
size_t gm_tokenizer_part(const struct gm_tokenizer *tokenizer, struct gm_bytes text);

/* One more than the largest id. */
uint32_t gm_tokenizer_vocab(const struct gm_tokenizer *tokenizer);
/* Gemma 3's text-only models have a row for every token but the last, which stands for images. For
   such a model that token is taken out, and texts that have it are refused. */
void gm_tokenizer_fit(struct gm_tokenizer *tokenizer, uint32_t rows);
/* The bytes that a token stands for, perhaps a part of a character; empty for ids without one. */
struct gm_bytes gm_tokenizer_text(const struct gm_tokenizer *tokenizer, uint32_t id);
/* Stands for no text, but for something about it: its beginning, its end, who speaks. */
bool gm_tokenizer_special(const struct gm_tokenizer *tokenizer, uint32_t id);
/* Is one of the file's "added_tokens", as the marks of chat templates are. */
bool gm_tokenizer_added(const struct gm_tokenizer *tokenizer, uint32_t id);
/* An added token by its name, or GM_TOKEN_NONE. */
uint32_t gm_tokenizer_find(const struct gm_tokenizer *tokenizer, const char *name);
/* What the model wants before every text; GM_TOKEN_NONE: nothing. */
uint32_t gm_tokenizer_first(const struct gm_tokenizer *tokenizer);
/* What the file's decoder takes off the start of a text. */
enum gm_token_strip {
    GM_STRIP_NOTHING,
    GM_STRIP_SPACE,  /* one space: the decoder Strip */
    GM_STRIP_SPACES, /* all that the first token begins with: the decoder Metaspace */
};
enum gm_token_strip gm_tokenizer_strip(const struct gm_tokenizer *tokenizer);
/* Whether the token is a byte such as <0x0A>, which stands in where the vocabulary has no other. */
bool gm_tokenizer_is_fallback(const struct gm_tokenizer *tokenizer, uint32_t id);
/* Whether a space is put after every added token, as in old files from SentencePiece. */
bool gm_tokenizer_is_legacy(const struct gm_tokenizer *tokenizer);
/* Whether both have the same tokens and split texts alike, however their files say it. */
bool gm_tokenizer_equal(const struct gm_tokenizer *a, const struct gm_tokenizer *b);

#endif
