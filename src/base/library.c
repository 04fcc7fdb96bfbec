#include "base/library.h"

#include <dlfcn.h>
#include <string.h>

/* ISO C has no cast to a pointer to a function; POSIX says that the bytes are the same. */
bool gm_library_entry_find(void *library, const char *name, void *function)
{
    void *found = dlsym(library, name);
    memcpy(function, &found, sizeof found);
    return found != NULL;
}

bool gm_library_load(const char *const *names, const struct gm_library_entry *entries, size_t count)
{
    void *library = NULL;
    bool whole = true;
    for (; library == NULL && *names != NULL; names++)
        library = dlopen(*names, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    if (library == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        whole = gm_library_entry_find(library, entries[i].name, entries[i].function) && whole;
    (void)dlclose(library);
    return whole;
}
