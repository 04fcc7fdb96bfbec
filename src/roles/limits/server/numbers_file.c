#include "roles/limits/server/numbers_file.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/text.h"

enum { LINE_SIZE = GM_NUMBERS_FILE_MAX * 32 };

enum gm_status gm_numbers_file_write(const char *path, const uint64_t *numbers, size_t count,
                                     struct gm_error *err)
{
    char line[LINE_SIZE];
    size_t length = 0;
    assert(count <= GM_NUMBERS_FILE_MAX);
    for (size_t i = 0; i < count; i++)
        length += (size_t)snprintf(line + length, sizeof line - length, "%llu%c",
                                   (unsigned long long)numbers[i], i + 1 < count ? ' ' : '\n');
    return gm_file_write(path, 0644, (struct gm_bytes){(const uint8_t *)line, length}, err);
}

static bool line_read(struct gm_bytes text, uint64_t *numbers, size_t count)
{
    static const char spaces[] = " \t\r\n";
    char line[LINE_SIZE] = "", *rest = NULL;
    if (text.size_bytes > 0)
        memcpy(line, text.data, text.size_bytes);
    const char *word = strtok_r(line, spaces, &rest);
    for (size_t i = 0; i < count; i++) {
        if (word == NULL || gm_text_u64("", word, 0, UINT64_MAX / 4, &numbers[i], NULL) != GM_OK)
            return false;
        word = strtok_r(NULL, spaces, &rest);
    }
    return word == NULL;
}

enum gm_status gm_numbers_file_read(const char *path, uint64_t *numbers, size_t count,
                                    struct gm_error *err)
{
    struct gm_buf text;
    gm_buf_init(&text, LINE_SIZE - 1);
    enum gm_status status = gm_file_read(path, &text, err);
    if (status == GM_OK && !line_read(gm_buf_view(&text), numbers, count))
        status = gm_error_set(err, GM_INVALID, "%s is damaged", path);
    gm_buf_fini(&text);
    return status;
}
