#include "page.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "gm_test.h"

enum { PAGE_BYTES_MAX = 1 << 20 };

bool page_has(const char *row)
{
    struct gm_buf page;
    struct gm_error err = {.text = ""};
    gm_buf_init(&page, PAGE_BYTES_MAX);
    cr_assert_eq(gm_file_read(GM_PAGE, &page, &err), GM_OK, "%s", err.text);
    gm_buf_append(&page, "", 1);
    const bool has = strstr((const char *)page.data, row) != NULL;
    gm_buf_fini(&page);
    (void)fprintf(stderr, "%s%s\n", row, has ? "" : "  <- " GM_PAGE " says otherwise");
    return has;
}
