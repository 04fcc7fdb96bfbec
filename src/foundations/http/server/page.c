#include "foundations/http/server/page.h"

#include <string.h>

static const char *content_type_of(const char *name)
{
    const char *dot = strrchr(name, '.');
    if (dot != NULL && strcmp(dot, ".js") == 0)
        return "text/javascript; charset=utf-8";
    if (dot != NULL && strcmp(dot, ".svg") == 0)
        return "image/svg+xml";
    return dot != NULL && strcmp(dot, ".css") == 0 ? "text/css; charset=utf-8"
                                                   : "text/html; charset=utf-8";
}

const struct gm_page_file *gm_page_file_find(const char *name)
{
    for (size_t i = 0; i < gm_page_file_count; i++) {
        if (strcmp(gm_page_files[i].name, name) == 0)
            return &gm_page_files[i];
    }
    return NULL;
}

bool gm_page_serve(const char *path, struct gm_http_answer *answer)
{
    const struct gm_page_file *file =
        gm_page_file_find(strcmp(path, "/") == 0 ? "index.html" : path + 1);
    if (file == NULL)
        return false;
    answer->type = content_type_of(file->name);
    gm_buf_append(&answer->body, file->bytes.data, file->bytes.size_bytes);
    return true;
}

bool gm_page_serve_worker(const char *path, struct gm_http_answer *answer)
{
    if (strcmp(path, "/") != 0)
        return gm_page_serve(path, answer);
    return gm_http_wants_html(answer) && gm_page_serve("/worker.html", answer);
}
