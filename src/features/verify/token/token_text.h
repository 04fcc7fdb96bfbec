/* Decodes a signed token for display: its claims become a list of names and values, with a
   description of what they prove. Both the text and the JSON output use this list. */
#ifndef GM_VERIFY_TOKEN_TOKEN_TEXT_H
#define GM_VERIFY_TOKEN_TOKEN_TEXT_H

#include "features/call/json.h"
#include "foundations/trust/key.h"
#include "foundations/trust/token/token.h"

enum { GM_TOKEN_FACTS_MAX = 40, GM_TOKEN_FACT_SIZE = 224 };

struct gm_token_fact {
    const char *name;
    bool is_number;
    uint64_t number;
    /* The value as text without control characters. It is set for numbers too. */
    char text[GM_TOKEN_FACT_SIZE];
};

struct gm_token_text {
    enum gm_token_kind kind;
    struct gm_key_public signer;
    struct gm_hash name; /* the token's hash, by which other tokens refer to it */
    size_t fact_count;
    struct gm_token_fact facts[GM_TOKEN_FACTS_MAX];
};

/* Verifies and decodes a signed token of any kind. Returns GM_INVALID if it is not strictly
   encoded, and GM_UNTRUSTED if its signature was not made by the key that it carries. */
enum gm_status gm_token_text_open(struct gm_token_text *out, struct gm_bytes token,
                                  struct gm_error *err) GM_MUST_USE;

/* Returns a paragraph that tells the user what a token of this kind proves. */
const char *gm_token_kind_explanation(enum gm_token_kind kind);
/* Returns the token as a JSON object, or NULL if memory runs out. `trusted` says that the caller
   trusts the signer's key, for example because the user named it. */
json_t *gm_token_text_json(const struct gm_token_text *token, bool trusted);

#endif
