#include "foundations/base/os/library.h"

#include <string.h>

#include "foundations/base/os/windows/native.h"

/* The default search would try the current folder and PATH, where others may have planted a DLL.
   The flags also apply to the DLLs that this one depends on. */
void *gm_library_open(const char *name)
{
    wchar_t wide[MAX_PATH];
    if (gm_path_name(name) != name || gm_wide_from_text(name, wide, MAX_PATH) != ERROR_SUCCESS)
        return NULL;
    return LoadLibraryExW(wide, NULL,
                          LOAD_LIBRARY_SEARCH_APPLICATION_DIR | LOAD_LIBRARY_SEARCH_SYSTEM32);
}

void gm_library_close(void *library)
{
    (void)library;
}

bool gm_library_entry_find(void *library, const char *name, void *function)
{
    const FARPROC found = GetProcAddress(library, name);
    memcpy(function, &found, sizeof found);
    return found != NULL;
}
