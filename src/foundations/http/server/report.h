/* The page of a job or a sweep as one HTML file, which opens without a server and loads nothing. */
#ifndef GM_HTTP_SERVER_REPORT_H
#define GM_HTTP_SERVER_REPORT_H

#include "foundations/base/bytes.h"

/* A glob pattern for the first bytes of such a page, by which it is told from a user's file. */
#define GM_PAGE_REPORT_BEGINS "<!doctype html>*<title>Gradmill</title>*"

/* Appends the job's HTML report to `out`. `json` is the broker's description of the job; it is
   escaped, so it may be untrusted. */
void gm_page_report_write(struct gm_bytes json, struct gm_buf *out);
/* Appends the HTML report of a sweep, which shows its ranked jobs with their curves. */
void gm_page_sweep_write(struct gm_bytes json, struct gm_buf *out);

#endif
