#include "training/trainer/local/local_memory.h"

#include "foundations/base/mem.h"
#include "training/trainer/compose/compose_prompts.h"

static struct gm_memory_request request_of(const struct gm_composed *composed,
                                           const struct gm_device *device, enum gm_memory_role role)
{
    struct gm_memory_request request =
        gm_memory_request_make(&composed->recipe, &composed->programs, device, role);
    if (composed->prompts == NULL)
        return request;
    request.sampled = composed->model;
    request.sampled_keys = (uint32_t)gm_u64_min(
        request.sampled_keys, composed->prompts->split.longest - 1 + composed->job->grpo.tokens);
    return request;
}

enum gm_status gm_local_memory(const struct gm_composed *composed, const struct gm_device *device,
                               struct gm_local_memory *out, struct gm_error *err)
{
    const struct gm_memory_request request = request_of(composed, device, GM_MEMORY_MAIN);
    return gm_job_memory_plan(&request, out, err);
}

enum gm_status gm_local_memory_plan_parallel(const struct gm_composed *composed,
                                             const struct gm_device *device,
                                             enum gm_memory_role role, uint32_t device_count,
                                             struct gm_local_memory *out, struct gm_error *err)
{
    struct gm_memory_request request = request_of(composed, device, role);
    request.device_count = device_count;
    GM_TRY(gm_job_memory_plan(&request, out, err));
    if (out->fits || role == GM_MEMORY_MAIN || request.sampled == NULL)
        return GM_OK;
    request.sampled = NULL;
    return gm_job_memory_plan(&request, out, err);
}

enum gm_status gm_local_memory_minimum_plan(const struct gm_composed *composed,
                                            const struct gm_device *device, uint64_t host_bytes,
                                            struct gm_local_memory *out, struct gm_error *err)
{
    struct gm_memory_request request = request_of(composed, device, GM_MEMORY_MAIN);
    request.host_bytes = host_bytes;
    return gm_job_memory_minimum_plan(&request, out, err);
}
