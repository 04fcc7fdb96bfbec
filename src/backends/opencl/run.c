/* Running what was prepared, and waiting for it. */
#include <assert.h>

#include "backends/opencl/prepared.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"

/* What a run was given; the buffers it asks for become part of its work. */
struct given {
    struct gm_opencl_prepared *p;
    struct gm_buffer *const *inputs;
    struct gm_buffer *const *outputs;
};

static struct gm_cl_mem *given_mem(const struct given *g, gm_value value)
{
    const struct gm_plan_value *at = &g->p->plan->values[value];
    uint64_t size_bytes = gm_tensor_size_bytes(&g->p->plan->program->values[value]);
    struct gm_buffer *buffer =
        at->place == GM_PLACE_INPUT ? g->inputs[at->index] : g->outputs[at->index];
    assert(buffer != NULL && buffer->size_bytes >= size_bytes);
    (void)size_bytes;
    ((struct gm_opencl_buffer *)buffer)->work =
        gm_opencl_work_next(gm_opencl_device_of(g->p->base.device));
    return gm_opencl_mem_of(buffer);
}

/* Always set, also where it looks like the buffer of the run before: an address may serve again
   for another buffer. */
static enum gm_status slots_set(const struct given *g, struct gm_error *err)
{
    struct gm_opencl_prepared *p = g->p;
    const struct gm_opencl_api *api = &gm_opencl_device_of(p->base.device)->api;
    for (uint32_t i = 0; i < p->slot_count; i++) {
        const struct gm_opencl_slot *slot = &p->slots[i];
        struct gm_cl_mem *mem = given_mem(g, slot->value);
        GM_CL_TRY(err, api, clSetKernelArg, p->kernels[slot->step], slot->position, sizeof mem,
                  &mem);
    }
    for (uint32_t i = 0; i < p->steps.transfer_count; i++) {
        const struct gm_transfer_step *t = &p->steps.transfers[i];
        if (p->plan->values[t->source].host)
            p->offloads[i].source = given_mem(g, t->source);
        else
            p->offloads[i].target = given_mem(g, t->target);
    }
    return GM_OK;
}

static struct gm_opencl_matrix matrix_of(const struct given *g, struct gm_launch_arg arg)
{
    const struct gm_opencl_prepared *p = g->p;
    if (arg.kind == GM_ARG_SCRATCH)
        return (struct gm_opencl_matrix){
            p->scratch.mem,
            ((p->in_workspace ? p->plan->arena_bytes : 0) + arg.number) / sizeof(float)};
    const struct gm_plan_value *at = &p->plan->values[arg.number];
    if (at->place == GM_PLACE_INPUT || at->place == GM_PLACE_OUTPUT)
        return (struct gm_opencl_matrix){given_mem(g, (gm_value)arg.number), 0};
    return (struct gm_opencl_matrix){p->arena.mem, at->offset_bytes / sizeof(float)};
}

static enum gm_status library_enqueue(const struct given *g, const struct gm_step *step,
                                      struct gm_error *err)
{
    struct gm_opencl_device *d = gm_opencl_device_of(g->p->base.device);
    const struct gm_matmul_args *args = gm_step_fields(&g->p->steps, step);
    struct gm_opencl_matrix a = matrix_of(g, args->a);
    struct gm_opencl_matrix b = matrix_of(g, args->b);
    struct gm_opencl_matrix y = matrix_of(g, args->end.y);
    return gm_opencl_blast_matmul(&d->blast, &d->api, args, (size_t)step->rows, &a, &b, &y, err);
}

enum gm_status gm_opencl_launch_tell(struct gm_opencl_device *d, const char *name,
                                     uint64_t start_ns, struct gm_error *err)
{
    const struct gm_device_watch *watch = d->base.watch;
    if (watch == NULL || watch->kernel == NULL)
        return GM_OK;
    const enum gm_status status = gm_opencl_finish(d, err);
    watch->kernel(watch->ctx, name, start_ns, gm_clock_monotonic_ns());
    return status;
}

/* Who watches wants to know what each operation took: it is waited for at its last step. */
static enum gm_status step_watch(struct gm_opencl_prepared *p, uint32_t step, uint64_t *start_ns,
                                 struct gm_error *err)
{
    const struct gm_device_watch *watch = p->base.device->watch;
    const struct gm_step *steps = p->steps.steps;
    if (watch == NULL || watch->operation == NULL ||
        (step + 1 < p->steps.count && steps[step + 1].node == steps[step].node))
        return GM_OK;
    GM_TRY(gm_opencl_finish(gm_opencl_device_of(p->base.device), err));
    uint64_t end_ns = gm_clock_monotonic_ns();
    watch->operation(watch->ctx, p->plan->program, steps[step].node, *start_ns, end_ns);
    *start_ns = end_ns;
    return GM_OK;
}

static int32_t parts_enqueue(const struct gm_opencl_prepared *p, uint32_t i)
{
    const struct gm_opencl_device *d = gm_opencl_device_of(p->base.device);
    const size_t *all = p->ranges[i].global, *group = p->ranges[i].local;
    struct gm_step_part part = {all[0] / group[0], all[1] / group[1]};
    if (d->tuning.kind == GM_TUNING_GPU)
        part = gm_step_part_of(&p->steps.steps[i], part.columns, part.rows);
    const size_t most[2] = {(size_t)part.columns * group[0], (size_t)part.rows * group[1]};
    size_t at[2];
    int32_t code = 0;
    for (at[1] = 0; code == 0 && at[1] < all[1]; at[1] += most[1]) {
        for (at[0] = 0; code == 0 && at[0] < all[0]; at[0] += most[0]) {
            const size_t global[2] = {(size_t)gm_u64_min(all[0] - at[0], most[0]),
                                      (size_t)gm_u64_min(all[1] - at[1], most[1])};
            code = d->api.clEnqueueNDRangeKernel(d->queue, p->kernels[i], 2,
                                                 at[0] + at[1] > 0 ? at : NULL, global, group, 0,
                                                 NULL, NULL);
        }
    }
    return code;
}

static enum gm_status step_enqueue(const struct given *g, uint32_t i, struct gm_error *err)
{
    struct gm_opencl_prepared *p = g->p;
    struct gm_opencl_device *d = gm_opencl_device_of(p->base.device);
    const struct gm_step *step = &p->steps.steps[i];
    const uint64_t start_ns = gm_clock_monotonic_ns();
    if (step->kernel == GM_KERNEL_library_matmul) {
        GM_TRY(library_enqueue(g, step, err));
        return gm_opencl_launch_tell(d, "CLBlast", start_ns, err);
    }
    const int32_t code = parts_enqueue(p, i);
    enum gm_status status = gm_opencl_error(&d->api, err, code, "clEnqueueNDRangeKernel");
    if (status != GM_OK)
        return gm_error_at(err, status, "%s", gm_kernel_name(step->kernel));
    return gm_opencl_launch_tell(d, gm_kernel_name(step->kernel), start_ns, err);
}

static enum gm_status steps_enqueue(const struct given *g, struct gm_error *err)
{
    struct gm_opencl_prepared *p = g->p;
    struct gm_device *device = p->base.device;
    const uint32_t stretch = gm_device_stretch_launches(device, p->plan->program, p->steps.count);
    uint64_t start_ns = gm_clock_monotonic_ns();
    for (uint32_t i = 0; i < p->steps.count; i++) {
        GM_TRY(gm_opencl_offload_before(p, p->steps.steps[i].node, err));
        GM_TRY(step_enqueue(g, i, err));
        GM_TRY(step_watch(p, i, &start_ns, err));
        if (stretch == 0 || (i + 1) % stretch != 0)
            continue;
        GM_TRY(gm_opencl_finish(gm_opencl_device_of(device), err));
        if (gm_device_is_stopped(device))
            return gm_error_set(err, GM_CANCELLED, "stopped");
    }
    return GM_OK;
}

/* Once between two waits: fault words gather what all runs find. */
static enum gm_status faults_begin(struct gm_opencl_prepared *p, struct gm_error *err)
{
    static const uint32_t none = UINT32_MAX;
    struct gm_opencl_device *d = gm_opencl_device_of(p->base.device);
    if (p->is_pending)
        return GM_OK;
    if (p->steps.check_count > 0)
        GM_CL_TRY(err, &d->api, clEnqueueFillBuffer, d->queue, p->faults.mem, &none, sizeof none, 0,
                  p->steps.check_count * sizeof none, 0, NULL, NULL);
    p->is_pending = true;
    p->next_pending = d->pending;
    d->pending = p;
    return GM_OK;
}

enum gm_status gm_opencl_run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                             struct gm_buffer *const *outputs, struct gm_error *err)
{
    struct gm_opencl_prepared *p = (struct gm_opencl_prepared *)prepared;
    struct gm_opencl_device *d = gm_opencl_device_of(prepared->device);
    struct given g = {p, inputs, outputs};
    GM_TRY(slots_set(&g, err));
    GM_TRY(gm_opencl_work_begin(d, err));
    p->work = gm_opencl_work_next(d);
    GM_TRY(faults_begin(p, err));
    GM_TRY(gm_opencl_offload_end(p, steps_enqueue(&g, err), err));
    return gm_opencl_work_end(d, err);
}

static enum gm_status faults_look(struct gm_opencl_prepared *p, struct gm_error *err)
{
    struct gm_opencl_device *d = gm_opencl_device_of(p->base.device);
    if (p->steps.check_count == 0)
        return GM_OK;
    GM_CL_TRY(err, &d->api, clEnqueueReadBuffer, d->queue, p->faults.mem, true, 0,
              p->steps.check_count * sizeof(uint32_t), p->fault_words, 0, NULL, NULL);
    return gm_steps_faults(&p->steps, p->fault_words, err);
}

enum gm_status gm_opencl_wait(struct gm_device *device, struct gm_error *err)
{
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    enum gm_status status = gm_opencl_finish(d, err);
    while (d->pending != NULL) {
        struct gm_opencl_prepared *p = d->pending;
        d->pending = p->next_pending;
        p->is_pending = false;
        if (status == GM_OK)
            status = faults_look(p, err);
    }
    return status;
}

/* ---- what a run left ---- */

enum gm_status gm_opencl_roots(struct gm_prepared *prepared, struct gm_hash *out,
                               struct gm_error *err)
{
    struct gm_opencl_prepared *p = (struct gm_opencl_prepared *)prepared;
    struct gm_opencl_device *d = gm_opencl_device_of(prepared->device);
    if (p->plan->record_count == 0)
        return GM_OK;
    GM_TRY(
        gm_opencl_mem_read(d, p->roots.mem, p->work, 0, p->root_words, p->steps.roots_bytes, err));
    gm_steps_roots(&p->steps, p->root_words, out);
    return GM_OK;
}

enum gm_status gm_opencl_value_read(struct gm_prepared *prepared, gm_value value,
                                    uint64_t offset_bytes, void *target, uint64_t size_bytes,
                                    struct gm_error *err)
{
    struct gm_opencl_prepared *p = (struct gm_opencl_prepared *)prepared;
    const struct gm_plan_value *at = &p->plan->values[value];
    assert(at->place != GM_PLACE_OUTPUT && at->origin != GM_VALUE_NONE);
    return gm_opencl_mem_read(gm_opencl_device_of(prepared->device), p->arena.mem, p->work,
                              at->offset_bytes + offset_bytes, target, size_bytes, err);
}

enum gm_status gm_opencl_columns_read(struct gm_prepared *prepared, gm_value value,
                                      const struct gm_columns *columns, void *target,
                                      struct gm_error *err)
{
    struct gm_opencl_prepared *p = (struct gm_opencl_prepared *)prepared;
    struct gm_opencl_device *d = gm_opencl_device_of(prepared->device);
    const struct gm_plan_value *at = &p->plan->values[value];
    assert(at->place == GM_PLACE_ARENA && p->plan->trace == GM_TRACE_KEPT);
    /* An origin is a column, a row and a plane: this one is bytes alone, in a row that ends later.
     */
    const uint64_t start = at->offset_bytes + columns->offset_bytes;
    const size_t from[3] = {(size_t)(start % columns->stride_bytes),
                            (size_t)(start / columns->stride_bytes), 0};
    const size_t to[3] = {0, 0, 0};
    const size_t region[3] = {(size_t)columns->width_bytes, (size_t)columns->row_count, 1};
    GM_TRY(gm_opencl_transfer_begin(d, p->work, err));
    GM_CL_TRY(err, &d->api, clEnqueueReadBufferRect, d->copies, p->arena.mem, true, from, to,
              region, (size_t)columns->stride_bytes, 0, (size_t)columns->width_bytes, 0, target, 0,
              NULL, NULL);
    return GM_OK;
}
