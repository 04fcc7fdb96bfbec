#include "roles/broker/server/backup/file_names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"

enum { MORE = 64 };

enum gm_status gm_file_names_add(struct gm_file_names *names, const char *text)
{
    if (names->count == names->capacity) {
        const size_t capacity = 2 * names->capacity + MORE;
        struct gm_file_name *more = gm_mem_resize(names->all, capacity, sizeof *more);
        if (more == NULL)
            return GM_NO_MEMORY;
        names->all = more;
        names->capacity = capacity;
    }
    (void)snprintf(names->all[names->count++].text, GM_FILE_NAME_SIZE, "%s", text);
    return GM_OK;
}

static int name_compare(const void *a, const void *b)
{
    return strcmp(((const struct gm_file_name *)a)->text, ((const struct gm_file_name *)b)->text);
}

void gm_file_names_sort(struct gm_file_names *names)
{
    if (names->count > 0)
        qsort(names->all, names->count, sizeof *names->all, name_compare);
}

bool gm_file_names_have(const struct gm_file_names *names, const char *text)
{
    struct gm_file_name wanted;
    (void)snprintf(wanted.text, sizeof wanted.text, "%s", text);
    return names->count > 0 &&
           bsearch(&wanted, names->all, names->count, sizeof wanted, name_compare) != NULL;
}
