#include "backends/registry.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "backends/common/select.h"
#include "backends/common/selftest/selftest.h"
#include "backends/common/share.h"
#include "backends/cpu/cpu.h"
#include "backends/cuda/cuda.h"
#include "backends/opencl/opencl.h"

static const struct gm_backend *const BACKENDS[] = {
    &gm_backend_cpu,
    &gm_backend_cuda,
    &gm_backend_opencl,
};

enum { BACKEND_COUNT = sizeof BACKENDS / sizeof *BACKENDS };

static void assert_backend(const struct gm_backend *backend)
{
    assert(backend->abi == GM_BACKEND_ABI);
    assert(backend->name != NULL && backend->probe != NULL && backend->open != NULL);
    (void)backend;
}

static void assert_device(const struct gm_device *device)
{
    const struct gm_device_ops *ops = device->ops;
    assert(ops->close != NULL && ops->info != NULL);
    assert(ops->buffer_new != NULL && ops->host_buffer_new != NULL && ops->buffer_free != NULL);
    assert(ops->write != NULL && ops->read != NULL && ops->copy != NULL && ops->host != NULL);
    assert(ops->finite != NULL && ops->view_new != NULL && ops->unshared_bytes != NULL);
    assert(ops->supports != NULL && ops->prepare != NULL && ops->prepared_free != NULL);
    assert(ops->overhead_bytes != NULL && ops->run != NULL && ops->wait != NULL);
    assert(ops->roots != NULL && ops->value_read != NULL && ops->columns_read != NULL);
    (void)ops;
}

const struct gm_backend *gm_backend_at(uint32_t index)
{
    return index < BACKEND_COUNT ? BACKENDS[index] : NULL;
}

const struct gm_backend *gm_backend_find(const char *name)
{
    for (size_t i = 0; i < BACKEND_COUNT; i++) {
        if (strcmp(BACKENDS[i]->name, name) == 0)
            return BACKENDS[i];
    }
    return NULL;
}

static enum gm_status unknown_backend(const char *name, struct gm_error *err)
{
    char names[128] = "";
    for (size_t i = 0, at = 0; i < BACKEND_COUNT && at < sizeof names; i++)
        at += (size_t)snprintf(names + at, sizeof names - at, "%s%s", i > 0 ? ", " : "",
                               BACKENDS[i]->name);
    return gm_error_set(err, GM_NOT_FOUND, "there is no backend \"%.32s\", expected one of %s",
                        name, names);
}

enum gm_status gm_backend_probe(const char *name, struct gm_device_list *list, struct gm_error *err)
{
    const struct gm_backend *backend = gm_backend_find(name);
    if (backend == NULL)
        return unknown_backend(name, err);
    assert_backend(backend);
    struct gm_error fault = {.text = "no device was found"};
    uint32_t before = list->count;
    enum gm_status status = backend->probe(list, &fault);
    if (status == GM_OK && list->count == before)
        status = GM_UNAVAILABLE;
    if (status == GM_OK)
        return GM_OK;
    bool named = strncmp(fault.text, name, strlen(name)) == 0;
    return gm_error_set(err, status, "%s%s%s", named ? "" : name, named ? "" : ": ", fault.text);
}

static void append_note(struct gm_buf *notes, const struct gm_error *note)
{
    if (notes == NULL)
        return;
    gm_buf_append(notes, note->text, strlen(note->text));
    gm_buf_append(notes, "\n", 1);
}

enum gm_status gm_backend_probe_all(struct gm_device_list *list, struct gm_buf *notes,
                                    struct gm_error *err)
{
    list->count = 0;
    for (size_t i = 0; i < BACKEND_COUNT; i++) {
        struct gm_error note = {0};
        if (gm_backend_probe(BACKENDS[i]->name, list, &note) != GM_OK)
            append_note(notes, &note);
    }
    if (notes != NULL && notes->status != GM_OK)
        return gm_error_set(err, notes->status, "no room to note why a backend was left out");
    return GM_OK;
}

enum gm_status gm_device_open_untested(const struct gm_device_info *info,
                                       const struct gm_device_options *options,
                                       struct gm_device **out, struct gm_error *err)
{
    const struct gm_backend *backend = gm_backend_find(info->backend);
    assert(backend != NULL);
    GM_TRY(backend->open(info, options, out, err));
    assert_device(*out);
    return GM_OK;
}

/* A limit that leaves the test no room holds for tensors, and not for this: the device is opened
   once more, without it, for the moment that the test takes. So is one whose libraries for fast/1
   would keep what they took. */
static enum gm_status test_roomy(const struct gm_device_info *info,
                                 const struct gm_device_options *options, struct gm_device *device,
                                 struct gm_error *err)
{
    struct gm_device_options roomy_options = *options;
    struct gm_device *roomy;
    roomy_options.memory_bytes_max = 0;
    GM_TRY(gm_device_open_untested(info, &roomy_options, &roomy, err));
    enum gm_status status = gm_selftest_apply(roomy, err);
    memcpy(device->profiles, roomy->profiles, sizeof device->profiles);
    memcpy(device->reason, roomy->reason, sizeof device->reason);
    device->native = roomy->native;
    if (device->tuning != NULL)
        device->tuning->failed = roomy->tuning->failed;
    device->int8 = roomy->int8;
    roomy->ops->close(roomy);
    return status;
}

enum gm_status gm_device_open_info(const struct gm_device_info *info,
                                   const struct gm_device_options *options, struct gm_device **out,
                                   struct gm_error *err)
{
    static const struct gm_device_options defaults = {0};
    struct gm_device *device;
    if (options == NULL)
        options = &defaults;
    GM_TRY(gm_device_open_untested(info, options, &device, err));
    uint64_t limit = options->memory_bytes_max;
    enum gm_status status = device->fast_apart || (limit != 0 && limit < GM_SELFTEST_BYTES)
                                ? test_roomy(info, options, device, err)
                                : gm_selftest_apply(device, err);
    if (status == GM_OK) {
        *out = device;
        return GM_OK;
    }
    device->ops->close(device);
    return gm_error_at(err, status, "%s", info->id);
}

enum gm_status gm_device_open_hardware(const struct gm_device_list *list,
                                       const struct gm_device_info **info,
                                       const struct gm_device_options *options,
                                       struct gm_device **out, struct gm_error *passed,
                                       struct gm_error *err)
{
    const struct gm_device_info *first = *info;
    struct gm_error fault = {.text = ""};
    passed->text[0] = '\0';
    enum gm_status status = gm_device_open_info(first, options, out, &fault);
    if (status == GM_OK)
        return GM_OK;
    for (const struct gm_device_info *next = first + 1; next < list->devices + list->count;
         next++) {
        /* What ails the processor is what was asked of it: OpenCL is no way around. */
        if (gm_device_is_processor(first) || !gm_device_same(next, first) ||
            gm_device_open_info(next, options, out, NULL) != GM_OK)
            continue;
        *info = next;
        *passed = fault;
        return GM_OK;
    }
    return gm_error_set(err, status, "%s", fault.text);
}

enum gm_status gm_device_open(const char *name, const struct gm_device_options *options,
                              struct gm_device **out, struct gm_error *err)
{
    struct gm_device_list list = {0};
    /* Not all are asked when any will do: asking a driver may take seconds. */
    for (size_t i = 0; name == NULL && list.count == 0; i++) {
        if (i == BACKEND_COUNT)
            return gm_error_set(err, GM_UNAVAILABLE, "no device of any backend was found");
        enum gm_status status = gm_backend_probe(BACKENDS[i]->name, &list, err);
        (void)status; /* the next may have one */
    }
    if (name != NULL)
        GM_TRY(gm_backend_probe(name, &list, err));
    const struct gm_device_info *first;
    GM_TRY(gm_device_select(&list, list.devices[0].backend, &first, err));
    return gm_device_open_info(first, options, out, err);
}
