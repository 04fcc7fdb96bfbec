#include "foundations/base/buf_print.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/text_view.h"

void gm_buf_print(struct gm_buf *buf, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const int length = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);
    char *text = length > 0 ? (char *)gm_buf_extend(buf, (size_t)length + 1) : NULL;
    if (text == NULL)
        return;
    va_start(arguments, format);
    (void)vsnprintf(text, (size_t)length + 1, format, arguments);
    va_end(arguments);
    buf->size_bytes--;
}

/* A spreadsheet evaluates a cell that begins with = + - or @, even if it is quoted, unless an
   apostrophe comes first. Where the semicolon is the separator, a cell also begins after each. */
void gm_buf_csv_escaped_append(struct gm_buf *buf, const char *text)
{
    bool begins = true;
    for (const char *c = text; *c != '\0'; c++) {
        if (begins && strchr("=+-@", *c) != NULL)
            gm_buf_text_append(buf, "'");
        if (*c == '"')
            gm_buf_text_append(buf, "\"");
        gm_buf_append(buf, c, 1);
        begins = *c == ';' || (begins && (*c == ' ' || *c == '"'));
    }
}

void gm_buf_csv_cell_append(struct gm_buf *buf, const char *text)
{
    const bool quoted = strpbrk(text, ",;\"\t\r\n") != NULL;
    gm_buf_append(buf, "\"", quoted);
    gm_buf_csv_escaped_append(buf, text);
    gm_buf_append(buf, "\"", quoted);
}
