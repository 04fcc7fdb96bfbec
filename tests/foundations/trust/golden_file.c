#include "golden_file.h"

#include <string.h>

#include "foundations/base/file.h"
#include "gm_test.h"

void golden_read(const char *name, struct gm_buf *out)
{
    struct gm_buf text;
    gm_buf_init(&text, 1 << 16);
    cr_assert_eq(gm_file_read(GM_GOLDEN_ATTEST, &text, NULL), GM_OK);
    gm_buf_append(&text, "", 1);
    cr_assert_eq(text.status, GM_OK);
    char *save = NULL;
    for (char *line = strtok_r((char *)text.data, "\n", &save); line != NULL;
         line = strtok_r(NULL, "\n", &save)) {
        char *space = strchr(line, ' ');
        if (space == NULL || (size_t)(space - line) != strlen(name) ||
            memcmp(line, name, strlen(name)) != 0)
            continue;
        size_t size_bytes = strlen(space + 1) / 2;
        uint8_t *bytes = gm_buf_extend(out, size_bytes);
        cr_assert_not_null(bytes);
        cr_assert(gm_hex_decode(bytes, size_bytes, space + 1), "%s", name);
        gm_buf_fini(&text);
        return;
    }
    cr_assert(false, "no line %s", name);
}

void golden_equal(const char *name, struct gm_bytes bytes)
{
    struct gm_buf frozen;
    gm_buf_init(&frozen, 1 << 16);
    golden_read(name, &frozen);
    cr_assert(gm_bytes_equal(gm_buf_view(&frozen), bytes), "%s", name);
    gm_buf_fini(&frozen);
}
