/* Answers the operator's requests for the list of workers. */
#include "roles/broker/report/operator.h"

#include <string.h>

#include "foundations/base/json/json_write.h"
#include "roles/broker/devices/attendance.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/report/tables.h"
#include "roles/broker/state/proven.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"

static bool is_operator(const struct gm_broker *broker, const struct gm_key_public *key)
{
    return gm_key_public_equal(&broker->config.key->public_key, key);
}

uint64_t gm_broker_workers_known(const struct gm_broker *broker)
{
    uint64_t known = broker->worker_count;
    if (!is_operator(broker, &broker->event->peer))
        return 0;
    for (size_t i = 0; i < broker->peer_count; i++)
        known += gm_broker_worker_is_listed(broker, broker->peers[i], broker->event->now.mono_ms) &&
                 gm_broker_worker_find(broker, &broker->peers[i]->key) == NULL;
    return known;
}

/* Replaces *nearest with `key` if that sorts after `after` and before *nearest. */
static void next_key_update(const struct gm_key_public **nearest, const struct gm_key_public *key,
                            const uint8_t after[static GM_KEY_BYTES])
{
    if (memcmp(key->bytes, after, GM_KEY_BYTES) > 0 &&
        (*nearest == NULL || memcmp(key->bytes, (*nearest)->bytes, GM_KEY_BYTES) < 0))
        *nearest = key;
}

/* Returns the next key after `after`, among both the stored workers and the connected ones. */
static const struct gm_key_public *key_after(const struct gm_broker *broker,
                                             const uint8_t after[static GM_KEY_BYTES])
{
    const struct gm_key_public *nearest = NULL;
    for (size_t i = 0; i < broker->worker_count; i++)
        next_key_update(&nearest, &broker->workers[i]->key, after);
    for (size_t i = 0; i < broker->peer_count; i++) {
        if (memcmp(broker->peers[i]->key.bytes, after, GM_KEY_BYTES) > 0 &&
            gm_broker_worker_is_listed(broker, broker->peers[i], broker->event->now.mono_ms)) {
            next_key_update(&nearest, &broker->peers[i]->key, after);
            break; /* peers are sorted by key */
        }
    }
    return nearest;
}

static void device_totals_add(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                              struct gm_msg_worker_info *info)
{
    struct gm_broker_description said;
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++) {
        if (!gm_broker_device_online(broker, peer, i, broker->event->now.mono_ms, &said))
            continue;
        info->slots++;
        info->memory_bytes += said.figures.memory_bytes;
        info->flops_per_s += said.figures.flops_claimed;
    }
}

static void track_record_add(const struct gm_broker *broker, const struct gm_broker_worker *worker,
                             struct gm_msg_worker_info *info)
{
    const struct gm_broker_proven proven = gm_broker_proven_total(broker, worker);
    info->proven_memory_bytes = proven.memory_bytes;
    info->proven_flops_per_s = proven.flops_per_s;
    info->banned_unix_ms = worker->banned ? worker->banned_unix_ms : 0;
    info->dropped = worker->dropped;
}

static enum gm_status machines_add(struct gm_broker *broker, const struct gm_broker_machines *all,
                                   struct gm_msg_worker_info *info)
{
    struct gm_buf json;
    gm_buf_init(&json, GM_LISTING_BYTES_MAX);
    gm_json_write_open(&json, NULL, '{');
    gm_broker_activity_write(&all->whole, &json);
    gm_broker_machines_write(all, &json);
    gm_json_write_close(&json, '}');
    const enum gm_status status =
        json.status != GM_OK ? json.status
                             : gm_broker_out_copy(broker->out, gm_buf_view(&json), &info->machines);
    gm_buf_fini(&json);
    return status;
}

static enum gm_status connection_info_add(struct gm_broker *broker, const struct gm_key_public *key,
                                          struct gm_msg_worker_info *info)
{
    const struct gm_broker_attendance *attendance = gm_broker_attendance_of(broker, key);
    const struct gm_broker_machines all =
        gm_broker_machines_of(broker, key, broker->event->now.mono_ms);
    const char *farewell = all.whole.activity == GM_ACTIVITY_GONE ? all.whole.why : "";
    GM_TRY(machines_add(broker, &all, info));
    info->connected_ms = attendance->connected_ms;
    info->computing_ms = attendance->computing_ms;
    info->seen_unix_ms = attendance->seen_unix_ms;
    GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(attendance->label), &info->label));
    return gm_broker_out_copy(broker->out, gm_message_text(farewell), &info->farewell);
}

enum gm_status gm_broker_worker_ask(struct gm_broker *broker, const struct gm_msg_worker_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_WORKER_INFO};
    struct gm_msg_worker_info *info = &reply.worker_info;
    struct gm_broker_standing standing = {.banned = false};
    if (!is_operator(broker, &broker->event->peer))
        return gm_broker_out_error(broker->out, broker->event->handle, GM_REFUSED, 0,
                                   "only the operator (the broker's own key) may list the workers");
    const struct gm_key_public *key = key_after(broker, ask->after);
    if (key == NULL)
        return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    memcpy(info->key, key->bytes, GM_KEY_BYTES);
    info->house = gm_broker_is_house(broker, key);
    char versions[GM_BROKER_VERSIONS_SIZE];
    char trouble[GM_WIRE_TEXT_MAX];
    gm_broker_worker_errors_text(peer, broker->event->now.mono_ms, trouble);
    gm_broker_worker_versions(broker, peer, broker->event->now.mono_ms, versions);
    GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(versions), &info->version));
    GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(trouble), &info->trouble));
    GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(gm_broker_key_name(broker, key)),
                              &info->name));
    if (peer != NULL)
        device_totals_add(broker, peer, info);
    if (worker != NULL) {
        track_record_add(broker, worker, info);
        GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(worker->why), &info->why));
    }
    GM_TRY(connection_info_add(broker, key, info));
    (void)gm_broker_standing(broker, key, &standing);
    info->verified = standing.verified_flops;
    info->held = standing.held_flops;
    info->released = standing.released_flops;
    info->voided = standing.void_flops;
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
