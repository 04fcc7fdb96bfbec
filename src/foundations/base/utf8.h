/* UTF-8 as RFC 3629 has it: no overlong forms, no surrogates, nothing above U+10FFFF. */
#ifndef GM_BASE_UTF8_H
#define GM_BASE_UTF8_H

#include "foundations/base/bytes.h"

/* Decodes the first character of `text` into *code, and returns its length in bytes. Returns 0 if
   the text is empty or the character is invalid. */
size_t gm_utf8_read(struct gm_bytes text, uint32_t *code);
/* Encodes a code point, and returns the number of bytes written, which is at most 4. */
size_t gm_utf8_write(uint8_t out[static 4], uint32_t code);
/* Returns the length of the longest prefix that is valid UTF-8. A character that is cut off at the
   end does not count. */
size_t gm_utf8_valid_prefix_bytes(struct gm_bytes text);
bool gm_utf8_valid(struct gm_bytes text);

#endif
