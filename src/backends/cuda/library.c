#include "backends/cuda/library.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/os/library.h"

enum { PATH_CHARS = 128 };

static const char *const FOLDERS[] = {
    "/usr/lib/wsl/lib", /* where Windows puts the drivers of its guests */
    "/usr/lib/x86_64-linux-gnu", "/usr/lib/aarch64-linux-gnu", "/usr/lib64",      "/usr/lib",
    "/usr/local/nvidia/lib64",   "/usr/local/cuda/lib64",      "/opt/cuda/lib64",
};

void *gm_cuda_library_open(const char *const *names)
{
    for (const char *const *name = names; *name != NULL; name++) {
        void *library = gm_library_open(*name);
        if (library != NULL)
            return library;
    }
    for (size_t i = 0; i < sizeof FOLDERS / sizeof *FOLDERS; i++) {
        for (const char *const *name = names; *name != NULL; name++) {
            char path[PATH_CHARS];
            snprintf(path, sizeof path, "%s/%s", FOLDERS[i], *name);
            void *library = gm_library_open(path);
            if (library != NULL)
                return library;
        }
    }
    return NULL;
}
