#include "roles/broker/devices/rate.h"

#include "roles/broker/state/proven.h"
#include "roles/broker/state/table.h"

/* How many times as long as f32 a tensor profile takes on a device that emulates it. */
enum { EMULATION_CPU = 16, EMULATION_GPU = 40 };
/* Without VNNI, a CPU takes this many times as long for a counted int8 operation as for f32. */
enum { INT8_CPU = 2 };
/* A device at least this fast is taken to be a GPU. */
static const uint64_t GPU_FLOPS_PER_S = UINT64_C(2000000000000);

/* An unproven claim for tensor cores is capped at this multiple of the f32 rate. An H100's are
   about 14 times as fast. */
enum { NATIVE_TIMES_MAX = 32 };

/* Returns the slot's rate on tensor cores. A proof of capacity spends a third of its time on random
   numbers and hashing, so it proves about half the rate. Without one, the rate in f32 bounds the
   claim. */
static uint64_t tensor_core_rate(const struct gm_broker_slot *slot,
                                 const struct gm_broker_proven *proven, uint64_t f32_per_s)
{
    const uint64_t claimed =
        slot->native_flops_claimed != 0 ? slot->native_flops_claimed : f32_per_s;
    if (proven != NULL && proven->native_flops_per_s != 0)
        return proven->native_flops_per_s < claimed / 2 ? 2 * proven->native_flops_per_s : claimed;
    return f32_per_s < claimed / NATIVE_TIMES_MAX ? NATIVE_TIMES_MAX * f32_per_s : claimed;
}

uint64_t *gm_broker_shown(struct gm_broker_worker *worker, uint32_t slot, enum gm_profile profile)
{
    static_assert(GM_PROFILE_END == GM_PROFILE_COUNT + 6, "two versions of three");
    if (gm_profile_is_int8(profile))
        return &worker->int8_flops_per_s[slot];
    if (profile < GM_PROFILE_COUNT)
        return &worker->flops_per_s[slot][profile];
    const uint32_t tensor = profile - GM_PROFILE_COUNT;
    return &worker->tensor_flops_per_s[tensor / 2][slot][tensor % 2];
}

bool gm_broker_slot_is_gpu(const struct gm_broker_slot *slot)
{
    return gm_profile_is_tensor((enum gm_profile)slot->native) ||
           slot->flops_claimed >= GPU_FLOPS_PER_S;
}

uint64_t gm_broker_rate_claimed(const struct gm_broker *broker, const struct gm_key_public *key,
                                uint32_t slot, enum gm_profile profile)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    if (peer == NULL)
        return 0;
    const uint64_t claimed = peer->slots[slot].flops_claimed;
    const struct gm_broker_proven *proven = gm_broker_proven_find(worker, peer->slots[slot].device);
    const uint64_t f32_per_s = proven != NULL && (claimed == 0 || proven->flops_per_s < claimed)
                                   ? proven->flops_per_s
                                   : claimed;
    /* Four int8 operations count as one, which makes a GPU about as fast as in f32. */
    if (gm_profile_is_int8(profile))
        return f32_per_s / (f32_per_s < GPU_FLOPS_PER_S ? INT8_CPU : 1);
    if (!gm_profile_is_tensor(profile))
        return profile == GM_PROFILE_EXACT ? f32_per_s : claimed;
    const bool is_gpu = claimed >= GPU_FLOPS_PER_S || f32_per_s >= GPU_FLOPS_PER_S;
    if (peer->slots[slot].native != profile)
        return f32_per_s / (is_gpu ? EMULATION_GPU : EMULATION_CPU);
    return tensor_core_rate(&peer->slots[slot], proven, f32_per_s);
}

uint64_t gm_broker_rate(const struct gm_broker *broker, const struct gm_key_public *key,
                        uint32_t slot, enum gm_profile profile)
{
    /* No rate applies to a federated site, which pads its task to a fixed time. */
    if (profile == GM_PROFILE_PRIVATE)
        return 0;
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const uint64_t shown = worker != NULL ? *gm_broker_shown(worker, slot, profile) : 0;
    const uint64_t claimed = gm_broker_rate_claimed(broker, key, slot, profile);
    if (profile >= GM_PROFILE_COUNT && shown != 0)
        return shown;
    /* The claim is halved so that the first lease lasts even if the device multiplies int8 values
       in f32. */
    if (gm_profile_is_int8(profile))
        return claimed / 2;
    return shown == 0 || (claimed != 0 && claimed < shown) ? claimed : shown;
}
