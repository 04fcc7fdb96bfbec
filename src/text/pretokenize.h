/* Pre-tokenization: where text is split into words before a tokenizer merges them. Published
   tokenizers say it by a handful of regular expressions; these are known by their exact text and
   matched by hand, so that no library's classes of characters matter. */
#ifndef GM_TEXT_PRETOKENIZE_H
#define GM_TEXT_PRETOKENIZE_H

#include "base/bytes.h"

enum gm_pretokenize {
    GM_PRETOKENIZE_NONE,   /* all is one word */
    GM_PRETOKENIZE_GPT2,   /* also SmolLM2, after digits are cut out */
    GM_PRETOKENIZE_LLAMA3, /* also SmolLM3, Phi-4, OLMo 2 and 3, MiniCPM5 */
    GM_PRETOKENIZE_QWEN2,  /* also Qwen 2.5 and 3 */
    GM_PRETOKENIZE_QWEN35,
    GM_PRETOKENIZE_O200K,       /* Phi-4-mini */
    GM_PRETOKENIZE_TEKKEN,      /* Mistral NeMo and later */
    GM_PRETOKENIZE_SPACES,      /* before a space that follows something else */
    GM_PRETOKENIZE_EVERY_SPACE, /* before each space */
};

/* False: nobody here knows the expression. `short_numbers`: an earlier step has cut out the digits,
   at most three at a time. */
bool gm_pretokenize_find(const char *regex, bool short_numbers, enum gm_pretokenize *out);

/* The length of the first word of `text`, which is valid UTF-8 and not empty. The end of `text`
   counts as the end of everything. */
size_t gm_pretokenize_next(enum gm_pretokenize cut, struct gm_bytes text);

#endif
