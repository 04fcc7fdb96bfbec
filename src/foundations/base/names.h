/* A growable list of names or paths, which owns its strings. A zeroed list is empty. */
#ifndef GM_BASE_NAMES_H
#define GM_BASE_NAMES_H

#include <stddef.h>

#include "foundations/base/status.h"

struct gm_names {
    char **names;
    size_t count;
    size_t capacity;
};

/* Appends a copy of `name`, or returns GM_NO_MEMORY. */
enum gm_status gm_names_add(struct gm_names *names, const char *name) GM_MUST_USE;
/* Sorts the names from the index `first` on by their bytes, whatever the locale. */
void gm_names_sort(struct gm_names *names, size_t first);
void gm_names_fini(struct gm_names *names);

#endif
