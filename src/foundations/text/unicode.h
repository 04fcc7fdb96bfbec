/* The Unicode support that tokenizers need: character classes and NFC. The tables are built in, so
   that a text gives the same tokens on every machine, whatever its libraries' Unicode version. */
#ifndef GM_TEXT_UNICODE_H
#define GM_TEXT_UNICODE_H

#include "foundations/base/utf8.h"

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

/* Returns true except for control, separator, format and private-use characters and unassigned
   planes, as in Python and Go. */
bool gm_char_is_printable(uint32_t code);

bool gm_char_is_punctuation(uint32_t code); /* \p{P} */

/* Appends the case-folded text, as Python's casefold does. `text` is valid UTF-8. Errors are kept
   in out->status. */
void gm_text_case_fold(struct gm_bytes text, struct gm_buf *out);

/* Appends `text`, which is valid UTF-8, in Normalization Form C. Errors are kept in out->status. */
void gm_text_nfc(struct gm_bytes text, struct gm_buf *out);

#endif
