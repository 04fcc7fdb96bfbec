#include "roles/federated/dataset/lines.h"

#include <string.h>

#include "training/data/text/text_file.h"

enum gm_status gm_lines_read(const char *path, struct gm_buf *out, uint64_t *size_bytes,
                             struct gm_error *err)
{
    struct gm_text_file file;
    size_t before;
    GM_TRY(gm_text_file_open(&file, path, err));
    enum gm_status status;
    do {
        before = out->size_bytes;
        status = gm_text_file_read(&file, out, err);
    } while (status == GM_OK && out->size_bytes > before);
    *size_bytes = file.file.size_bytes;
    gm_text_file_close(&file);
    return status == GM_OK && out->status != GM_OK
               ? gm_error_set(err, out->status, "%s: not enough memory", path)
               : status;
}

size_t gm_lines_leading_blank_bytes(struct gm_bytes text)
{
    if (text.size_bytes >= 2 && text.data[0] == 0xc2 && text.data[1] == 0xa0)
        return 2;
    return text.size_bytes > 0 && (text.data[0] == ' ' || text.data[0] == '\t');
}

struct gm_bytes gm_lines_next(struct gm_bytes *rest)
{
    const uint8_t *end = memchr(rest->data, '\n', rest->size_bytes);
    const size_t length = end == NULL ? rest->size_bytes : (size_t)(end - rest->data);
    const size_t taken = end == NULL ? length : length + 1;
    struct gm_bytes line = {rest->data, length};
    while (line.size_bytes > 0 && line.data[line.size_bytes - 1] == '\r')
        line.size_bytes--;
    *rest = (struct gm_bytes){rest->data + taken, rest->size_bytes - taken};
    return line;
}
