/* Loading the three libraries. */
#include <stdio.h>

#include "backends/cuda/api/api_driver.h"
#include "backends/cuda/api/api_lt.h"
#include "backends/cuda/api/api_nvml.h"
#include "backends/cuda/library.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/os/library.h"

#define DRIVER_NAME      GM_LIBRARY_NAME("libcuda.so.1", "nvcuda.dll")
#define LT_NAME(version) GM_LIBRARY_NAME("libcublasLt.so." version, "cublasLt64_" version ".dll")

static const char *const DRIVER_NAMES[] = {DRIVER_NAME, NULL};
static const char *const LT_NAMES[] = {LT_NAME("13"), LT_NAME("12"), LT_NAME("11")};
static const char *const NVML_NAMES[] = {GM_LIBRARY_NAME("libnvidia-ml.so.1", "nvml.dll"), NULL};

/* ---- the driver ---- */

const char *gm_cuda_code_name(const struct gm_cuda_driver *driver, unsigned code)
{
    const char *name = NULL;
    if (code == GM_CUDA_ERROR_UNKNOWN && !gm_system_is_windows())
        return "CUDA_ERROR_UNKNOWN (after a suspend, stop all CUDA programs and reload nvidia_uvm)";
    if (driver->cuGetErrorName(code, &name) != GM_CUDA_SUCCESS || name == NULL)
        return "an unknown error";
    return name;
}

/* The name of the first call that is missing; NULL: none is. */
static const char *driver_entries(void *library, struct gm_cuda_driver *driver)
{
#define GM_CU(name, parameters)                                                                    \
    if (!gm_library_entry_find(library, #name, &driver->name))                                     \
        return #name;
#include "backends/cuda/api/driver.def"
#undef GM_CU
    return NULL;
}

/* An old driver is told by its version, which every one has the call for. */
static enum gm_status check_version(void *library, const char *missing, struct gm_error *err)
{
    unsigned (*get_version)(int *);
    int version = 0;
    if (!gm_library_entry_find(library, "cuDriverGetVersion", &get_version) ||
        get_version(&version) != GM_CUDA_SUCCESS)
        return gm_error_set(err, GM_UNAVAILABLE, "cuda: " DRIVER_NAME " does not tell its version");
    if (version < GM_CUDA_VERSION_MIN)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "cuda: the driver serves CUDA %d.%d, expected %d.%d or later "
                            "(driver 470)",
                            version / 1000, version % 1000 / 10, GM_CUDA_VERSION_MIN / 1000,
                            GM_CUDA_VERSION_MIN % 1000 / 10);
    if (missing != NULL)
        return gm_error_set(err, GM_UNSUPPORTED, "cuda: the driver (CUDA %d.%d) lacks %s",
                            version / 1000, version % 1000 / 10, missing);
    return GM_OK;
}

enum gm_status gm_cuda_driver_load(struct gm_cuda_driver *driver, struct gm_error *err)
{
    void *library = gm_cuda_library_open(DRIVER_NAMES);
    if (library == NULL)
        return gm_error_set(err, GM_NOT_FOUND, "cuda: no " DRIVER_NAME " was found");
    enum gm_status status = check_version(library, driver_entries(library, driver), err);
    gm_library_close(library);
    if (status != GM_OK)
        return status;
    unsigned code = driver->cuInit(0);
    if (code == GM_CUDA_ERROR_NO_DEVICE)
        return gm_error_set(err, GM_NOT_FOUND, "cuda: the driver finds no device");
    if (code != GM_CUDA_SUCCESS)
        return gm_error_set(
            err, GM_UNAVAILABLE, "cuda: the driver does not start: %s%s",
            gm_cuda_code_name(driver, code),
            code == GM_CUDA_ERROR_SYSTEM_DRIVER_MISMATCH ? "; if it was upgraded, reboot" : "");
    return GM_OK;
}

/* ---- cuBLASLt ---- */

static bool lt_start(const char *name, struct gm_cuda_lt *lt, struct cublasLtContext **handle)
{
    void *library = gm_cuda_library_open((const char *const[]){name, NULL});
    bool whole = library != NULL;
#define GM_LT(name, parameters) whole = whole && gm_library_entry_find(library, #name, &lt->name);
#include "backends/cuda/api/lt.def"
#undef GM_LT
    if (library != NULL)
        gm_library_close(library);
    return whole && lt->cublasLtCreate(handle) == GM_CUBLAS_STATUS_SUCCESS;
}

enum gm_status gm_cuda_lt_load(struct gm_cuda_lt *lt, struct cublasLtContext **handle,
                               struct gm_error *err)
{
    for (size_t i = 0; i < sizeof LT_NAMES / sizeof *LT_NAMES; i++) {
        if (lt_start(LT_NAMES[i], lt, handle))
            return GM_OK;
    }
    *handle = NULL;
    return gm_error_set(err, GM_NOT_FOUND, "cuda: no " GM_CUDA_LT_NAMES " starts");
}

/* ---- NVML ---- */

static bool nvml_load(struct gm_cuda_nvml *nvml)
{
    void *library = gm_cuda_library_open(NVML_NAMES);
    if (library == NULL)
        return false;
    bool whole = true;
#define GM_NVML(name, parameters)                                                                  \
    whole = whole && gm_library_entry_find(library, #name, &nvml->name);
#include "backends/cuda/api/nvml.def"
#undef GM_NVML
    gm_library_close(library);
    return whole;
}

void gm_cuda_driver_version(char *out, size_t size)
{
    struct gm_cuda_nvml nvml;
    out[0] = '\0';
    if (!nvml_load(&nvml) || nvml.nvmlInit_v2() != GM_NVML_SUCCESS)
        return;
    if (nvml.nvmlSystemGetDriverVersion(out, (unsigned)size) != GM_NVML_SUCCESS)
        out[0] = '\0';
    out[size - 1] = '\0';
    (void)nvml.nvmlShutdown();
}
