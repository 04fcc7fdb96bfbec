#include "foundations/base/names.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text_view.h"

enum gm_status gm_names_add(struct gm_names *names, const char *name)
{
    if (names->count == names->capacity) {
        const size_t capacity = 2 * names->capacity + 16;
        char **grown = gm_mem_resize(names->names, capacity, sizeof *grown);
        if (grown == NULL)
            return GM_NO_MEMORY;
        names->names = grown;
        names->capacity = capacity;
    }
    names->names[names->count] = gm_mem_copy_text(name);
    if (names->names[names->count] == NULL)
        return GM_NO_MEMORY;
    names->count++;
    return GM_OK;
}

void gm_names_sort(struct gm_names *names, size_t first)
{
    if (names->count > first)
        qsort(names->names + first, names->count - first, sizeof *names->names, gm_text_order);
}

void gm_names_fini(struct gm_names *names)
{
    for (size_t i = 0; i < names->count; i++)
        gm_mem_free(names->names[i]);
    gm_mem_free(names->names);
    *names = (struct gm_names){0};
}
