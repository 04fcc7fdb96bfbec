/* The tokenizer's internal state, which tokenizer_file.c loads and tokenizer.c uses. */
#ifndef GM_TEXT_TOKENIZER_STATE_H
#define GM_TEXT_TOKENIZER_STATE_H

#include "foundations/text/bpe.h"
#include "foundations/text/matcher.h"
#include "foundations/text/pretokenize.h"
#include "foundations/text/tokenizer.h"

/* The size limits for one added token's name, and for all of their names together. */
enum { GM_ADDED_BYTES_MAX = 1024, GM_ADDED_TOTAL_BYTES_MAX = 8 << 20 };

/* A set of added tokens, which are matched literally before BPE, in either the raw or the
   normalized text. */
struct gm_added {
    struct gm_vocab names;
    struct gm_matcher matcher;
    size_t size_max; /* the length of the longest name, in bytes */
};

struct gm_token {
    struct gm_bytes text;
    bool added, special, strips_left,
        strips_right; /* An added token may absorb the white space on its left or right. */
};

/* Where the tokenizer prepends a space. A piece is the text between two added tokens. */
enum gm_prefix {
    GM_PREFIX_NONE,
    GM_PREFIX_TEXT,  /* before the text, unless it starts with a space (Metaspace's "first") */
    GM_PREFIX_EACH,  /* before each piece that starts without a space (Metaspace's "always") */
    GM_PREFIX_PIECE, /* before every piece (the Prepend normalizer) */
};

struct gm_tokenizer {
    struct gm_bpe bpe;
    struct gm_added added[2]; /* [0] is matched in the raw text, [1] in the normalized text. */
    struct gm_token *tokens;  /* indexed by token id */
    uint32_t token_count;
    uint8_t bytes[256]; /* storage for the one-byte texts of byte-fallback tokens */
    uint32_t first;
    bool nfc;
    bool spaces; /* U+2581 represents a space in the vocabulary, and so also in input text. */
    enum gm_prefix prefix;
    /* `prefix` and `spaces` come from the pre-tokenizer, and so apply only after all added tokens
       have been split off. */
    bool late;
    uint8_t digits; /* If nonzero, groups of up to this many digits are split off before `cut`. */
    enum gm_pretokenize cut;
    enum gm_token_strip strip;
    bool joins_space[256]; /* Set if some token has a space after this byte, like Gemma's "> </". */
};

/* The position of a piece within the whole text, which decides whether it gets a leading space. */
enum gm_place { GM_PLACE_START, GM_PLACE_INSIDE, GM_PLACE_AFTER_TOKEN };

/* Appends `text` in the normalized form that the vocabulary uses. */
void gm_tokenizer_normalize(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                            enum gm_place place, struct gm_buf *out);

#endif
