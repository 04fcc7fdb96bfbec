/* Sets up and frees the additional devices of a local job that trains on several. */
#include <assert.h>

#include "foundations/base/mem.h"
#include "training/trainer/local/local_executor.h"
#include "training/trainer/local/local_job.h"

enum gm_status gm_local_spread(struct gm_local *local, const struct gm_placement *placement,
                               uint64_t (*now_ns)(void), struct gm_error *err)
{
    struct gm_parallel_member *members[GM_DEVICES_MAX];
    assert(local->members == NULL && !local->state_held);
    if (placement->used_count < 2)
        return GM_OK;
    local->members = gm_mem_new(placement->used_count + 1, sizeof *local->members);
    if (local->members == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    local->memory = placement->devices[0].memory;
    local->decoder.shape = local->memory.decoding;
    gm_executor_set_budget(local->executor, &local->memory.budget);
    for (uint32_t i = 0; i < placement->used_count; i++) {
        const struct gm_placed *placed = &placement->devices[i];
        struct gm_executor *executor = local->executor;
        if (i > 0)
            GM_TRY(gm_local_executor_new(local->composed, placed->device, &placed->memory.budget,
                                         &executor, err));
        members[i] = &local->members[i];
        *members[i] = (struct gm_parallel_member){
            .name = placed->name, .executor = executor, .memory = &placed->memory};
    }
    GM_TRY(gm_data_parallel_new(now_ns, &local->parallel, err));
    gm_data_parallel_members_set(local->parallel, members, placement->used_count);
    return GM_OK;
}

void gm_local_spread_free(struct gm_local *local)
{
    gm_data_parallel_free(local->parallel);
    for (uint32_t i = 0; local->members != NULL && local->members[i].executor != NULL; i++) {
        struct gm_executor *executor = local->members[i].executor;
        gm_parallel_member_fini(&local->members[i]);
        if (i > 0)
            gm_executor_free(executor);
    }
    gm_mem_free(local->members);
}
