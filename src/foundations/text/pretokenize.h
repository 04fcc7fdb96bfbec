/* Pre-tokenization splits text into words before BPE merges them. Published tokenizers specify it
   with a handful of regular expressions. These are recognised by their exact text and matched by
   hand-written code, so that no library's character classes affect the result. */
#ifndef GM_TEXT_PRETOKENIZE_H
#define GM_TEXT_PRETOKENIZE_H

#include "foundations/base/bytes.h"

enum gm_pretokenize {
    GM_PRETOKENIZE_NONE,   /* The whole text is one word. */
    GM_PRETOKENIZE_GPT2,   /* also used by SmolLM2, after digits are split off */
    GM_PRETOKENIZE_LLAMA3, /* also SmolLM3, Phi-4, OLMo 2 and 3, MiniCPM5 */
    GM_PRETOKENIZE_QWEN2,  /* also Qwen 2.5 and 3 */
    GM_PRETOKENIZE_QWEN35,
    GM_PRETOKENIZE_O200K,       /* Phi-4-mini */
    GM_PRETOKENIZE_TEKKEN,      /* Mistral NeMo and later */
    GM_PRETOKENIZE_SPACES,      /* splits before each run of spaces */
    GM_PRETOKENIZE_EVERY_SPACE, /* splits before each space */
};

/* Finds the pre-tokenizer for `regex`, and returns false if it is not a known one. `short_numbers`
   says that an earlier step has split digits off in groups of at most three. */
bool gm_pretokenize_find(const char *regex, bool short_numbers, enum gm_pretokenize *out);

/* Returns the length in bytes of the first word of `text`, which must be valid UTF-8 and not empty.
   The end of `text` is treated as the end of the input. */
size_t gm_pretokenize_word_size(enum gm_pretokenize cut, struct gm_bytes text);

#endif
