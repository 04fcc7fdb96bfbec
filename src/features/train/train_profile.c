#include "features/train/train_profile.h"

#include <string.h>

enum gm_status gm_train_profile_begin(struct gm_call *call, const struct gm_placement *placement,
                                      struct gm_profiler *profilers, struct gm_error *err)
{
    const char *path = gm_args_value(&call->args, "--profile-out");
    if (path == NULL && !gm_args_has(&call->args, "--profile"))
        return GM_OK;
    GM_TRY(gm_profiler_init(&profilers[0], path, err));
    for (uint32_t i = 1; i < placement->used_count; i++)
        GM_TRY(gm_profiler_init_beside(&profilers[i], &profilers[0], err));
    for (uint32_t i = 0; i < placement->used_count; i++)
        placement->devices[i].device->watch = &profilers[i].watch;
    return GM_OK;
}

enum gm_status gm_train_profile_end(struct gm_call *call, const struct gm_placement *placement,
                                    struct gm_profiler *profilers, uint64_t elapsed_ns,
                                    uint32_t steps, struct gm_error *err)
{
    if (placement->devices[0].device->watch == NULL)
        return GM_OK;
    struct gm_buf table;
    gm_buf_init(&table, SIZE_MAX);
    for (uint32_t i = 0; i < placement->used_count; i++) {
        const struct gm_placed *placed = &placement->devices[i];
        placed->device->watch = NULL;
        if (placement->used_count > 1) {
            gm_buf_append(&table, placed->name, strlen(placed->name));
            gm_buf_append(&table, ":\n", 2);
        }
        gm_profiler_print(&profilers[i], elapsed_ns, steps, &table);
    }
    gm_call_event_emit(call, json_pack("{s:s, s:o}", "event", "profile", "text",
                                       gm_json_text((const char *)table.data, table.size_bytes)));
    gm_buf_fini(&table);
    return gm_profiler_write(profilers, placement->used_count, err);
}
