/* Chooses a program's memory plan for a device. The planner in tensors/ does not know how much
   extra memory a backend needs, so that overhead is accounted for here. */
#include "backends/common/exec.h"
#include "foundations/base/mem.h"

struct gm_exec_memory gm_exec_plan_memory(const struct gm_device *device,
                                          const struct gm_plan *plan, enum gm_profile profile)
{
    const struct gm_program *program = plan->task;
    struct gm_exec_memory memory = {
        .arena_bytes = plan->arena_bytes,
        .input_bytes = plan->input_bytes,
        .output_bytes = plan->output_bytes,
        .overhead_bytes = device->ops->overhead_bytes(device, plan, profile),
        .host_bytes = plan->host_bytes,
        .offloaded_bytes = gm_plan_offloaded_bytes(plan),
        .recompute_flops = plan->recompute_flops,
    };
    memory.workspace_bytes = memory.arena_bytes + memory.overhead_bytes -
                             device->ops->unshared_bytes(device, plan, profile);
    /* Outputs that are carried to the next iteration are double-buffered. */
    for (uint32_t c = 0; c < program->carry_count; c++)
        memory.overhead_bytes += gm_tensor_size_bytes(
            &program->values[program->outputs[program->carries[c].output].value]);
    return memory;
}

/* Finds a plan that fits the memory limit together with the backend's overhead. The overhead
   depends slightly on the plan, so it is subtracted from the limit and planning is repeated. Any
   part of the workspace beyond the device's largest buffer is subtracted too, unless the caller set
   no limit because it needs the plain plan. */
static enum gm_status plan_fit_to_memory(const struct gm_device *device,
                                         const struct gm_program *program, enum gm_profile profile,
                                         enum gm_trace trace, struct gm_plan_limits limits,
                                         uint64_t spare_bytes, struct gm_plan **out,
                                         struct gm_exec_memory *memory, struct gm_error *err)
{
    enum { ROUNDS_MAX = 4 };
    const uint64_t limit_bytes = limits.device_bytes;
    for (uint32_t round = 1;; round++) {
        const enum gm_status status = gm_plan_nearest(program, trace, limits, out, err);
        if (status != GM_OK)
            return status;
        (*out)->spare_bytes = spare_bytes;
        *memory = gm_exec_plan_memory(device, *out, profile);
        const uint64_t plan_bytes = gm_plan_device_bytes(*out);
        const uint64_t excess_bytes =
            limit_bytes == UINT64_MAX
                ? 0
                : gm_device_buffer_excess_bytes(device, memory->workspace_bytes);
        if ((gm_exec_device_bytes(*memory) <= limit_bytes && excess_bytes == 0) ||
            plan_bytes > limits.device_bytes || limits.device_bytes == 0)
            return GM_OK;
        gm_plan_free(*out);
        limits.device_bytes = round < ROUNDS_MAX && memory->overhead_bytes < limit_bytes
                                  ? limit_bytes - memory->overhead_bytes
                                  : 0;
        if (excess_bytes > 0)
            limits.device_bytes =
                gm_u64_min(limits.device_bytes, plan_bytes - gm_u64_min(plan_bytes, excess_bytes));
    }
}

/* Chooses between plans with and without spare memory for fused kernels. Fusion saves a fifth of a
   step's time or more, but may need more memory than the plan's own layout. That is worth a little
   more recomputation, but not offloading to the host. */
static enum gm_status plan_choose(const struct gm_device *device, const struct gm_program *program,
                                  enum gm_profile profile, enum gm_trace trace,
                                  struct gm_plan_limits limits, struct gm_plan **out,
                                  struct gm_exec_memory *memory, struct gm_error *err)
{
    enum { RECOMPUTE_PART = 10 };
    const bool fuses = gm_profile_is_tensor(device->native) || device->int8 == GM_INT8_MMA;
    const uint64_t spare_bytes = fuses ? limits.device_bytes / 8 : 0;
    GM_TRY(
        plan_fit_to_memory(device, program, profile, trace, limits, spare_bytes, out, memory, err));
    const bool fits =
        gm_exec_device_bytes(*memory) <= limits.device_bytes && memory->host_bytes == 0;
    if (spare_bytes == 0 || (fits && memory->recompute_flops == 0))
        return GM_OK;
    struct gm_plan *tight = NULL;
    struct gm_exec_memory other;
    if (plan_fit_to_memory(device, program, profile, trace, limits, 0, &tight, &other, NULL) !=
        GM_OK)
        return GM_OK;
    const bool keep =
        fits && memory->recompute_flops <=
                    other.recompute_flops + gm_program_operations(program) / RECOMPUTE_PART;
    gm_plan_free(keep ? tight : *out);
    if (!keep) {
        *out = tight;
        *memory = other;
    }
    return GM_OK;
}

/* Plans that offload to host memory are not fused, so in a small job offloading can cost more
   device memory than it saves. If such a plan does not fit, one without offloading is tried too. */
enum gm_status gm_exec_plan_within(const struct gm_device *device, const struct gm_program *program,
                                   enum gm_profile profile, enum gm_trace trace,
                                   struct gm_plan_limits limits, struct gm_plan **out,
                                   struct gm_exec_memory *memory, struct gm_error *err)
{
    GM_TRY(plan_choose(device, program, profile, trace, limits, out, memory, err));
    if (gm_exec_device_bytes(*memory) <= limits.device_bytes || memory->host_bytes == 0)
        return GM_OK;
    struct gm_plan *alone = NULL;
    struct gm_exec_memory other;
    limits.host_bytes = limits.offloaded_bytes = 0;
    if (plan_choose(device, program, profile, trace, limits, &alone, &other, NULL) != GM_OK)
        return GM_OK;
    const bool keep = gm_exec_device_bytes(*memory) <= gm_exec_device_bytes(other);
    gm_plan_free(keep ? alone : *out);
    if (!keep) {
        *out = alone;
        *memory = other;
    }
    return GM_OK;
}

enum gm_status gm_exec_plan(const struct gm_device *device, const struct gm_program *program,
                            enum gm_profile profile, enum gm_trace trace, uint64_t limit_bytes,
                            struct gm_plan **out, struct gm_exec_memory *memory,
                            struct gm_error *err)
{
    struct gm_device_info info;
    device->ops->info(device, &info);
    const struct gm_plan_limits limits = {limit_bytes, info.host_memory_bytes, 0};
    return gm_exec_plan_within(device, program, profile, trace, limits, out, memory, err);
}
