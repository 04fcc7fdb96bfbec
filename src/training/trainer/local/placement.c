#include "training/trainer/local/placement.h"

#include <string.h>

#include "backends/common/share.h"

static bool is_preferred(const struct gm_device *a, const struct gm_device *b)
{
    struct gm_device_info x, y;
    a->ops->info(a, &x);
    b->ops->info(b, &y);
    if (gm_device_is_processor(&x) != gm_device_is_processor(&y))
        return gm_device_is_processor(&y);
    return x.memory_bytes > y.memory_bytes;
}

/* Moves a device to an earlier position in the list; the others keep their order. */
static void device_move_forward(struct gm_placed *devices, uint32_t from, uint32_t to)
{
    const struct gm_placed moved = devices[from];
    memmove(&devices[to + 1], &devices[to], (from - to) * sizeof moved);
    devices[to] = moved;
}

static void devices_sort(struct gm_placement *placement)
{
    for (uint32_t i = 1; i < placement->count; i++) {
        uint32_t to = i;
        while (to > 0 &&
               is_preferred(placement->devices[i].device, placement->devices[to - 1].device))
            to--;
        device_move_forward(placement->devices, i, to);
    }
}

static enum gm_status main_device_choose(struct gm_placement *placement,
                                         const struct gm_composed *composed, struct gm_error *err)
{
    placement->used_count = 0;
    for (uint32_t i = 0; placement->used_count == 0 && i < placement->count; i++) {
        struct gm_placed *placed = &placement->devices[i];
        GM_TRY(gm_local_memory(composed, placed->device, &placed->memory, err));
        placed->role = placed->memory.fits ? GM_PLACED_MAIN : GM_PLACED_TOO_SMALL;
        if (placed->memory.fits)
            device_move_forward(placement->devices, i, placement->used_count++);
    }
    return GM_OK;
}

enum gm_status gm_placement_choose(struct gm_placement *placement,
                                   const struct gm_composed *composed, struct gm_error *err)
{
    devices_sort(placement);
    GM_TRY(main_device_choose(placement, composed, err));
    for (uint32_t i = 1; placement->used_count > 0 && i < placement->count; i++) {
        struct gm_placed *placed = &placement->devices[i];
        placed->role = GM_PLACED_SPARE;
        if (placement->used_count == composed->recipe.shard_count)
            continue;
        GM_TRY(gm_local_memory_plan_parallel(composed, placed->device, GM_MEMORY_SHARDS,
                                             placement->count, &placed->memory, err));
        placed->role = placed->memory.fits ? GM_PLACED_SHARDS : GM_PLACED_TOO_SMALL;
        if (placed->memory.fits)
            device_move_forward(placement->devices, i, placement->used_count++);
    }
    struct gm_placed *first = &placement->devices[0];
    return placement->used_count < 2
               ? GM_OK
               : gm_local_memory_plan_parallel(composed, first->device, GM_MEMORY_MAIN,
                                               placement->used_count, &first->memory, err);
}
