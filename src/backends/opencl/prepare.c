/* A program made ready: its memory, and a kernel object per step with all arguments that stay. */
#include <assert.h>

#include "backends/opencl/prepared.h"
#include "foundations/base/mem.h"

static struct gm_opencl_device *device_of(const struct gm_opencl_prepared *p)
{
    return gm_opencl_device_of(p->base.device);
}

static enum gm_status no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "opencl: no memory for a program's record");
}

static uint64_t faults_bytes(const struct gm_steps *steps)
{
    return steps->check_count * sizeof(uint32_t);
}

/* ---- memory ---- */

static enum gm_status value_mem(struct gm_opencl_prepared *p, gm_value value,
                                struct gm_cl_mem **out, struct gm_error *err)
{
    const struct gm_plan_value *at = &p->plan->values[value];
    if (p->values[value] == NULL)
        GM_TRY(gm_opencl_part_new(device_of(p), p->arena.mem, at->offset_bytes,
                                  gm_tensor_size_bytes(&p->plan->program->values[value]),
                                  &p->values[value], err));
    *out = p->values[value];
    return GM_OK;
}

/* To the end of the scratch memory: steps do not say how much of it they use. */
static enum gm_status scratch_mem(struct gm_opencl_prepared *p, uint64_t offset_bytes,
                                  struct gm_cl_mem **out, struct gm_error *err)
{
    for (uint32_t i = 0; i < p->part_count; i++) {
        if (p->parts[i].offset_bytes == offset_bytes) {
            *out = p->parts[i].mem;
            return GM_OK;
        }
    }
    if (p->part_count == p->part_capacity) {
        uint32_t capacity = p->part_capacity < 16 ? 16 : 2 * p->part_capacity;
        struct gm_opencl_part *grown = gm_mem_resize(p->parts, capacity, sizeof *grown);
        if (grown == NULL)
            return no_memory(err);
        p->parts = grown;
        p->part_capacity = capacity;
    }
    const uint64_t scratch_at = p->in_workspace ? p->plan->arena_bytes : 0;
    struct gm_opencl_part part = {offset_bytes, NULL};
    GM_TRY(gm_opencl_part_new(device_of(p), p->scratch.mem, scratch_at + offset_bytes,
                              p->steps.scratch_bytes - offset_bytes, &part.mem, err));
    p->parts[p->part_count++] = part;
    *out = part.mem;
    return GM_OK;
}

static enum gm_status take_memory(struct gm_opencl_prepared *p, struct gm_buffer *workspace,
                                  struct gm_error *err)
{
    struct gm_opencl_device *d = device_of(p);
    p->in_workspace =
        workspace != NULL && workspace->size_bytes >= p->plan->arena_bytes + p->steps.scratch_bytes;
    if (p->in_workspace) {
        p->arena.mem = p->scratch.mem = gm_opencl_mem_of(workspace);
    } else {
        GM_TRY(gm_opencl_memory_new(d, p->plan->arena_bytes, "tensor arena", &p->arena, err));
        GM_TRY(gm_opencl_memory_new(d, p->steps.scratch_bytes, "scratch area", &p->scratch, err));
    }
    GM_TRY(gm_opencl_memory_new(d, p->steps.roots_bytes, "trace", &p->roots, err));
    return gm_opencl_memory_new(d, faults_bytes(&p->steps), "list of faults", &p->faults, err);
}

/* ---- steps ---- */

static enum gm_status slot_add(struct gm_opencl_prepared *p, struct gm_opencl_slot slot,
                               struct gm_error *err)
{
    if (p->slot_count == p->slot_capacity) {
        uint32_t capacity = p->slot_capacity < 64 ? 64 : 2 * p->slot_capacity;
        struct gm_opencl_slot *grown = gm_mem_resize(p->slots, capacity, sizeof *grown);
        if (grown == NULL)
            return no_memory(err);
        p->slots = grown;
        p->slot_capacity = capacity;
    }
    p->slots[p->slot_count++] = slot;
    return GM_OK;
}

static enum gm_status pointer_set(struct gm_opencl_prepared *p, uint32_t step, uint32_t position,
                                  const struct gm_launch_arg *arg, struct gm_error *err)
{
    struct gm_cl_mem *mem = arg->kind == GM_ARG_ROOTS ? p->roots.mem : p->faults.mem;
    if (arg->kind == GM_ARG_VALUE) {
        enum gm_place place = p->plan->values[arg->number].place;
        if (place == GM_PLACE_INPUT || place == GM_PLACE_OUTPUT)
            return slot_add(p, (struct gm_opencl_slot){step, position, (gm_value)arg->number}, err);
        GM_TRY(value_mem(p, (gm_value)arg->number, &mem, err));
    } else if (arg->kind == GM_ARG_SCRATCH) {
        GM_TRY(scratch_mem(p, arg->number, &mem, err));
    }
    GM_CL_TRY(err, &device_of(p)->api, clSetKernelArg, p->kernels[step], position, sizeof mem,
              &mem);
    return GM_OK;
}

static enum gm_status arg_set(struct gm_opencl_prepared *p, uint32_t step, uint32_t position,
                              const struct gm_launch_arg *arg, struct gm_error *err)
{
    const struct gm_opencl_api *api = &device_of(p)->api;
    struct gm_cl_kernel *kernel = p->kernels[step];
    uint32_t u32 = (uint32_t)arg->number;
    switch (arg->kind) {
    case GM_ARG_U64:
        GM_CL_TRY(err, api, clSetKernelArg, kernel, position, sizeof arg->number, &arg->number);
        return GM_OK;
    case GM_ARG_U32:
        GM_CL_TRY(err, api, clSetKernelArg, kernel, position, sizeof u32, &u32);
        return GM_OK;
    case GM_ARG_F32:
        GM_CL_TRY(err, api, clSetKernelArg, kernel, position, sizeof arg->f32, &arg->f32);
        return GM_OK;
    default:
        break;
    }
    return pointer_set(p, step, position, arg, err);
}

static enum gm_status step_make(struct gm_opencl_prepared *p, uint32_t index, struct gm_error *err)
{
    const struct gm_step *step = &p->steps.steps[index];
    struct gm_opencl_device *d = device_of(p);
    uint32_t position = 0;
    if (step->kernel == GM_KERNEL_library_matmul)
        return GM_OK;
    GM_TRY(gm_opencl_kernel_new(d, step->kernel, &p->kernels[index], err));
    GM_TRY(gm_opencl_range(d, p->kernels[index], step->kernel, step->count, step->rows,
                           &p->ranges[index], err));
    if (gm_kernel_group_items(step->kernel) == 0)
        GM_CL_TRY(err, &d->api, clSetKernelArg, p->kernels[index], position++, sizeof step->count,
                  &step->count);
    for (uint32_t i = 0; i < step->arg_count; i++)
        GM_TRY(arg_set(p, index, position++, &p->steps.args[step->arg_first + i], err));
    return GM_OK;
}

/* The side in the arena stays; the other is a buffer of each run. */
static enum gm_status offloads_make(struct gm_opencl_prepared *p, struct gm_error *err)
{
    p->offloads = gm_mem_new(p->steps.transfer_count, sizeof *p->offloads);
    if (p->offloads == NULL)
        return no_memory(err);
    for (uint32_t i = 0; i < p->steps.transfer_count; i++) {
        const struct gm_transfer_step *t = &p->steps.transfers[i];
        if (p->plan->values[t->source].host)
            GM_TRY(value_mem(p, t->target, &p->offloads[i].target, err));
        else
            GM_TRY(value_mem(p, t->source, &p->offloads[i].source, err));
    }
    return GM_OK;
}

/* ---- the whole ---- */

/* Without CLBlast the exact kernels serve fast/1, too, and on processors in any case: CLBlast is
   made for GPUs, and on PoCL it has a small fraction of the vector kernels' rate
   (bench/results/cpu.md). */
static struct gm_tuning tuning_of(const struct gm_opencl_device *device, enum gm_profile profile)
{
    struct gm_tuning tuning = gm_device_tuning(&device->base);
    tuning.library = profile == GM_PROFILE_FAST && device->blast.gemm != NULL &&
                     device->tuning.kind != GM_TUNING_VECTOR;
    return tuning;
}

static enum gm_status set_up(struct gm_opencl_prepared *p, enum gm_profile profile,
                             struct gm_buffer *workspace, struct gm_error *err)
{
    struct gm_opencl_device *d = device_of(p);
    const struct gm_tuning tuning = tuning_of(d, profile);
    GM_TRY(gm_steps_init(&p->steps, p->plan, &tuning, err));
    GM_TRY(take_memory(p, workspace, err));
    p->values = gm_mem_new(p->plan->program->value_count, sizeof *p->values);
    p->kernels = gm_mem_new(p->steps.count, sizeof *p->kernels);
    p->ranges = gm_mem_new(p->steps.count, sizeof *p->ranges);
    p->fault_words = gm_mem_new(p->steps.check_count, sizeof *p->fault_words);
    p->root_words = gm_mem_new(p->steps.roots_bytes / sizeof *p->root_words, sizeof *p->root_words);
    if (p->values == NULL || p->kernels == NULL || p->ranges == NULL || p->fault_words == NULL ||
        p->root_words == NULL)
        return no_memory(err);
    for (uint32_t i = 0; i < p->steps.count; i++)
        GM_TRY(step_make(p, i, err));
    return offloads_make(p, err);
}

static enum gm_status prepare(struct gm_device *device, const struct gm_plan *plan,
                              enum gm_profile profile, struct gm_buffer *workspace,
                              struct gm_prepared **out, struct gm_error *err)
{
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    struct gm_opencl_prepared *p = gm_mem_new(1, sizeof *p);
    if (p == NULL)
        return no_memory(err);
    p->base.device = device;
    p->plan = plan;
    d->object_count++;
    enum gm_status status = set_up(p, profile, workspace, err);
    if (status != GM_OK) {
        gm_opencl_prepared_free(&p->base);
        return status;
    }
    *out = &p->base;
    return GM_OK;
}

/* A driver that does not take the group kernels still takes the plain ones, which give the same
   bits. If it is only the dot product that it does not take, the start-up test drops that. */
enum gm_status gm_opencl_prepare(struct gm_device *device, const struct gm_plan *plan,
                                 enum gm_profile profile, struct gm_buffer *workspace,
                                 struct gm_prepared **out, struct gm_error *err)
{
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    enum gm_status status = prepare(device, plan, profile, workspace, out, err);
    const bool dots = gm_profile_is_int8(plan->program->profile) && device->int8 == GM_INT8_DOTS;
    if (status != GM_UNSUPPORTED || dots || d->kind_is_forced || d->tuning.kind == GM_TUNING_PLAIN)
        return status;
    d->tuning.kind = GM_TUNING_PLAIN;
    return prepare(device, plan, profile, workspace, out, err);
}

static void pending_remove(struct gm_opencl_prepared *p)
{
    struct gm_opencl_prepared **at = &device_of(p)->pending;
    while (*at != NULL && *at != p)
        at = &(*at)->next_pending;
    if (*at == p)
        *at = p->next_pending;
}

/* Releasing what is still enqueued is allowed: the driver keeps it until it has run. */
void gm_opencl_prepared_free(struct gm_prepared *prepared)
{
    if (prepared == NULL)
        return;
    struct gm_opencl_prepared *p = (struct gm_opencl_prepared *)prepared;
    struct gm_opencl_device *d = device_of(p);
    pending_remove(p);
    for (uint32_t i = 0; p->kernels != NULL && i < p->steps.count; i++) {
        if (p->kernels[i] != NULL)
            (void)d->api.clReleaseKernel(p->kernels[i]);
    }
    for (uint32_t v = 0; p->values != NULL && v < p->plan->program->value_count; v++) {
        if (p->values[v] != NULL)
            (void)d->api.clReleaseMemObject(p->values[v]);
    }
    for (uint32_t i = 0; i < p->part_count; i++)
        (void)d->api.clReleaseMemObject(p->parts[i].mem);
    if (!p->in_workspace) {
        gm_opencl_memory_free(d, &p->arena);
        gm_opencl_memory_free(d, &p->scratch);
    }
    gm_opencl_memory_free(d, &p->faults);
    gm_opencl_memory_free(d, &p->roots);
    gm_mem_free(p->values);
    gm_mem_free(p->parts);
    gm_mem_free(p->kernels);
    gm_mem_free(p->ranges);
    gm_mem_free(p->slots);
    gm_mem_free(p->offloads);
    gm_mem_free(p->fault_words);
    gm_mem_free(p->root_words);
    gm_steps_fini(&p->steps);
    d->object_count--;
    gm_mem_free(p);
}

/* Without host memory to find out, no amount is enough. */
static uint64_t overhead_bytes(const struct gm_device *device, const struct gm_plan *plan,
                               enum gm_profile profile, bool with_scratch)
{
    const struct gm_opencl_device *d = gm_opencl_device_of(device);
    struct gm_steps steps;
    uint64_t bytes = UINT64_MAX;
    const struct gm_tuning tuning = tuning_of(d, profile);
    if (gm_steps_init(&steps, plan, &tuning, NULL) == GM_OK)
        bytes = (with_scratch ? steps.scratch_bytes : 0) + steps.roots_bytes + faults_bytes(&steps);
    gm_steps_fini(&steps);
    return bytes;
}

uint64_t gm_opencl_overhead_bytes(const struct gm_device *device, const struct gm_plan *plan,
                                  enum gm_profile profile)
{
    return overhead_bytes(device, plan, profile, true);
}

uint64_t gm_opencl_unshared_bytes(const struct gm_device *device, const struct gm_plan *plan,
                                  enum gm_profile profile)
{
    return overhead_bytes(device, plan, profile, false);
}
