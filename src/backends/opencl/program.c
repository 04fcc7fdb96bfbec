/* Kernel text built by the driver, a program per file when first needed, and the kernels in it. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backends/opencl/cache.h"
#include "backends/opencl/device.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"

enum { TEXT_BYTES_MAX = 4 << 20, LOG_CHARS_MAX = 300 };

void gm_opencl_options(const struct gm_tuning *tuning, char *out, size_t size_bytes)
{
    snprintf(out, size_bytes,
             " -DGM_VECTOR_WIDTH=%" PRIu32 " -DGM_VECTOR_ROWS=%" PRIu32
             " -DGM_VECTOR_COUNT=%" PRIu32,
             tuning->vector.width, tuning->vector.rows, tuning->vector.count);
}

/* ---- building ---- */

/* What the compiler said first, in one line. */
static enum gm_status build_error(struct gm_opencl_device *device, struct gm_cl_program *program,
                                  uint32_t index, int32_t code, struct gm_error *err)
{
    const struct gm_opencl_api *api = &device->api;
    struct gm_cl_device *used = gm_opencl_device_used(device);
    char shown[LOG_CHARS_MAX + 1] = "no log";
    size_t size = 0;
    char *log = NULL;
    if (api->clGetProgramBuildInfo(program, used, GM_CL_PROGRAM_BUILD_LOG, 0, NULL, &size) == 0)
        log = gm_mem_new(size + 1, 1);
    if (log != NULL &&
        api->clGetProgramBuildInfo(program, used, GM_CL_PROGRAM_BUILD_LOG, size, log, NULL) == 0)
        snprintf(shown, sizeof shown, "%s", log);
    gm_mem_free(log);
    for (char *c = shown; *c != '\0'; c++)
        *c = *c == '\n' || *c == '\r' || *c == '\t' ? ' ' : *c;
    return gm_error_set(err, GM_UNSUPPORTED, "opencl: %s does not build on %s (%s): %s",
                        gm_opencl_texts[index].path, device->info.name, gm_opencl_code_name(code),
                        shown);
}

/* The kernels of attention spill up to 12 KB a thread from the 128 registers of Intel's GPUs. With
   this option, the compiler gives 256 to a kernel that needs them. */
static const char *registers_option(const struct gm_opencl_device *device, uint32_t index)
{
    const bool attends = strstr(gm_opencl_texts[index].path, "groups/attention") != NULL;
    return device->found.large_registers && attends ? " -cl-intel-enable-auto-large-GRF-mode" : "";
}

/* A driver that is too old for an option refuses the build, which is then repeated without it. */
static int32_t build(struct gm_opencl_device *device, uint32_t index, struct gm_cl_program *program)
{
    struct gm_cl_device *used = gm_opencl_device_used(device);
    const char *registers = registers_option(device, index);
    char options[2 * GM_OPENCL_OPTIONS_SIZE];
    snprintf(options, sizeof options, "%s%s", device->options, registers);
    const int32_t code = device->api.clBuildProgram(program, 1, &used, options, NULL, NULL);
    if (code == 0 || registers[0] == '\0')
        return code;
    return device->api.clBuildProgram(program, 1, &used, device->options, NULL, NULL);
}

static enum gm_status from_source(struct gm_opencl_device *device, uint32_t index,
                                  const struct gm_buf *text, struct gm_cl_program **out,
                                  struct gm_error *err)
{
    const char *data = (const char *)text->data;
    int32_t code;
    struct gm_cl_program *program =
        device->api.clCreateProgramWithSource(device->context, 1, &data, &text->size_bytes, &code);
    GM_TRY(gm_opencl_error(&device->api, err, code, "clCreateProgramWithSource"));
    code = build(device, index, program);
    if (code != 0) {
        enum gm_status status = build_error(device, program, index, code, err);
        (void)device->api.clReleaseProgram(program);
        return status;
    }
    *out = program;
    return GM_OK;
}

/* ---- keeping ---- */

static struct gm_hash key_of(const struct gm_opencl_device *device, uint32_t index,
                             const struct gm_buf *text)
{
    struct gm_blake3 hasher;
    const char *const parts[] = {device->info.name, device->found.platform, device->info.driver,
                                 device->options, registers_option(device, index)};
    gm_blake3_init(&hasher);
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        gm_blake3_update(&hasher, parts[i], strlen(parts[i]) + 1);
    gm_blake3_update(&hasher, text->data, text->size_bytes);
    return gm_blake3_final(&hasher);
}

/* NULL: nothing was kept that this driver takes. */
static struct gm_cl_program *from_cache(struct gm_opencl_device *device, uint32_t index,
                                        const struct gm_hash *key)
{
    struct gm_cl_device *used = gm_opencl_device_used(device);
    struct gm_cl_program *program = NULL;
    struct gm_buf kept;
    gm_buf_init(&kept, GM_OPENCL_CACHE_BYTES_MAX);
    if (gm_opencl_cache_get(device->cache_folder, key, &kept)) {
        const unsigned char *data = kept.data;
        int32_t code, taken;
        program = device->api.clCreateProgramWithBinary(device->context, 1, &used, &kept.size_bytes,
                                                        &data, &taken, &code);
        if (program != NULL && (code != 0 || taken != 0 || build(device, index, program) != 0)) {
            (void)device->api.clReleaseProgram(program);
            program = NULL;
        }
    }
    gm_buf_fini(&kept);
    return program;
}

static void to_cache(struct gm_opencl_device *device, struct gm_cl_program *program,
                     const struct gm_hash *key)
{
    const struct gm_opencl_api *api = &device->api;
    size_t size = 0;
    if (device->cache_folder == NULL ||
        api->clGetProgramInfo(program, GM_CL_PROGRAM_BINARY_SIZES, sizeof size, &size, NULL) != 0 ||
        size == 0 || size > GM_OPENCL_CACHE_BYTES_MAX)
        return;
    uint8_t *data = gm_mem_new(size, 1);
    if (data != NULL &&
        api->clGetProgramInfo(program, GM_CL_PROGRAM_BINARIES, sizeof data, &data, NULL) == 0)
        gm_opencl_cache_put(device->cache_folder, key, (struct gm_bytes){data, size});
    gm_mem_free(data);
}

/* ---- programs and kernels ---- */

static enum gm_status program_make(struct gm_opencl_device *device, uint32_t index,
                                   struct gm_error *err)
{
    struct gm_buf text;
    gm_buf_init(&text, TEXT_BYTES_MAX);
    enum gm_status status = gm_opencl_text_whole(index, &text, err);
    if (status == GM_OK) {
        struct gm_hash key = key_of(device, index, &text);
        struct gm_cl_program *program = from_cache(device, index, &key);
        if (program == NULL) {
            status = from_source(device, index, &text, &program, err);
            if (status == GM_OK)
                to_cache(device, program, &key);
        }
        device->programs[index] = program;
    }
    gm_buf_fini(&text);
    return status;
}

enum gm_status gm_opencl_kernel_new(struct gm_opencl_device *device, enum gm_kernel kernel,
                                    struct gm_cl_kernel **out, struct gm_error *err)
{
    uint32_t index = gm_opencl_text_of(kernel);
    assert(index < gm_opencl_text_count);
    if (device->programs[index] == NULL)
        GM_TRY(program_make(device, index, err));
    int32_t code;
    struct gm_cl_kernel *made =
        device->api.clCreateKernel(device->programs[index], gm_kernel_name(kernel), &code);
    enum gm_status status = gm_opencl_error(&device->api, err, code, "clCreateKernel");
    if (status != GM_OK)
        return gm_error_at(err, status, "%s", gm_kernel_name(kernel));
    *out = made;
    return GM_OK;
}
