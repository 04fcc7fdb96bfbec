#include "roles/broker/devices/failures.h"

#include <stdio.h>

#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "roles/broker/state/table.h"

enum { FAILURES_MIN = 3, REST_HEARTBEATS = 3, DOUBLINGS_MAX = 5 };

bool gm_broker_slot_keeps_failing(const struct gm_broker_slot *slot)
{
    return slot->failures.count >= FAILURES_MIN;
}

bool gm_broker_slot_backs_off(const struct gm_broker_slot *slot, const struct gm_broker_job *job,
                              uint64_t mono_ms)
{
    const struct gm_broker_failures *failures = &slot->failures;
    bool failed = failures->device_count >= FAILURES_MIN;
    for (size_t i = 0; i < GM_BROKER_FAILED_JOBS; i++)
        failed |= gm_broker_id_equal(&failures->jobs[i], &job->id);
    return failed && mono_ms < failures->until_mono_ms;
}

uint64_t gm_broker_slot_void_ms(const struct gm_broker_slot *slot, uint64_t mono_ms)
{
    if (mono_ms >= slot->failures.until_mono_ms)
        return 0;
    return gm_u64_max(1, (uint64_t)((int64_t)mono_ms - slot->failures.since_mono_ms));
}

void gm_broker_failures_append(const struct gm_broker_slot *slot, char out[static GM_WIRE_TEXT_MAX])
{
    gm_text_append(out, GM_WIRE_TEXT_MAX,
                   "has failed %u times in a row, so the broker rests it between tries (last: %s)",
                   slot->failures.count, slot->failures.why);
    gm_plain_text(out); /* the text may have been cut inside a character */
}

enum gm_status gm_broker_failure_note(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                      enum gm_broker_blame blame, const char *why)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    char hex[GM_KEY_HEX_SIZE], text[GM_WIRE_TEXT_MAX] = "";
    if (peer == NULL || peer->house || job == NULL || job->broken || job->recipe.site_count > 0)
        return GM_OK;
    struct gm_broker_slot *slot = &peer->slots[lease->slot];
    struct gm_broker_failures *failures = &slot->failures;
    if (failures->count++ == 0)
        failures->since_mono_ms = lease->granted_mono_ms;
    failures->device_count += blame == GM_BROKER_BLAME_DEVICE;
    failures->jobs[failures->count % GM_BROKER_FAILED_JOBS] = lease->job;
    (void)snprintf(failures->why, sizeof failures->why, "%s", why);
    if (!gm_broker_slot_keeps_failing(slot))
        return GM_OK;
    const uint64_t doublings = gm_u64_min(failures->count - FAILURES_MIN, DOUBLINGS_MAX);
    failures->until_mono_ms =
        broker->event->now.mono_ms + (REST_HEARTBEATS * broker->config.heartbeat_ms << doublings);
    broker->offers_serial++;
    gm_broker_failures_append(slot, text);
    return gm_broker_out_line(broker->out, GM_LOG_WARN, "slot %u of key %s %s", lease->slot,
                              gm_key_public_hex(hex, &lease->key), text);
}
