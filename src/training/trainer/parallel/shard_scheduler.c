#include "training/trainer/parallel/shard_scheduler.h"

#include <assert.h>

enum {
    /* A device that got no shard for this many times its own shard time is tried again, as it may
       have been slow only for a while. If it still is, that costs a 64th of the time. */
    RETRY_PACES = 64,
    /* Device 0 gets no shards if it is more than this many times slower than another device. It
       cannot add results while it computes, and the others stall after two results. */
    ADDER_SLOWER_MAX = 2,
    /* Finishing times within 1/8 of a shard's time are a tie, which the first device wins. Equal
       devices then take turns in a fixed order, so every step can reuse the buffers and CUDA graphs
       of the last. */
    TIE_PART = 8,
};

static uint32_t shard_profile_index(const struct gm_shard_scheduler *scheduler, uint32_t shard)
{
    return scheduler->second_first != 0 && shard >= scheduler->second_first;
}

static bool measurement_is_stale(const struct gm_shard_scheduler_pace *pace, uint64_t now_ns)
{
    return (now_ns - pace->measured_ns) / RETRY_PACES >= pace->shard_ns;
}

static bool main_device_is_too_slow(const struct gm_shard_scheduler *scheduler, uint32_t kind)
{
    for (uint32_t i = 1; i < scheduler->device_count; i++) {
        const uint64_t shard_ns = scheduler->devices[i].paces[kind].shard_ns;
        if (shard_ns != 0 &&
            scheduler->devices[0].paces[kind].shard_ns > ADDER_SLOWER_MAX * shard_ns)
            return true;
    }
    return false;
}

static uint64_t end_ns_of(const struct gm_shard_scheduler_device *device, uint32_t kind,
                          uint64_t now_ns)
{
    return (device->free_ns > now_ns ? device->free_ns : now_ns) + device->paces[kind].shard_ns;
}

/* Returns when a device would finish the next shard; the lowest value wins it. 0 asks for a new
   measurement, and UINT64_MAX rules the device out. */
static uint64_t finish_estimate_ns(const struct gm_shard_scheduler *scheduler, uint32_t index,
                                   uint32_t kind, uint64_t now_ns)
{
    const struct gm_shard_scheduler_device *device = &scheduler->devices[index];
    if (device->pending == 0 && measurement_is_stale(&device->paces[kind], now_ns))
        return 0;
    if (device->paces[kind].shard_ns == 0 ||
        (index == 0 && main_device_is_too_slow(scheduler, kind)))
        return UINT64_MAX;
    return end_ns_of(device, kind, now_ns);
}

/* Assigns the next shard to the device that would finish it first. At least one device must be
   idle. */
static void next_shard_assign(struct gm_shard_scheduler *scheduler, uint64_t now_ns)
{
    const uint32_t kind = shard_profile_index(scheduler, scheduler->assigned);
    uint32_t best = 0;
    uint64_t lowest = UINT64_MAX;
    for (uint32_t i = 0; i < scheduler->device_count; i++) {
        const uint64_t bid = finish_estimate_ns(scheduler, i, kind, now_ns);
        if (bid < lowest && lowest - bid > scheduler->devices[i].paces[kind].shard_ns / TIE_PART) {
            best = i;
            lowest = bid;
        }
    }
    assert(lowest != UINT64_MAX);
    struct gm_shard_scheduler_device *device = &scheduler->devices[best];
    device->free_ns = end_ns_of(device, kind, now_ns);
    device->pending++;
    scheduler->owners[scheduler->assigned++] = (uint8_t)best;
}

void gm_shard_scheduler_begin(struct gm_shard_scheduler *scheduler, uint64_t now_ns)
{
    for (uint32_t i = 0; i < scheduler->device_count; i++) {
        struct gm_shard_scheduler_device *device = &scheduler->devices[i];
        device->next = device->pending = 0;
        device->free_ns = now_ns;
    }
    /* Assign the first shards now, so that they do not depend on which thread wakes first. */
    scheduler->assigned = 0;
    while (scheduler->assigned < scheduler->device_count &&
           scheduler->assigned < scheduler->shard_count)
        next_shard_assign(scheduler, now_ns);
}

bool gm_shard_scheduler_next_claim(struct gm_shard_scheduler *scheduler, uint32_t device,
                                   uint64_t now_ns, uint32_t *shard)
{
    uint32_t *next = &scheduler->devices[device].next;
    while (*next < scheduler->shard_count) {
        if (*next == scheduler->assigned)
            next_shard_assign(scheduler, now_ns);
        *shard = (*next)++;
        if (scheduler->owners[*shard] == device)
            return true;
    }
    return false;
}

uint32_t gm_shard_scheduler_owner(struct gm_shard_scheduler *scheduler, uint32_t shard,
                                  uint64_t now_ns)
{
    assert(shard <= scheduler->assigned && shard < scheduler->shard_count);
    if (shard == scheduler->assigned)
        next_shard_assign(scheduler, now_ns);
    return scheduler->owners[shard];
}

void gm_shard_scheduler_finish(struct gm_shard_scheduler *scheduler, uint32_t shard,
                               uint64_t took_ns, uint64_t now_ns)
{
    struct gm_shard_scheduler_device *device = &scheduler->devices[scheduler->owners[shard]];
    struct gm_shard_scheduler_pace *pace = &device->paces[shard_profile_index(scheduler, shard)];
    assert(device->pending > 0);
    if (pace->warm)
        pace->shard_ns =
            measurement_is_stale(pace, now_ns) ? took_ns : (pace->shard_ns + took_ns) / 2;
    pace->warm = true;
    pace->measured_ns = now_ns;
    device->pending--;
    device->free_ns = now_ns + device->pending * pace->shard_ns;
}
