#include "base/buf_print.h"

#include <stdarg.h>
#include <stdio.h>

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
