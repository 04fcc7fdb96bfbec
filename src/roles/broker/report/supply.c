#include "roles/broker/report/supply.h"

#include <string.h>

#include "roles/broker/billing/budget.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/cores.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/members/admitted.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

enum {
    ROWS_BYTES = GM_SUPPLY_ROWS * GM_SUPPLY_ROW_BYTES
}; /* In the buffer, the sizes of the device groups follow these bytes of rows. */

/* Returns the slot's upload bandwidth, as the choice between shards and segments counts it. */
static uint64_t up_bytes_per_s(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint32_t slot)
{
    const uint64_t bytes = UINT64_C(1) << 30;
    const double ms = gm_broker_upload_ms(broker, &peer->key, slot, bytes);
    if (ms > 0)
        return (uint64_t)((double)bytes * 1000 / ms) + 1;
    return peer->house || peer->slots[slot].uplink_bytes_per_s != 0 ? UINT64_MAX : 0;
}

/* Returns the slot's speed, or 0 if it is unknown, as after a restart. Rates measured on other
   programs are ignored, since those tasks may have been tiny. */
static uint64_t flops_per_s(const struct gm_broker *broker, const struct gm_msg_supply_ask *ask,
                            const struct gm_broker_peer *peer, uint32_t slot)
{
    const enum gm_profile profile = (enum gm_profile)ask->profile;
    const struct gm_broker_pace *pace = &peer->slots[slot].pace;
    if (pace->flops_per_s >= 1 && pace->flops_per_s < 1e18 &&
        memcmp(pace->program.bytes, ask->program, GM_ROOT_BYTES) == 0)
        return (uint64_t)pace->flops_per_s;
    return gm_broker_rate_claimed(broker, &peer->key, slot, profile);
}

/* Returns the number of the first peer that may not confirm this one's work. */
static size_t owner_number(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_peer *peer)
{
    size_t at = 0;
    while (gm_broker_keys_are_independent(broker, job, &peer->key, &broker->peers[at]->key))
        at++;
    return at;
}

static void row_write(const struct gm_broker *broker, const struct gm_msg_supply_ask *ask,
                      const struct gm_broker_job *job, const struct gm_broker_peer *peer,
                      uint32_t number, uint8_t out[static GM_SUPPLY_ROW_BYTES])
{
    const struct gm_broker_slot *slot = &peer->slots[number];
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &peer->key);
    const uint64_t columns[GM_SUPPLY_COLUMNS] = {
        [GM_SUPPLY_OWNER] = owner_number(broker, job, peer),
        [GM_SUPPLY_TRUSTED] = peer->house,
        [GM_SUPPLY_VOUCHED] = gm_broker_is_vouched(broker, job, &peer->key),
        [GM_SUPPLY_PROFILES] = slot->profiles | (UINT64_C(1) + slot->native)
                                                    << GM_SUPPLY_NATIVE_SHIFT,
        [GM_SUPPLY_MEMORY_BYTES] = slot->memory_bytes,
        [GM_SUPPLY_HOST_BYTES] = slot->host_memory_bytes,
        [GM_SUPPLY_SEGMENT_BYTES] = slot->segment_bytes,
        [GM_SUPPLY_STAYS_MS] =
            slot->exits_mono_ms == 0
                ? 0
                : gm_u64_max(
                      1, gm_u64_saturating_sub(slot->exits_mono_ms, broker->event->now.mono_ms)),
        [GM_SUPPLY_PRICE_MIN] = slot->price_min,
        [GM_SUPPLY_FLOPS_PER_S] = flops_per_s(broker, ask, peer, number),
        [GM_SUPPLY_UP_BYTES_PER_S] = up_bytes_per_s(broker, peer, number),
        [GM_SUPPLY_VERIFIED_FLOPS] = worker == NULL ? 0 : worker->verified_flops,
    };
    for (size_t i = 0; i < GM_SUPPLY_COLUMNS; i++, out += 8)
        gm_store_u64(out, columns[i]);
    memcpy(out, slot->operations.bytes, GM_OPERATIONS_BYTES);
}

/* Adds a row for each suitable device, up to the limit. Keys are random, so the first ones are a
   fair sample of a large market. */
static void device_rows_add(const struct gm_broker *broker, const struct gm_msg_supply_ask *ask,
                            const struct gm_broker_job *job, bool trusted, uint8_t *rows,
                            struct gm_msg_supply *out)
{
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &peer->key);
        if (peer->house != trusted || (worker != NULL && worker->banned) ||
            !gm_broker_job_admits(broker, job, &peer->key))
            continue;
        for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
            if (!peer->slots[slot].asked ||
                !gm_broker_device_is_offered(broker, peer, slot, broker->event->now.mono_ms))
                continue;
            out->device_count++;
            const bool holds = gm_broker_disk_holds(peer->slots[slot].disk_bytes, ask->disk_bytes);
            out->small_disk_count += !holds;
            const bool emulates =
                ask->native_only != 0 &&
                gm_broker_slot_emulates(&peer->slots[slot], (enum gm_profile)ask->profile);
            out->emulating_count += emulates;
            /* The updates of a trusted worker need no tensor cores. */
            if (!holds || (emulates && !trusted) ||
                out->rows.size_bytes / GM_SUPPLY_ROW_BYTES == GM_SUPPLY_ROWS ||
                (!trusted && peer->slots[slot].memory_bytes < ask->memory_bytes))
                continue;
            row_write(broker, ask, job, peer, slot, rows + out->rows.size_bytes);
            out->rows.size_bytes += GM_SUPPLY_ROW_BYTES;
            rows[ROWS_BYTES + out->group_devices.size_bytes++] =
                (uint8_t)gm_broker_group_count(broker, peer, slot);
        }
    }
}

enum gm_status gm_broker_supply_ask(struct gm_broker *broker, const struct gm_msg_supply_ask *ask)
{
    const struct gm_broker_config *config = &broker->config;
    struct gm_message reply = {.type = GM_MESSAGE_SUPPLY};
    if (ask->profile >= GM_PROFILE_END)
        return gm_broker_refuse(broker, GM_UNSUPPORTED, "the broker does not know this profile");
    struct gm_bytes workers;
    bool refused;
    GM_TRY(gm_broker_admitted_resolve(broker, ask->workers, &workers, &refused));
    if (refused)
        return GM_OK;
    const struct gm_broker_job job = {.workers = {(uint8_t *)workers.data, workers.size_bytes}};
    uint8_t *rows = gm_broker_out_room(broker->out, ROWS_BYTES + GM_SUPPLY_ROWS);
    if (rows == NULL)
        return GM_NO_MEMORY;
    reply.supply = (struct gm_msg_supply){
        .price_moves = config->price_moves,
        .replay_first = config->replay_first,
        .audit_full_every = config->audit_samples == 0 ? 0 : config->audit_full_every,
        .replica_ppm = config->replica_ppm_min,
        .segments = config->segments,
        .draws_evenly = config->draws_evenly,
        .segment_ms = config->segment_ms,
        .jobs_running = gm_broker_funded_jobs_count(broker),
        .rows = {rows, 0},
        .group_devices = {rows + ROWS_BYTES, 0}};
    device_rows_add(broker, ask, &job, true, rows, &reply.supply);
    device_rows_add(broker, ask, &job, false, rows, &reply.supply);
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
