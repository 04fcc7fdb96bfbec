/* Lines for the user that come up while files are read, kept until the caller can show them. */
#ifndef GM_BASE_WARNINGS_H
#define GM_BASE_WARNINGS_H

#include "base/status.h"

#define GM_WARNING "warning: " /* the mark at the start of a line */

/* Empty when zeroed. Holds no pointer, so it may be copied. */
struct gm_warnings {
    char text[8192]; /* each line ends with a line feed */
};

/* Adds the mark and the line, as plain text, unless it is there already. When there is no more
   room, a last line says that some are missing. `warnings` may be NULL. */
void gm_warn(struct gm_warnings *warnings, const char *format, ...) GM_PRINTF(2, 3);

/* What follows the mark of a warning, or NULL if the line is none. */
const char *gm_warning_text(const char *line);

/* Calls `say` with each line. */
void gm_warnings_tell(const struct gm_warnings *warnings, void (*say)(void *ctx, const char *line),
                      void *ctx);

#endif
