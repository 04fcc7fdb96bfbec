/* The page of a job or a sweep as one HTML file, which opens without a server and loads nothing. */
#ifndef GM_WEB_REPORT_H
#define GM_WEB_REPORT_H

#include "base/bytes.h"

/* Appends the file. `json` is the broker's description of the job, and need not be trusted. */
void gm_page_report_write(struct gm_bytes json, struct gm_buf *out);
/* The same for the ranked jobs of a sweep, with their curves. */
void gm_page_sweep_write(struct gm_bytes json, struct gm_buf *out);

#endif
