#include "foundations/base/os/library.h"

#include <dlfcn.h>
#include <string.h>

void *gm_library_open(const char *name)
{
    return dlopen(name, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
}

void gm_library_close(void *library)
{
    (void)dlclose(library);
}

/* ISO C cannot cast a void pointer to a function pointer, but POSIX guarantees that copying the
   bytes works. */
bool gm_library_entry_find(void *library, const char *name, void *function)
{
    void *found = dlsym(library, name);
    memcpy(function, &found, sizeof found);
    return found != NULL;
}
