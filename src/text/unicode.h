/* What tokenizers need of Unicode: classes of characters, and NFC. The tables are our own,
   so that a text has the same tokens on every machine, whatever its libraries know. */
#ifndef GM_TEXT_UNICODE_H
#define GM_TEXT_UNICODE_H

#include "base/utf8.h"

enum gm_char_class {
    GM_CHAR_OTHER,
    GM_CHAR_LETTER, /* \p{L} */
    GM_CHAR_NUMBER, /* \p{N} */
    GM_CHAR_MARK,   /* \p{M} */
    GM_CHAR_SPACE,  /* \s: White_Space */
};
enum gm_char_class gm_char_class(uint32_t code);

enum gm_char_case {
    GM_CASE_NONE,
    GM_CASE_UPPER, /* \p{Lu} and \p{Lt} */
    GM_CASE_LOWER, /* \p{Ll} */
};
enum gm_char_case gm_char_case(uint32_t code);

/* Is true for all but the controls, separators, format characters, private characters and empty
   planes, as in Python and Go. */
bool gm_char_is_printable(uint32_t code);

bool gm_char_is_punctuation(uint32_t code); /* \p{P} */

/* Appends the text in a form that is the same for all its cases, as Python's casefold does. `text`
   is valid UTF-8. Faults stick to `out`. */
void gm_text_case_fold(struct gm_bytes text, struct gm_buf *out);

/* Appends the text in Normalization Form C; `text` is valid UTF-8. Faults stick to `out`. */
void gm_text_nfc(struct gm_bytes text, struct gm_buf *out);

#endif
