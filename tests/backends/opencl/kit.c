#include "kit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gm_test.h"

struct gm_device *kit_open(const struct gm_device_options *options)
{
    static const struct gm_device_options defaults = {.level = "plain"};
    struct gm_device_list list = {0};
    struct gm_device *device = NULL;
    struct gm_error err = {0};
    if (gm_backend_probe("opencl", &list, &err) != GM_OK)
        cr_skip_test("%s", err.text);
    cr_assert_eq(
        gm_device_open_info(&list.devices[0], options == NULL ? &defaults : options, &device, &err),
        GM_OK, "%s", err.text);
    return device;
}

void kit_two_queues(struct gm_device *device)
{
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    int32_t code = 0;
    cr_assert_eq(d->api.clFinish(d->queue), 0);
    if (d->copies == d->queue)
        d->copies = d->api.clCreateCommandQueue(
            d->context, d->part != NULL ? d->part : d->found.device, 0, &code);
    cr_assert_eq(code, 0);
}

struct gm_buffer *kit_buffer(struct gm_device *device, uint64_t size_bytes, const void *bytes)
{
    struct gm_buffer *buffer = NULL;
    struct gm_error err = {0};
    cr_assert_eq(device->ops->buffer_new(device, size_bytes, &buffer, &err), GM_OK, "%s", err.text);
    if (bytes != NULL)
        cr_assert_eq(device->ops->write(buffer, 0, bytes, size_bytes, &err), GM_OK, "%s", err.text);
    return buffer;
}

void kit_read(struct gm_buffer *buffer, void *out)
{
    struct gm_error err = {0};
    cr_assert_eq(buffer->device->ops->read(buffer, 0, out, buffer->size_bytes, &err), GM_OK, "%s",
                 err.text);
}

struct gm_program *kit_program_of(enum gm_op op, uint32_t input_count,
                                  const struct gm_tensor_desc *inputs, const uint64_t *attrs)
{
    gm_value values[GM_OP_INPUTS_MAX];
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    for (uint32_t i = 0; i < input_count; i++) {
        char name[8];
        (void)snprintf(name, sizeof name, "in%u", i);
        values[i] = gm_builder_input(builder, GM_SOURCE_TENSOR, name, inputs[i]);
    }
    gm_builder_output(builder, "out",
                      gm_builder_node(builder, op, input_count, values, attrs, 0, NULL));
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    return program;
}

void kit_program_init(struct kit_program *p, struct gm_device *device, enum gm_profile profile,
                      enum gm_op op, uint32_t input_count, const struct gm_tensor_desc *inputs,
                      const uint64_t *attrs)
{
    struct gm_error err = {0};
    p->program = kit_program_of(op, input_count, inputs, attrs);
    cr_assert_eq(gm_plan_new(p->program, GM_TRACE_NONE, &p->plan, &err), GM_OK, "%s", err.text);
    cr_assert_eq(device->ops->prepare(device, p->plan, profile, NULL, &p->prepared, &err), GM_OK,
                 "%s", err.text);
}

void kit_program_fini(struct kit_program *p)
{
    if (p->prepared != NULL)
        p->prepared->device->ops->prepared_free(p->prepared);
    gm_plan_free(p->plan);
    gm_program_free(p->program);
}

const char *kit_folder(void)
{
    static char path[] = "/tmp/gm-opencl-XXXXXX";
    cr_assert_not_null(mkdtemp(path));
    return path;
}
