#include <stdio.h>
#include <stdlib.h>

#include "backends/common/exec.h"
#include "backends/common/select.h"
#include "backends/registry.h"
#include "foundations/base/mem.h"
#include "side.h"

struct device_side {
    struct side base; /* first */
    struct gm_device *device;
    enum gm_profile profile;
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer *in[2];
    struct gm_buffer *out[1];
};

static struct device_side *mine(struct side *side)
{
    return (struct device_side *)side;
}

static enum gm_status program_make(const struct product *p, struct gm_program **out,
                                   struct gm_error *err)
{
    const uint64_t a[2] = {p->a_transposed ? p->k : p->m, p->a_transposed ? p->m : p->k};
    const uint64_t b[2] = {p->b_transposed ? p->n : p->k, p->b_transposed ? p->k : p->n};
    const uint64_t attrs[3] = {p->a_transposed, p->b_transposed, 0};
    struct gm_builder *builder = gm_builder_new();
    if (builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a program");
    gm_value in[2] = {
        gm_builder_input(builder, GM_SOURCE_TENSOR, "a", gm_tensor_desc_make(GM_DTYPE_F32, 2, a)),
        gm_builder_input(builder, GM_SOURCE_TENSOR, "b", gm_tensor_desc_make(GM_DTYPE_F32, 2, b))};
    gm_builder_output(builder, "y", gm_builder_node(builder, GM_OP_MATMUL, 2, in, attrs, 0, NULL));
    return gm_builder_finish(builder, out, err);
}

static enum gm_status operand_make(struct device_side *s, uint32_t which, uint64_t count,
                                   struct gm_error *err)
{
    float *x = gm_mem_new((size_t)count, sizeof *x);
    if (x == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for an operand");
    for (uint64_t i = 0; i < count; i++)
        x[i] = side_element(i, which);
    enum gm_status status =
        s->device->ops->buffer_new(s->device, count * sizeof *x, &s->in[which], err);
    if (status == GM_OK)
        status = s->device->ops->write(s->in[which], 0, x, count * sizeof *x, err);
    gm_mem_free(x);
    return status;
}

static enum gm_status device_load(struct side *side, const struct product *p, struct gm_error *err)
{
    struct device_side *s = mine(side);
    GM_TRY(program_make(p, &s->program, err));
    gm_program_profile_set(s->program, s->profile);
    GM_TRY(gm_exec_new(s->device, s->program, s->profile, GM_TRACE_NONE, &s->exec, err));
    GM_TRY(operand_make(s, 0, p->m * p->k, err));
    GM_TRY(operand_make(s, 1, p->k * p->n, err));
    return s->device->ops->buffer_new(s->device, p->m * p->n * sizeof(float), &s->out[0], err);
}

static enum gm_status device_run(struct side *side, uint32_t times, struct gm_error *err)
{
    const struct gm_exec_args args = {.iterations = times};
    uint32_t bad;
    return gm_exec_run(mine(side)->exec, &args, mine(side)->in, mine(side)->out, &bad, err);
}

static enum gm_status device_result(struct side *side, float *y, struct gm_error *err)
{
    struct device_side *s = mine(side);
    return s->device->ops->read(s->out[0], 0, y, s->out[0]->size_bytes, err);
}

static void device_unload(struct side *side)
{
    struct device_side *s = mine(side);
    gm_exec_free(s->exec);
    gm_program_free(s->program);
    s->device->ops->buffer_free(s->in[0]);
    s->device->ops->buffer_free(s->in[1]);
    s->device->ops->buffer_free(s->out[0]);
    s->exec = NULL;
    s->program = NULL;
    s->in[0] = s->in[1] = s->out[0] = NULL;
}

static void device_close(struct side *side)
{
    mine(side)->device->ops->close(mine(side)->device);
    gm_mem_free(side);
}

static const struct side_ops OPS = {device_load, device_run, device_result, device_unload,
                                    device_close};

enum gm_status side_device_open(const char *device, const char *level, enum gm_profile profile,
                                struct side **out, struct gm_error *err)
{
    struct gm_device_list list = {0};
    struct gm_device_info info;
    const struct gm_device_info *chosen = NULL;
    const struct gm_device_options options = {.level = level};
    GM_TRY(gm_backend_probe_all(&list, NULL, err));
    GM_TRY(gm_device_select(&list, device, &chosen, err));
    struct device_side *s = gm_mem_new(1, sizeof *s);
    if (s == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory");
    enum gm_status status = gm_device_open_info(chosen, &options, &s->device, err);
    if (status == GM_OK && !s->device->profiles[gm_profile_offer(profile)])
        status = gm_error_set(err, GM_UNSUPPORTED, "%s does not offer %s: %s", device,
                              gm_profile_name(profile), s->device->reason);
    if (status != GM_OK) {
        if (s->device != NULL)
            s->device->ops->close(s->device);
        gm_mem_free(s);
        return status;
    }
    if (s->device->reason[0] != '\0') /* why it is slower than it might be */
        printf("%s: %s\n", device, s->device->reason);
    s->base.ops = &OPS;
    s->profile = profile;
    s->device->ops->info(s->device, &info);
    snprintf(s->base.name, sizeof s->base.name, "%s (%.80s)", device, info.name);
    *out = &s->base;
    return GM_OK;
}
