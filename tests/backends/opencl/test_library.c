/* A machine without OpenCL, with half of it, and with a loader that has no drivers. */
#include <stdlib.h>
#include <string.h>

#include "backends/opencl/opencl.h"
#include "gm_test.h"
#include "kit.h"

Test(opencl_library, that_is_not_there_is_no_fault_of_the_machine)
{
    static const char *const nowhere[] = {"/nonexistent/libOpenCL.so.1", NULL};
    struct gm_opencl_api api;
    struct gm_error err = {0};
    cr_assert_eq(gm_opencl_api_load(nowhere, &api, &err), GM_NOT_FOUND);
    cr_assert_not_null(strstr(err.text, "libOpenCL.so.1"), "%s", err.text);
}

Test(opencl_library, that_lacks_calls_is_refused_by_the_call)
{
    static const char *const another[] = {"/nonexistent/libOpenCL.so.1", "libm.so.6", NULL};
    struct gm_opencl_api api;
    struct gm_error err = {0};
    cr_assert_eq(gm_opencl_api_load(another, &api, &err), GM_UNAVAILABLE);
    cr_assert_not_null(strstr(err.text, "lacks cl"), "%s", err.text);
}

/* The loader that Debian ships looks into this folder for drivers. */
Test(opencl_library, without_drivers_has_no_devices)
{
    struct gm_device_list list = {0};
    struct gm_error err = {0};
    cr_assert_eq(setenv("OCL_ICD_VENDORS", "/nonexistent/", 1), 0);
    cr_assert_eq(setenv("OPENCL_VENDOR_PATH", "/nonexistent/", 1), 0);
    cr_assert_eq(gm_backend_opencl.probe(&list, &err), GM_OK, "%s", err.text);
    cr_assert_eq(list.count, 0);
}

Test(opencl_library, offers_devices_that_say_what_they_are)
{
    struct gm_device *device = kit_open(NULL);
    struct gm_device_info info;
    device->ops->info(device, &info);
    cr_assert_str_eq(info.backend, "opencl");
    cr_assert(strncmp(info.id, "opencl:", 7) == 0, "%s", info.id);
    cr_assert_neq(info.name[0], '\0');
    cr_assert_neq(info.driver[0], '\0');
    cr_assert_gt(info.memory_bytes, 1 << 20);
    cr_assert_ge(info.thread_count, 1);
    device->ops->close(device);
}

Test(opencl_library, knows_three_levels_and_no_other)
{
    struct gm_device_list list = {0};
    struct gm_device *device = kit_open(NULL);
    device->ops->close(device);
    cr_assert_eq(gm_backend_probe("opencl", &list, NULL), GM_OK);
    static const struct {
        const char *level;
        enum gm_tuning_kind kind;
    } levels[] = {{"plain", GM_TUNING_PLAIN}, {"gpu", GM_TUNING_GPU}, {"vector", GM_TUNING_VECTOR}};
    for (int i = 0; i < 3; i++) {
        struct gm_device_options options = {.level = levels[i].level};
        cr_assert_eq(gm_backend_opencl.open(&list.devices[0], &options, &device, NULL), GM_OK);
        cr_assert_eq(gm_opencl_device_of(device)->tuning.kind, levels[i].kind);
        device->ops->close(device);
    }
    struct gm_device_options options = {.level = "avx2"};
    struct gm_error err = {0};
    cr_assert_eq(gm_backend_opencl.open(&list.devices[0], &options, &device, &err), GM_UNAVAILABLE);
    cr_assert_not_null(strstr(err.text, "plain, gpu, vector"), "%s", err.text);
}

Test(opencl_library, keeps_a_processor_to_the_threads_that_are_allowed)
{
    struct gm_device_options options = {.level = "plain", .thread_count = 1};
    struct gm_device *device = kit_open(&options);
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    struct gm_device_info info;
    device->ops->info(device, &info);
    if (d->part != NULL)
        cr_assert_eq(info.thread_count, 1);
    else
        cr_assert_eq(info.thread_count, d->found.info.thread_count);
    float x[300] = {[7] = -2.0f}, y[300];
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 1, (uint64_t[]){300});
    struct kit_program p;
    kit_program_init(&p, device, GM_PROFILE_EXACT, GM_OP_SCALE, 1, &desc,
                     (uint64_t[]){gm_attr_from_f32(3.0f)});
    struct gm_buffer *in = kit_buffer(device, sizeof x, x);
    struct gm_buffer *out = kit_buffer(device, sizeof y, NULL);
    cr_assert_eq(device->ops->run(p.prepared, &in, &out, NULL), GM_OK);
    kit_read(out, y);
    cr_assert_eq(y[7], -6.0f);
    device->ops->buffer_free(in);
    device->ops->buffer_free(out);
    kit_program_fini(&p);
    device->ops->close(device);
}

/* Every kernel that a program can be lowered to here has text, and the text is whole. */
Test(opencl_library, carries_the_text_of_every_kernel)
{
    for (int k = 0; k < GM_KERNEL_ALL_COUNT; k++) {
        if (gm_kernel_is_tensor(k) || k == GM_KERNEL_library_matmul)
            continue;
        struct gm_buf text;
        struct gm_error err = {0};
        gm_buf_init(&text, 1 << 22);
        uint32_t index = gm_opencl_text_of((enum gm_kernel)k);
        cr_assert_lt(index, gm_opencl_text_count, "%s", gm_kernel_name((enum gm_kernel)k));
        cr_assert_eq(gm_opencl_text_whole(index, &text, &err), GM_OK, "%s", err.text);
        gm_buf_append(&text, "", 1);
        cr_assert_null(strstr((const char *)text.data, "#include \""));
        cr_assert_not_null(strstr((const char *)text.data, "FP_CONTRACT OFF"));
        gm_buf_fini(&text);
    }
}

Test(opencl_library, errors_have_names_and_the_status_that_fits)
{
    static const struct {
        int32_t code;
        enum gm_status status;
        const char *name;
    } cases[] = {
        {0, GM_OK, "CL_SUCCESS"},
        {-2, GM_UNAVAILABLE, "CL_DEVICE_NOT_AVAILABLE"},
        {-4, GM_NO_MEMORY, "CL_MEM_OBJECT_ALLOCATION_FAILURE"},
        {-5, GM_UNAVAILABLE, "CL_OUT_OF_RESOURCES"},
        {-6, GM_NO_MEMORY, "CL_OUT_OF_HOST_MEMORY"},
        {-14, GM_UNAVAILABLE, "CL_EXEC_STATUS_ERROR_FOR_EVENTS_IN_WAIT_LIST"},
        {-30, GM_INTERNAL, "CL_INVALID_VALUE"},
        {-36, GM_UNAVAILABLE, "CL_INVALID_COMMAND_QUEUE"},
        {-52, GM_INTERNAL, "CL_INVALID_KERNEL_ARGS"},
        {-61, GM_NO_MEMORY, "CL_INVALID_BUFFER_SIZE"},
        {-9999, GM_UNAVAILABLE, "an error of the driver's own"},
        {INT32_MIN, GM_UNAVAILABLE, "an error of the driver's own"},
        {7, GM_UNAVAILABLE, "an error of the driver's own"},
    };
    static const struct gm_opencl_api none;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_error err = {0};
        cr_assert_eq(gm_opencl_error(&none, &err, cases[i].code, "clFinish"), cases[i].status, "%s",
                     cases[i].name);
        cr_assert_str_eq(gm_opencl_code_name(cases[i].code), cases[i].name);
        if (cases[i].code != 0)
            cr_assert_not_null(strstr(err.text, "clFinish"), "%s", err.text);
    }
}
