/* The part of base/os/library.h that is the same on every system. */
#include "foundations/base/os/library.h"

bool gm_library_load(const char *const *names, const struct gm_library_entry *entries, size_t count)
{
    void *library = NULL;
    bool whole = true;
    for (; library == NULL && *names != NULL; names++)
        library = gm_library_open(*names);
    if (library == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        whole = gm_library_entry_find(library, entries[i].name, entries[i].function) && whole;
    gm_library_close(library);
    return whole;
}
