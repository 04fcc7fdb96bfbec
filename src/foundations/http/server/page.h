/* The status pages of the broker and the worker: files that are embedded in the program
   (src/foundations/http/server/page/). They fetch their data as JSON
   (docs/reference/monitoring.md). */
#ifndef GM_HTTP_SERVER_PAGE_H
#define GM_HTTP_SERVER_PAGE_H

#include "foundations/http/server/http.h"

struct gm_page_file {
    const char *name;
    struct gm_bytes bytes;
};
extern const struct gm_page_file gm_page_files[];
extern const size_t gm_page_file_count;
const struct gm_page_file *gm_page_file_find(const char *name); /* NULL if there is none */

/* Answers with the embedded file at `path`, where "/" means index.html. Returns false if there is
   no such file. */
bool gm_page_serve(const char *path, struct gm_http_answer *answer);
/* Serves a worker's status page like gm_page_serve. For "/" it returns false unless the client
   accepts HTML, so that the caller can answer in plain text. */
bool gm_page_serve_worker(const char *path, struct gm_http_answer *answer);

#endif
