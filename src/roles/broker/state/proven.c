#include "roles/broker/state/proven.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/state/table.h"

/* An honest claim is above its proof, but it comes from a short sample that load can halve. */
enum { LAPSE_TIMES = 3 };

const struct gm_broker_proven *gm_broker_proven_find(const struct gm_broker_worker *worker,
                                                     const uint8_t device[static GM_ID_BYTES])
{
    for (uint32_t i = 0; worker != NULL && i < worker->proven_count; i++) {
        if (memcmp(worker->proven[i].device, device, GM_ID_BYTES) == 0)
            return &worker->proven[i];
    }
    return NULL;
}

struct gm_broker_proven *gm_broker_proven_place(struct gm_broker_worker *worker,
                                                const uint8_t device[static GM_ID_BYTES])
{
    struct gm_broker_proven *place = &worker->proven[0];
    for (uint32_t i = 0; i < worker->proven_count; i++) {
        if (memcmp(worker->proven[i].device, device, GM_ID_BYTES) == 0)
            return &worker->proven[i];
        if (worker->proven[i].unix_ms < place->unix_ms)
            place = &worker->proven[i];
    }
    if (worker->proven_count < GM_SLOTS_MAX)
        place = &worker->proven[worker->proven_count++];
    *place = (struct gm_broker_proven){.flops_per_s = 0};
    memcpy(place->device, device, GM_ID_BYTES);
    return place;
}

static uint64_t name_hash(const char *name)
{
    const struct gm_hash hash =
        gm_blake3_derive("gradmill 2027-01-04 device name 1", name, strlen(name));
    return gm_load_u64(hash.bytes) >> 1 | 1;
}

void gm_broker_proven_renew(struct gm_broker_proven *proven, uint64_t flops_per_s, const char *name)
{
    const uint64_t hash = name != NULL ? name_hash(name) : 0;
    if (hash != 0 && proven->name_hash != 0 && hash != proven->name_hash)
        proven->memory_bytes = 0;
    proven->name_hash = hash;
    proven->flops_per_s = flops_per_s;
}

void gm_broker_proven_name(struct gm_broker *broker, const struct gm_broker_peer *peer,
                           const struct gm_broker_slot *slot)
{
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &peer->key);
    const struct gm_broker_proven *proven = gm_broker_proven_find(worker, slot->device);
    if (proven == NULL || proven->name_hash != 0 || !slot->greeted)
        return;
    gm_broker_proven_place(worker, slot->device)->name_hash = name_hash(slot->name);
    gm_broker_mark_set(&worker->mark);
}

bool gm_broker_proven_holds(const struct gm_broker_proven *proven,
                            const struct gm_broker_description *said)
{
    const uint64_t claimed = said->figures.flops_claimed;
    return (proven->name_hash == 0 || proven->name_hash == name_hash(said->name)) &&
           (claimed == 0 || claimed >= proven->flops_per_s / LAPSE_TIMES);
}

/* Machines that share a key can have devices with one mark, of which any may be the proven one. */
static bool has_lapsed(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                       const struct gm_broker_proven *proven)
{
    bool seen = false;
    for (uint32_t i = 0; peer != NULL && i < GM_SLOTS_MAX; i++) {
        struct gm_broker_description said;
        if (!gm_broker_device_describe(broker, peer, i, &said) ||
            memcmp(said.device, proven->device, GM_ID_BYTES) != 0)
            continue;
        if (gm_broker_proven_holds(proven, &said))
            return false;
        seen = true;
    }
    return seen;
}

struct gm_broker_proven gm_broker_proven_total(const struct gm_broker *broker,
                                               const struct gm_broker_worker *worker)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &worker->key);
    struct gm_broker_proven total = {.flops_per_s = 0};
    for (uint32_t i = 0; i < worker->proven_count; i++) {
        if (has_lapsed(broker, peer, &worker->proven[i]))
            continue;
        total.flops_per_s += worker->proven[i].flops_per_s;
        total.memory_bytes += worker->proven[i].memory_bytes;
    }
    return total;
}
