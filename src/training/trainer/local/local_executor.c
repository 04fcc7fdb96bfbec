#include "training/trainer/local/local_executor.h"

static enum gm_status program_read(void *store, const struct gm_hash *name, struct gm_buf *out,
                                   struct gm_error *err)
{
    uint64_t size_bytes;
    if (!gm_blob_store_has(store, name, &size_bytes))
        return gm_error_set(err, GM_NOT_FOUND, "a program of the job is not there");
    uint8_t *room = gm_buf_extend(out, size_bytes);
    if (room == NULL)
        return gm_error_set(err, out->status, "a program: not enough memory");
    return gm_blob_store_read(store, name, 0, room, size_bytes, err);
}

struct gm_task_source gm_local_task_source(const struct gm_composed *composed)
{
    return (struct gm_task_source){.ctx = composed->store,
                                   .program = program_read,
                                   .read = gm_blob_store_reader,
                                   .data = gm_blob_store_reader};
}

enum gm_status gm_local_executor_new(const struct gm_composed *composed, struct gm_device *device,
                                     const struct gm_memory_budget *budget,
                                     struct gm_executor **out, struct gm_error *err)
{
    const struct gm_task_source source = gm_local_task_source(composed);
    GM_TRY(gm_executor_new(device, &source, false, out, err));
    gm_executor_set_alone(*out);
    gm_executor_set_budget(*out, budget);
    return GM_OK;
}

enum gm_status gm_local_executor_frozen_load(struct gm_executor *executor,
                                             const struct gm_composed *composed,
                                             struct gm_error *err)
{
    const struct gm_recipe *recipe = &composed->recipe;
    const struct gm_input *inputs = composed->programs.gradient->inputs + recipe->param_count;
    for (uint32_t i = 0; i < recipe->frozen_count; i++)
        GM_TRY(gm_executor_load(executor, &recipe->frozen[i], &inputs[i].desc, err));
    return GM_OK;
}
