#include "foundations/http/server/report.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/text_view.h"
#include "foundations/http/server/page.h"

/* Appends an embedded file without its import statements, each of which takes one line. This merges
   the page's JavaScript modules into one script. */
static void file_put(struct gm_buf *out, const char *name)
{
    static const char import[] = "import ";
    const struct gm_page_file *file = gm_page_file_find(name);
    assert(file != NULL);
    const uint8_t *end = file->bytes.data + file->bytes.size_bytes;
    for (const uint8_t *line = file->bytes.data; line < end;) {
        const uint8_t *feed = memchr(line, '\n', (size_t)(end - line));
        const size_t length = (size_t)((feed != NULL ? feed + 1 : end) - line);
        if (length < strlen(import) || memcmp(line, import, strlen(import)) != 0)
            gm_buf_append(out, line, length);
        line += length;
    }
}

/* Appends JSON with every '<' escaped, so that no string in it can close the script element. */
static void json_put(struct gm_buf *out, struct gm_bytes json)
{
    for (size_t i = 0; i < json.size_bytes; i++) {
        if (json.data[i] == '<')
            gm_buf_text_append(out, "\\u003c");
        else
            gm_buf_append(out, json.data + i, 1);
    }
}

static void page_put(struct gm_buf *out, const char *module, struct gm_bytes json)
{
    const char *const modules[] = {"format.js",  "dom.js", "chart.js",
                                   "columns.js", "job.js", module};
    gm_buf_text_append(out,
                       "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n"
                       "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
                       "<meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; "
                       "style-src 'unsafe-inline'; script-src 'unsafe-inline'\">\n"
                       "<title>Gradmill</title>\n<style>\n");
    file_put(out, "page.css");
    gm_buf_text_append(out,
                       "</style>\n</head>\n<body>\n"
                       "<main id=\"view\"><noscript>This page needs JavaScript.</noscript></main>\n"
                       "<script id=\"job\" type=\"application/json\">");
    json_put(out, json);
    gm_buf_text_append(out, "</script>\n<script type=\"module\">\n");
    for (size_t i = 0; i < sizeof modules / sizeof *modules; i++)
        file_put(out, modules[i]);
    gm_buf_text_append(out, "</script>\n</body>\n</html>\n");
}

void gm_page_report_write(struct gm_bytes json, struct gm_buf *out)
{
    page_put(out, "report.js", json);
}

void gm_page_sweep_write(struct gm_bytes json, struct gm_buf *out)
{
    page_put(out, "sweep.js", json);
}
