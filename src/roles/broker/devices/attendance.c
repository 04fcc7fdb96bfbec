#include "roles/broker/devices/attendance.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "roles/broker/billing/anonymous.h"
#include "roles/broker/devices/failures.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/state/table.h"

enum { SAMPLE_MS = 1000, STORE_MS = 600000 };

const struct gm_broker_attendance *gm_broker_attendance_of(const struct gm_broker *broker,
                                                           const struct gm_key_public *key)
{
    static const struct gm_broker_attendance unknown;
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    if (peer != NULL && peer->attendance.seen_unix_ms != 0)
        return &peer->attendance;
    return worker != NULL ? &worker->attendance : &unknown;
}

/* ---- one sample ---- */

/* Returns how many devices compute the slot's lease. A segment counts as 0 until its first step is
   done, since it mostly downloads until then. */
static uint32_t busy_device_count(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                                  uint32_t slot)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &peer->key);
    for (size_t i = 0; i < own.count && !gm_broker_slot_keeps_failing(&peer->slots[slot]); i++) {
        const struct gm_broker_lease *lease = own.at[i];
        if (lease->slot == slot && lease->state == GM_BROKER_LEASE_LIVE &&
            (lease->segment == NULL || gm_broker_segment_done(lease->segment) > 0))
            return lease->segment != NULL && lease->segment->device_count > 1
                       ? lease->segment->device_count
                       : 1;
    }
    return 0;
}

/* One sample of how busy a key is. Devices are weighted by speed, so an idle CPU beside a busy GPU
   hardly lowers the busy share. */
struct sample {
    double connected, computing;
    bool here;
    /* The label is known. A worker that was busy while the broker restarted has not sent it. */
    bool greeted;
    char label[GM_BROKER_LABELS_SIZE];
};

static struct sample attendance_measure(const struct gm_broker *broker,
                                        const struct gm_broker_peer *peer)
{
    struct sample sample = {.label = ""};
    const uint64_t now_ms = broker->event->now.mono_ms;
    const struct gm_broker_machines machines = gm_broker_machines_of(broker, &peer->key, now_ms);
    const char *last = "";
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++) {
        if (!gm_broker_device_state(broker, peer, i, now_ms).online)
            continue;
        const double speed = (double)peer->slots[i].flops_claimed + 1;
        sample.connected += speed;
        sample.computing += busy_device_count(broker, peer, i) * speed;
        sample.greeted |= peer->slots[i].greeted;
    }
    sample.here = machines.whole.activity != GM_ACTIVITY_GONE;
    for (size_t i = 0; i < machines.count; i++) {
        const char *label = machines.at[i].label;
        if (machines.at[i].activity == GM_ACTIVITY_GONE || label[0] == '\0' ||
            strcmp(label, last) == 0)
            continue;
        gm_text_append(sample.label, sizeof sample.label, "%s%s", last[0] != '\0' ? ", " : "",
                       label);
        sample.greeted = true;
        last = label;
    }
    gm_plain_text(sample.label);
    return sample;
}

/* ---- the record ---- */

/* Stores the key's attendance in its record. Anybody can make keys, so an anonymous one gets no
   record merely for connecting. */
static enum gm_status attendance_store(struct gm_broker *broker, struct gm_broker_peer *peer,
                                       bool connected)
{
    const struct gm_broker_attendance *now = &peer->attendance;
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &peer->key);
    if (worker == NULL && (now->label[0] == '\0' || gm_broker_is_anonymous(broker, &peer->key)))
        return GM_OK;
    GM_TRY(gm_broker_worker_get(broker, &peer->key, &worker));
    const struct gm_broker_attendance *stored = &worker->attendance;
    if (strcmp(now->label, stored->label) == 0 && strcmp(now->farewell, stored->farewell) == 0 &&
        now->connected_ms - stored->connected_ms < (connected ? STORE_MS : 1) &&
        (connected ? now->seen_unix_ms < stored->seen_unix_ms + STORE_MS
                   : now->seen_unix_ms == stored->seen_unix_ms))
        return GM_OK;
    worker->attendance = *now;
    gm_broker_mark_set(&worker->mark);
    return GM_OK;
}

static enum gm_status peer_attendance_update(struct gm_broker *broker, struct gm_broker_peer *peer,
                                             uint64_t passed_ms)
{
    const struct sample sample = attendance_measure(broker, peer);
    const struct gm_broker_time now = broker->event->now;
    struct gm_broker_attendance *attendance = &peer->attendance;
    if (sample.here) {
        if (attendance->seen_unix_ms == 0)
            *attendance = *gm_broker_attendance_of(broker, &peer->key);
        attendance->seen_unix_ms = now.unix_ms - (now.mono_ms - peer->alive_mono_ms);
    }
    if (sample.connected > 0) {
        attendance->connected_ms += passed_ms;
        attendance->computing_ms +=
            (uint64_t)((double)passed_ms * fmin(1, sample.computing / sample.connected));
    }
    if (sample.greeted)
        memcpy(attendance->label, sample.label, sizeof attendance->label);
    (void)snprintf(attendance->farewell, sizeof attendance->farewell, "%s",
                   peer->sent ? "it was sent to another partition" : peer->farewell);
    /* Nothing is stored while the broker is paused because its disk is full. */
    if (attendance->seen_unix_ms == 0 || broker->paused[0] != '\0')
        return GM_OK;
    return attendance_store(broker, peer, sample.here);
}

enum gm_status gm_broker_peer_exit_record(struct gm_broker *broker, struct gm_broker_peer *peer,
                                          const struct gm_msg_trouble *farewell)
{
    /* Only the first exit message is stored at once, so that repeating it forces no writes. */
    const bool first = peer->farewell[0] == '\0';
    gm_broker_machine_exit_record(broker, peer, farewell);
    gm_plain_copy(peer->farewell, sizeof peer->farewell, farewell->text);
    if (peer->attendance.seen_unix_ms == 0) {
        peer->attendance = *gm_broker_attendance_of(broker, &peer->key);
        gm_plain_copy(peer->attendance.label, sizeof peer->slots[0].label, farewell->label);
    }
    if (first || peer->attendance.seen_unix_ms == 0)
        peer->attendance.seen_unix_ms = broker->event->now.unix_ms;
    return first ? peer_attendance_update(broker, peer, 0) : GM_OK;
}

/* Timestamps the slots whose requests wait for a task, so that a device does not seem gone between
   the reply to a long poll and its next request. */
static void waiting_slots_touch(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->parked_count; i++) {
        struct gm_broker_peer *peer = gm_broker_peer_find(broker, &broker->parked[i].key);
        if (peer != NULL)
            peer->slots[broker->parked[i].slot].parked_mono_ms = broker->event->now.mono_ms;
    }
}

enum gm_status gm_broker_attendance_tick(struct gm_broker *broker)
{
    const uint64_t passed_ms = broker->event->now.mono_ms - broker->attendance_mono_ms;
    waiting_slots_touch(broker);
    if (passed_ms < SAMPLE_MS)
        return GM_OK;
    broker->attendance_mono_ms += passed_ms;
    for (size_t i = 0; i < broker->peer_count; i++)
        GM_TRY(peer_attendance_update(broker, broker->peers[i], passed_ms));
    return GM_OK;
}
