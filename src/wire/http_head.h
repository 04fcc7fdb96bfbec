/* The head of an HTTP/1.1 message, as a string: its first line, its fields and an empty line. */
#ifndef GM_WIRE_HTTP_HEAD_H
#define GM_WIRE_HTTP_HEAD_H

#include <stdbool.h>
#include <stddef.h>

/* Whether a text that grows byte by byte has just reached the empty line. */
bool gm_http_head_is_whole(const char *head, size_t chars);
/* The status code of a response; 0: it is none. */
long gm_http_head_code(const char *head);
/* Where the value of the next field of this name begins; it ends with its line. NULL: none. */
const char *gm_http_head_field(const char *head, const char *name);
/* Whether a field of this name lists the word, in either case. */
bool gm_http_head_lists(const char *head, const char *name, const char *word);

#endif
