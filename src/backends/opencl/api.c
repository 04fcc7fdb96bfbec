#include "backends/opencl/api.h"

#include <string.h>

#include "foundations/base/os/library.h"

#define LOADER_NAME GM_LIBRARY_NAME("libOpenCL.so.1", "OpenCL.dll")

const char *const gm_opencl_library_paths[] = {
    LOADER_NAME,
    "/usr/lib/x86_64-linux-gnu/libOpenCL.so.1",
    "/usr/lib/aarch64-linux-gnu/libOpenCL.so.1",
    "/usr/lib64/libOpenCL.so.1",
    "/usr/lib/libOpenCL.so.1",
    "/usr/local/cuda/lib64/libOpenCL.so.1",
    "/opt/rocm/lib/libOpenCL.so.1",
    "/usr/lib/wsl/lib/libOpenCL.so.1", /* where Windows puts the drivers of its guests */
    NULL,
};

static void *library_open(const char *const *paths)
{
    void *library = NULL;
    for (; library == NULL && *paths != NULL; paths++)
        library = gm_library_open(*paths);
    return library;
}

enum gm_status gm_opencl_api_load(const char *const *paths, struct gm_opencl_api *api,
                                  struct gm_error *err)
{
    void *library = library_open(paths);
    if (library == NULL)
        return gm_error_set(err, GM_NOT_FOUND, "no " LOADER_NAME " was found");
    const char *missing = NULL;
#define GM_CL(result, name, parameters)                                                            \
    if (!gm_library_entry_find(library, #name, &api->name))                                        \
        missing = #name;
#include "backends/opencl/api.def"
#undef GM_CL
    gm_library_close(library);
    if (missing != NULL)
        return gm_error_set(err, GM_UNAVAILABLE,
                            "the library lacks %s, expected OpenCL 1.2 or later", missing);
    return GM_OK;
}
