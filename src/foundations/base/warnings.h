/* Collects warnings for the user that arise while files are read, until the caller can show
   them. */
#ifndef GM_BASE_WARNINGS_H
#define GM_BASE_WARNINGS_H

#include "foundations/base/status.h"

#define GM_WARNING "warning: " /* the prefix of every warning's line */

/* A list of warnings, which is empty when zeroed. It holds no pointers, so it may be copied. */
struct gm_warnings {
    char text[8192]; /* each line ends with a line feed */
};

/* Adds a sanitized line with the prefix GM_WARNING, unless that line is already there. When the
   list is full, a last line says that some are missing. `warnings` may be NULL. */
void gm_warn(struct gm_warnings *warnings, const char *format, ...) GM_PRINTF(2, 3);

/* Returns the text after the prefix GM_WARNING, or NULL if the line is not a warning. */
const char *gm_warning_text(const char *line);

/* Calls `say` with each line. */
void gm_warnings_for_each(const struct gm_warnings *warnings,
                          void (*say)(void *ctx, const char *line), void *ctx);

#endif
