/* Parses the head of an HTTP/1.1 message, which is a string of the first line, the header fields
   and an empty line. */
#ifndef GM_WIRE_HTTP_HEAD_H
#define GM_WIRE_HTTP_HEAD_H

#include <stddef.h>

/* Returns whether the text ends with the empty line that completes a head. Call it after each byte
   received. */
bool gm_http_head_is_whole(const char *head, size_t chars);
/* Returns the status code of a response, or 0 if the text is not an HTTP response. */
long gm_http_head_code(const char *head);
/* Returns the start of the value of the next header field called `name`, or NULL if there is none.
   The value runs to the end of its line. */
const char *gm_http_head_field(const char *head, const char *name);
/* Returns whether a header field called `name` has `word` in its list of values, ignoring case. */
bool gm_http_head_field_contains(const char *head, const char *name, const char *word);

#endif
