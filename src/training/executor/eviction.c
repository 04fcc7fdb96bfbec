/* Frees memory when an allocation on a device fails, starting with what is cheapest to restore:
   unreferenced tensors, then the workspace, and last the frozen weights. Memory plans are kept. */
#include "training/executor/state.h"

/* Evicts one item, or returns false if nothing is left. *shed records that the workspace has
   already been released. */
static bool cache_entry_evict(struct gm_executor *executor, bool host, bool *shed)
{
    if (gm_tensor_cache_drop_one(&executor->tensors, host, false))
        return true;
    const bool freed = !*shed && gm_program_cache_shed(&executor->programs);
    *shed = true;
    return freed || gm_tensor_cache_drop_one(&executor->tensors, host, true);
}

enum gm_status gm_executor_buffer_on(struct gm_executor *executor, uint64_t size_bytes, bool host,
                                     struct gm_buffer **out, struct gm_error *err)
{
    for (bool shed = false;;) {
        const enum gm_status status =
            gm_tensor_cache_buffer(&executor->tensors, size_bytes, host, out, err);
        if (status == GM_NO_MEMORY && !host)
            gm_program_cache_refused(&executor->programs,
                                     gm_tensor_cache_device_bytes(&executor->tensors) + size_bytes);
        if (!gm_memory_is_short(status) || !cache_entry_evict(executor, host, &shed))
            return status;
    }
}

enum gm_status gm_executor_buffer(struct gm_executor *executor, uint64_t size_bytes,
                                  struct gm_buffer **out, struct gm_error *err)
{
    return gm_executor_buffer_on(executor, size_bytes, false, out, err);
}

enum gm_status gm_run_data_buffer(struct gm_run *run, uint32_t input, struct gm_error *err)
{
    struct gm_device *device = run->executor->device;
    struct gm_buffer **buffer = &run->program->data[input];
    const uint64_t size_bytes = gm_tensor_size_bytes(&run->program->program->inputs[input].desc);
    for (bool shed = false; *buffer == NULL;) {
        const enum gm_status status = device->ops->buffer_new(device, size_bytes, buffer, err);
        if (status != GM_OK &&
            (!gm_memory_is_short(status) || !cache_entry_evict(run->executor, false, &shed)))
            return status;
    }
    run->inputs[input] = *buffer;
    return GM_OK;
}

/* Prepares a run, and evicts until its memory fits. An attempt costs more than an eviction, so the
   number of evictions between attempts doubles each time. */
static enum gm_status run_prepare_with_eviction(struct gm_run *run, struct gm_error *err)
{
    struct gm_executor *executor = run->executor;
    bool shed = false;
    for (size_t count = 1;; count *= 2) {
        const enum gm_status status =
            gm_exec_prepare(run->exec, &executor->programs.workspace, err);
        const bool was_shed = shed;
        if (!gm_memory_is_short(status) || !(cache_entry_evict(executor, false, &shed) ||
                                             cache_entry_evict(executor, true, &shed)))
            return status;
        for (size_t i = 1;
             i < count && gm_tensor_cache_drop_one(&executor->tensors, false, was_shed);)
            i++;
    }
}

enum gm_status gm_run_prepare(struct gm_run *run, struct gm_error *err)
{
    struct gm_program_cache *programs = &run->executor->programs;
    enum gm_status status = run_prepare_with_eviction(run, err);
    /* OpenCL limits each allocation, and may still grant arena and scratch memory separately. */
    if (status == GM_LIMIT && !gm_workspace_release(&programs->workspace))
        status = gm_exec_prepare(run->exec, NULL, err);
    programs->busy = status == GM_OK;
    return status;
}

bool gm_executor_shed(struct gm_executor *executor)
{
    bool freed = gm_program_cache_shed(&executor->programs);
    while (gm_tensor_cache_drop_one(&executor->tensors, false, true))
        freed = true;
    return freed;
}
