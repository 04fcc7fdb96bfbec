#include "training/executor/executor.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "training/executor/state.h"

enum gm_status gm_executor_new(struct gm_device *device, const struct gm_task_source *source,
                               bool traced, struct gm_executor **out, struct gm_error *err)
{
    struct gm_executor *executor = gm_mem_new(1, sizeof *executor);
    if (executor == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    executor->device = device;
    executor->source = *source;
    executor->traced = traced;
    gm_tensor_cache_init(&executor->tensors, device);
    gm_program_cache_init(&executor->programs, device, traced);
    *out = executor;
    return GM_OK;
}

void gm_executor_free(struct gm_executor *executor)
{
    if (executor == NULL)
        return;
    gm_executor_forget(executor);
    gm_mem_free(executor->copy);
    gm_program_cache_fini(&executor->programs);
    gm_tensor_cache_fini(&executor->tensors);
    gm_mem_free(executor);
}

void gm_executor_forget(struct gm_executor *executor)
{
    gm_run_fini(&executor->last);
    gm_task_fini(&executor->told);
}

struct gm_device *gm_executor_device(const struct gm_executor *executor)
{
    return executor->device;
}

const struct gm_task_source *gm_executor_source(const struct gm_executor *executor)
{
    return &executor->source;
}

void gm_executor_set_alone(struct gm_executor *executor)
{
    executor->alone = true;
}

void gm_executor_set_budget(struct gm_executor *executor, const struct gm_memory_budget *budget)
{
    struct gm_program_cache *programs = &executor->programs;
    gm_executor_forget(executor);
    executor->tensors.recycles = programs->has_budget = budget != NULL;
    if (budget == NULL || memcmp(budget, &programs->budget, sizeof *budget) == 0)
        return;
    /* What another job has left would take the room of this one's graphs. */
    (void)gm_program_cache_shed(programs);
    executor->tensors.bytes_max = budget->tensor_bytes;
    programs->budget = *budget;
}

struct gm_workspace *gm_executor_workspace(struct gm_executor *executor)
{
    gm_executor_forget(executor);
    return &executor->programs.workspace;
}

void gm_executor_set_keeping(struct gm_executor *executor, bool keeping)
{
    executor->programs.keeps = keeping;
}

bool gm_executor_plans_cheaply(const struct gm_executor *executor)
{
    struct gm_device_info info;
    executor->device->ops->info(executor->device, &info);
    return !info.discrete;
}

void gm_executor_meanwhile(struct gm_executor *executor, struct gm_device_task task)
{
    struct gm_device *device = executor->device;
    gm_device_meanwhile_call(device);
    device->meanwhile = task;
    if (device->kernel_at == NULL)
        gm_device_meanwhile_call(device);
}

void gm_executor_set_tracing(struct gm_executor *executor, bool tracing)
{
    executor->programs.traced = executor->traced && tracing;
}

void gm_executor_set_hooks(struct gm_executor *executor, const struct gm_run_hooks *hooks,
                           int number)
{
    executor->hooks = hooks;
    executor->hooks_number = number;
}

enum gm_status gm_executor_memory(struct gm_executor *executor, const struct gm_hash *program,
                                  enum gm_profile profile, struct gm_exec_memory *out,
                                  struct gm_error *err)
{
    struct gm_cached_program *entry;
    GM_TRY(gm_program_cache_get(&executor->programs, &executor->source, program, profile, 0, &entry,
                                err));
    *out = gm_exec_memory(entry->execs[entry->trace]);
    gm_program_cache_release(entry);
    return GM_OK;
}
