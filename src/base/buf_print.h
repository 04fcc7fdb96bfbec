/* printf into a buffer. */
#ifndef GM_BASE_BUF_PRINT_H
#define GM_BASE_BUF_PRINT_H

#include "base/bytes.h"

/* Appends the formatted text, without a terminating NUL. A failure is recorded in the buffer's
   status. */
void gm_buf_print(struct gm_buf *buf, const char *format, ...) GM_PRINTF(2, 3);

#endif
