#include "features/lending/service/command.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/child.h"
#include "foundations/base/text.h"
#include "foundations/base/text_view.h"

enum gm_status gm_service_command(const char *const *words, struct gm_error *err)
{
    const struct gm_child_setup setup = {
        .program = words[0], .words = words, .output = GM_CHILD_ALL_TO_PIPE};
    struct gm_child child = {.pid = 0};
    char said[GM_ERROR_TEXT_SIZE / 2] = "", piece[256];
    GM_TRY(gm_child_spawn(&child, &setup, err));
    gm_child_input_close(&child);
    while (child.output != 0) {
        gm_child_pipes_wait(&child, false, 1000);
        const size_t count = gm_child_read(&child, piece, sizeof piece);
        gm_text_append(said, sizeof said, "%.*s", (int)count, piece);
    }
    gm_child_pipes_close(&child);
    const int code = gm_child_wait(&child);
    for (char *at = said; (at = strchr(at, '\n')) != NULL;)
        *at = ' ';
    return code == 0 ? GM_OK
                     : gm_error_set(err, GM_IO, "%s ended with code %d: %s", words[0], code, said);
}

bool gm_service_command_succeeds(const char *const *words)
{
    struct gm_error ignored;
    return gm_service_command(words, &ignored) == GM_OK;
}

enum gm_status gm_service_env_read(const char *path, struct gm_buf *out, struct gm_error *err)
{
    GM_TRY(gm_file_read(path, out, err));
    const size_t size_bytes = out->size_bytes;
    if (size_bytes > 0 && memchr(out->data, '\0', size_bytes) != NULL)
        return gm_error_set(err, GM_INVALID, "%s: save this file as UTF-8", path);
    const size_t mark_bytes = size_bytes - gm_text_mark_skip(gm_buf_view(out)).size_bytes;
    out->size_bytes = 0;
    for (size_t i = mark_bytes; i < size_bytes; i++) {
        if (out->data[i] != '\r')
            out->data[out->size_bytes++] = out->data[i];
    }
    return GM_OK;
}

enum gm_status gm_service_file_write(const char *path, unsigned mode, struct gm_buf *text,
                                     struct gm_error *err)
{
    char *folder = gm_path_folder(path);
    enum gm_status status = folder != NULL && text->status == GM_OK
                                ? gm_dir_make(folder, 0755, err)
                                : gm_error_set(err, GM_LIMIT, "%s would be too long", path);
    if (status == GM_OK)
        status = gm_file_write(path, mode, gm_buf_view(text), err);
    gm_mem_free(folder);
    gm_buf_fini(text);
    return status;
}

const char *gm_service_buf_string(struct gm_buf *text)
{
    gm_buf_append(text, "", 1);
    if (text->status != GM_OK)
        return "";
    text->size_bytes--;
    return (const char *)text->data;
}
