/* Small operations on strings and views of them, none of which copies or owns a text. */
#ifndef GM_BASE_TEXT_VIEW_H
#define GM_BASE_TEXT_VIEW_H

#include <string.h>

#include "foundations/base/bytes.h"

/* Editors on Windows put this at the start of a UTF-8 file. */
#define GM_BYTE_ORDER_MARK "\xef\xbb\xbf"

/* Returns a view of the string without its terminator. */
static inline struct gm_bytes gm_text_view(const char *text)
{
    return (struct gm_bytes){(const uint8_t *)text, strlen(text)};
}

static inline bool gm_text_starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/* Returns the text without one leading byte order mark of UTF-8, if it has one. */
static inline struct gm_bytes gm_text_mark_skip(struct gm_bytes text)
{
    const size_t mark_bytes = sizeof GM_BYTE_ORDER_MARK - 1;
    if (text.size_bytes < mark_bytes || memcmp(text.data, GM_BYTE_ORDER_MARK, mark_bytes) != 0)
        return text;
    return (struct gm_bytes){text.data + mark_bytes, text.size_bytes - mark_bytes};
}

/* Appends the string without its terminator. */
static inline void gm_buf_text_append(struct gm_buf *out, const char *text)
{
    gm_buf_append(out, text, strlen(text));
}

static inline bool gm_text_ends_with(const char *text, const char *end)
{
    size_t size = strlen(text), end_size = strlen(end);
    return size >= end_size && strcmp(text + size - end_size, end) == 0;
}

/* Compares two pointers to strings, for qsort and bsearch. */
static inline int gm_text_order(const void *left, const void *right)
{
    return strcmp(*(char *const *)left, *(char *const *)right);
}

#endif
