#include "roles/broker/verify/prove_again.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/state/proven.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/prove.h"

enum {
    SECONDS = 10,
    READY_TIMES = 4,     /* as seldom while a task is ready */
    DOUBT_DOUBLINGS = 6, /* a day becomes 22 minutes */
    MUCH_GFLOPS = 1000,
};

uint64_t gm_broker_again_mean_ms(uint64_t every_ms, uint32_t doubts, bool ready)
{
    uint64_t mean_ms = every_ms;
    if (doubts > 0 && doubts <= DOUBT_DOUBLINGS)
        mean_ms = (every_ms >> (DOUBT_DOUBLINGS + 1 - doubts)) + 1;
    return ready && mean_ms <= UINT64_MAX / READY_TIMES ? mean_ms * READY_TIMES : mean_ms;
}

/* Once in `mean_ms`: the chance grows with the time since the last one, so that it is one for all,
   who works for hours and who asks every second. */
static bool drawn(struct gm_broker *broker, struct gm_broker_slot *slot, uint64_t mean_ms)
{
    uint8_t word[8];
    const uint64_t now = broker->event->now.mono_ms;
    const uint64_t passed = slot->again.chance_mono_ms == 0 ? 0 : now - slot->again.chance_mono_ms;
    slot->again.chance_mono_ms = now;
    gm_broker_draw(broker, word, sizeof word);
    return gm_load_u64(word) % mean_ms < passed;
}

/* Memory is proven beside a rate, and helps nobody whose rate is in doubt. */
static enum gm_capacity_kind kind_draw(struct gm_broker *broker, bool doubted,
                                       const struct gm_broker_proven *proven)
{
    uint8_t byte;
    gm_broker_draw(broker, &byte, sizeof byte);
    return proven != NULL && !doubted && byte % 2 != 0 ? GM_CAPACITY_MEMORY : GM_CAPACITY_RATE;
}

/* Half of the proofs of a rate go to the tensor cores, whose worker has claimed a rate for them. */
static void cores_draw(struct gm_broker *broker, const struct gm_broker_parked *request,
                       const struct gm_broker_slot *slot, struct gm_msg_prove_ask *ask)
{
    uint8_t byte = 0;
    if (slot->native_flops_claimed != 0)
        gm_broker_draw(broker, &byte, sizeof byte);
    if (byte % 2 == 0)
        return;
    ask->profile = slot->native;
    ask->flops_per_s = gm_broker_rate_claimed(broker, &request->key, request->slot,
                                              (enum gm_profile)slot->native) >>
                       gm_u64_min(3 * (uint64_t)slot->again.missed, 30);
}

static bool is_proving(const struct gm_broker *broker, const struct gm_broker_parked *request)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &request->key);
    for (size_t i = 0; i < own.count; i++) {
        const struct gm_broker_lease *lease = own.at[i];
        if (lease->role == GM_BROKER_PROOF && lease->slot == request->slot &&
            gm_broker_lease_open(lease))
            return true;
    }
    return false;
}

/* Others than the house's, that do exact work, and only one proof at a time. */
static bool may_be_asked(const struct gm_broker *broker, const struct gm_broker_parked *request,
                         const struct gm_broker_slot *slot, const struct gm_broker_proven *proven)
{
    return broker->config.prove_every_ms != 0 && broker->config.audit_samples != 0 &&
           !gm_broker_is_house(broker, &request->key) &&
           (request->profiles >> GM_PROFILE_EXACT & 1) != 0 &&
           (proven != NULL || slot->flops_claimed >= MUCH_GFLOPS * UINT64_C(1000000000)) &&
           !is_proving(broker, request);
}

/* What a chain of ten seconds is made for: the claim. One that took so much longer that its
   deadline passed was made for a claim that is no device's, and the next one is eight times as
   short. */
static uint64_t rate_to_ask(const struct gm_broker *broker, struct gm_broker_slot *slot,
                            const struct gm_broker_proven *proven)
{
    const struct gm_broker_lease *last = gm_broker_lease_find(broker, &slot->again.lease);
    bool missed = last != NULL && last->state == GM_BROKER_LEASE_OVER &&
                  last->attestation.size_bytes == 0 &&
                  (int64_t)last->over_mono_ms - last->granted_mono_ms >= (int64_t)last->length_ms;
    slot->again.missed = missed ? slot->again.missed + 1 : 0;
    uint64_t claimed = slot->flops_claimed != 0 ? slot->flops_claimed : proven->flops_per_s;
    return claimed >> (slot->again.missed < 10 ? 3 * slot->again.missed : 30);
}

enum gm_status gm_broker_prove_again(struct gm_broker *broker,
                                     const struct gm_broker_parked *request, bool ready,
                                     bool *given)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &request->key);
    struct gm_capacity_shape chain;
    *given = false;
    if (peer == NULL)
        return GM_OK;
    struct gm_broker_slot *slot = &peer->slots[request->slot];
    const struct gm_broker_proven *proven = gm_broker_proven_find(worker, slot->device);
    if (!may_be_asked(broker, request, slot, proven))
        return GM_OK;
    /* A lent device would begin late, and prove too little. Its chance grows meanwhile. */
    if (!ready && gm_broker_group_is_at_work(broker, peer, request->slot))
        return GM_OK;
    const bool doubted = proven != NULL && slot->flops_claimed / 2 > proven->flops_per_s;
    const uint32_t doubts = doubted ? slot->again.doubts + 1 : 0;
    const uint64_t mean_ms = gm_broker_again_mean_ms(broker->config.prove_every_ms, doubts, ready);
    struct gm_msg_prove_ask ask = {
        .memory_bytes = request->memory_bytes - request->memory_bytes / 4, /* as bench asks */
        .seconds = SECONDS,
    };
    memcpy(ask.device, slot->device, GM_ID_BYTES);
    if (!drawn(broker, slot, mean_ms) || !gm_broker_prove_room(broker))
        return GM_OK;
    ask.flops_per_s = rate_to_ask(broker, slot, proven);
    ask.kind = kind_draw(broker, doubted, proven);
    if (ask.kind == GM_CAPACITY_RATE && proven != NULL && !doubted)
        cores_draw(broker, request, slot, &ask);
    if (!gm_capacity_shape_for((enum gm_capacity_kind)ask.kind, ask.flops_per_s, ask.memory_bytes,
                               SECONDS, &chain))
        return GM_OK;
    slot->again.lease = request->lease;
    slot->again.doubts = doubts;
    *given = true;
    return gm_broker_prove_grant(broker, &request->lease, request->slot, &ask, &chain);
}
