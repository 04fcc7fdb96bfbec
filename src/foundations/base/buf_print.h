/* Writes formatted text into a buffer. */
#ifndef GM_BASE_BUF_PRINT_H
#define GM_BASE_BUF_PRINT_H

#include "foundations/base/bytes.h"

/* Appends the formatted text, without a terminating NUL. A failure is recorded in the buffer's
   status. */
void gm_buf_print(struct gm_buf *buf, const char *format, ...) GM_PRINTF(2, 3);
/* Appends a text as the inside of a CSV cell, so that no spreadsheet takes it for a formula. */
void gm_buf_csv_escaped_append(struct gm_buf *buf, const char *text);
/* Appends a whole cell in that way, with quotes only if it needs them. */
void gm_buf_csv_cell_append(struct gm_buf *buf, const char *text);

#endif
