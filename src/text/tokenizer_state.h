/* Internal to this folder: what tokenizer_file.c reads and tokenizer.c uses. */
#ifndef GM_TEXT_TOKENIZER_STATE_H
#define GM_TEXT_TOKENIZER_STATE_H

#include "text/bpe.h"
#include "text/matcher.h"
#include "text/pretokenize.h"
#include "text/tokenizer.h"

/* Of one added token, and of all together. */
enum { GM_ADDED_BYTES_MAX = 1024, GM_ADDED_TOTAL_BYTES_MAX = 8 << 20 };

/* Tokens that are cut out of the text before anything else, or out of the normalized text. */
struct gm_added {
    struct gm_vocab names;
    struct gm_matcher matcher;
    size_t size_max; /* of a name */
};

struct gm_token {
    struct gm_bytes text;
    bool added, special, strips_left,
        strips_right; /* added tokens may take the white space beside them */
};

/* Where a space is put in front. A piece is what lies between added tokens. */
enum gm_prefix {
    GM_PREFIX_NONE,
    GM_PREFIX_TEXT,  /* of the text, unless it begins with one: Metaspace's "first" */
    GM_PREFIX_EACH,  /* of every piece that does not begin with one: Metaspace's "always" */
    GM_PREFIX_PIECE, /* of every piece: the normalizer Prepend */
};

struct gm_tokenizer {
    struct gm_bpe bpe;
    struct gm_added added[2]; /* [1]: out of the normalized text */
    struct gm_token *tokens;  /* by id */
    uint32_t token_count;
    uint8_t bytes[256]; /* texts of tokens that are one */
    uint32_t first;
    bool nfc;
    bool spaces; /* U+2581 stands for a space: in the vocabulary, and so in texts */
    enum gm_prefix prefix;
    bool late; /* prefix and spaces are the pre-tokenizer's, which runs after all added tokens are
                  cut out */
    uint8_t digits; /* not 0: groups of up to so many are cut out before `cut` applies */
    enum gm_pretokenize cut;
    enum gm_token_strip strip;
    bool joins_space[256]; /* a token has a space after this byte, as Gemma's "> </" */
};

/* Where a piece of text stands. */
enum gm_place { GM_PLACE_START, GM_PLACE_INSIDE, GM_PLACE_AFTER_TOKEN };

/* Appends the text as the vocabulary has it. */
void gm_tokenizer_normalize(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                            enum gm_place place, struct gm_buf *out);

#endif
