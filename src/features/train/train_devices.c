#include "features/train/train_devices.h"

#include <string.h>

#include "backends/common/share.h"
#include "features/device_choice/gpu_choice.h"
#include "foundations/base/input/checks.h"
#include "foundations/base/text.h"

static void device_role_log(struct gm_call *call, const struct gm_placed *placed,
                            const struct gm_placement *placement, const struct gm_recipe *recipe)
{
    const uint32_t shard_count = recipe->shard_count;
    const bool rounds = recipe->diloco.replicas != 0;
    char peak[GM_TEXT_SIZE_CHARS], limit[GM_TEXT_SIZE_CHARS];
    (void)gm_text_from_size(peak, placed->memory.peak_bytes);
    (void)gm_text_from_size(limit, placed->memory.limit_bytes);
    switch (placed->role) {
    case GM_PLACED_MAIN:
        gm_call_log(call, GM_LOG_INFO, "%s is the main device, in %s of %s", placed->name, peak,
                    limit);
        break;
    case GM_PLACED_SHARDS:
        gm_call_log(call, GM_LOG_INFO, "%s computes %s, in %s of %s", placed->name,
                    rounds ? "replicas" : "shards", peak, limit);
        break;
    case GM_PLACED_TOO_SMALL:
        gm_call_log(call, GM_LOG_INFO, "%s is left out: %s needs %s of memory, and it has %s",
                    placed->name,
                    placement->used_count == 0 ? "the job"
                    : rounds                   ? "a replica"
                                               : "a shard",
                    peak, limit);
        break;
    case GM_PLACED_SPARE:
        if (rounds)
            gm_call_log(call, GM_LOG_INFO, "%s is left out: the job has only %u replicas",
                        placed->name, shard_count);
        else
            gm_call_log(
                call, GM_LOG_INFO,
                "%s is left out: a step has only %u shard%s; set \"shards\" in the job to at "
                "least the number of devices",
                placed->name, shard_count, gm_text_s(shard_count));
        break;
    }
}

static void device_close(struct gm_devices *opened, struct gm_placed *placed)
{
    for (uint32_t i = 0; i < opened->count; i++) {
        if (opened->devices[i] == placed->device)
            opened->devices[i] = NULL;
    }
    placed->device->ops->close(placed->device);
    placed->device = NULL;
}

struct placing {
    struct gm_placement *placement;
    const struct gm_composed *composed;
    struct gm_device_notes notes;
};

static enum gm_status devices_place(const struct placing *placing, struct gm_devices *opened,
                                    struct gm_error *err)
{
    struct gm_placement *placement = placing->placement;
    bool lowered = false;
    *placement = (struct gm_placement){.count = opened->count};
    for (uint32_t i = 0; i < opened->count; i++)
        placement->devices[i] =
            (struct gm_placed){.device = opened->devices[i], .name = opened->labels[i]};
    GM_TRY(gm_placement_choose(placement, placing->composed, err));
    for (uint32_t i = 0; i < placement->used_count; i++) {
        uint32_t at = 0;
        while (opened->labels[at] != placement->devices[i].name)
            at++;
        GM_TRY(gm_gpu_pinned_memory_probe(opened, at, placement->devices[i].memory.host_bytes,
                                          placing->notes, &lowered, err));
    }
    return lowered ? devices_place(placing, opened, err) : GM_OK;
}

static enum gm_status cpu_memory_limit_set(const struct placing *placing, struct gm_devices *opened,
                                           uint32_t index, uint64_t limit_bytes,
                                           struct gm_error *err)
{
    opened->caps[index].memory_bytes = limit_bytes;
    GM_TRY(gm_devices_reopen(opened, index, err));
    return devices_place(placing, opened, err);
}

static const struct gm_placed *placed_find(const struct gm_placement *placement,
                                           const struct gm_device *device)
{
    const struct gm_placed *placed = placement->devices;
    while (placed->device != device)
        placed++;
    return placed;
}

/* Limits the CPU device to half of the machine's memory, which everything else needs too. A job
   takes more only if it cannot run otherwise. */
static enum gm_status cpu_memory_halve(const struct placing *placing, struct gm_devices *opened,
                                       struct gm_error *err)
{
    for (uint32_t i = 0; i < opened->count; i++) {
        const uint64_t half_bytes = opened->infos[i].memory_bytes / 2;
        const uint64_t given_bytes = opened->caps[i].memory_bytes;
        const struct gm_placed *before = placed_find(placing->placement, opened->devices[i]);
        const enum gm_placed_role role = before->role;
        if (!gm_device_is_processor(&opened->infos[i]) || !before->memory.fits ||
            before->memory.peak_bytes <= half_bytes)
            continue;
        GM_TRY(cpu_memory_limit_set(placing, opened, i, half_bytes, err));
        if (placed_find(placing->placement, opened->devices[i])->role != role)
            GM_TRY(cpu_memory_limit_set(placing, opened, i, given_bytes, err));
    }
    return GM_OK;
}

static enum gm_status gpu_fit_check(void *ctx, struct gm_devices *one, struct gm_error *err)
{
    const struct placing *placing = ctx;
    const struct gm_local_memory *memory = &placing->placement->devices[0].memory;
    char peak[GM_TEXT_SIZE_CHARS], limit[GM_TEXT_SIZE_CHARS];
    GM_TRY(devices_place(placing, one, err));
    if (memory->fits)
        return GM_OK;
    return gm_error_set(err, GM_LIMIT, "the job needs %s of memory, and it has %s free",
                        gm_text_from_size(peak, memory->peak_bytes),
                        gm_text_from_size(limit, memory->limit_bytes));
}

enum gm_status gm_train_devices_open(struct gm_train_devices *devices, struct gm_call *call,
                                     const struct gm_composed *composed, struct gm_error *err)
{
    struct gm_devices *opened = &devices->opened;
    struct gm_placement *placement = &devices->placement;
    struct placing placing = {placement, composed, gm_call_device_notices(call)};
    const enum gm_profile profile = composed->recipe.profile;
    opened->count = 0;
    if (gm_profile_is_exact(profile))
        GM_TRY(gm_gpu_choose(&call->args, placing.notes, gpu_fit_check, &placing, opened, err));
    else
        gm_gpu_idle_tell(&call->args, placing.notes,
                         (struct gm_gpu_idle){.why = "the result of fast/1 depends on the device"});
    if (opened->count > 0)
        return GM_OK;
    *placement = (struct gm_placement){.count = 0};
    GM_TRY(gm_devices_open_for_training(&call->args, gm_call_device_notes(call), profile, opened,
                                        err));
    return gm_train_devices_place(devices, call, composed, err);
}

enum gm_status gm_train_devices_place(struct gm_train_devices *devices, struct gm_call *call,
                                      const struct gm_composed *composed, struct gm_error *err)
{
    struct gm_devices *opened = &devices->opened;
    struct gm_placement *placement = &devices->placement;
    const struct placing placing = {placement, composed, gm_call_device_notices(call)};
    GM_TRY(devices_place(&placing, opened, err));
    if (gm_args_given(&call->args, "--memory") == NULL &&
        strcmp(gm_args_value(&call->args, "--memory"), "0") == 0)
        GM_TRY(cpu_memory_halve(&placing, opened, err));
    for (uint32_t i = 0; placement->count > 1 && i < placement->count; i++) {
        device_role_log(call, &placement->devices[i], placement, &composed->recipe);
        if (i > 0 && i >= placement->used_count)
            device_close(opened, &placement->devices[i]);
    }
    /* The error that follows names the memory limits of one device, so explain that they are
       divided. */
    if (placement->count > 1 && placement->used_count == 0)
        gm_call_log(call, GM_LOG_INFO,
                    "the job must fit one device, and --memory and "
                    "--host-memory are divided among all %u",
                    placement->count);
    return GM_OK;
}

enum gm_status gm_train_devices_emulation_check(const struct gm_train_devices *devices,
                                                const struct gm_composed *composed,
                                                struct gm_error *err)
{
    const struct gm_placement *placement = &devices->placement;
    for (uint32_t i = 0; gm_composed_is_native_only(composed) && i < placement->used_count; i++) {
        struct gm_device *device = placement->devices[i].device;
        struct gm_device_info info;
        device->ops->info(device, &info);
        if (gm_device_is_processor(&info) || device->native == composed->recipe.profile)
            continue;
        (void)gm_error_set(err, GM_INVALID,
                           "%s would emulate %s, which takes 25 to 60 times as long as f32: "
                           "\"profile\": \"%s\" is fast there",
                           info.name, gm_profile_name(composed->recipe.profile),
                           gm_profile_name(device->native));
        return gm_check_refuse(GM_CHECK_EMULATION, err);
    }
    return GM_OK;
}
