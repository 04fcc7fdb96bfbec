/* Optional shared libraries, loaded at run time when they are first needed: a machine without one
   lacks that feature and no other. */
#ifndef GM_BASE_OS_LIBRARY_H
#define GM_BASE_OS_LIBRARY_H

#include <stddef.h>

/* Chooses a library's name on this system. */
#if defined(_WIN32)
#define GM_LIBRARY_NAME(on_linux, on_windows) on_windows
#else
#define GM_LIBRARY_NAME(on_linux, on_windows) on_linux
#endif

struct gm_library_entry {
    const char *name;
    void *function; /* the address of the function pointer to set */
};

/* Loads the first library in `names` (which ends with NULL) that exists, and looks up all `entries`
   in it. The library stays loaded until the process ends. Returns false if there is none, or if it
   is too old to have every entry. */
bool gm_library_load(const char *const *names, const struct gm_library_entry *entries,
                     size_t count);

/* Loads a library by its name or path, or returns NULL. Drivers keep threads that cannot be
   stopped, so its code stays loaded to the end of the process, even after it is closed. Windows
   takes only a name, and looks for it in the program's folder and in the system's. */
void *gm_library_open(const char *name);
void gm_library_close(void *library);
/* Looks up a function in an open library. `function` is the address of the function pointer to
   set. */
bool gm_library_entry_find(void *library, const char *name, void *function);

#endif
