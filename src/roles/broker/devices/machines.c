#include "roles/broker/devices/machines.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "roles/broker/devices/attendance.h"
#include "roles/broker/devices/failures.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/state/members.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"

static const char SILENT[] = "it went silent without giving a reason";

static bool is_alive(const struct gm_broker *broker, const struct gm_broker_machine *machine,
                     uint64_t mono_ms)
{
    return !machine->left && gm_broker_is_recent(broker, machine->due_mono_ms, mono_ms);
}

/* ---- a device ---- */

/* Whether the device asks for work or has some. One that has been busy since before the broker's
   restart has sent only its lease's heartbeats. */
static bool seeks_work(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                       uint32_t number, uint64_t mono_ms)
{
    return gm_broker_slot_heard(broker, peer, number, mono_ms) ||
           (peer->slots[number].heard_mono_ms != 0 &&
            gm_broker_slot_is_at_work(broker, peer, number, mono_ms));
}

static bool has_work(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                     uint32_t slot)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &peer->key);
    for (size_t i = 0; i < own.count; i++) {
        if (own.at[i]->slot == slot && gm_broker_lease_open(own.at[i]))
            return true;
    }
    return gm_broker_group_is_at_work(broker, peer, slot);
}

/* `machine` is NULL for a device that no report covers. */
static struct gm_machine_state state_of(const struct gm_broker *broker,
                                        const struct gm_broker_peer *peer,
                                        const struct gm_broker_machine *machine, uint32_t number,
                                        uint64_t mono_ms)
{
    const struct gm_broker_slot *slot = &peer->slots[number];
    const char *label = machine != NULL ? machine->label : slot->label;
    const bool seeks = seeks_work(broker, peer, number, mono_ms);
    if (machine != NULL && machine->left)
        return (struct gm_machine_state){GM_ACTIVITY_GONE, machine->why, label, false};
    if (machine != NULL ? !is_alive(broker, machine, mono_ms) : !seeks)
        return (struct gm_machine_state){GM_ACTIVITY_GONE, SILENT, label, false};
    const enum gm_activity said = machine != NULL ? machine->slots[number] : GM_ACTIVITY_IDLE;
    if (said > GM_ACTIVITY_IDLE)
        return (struct gm_machine_state){said, machine->why, label,
                                         seeks && said == GM_ACTIVITY_RESTING};
    if (has_work(broker, peer, number))
        return (struct gm_machine_state){GM_ACTIVITY_COMPUTING, "", label, seeks};
    if (gm_broker_slot_void_ms(slot, mono_ms) != 0)
        return (struct gm_machine_state){GM_ACTIVITY_RESTING, "its work keeps failing", label,
                                         seeks};
    return (struct gm_machine_state){GM_ACTIVITY_IDLE, "", label, seeks};
}

/* Returns the machine whose report covers the slot, or NULL. Several may name it after a restart,
   or if a clone is paused. A slot that was heard after its machine's end belongs to a worker that
   has not reported. */
static const struct gm_broker_machine *machine_at(const struct gm_broker *broker,
                                                  const struct gm_broker_peer *peer, uint32_t slot,
                                                  uint64_t mono_ms)
{
    const struct gm_broker_machine *alive = NULL, *gone = NULL;
    for (size_t i = 0; i < peer->machine_count; i++) {
        const struct gm_broker_machine *machine = &peer->machines[i];
        if (machine->slots[slot] == GM_ACTIVITY_UNKNOWN)
            continue;
        if (is_alive(broker, machine, mono_ms))
            alive = alive == NULL || machine->slots[slot] < alive->slots[slot] ? machine : alive;
        else if (peer->slots[slot].heard_mono_ms <= machine->due_mono_ms)
            gone = machine;
    }
    return alive != NULL ? alive : gone;
}

struct gm_machine_state gm_broker_device_state(const struct gm_broker *broker,
                                               const struct gm_broker_peer *peer, uint32_t slot,
                                               uint64_t mono_ms)
{
    if (peer == NULL)
        return (struct gm_machine_state){GM_ACTIVITY_GONE, SILENT, "", false};
    return state_of(broker, peer, machine_at(broker, peer, slot, mono_ms), slot, mono_ms);
}

bool gm_broker_device_is_offered(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                                 uint32_t slot, uint64_t mono_ms)
{
    return peer->slots[slot].there && gm_broker_device_state(broker, peer, slot, mono_ms).online;
}

const char *gm_broker_lease_halt(const struct gm_broker *broker,
                                 const struct gm_broker_lease *lease, uint64_t mono_ms)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    const enum gm_activity does =
        gm_broker_device_state(broker, peer, lease->slot, mono_ms).activity;
    return does > GM_ACTIVITY_IDLE && does < GM_ACTIVITY_GONE ? gm_activity_name(does) : NULL;
}

/* ---- a key's machines ---- */

static void machine_state_merge(struct gm_machine_state *whole, struct gm_machine_state part)
{
    if (whole->activity == GM_ACTIVITY_UNKNOWN || part.activity < whole->activity)
        *whole = (struct gm_machine_state){part.activity, part.why, part.label, false};
}

static void reported_machines_add(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                                  uint64_t mono_ms, struct gm_broker_machines *out)
{
    for (size_t i = 0; i < peer->machine_count; i++) {
        const struct gm_broker_machine *machine = &peer->machines[i];
        struct gm_machine_state *state = &out->at[out->count++];
        *state = (struct gm_machine_state){GM_ACTIVITY_GONE, machine->left ? machine->why : SILENT,
                                           machine->label, false};
        for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
            if (machine->slots[slot] != GM_ACTIVITY_UNKNOWN)
                machine_state_merge(state, state_of(broker, peer, machine, slot, mono_ms));
        }
    }
}

static bool is_unreported(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                          uint32_t slot, uint64_t mono_ms)
{
    return (peer->slots[slot].there || peer->slots[slot].heard_mono_ms != 0) &&
           machine_at(broker, peer, slot, mono_ms) == NULL;
}

/* Adds the machines that have sent no report. Their devices are grouped by `slot_first`, which is
   the same for all devices of one worker. */
static void unreported_machines_add(const struct gm_broker *broker,
                                    const struct gm_broker_peer *peer, uint64_t mono_ms,
                                    struct gm_broker_machines *out)
{
    struct gm_machine_state *by_first[GM_SLOTS_MAX] = {NULL};
    for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
        struct gm_machine_state **state = &by_first[peer->slots[slot].slot_first];
        if (!is_unreported(broker, peer, slot, mono_ms))
            continue;
        if (*state == NULL)
            *state = &out->at[out->count++];
        machine_state_merge(*state, state_of(broker, peer, NULL, slot, mono_ms));
    }
}

static const char *exit_reason_of(const struct gm_broker_attendance *attendance,
                                  const struct gm_broker_member *member, bool awaited)
{
    if (attendance->seen_unix_ms == 0)
        return "";
    if (member != NULL && (member->banned || member->removed))
        return "it is no longer a member";
    if (attendance->farewell[0] != '\0')
        return attendance->farewell;
    return awaited ? "it has yet to report to the restarted broker" : SILENT;
}

struct gm_broker_machines gm_broker_machines_of(const struct gm_broker *broker,
                                                const struct gm_key_public *key, uint64_t mono_ms)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    const struct gm_broker_attendance *attendance = gm_broker_attendance_of(broker, key);
    const bool awaited = (peer == NULL || peer->alive_mono_ms == 0) &&
                         mono_ms < broker->loaded_mono_ms + GM_PRESENCE_MS_MAX;
    struct gm_broker_machines all = {
        .whole = {.activity = GM_ACTIVITY_GONE,
                  .why =
                      exit_reason_of(attendance, gm_broker_member_record(broker, key), awaited)}};
    if (peer != NULL) {
        reported_machines_add(broker, peer, mono_ms, &all);
        unreported_machines_add(broker, peer, mono_ms, &all);
    }
    for (size_t i = 0; i < all.count; i++)
        machine_state_merge(&all.whole, all.at[i]);
    all.whole.label = attendance->label;
    if (all.count <= 1 && all.whole.activity == GM_ACTIVITY_GONE) {
        all.at[0] = all.whole;
        all.count = 1;
    }
    return all;
}

/* ---- reports from machines ---- */

/* In a full table, a new machine replaces the one that has been silent for longest. */
static struct gm_broker_machine *machine_get(struct gm_broker_peer *peer, uint64_t id,
                                             struct gm_bytes label)
{
    struct gm_broker_machine *place = peer->machines;
    for (size_t i = 0; i < peer->machine_count; i++) {
        if (peer->machines[i].id == id)
            return &peer->machines[i];
        if (peer->machines[i].due_mono_ms < place->due_mono_ms)
            place = &peer->machines[i];
    }
    if (peer->machine_count < GM_SLOTS_MAX)
        place = &peer->machines[peer->machine_count++];
    *place = (struct gm_broker_machine){.id = id};
    gm_plain_copy(place->label, sizeof place->label, label);
    return place;
}

static bool is_restart_of(const struct gm_broker_machine *next,
                          const struct gm_broker_machine *earlier)
{
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++) {
        if (earlier->slots[i] != GM_ACTIVITY_UNKNOWN && next->slots[i] == GM_ACTIVITY_UNKNOWN)
            return false;
    }
    return next->id != earlier->id && strcmp(next->label, earlier->label) == 0;
}

static void earlier_runs_forget(const struct gm_broker *broker, struct gm_broker_peer *peer,
                                struct gm_broker_machine next)
{
    size_t kept = 0;
    for (size_t i = 0; i < peer->machine_count; i++) {
        if (is_alive(broker, &peer->machines[i], broker->event->now.mono_ms) ||
            !is_restart_of(&next, &peer->machines[i]))
            peer->machines[kept++] = peer->machines[i];
    }
    peer->machine_count = kept;
}

void gm_broker_machine_note(const struct gm_broker *broker, struct gm_broker_peer *peer,
                            const struct gm_msg_presence *report)
{
    struct gm_broker_machine *machine = machine_get(peer, report->machine, report->label);
    if (machine->left) /* The machine's exit message has overtaken this report. */
        return;
    peer->farewell[0] = '\0';
    machine->due_mono_ms =
        broker->event->now.mono_ms + gm_u64_min(report->next_ms, GM_PRESENCE_MS_MAX);
    gm_plain_copy(machine->why, sizeof machine->why, report->why);
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++)
        machine->slots[i] = (uint8_t)gm_u64_min(report->slots[i], GM_ACTIVITY_GONE);
    earlier_runs_forget(broker, peer, *machine);
}

/* Assigns the unreported devices to a machine that exits before its first report, as can happen
   just after the broker's restart. Any that belong to another machine come back when they are next
   heard. */
static void unreported_devices_assign(const struct gm_broker *broker,
                                      const struct gm_broker_peer *peer,
                                      struct gm_broker_machine *machine)
{
    static const uint8_t none[GM_SLOTS_MAX];
    if (memcmp(machine->slots, none, sizeof none) != 0)
        return;
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++) {
        const struct gm_broker_slot *slot = &peer->slots[i];
        if (is_unreported(broker, peer, i, broker->event->now.mono_ms) &&
            (!slot->greeted || strcmp(slot->label, machine->label) == 0))
            machine->slots[i] = GM_ACTIVITY_GONE;
    }
}

void gm_broker_machine_exit_record(const struct gm_broker *broker, struct gm_broker_peer *peer,
                                   const struct gm_msg_trouble *farewell)
{
    if (farewell->machine == 0)
        return;
    struct gm_broker_machine *machine = machine_get(peer, farewell->machine, farewell->label);
    unreported_devices_assign(broker, peer, machine);
    machine->left = true;
    machine->due_mono_ms = broker->event->now.mono_ms;
    gm_plain_copy(machine->why, sizeof machine->why, farewell->text);
    earlier_runs_forget(broker, peer, *machine);
}
