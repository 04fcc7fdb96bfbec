#include "features/lending/slots_view.h"

#include <stdio.h>
#include <string.h>

#include "features/call/json.h"
#include "features/lending/condition.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"

static const char WAITS[] = "waits for a task";

/* Returns the text that describes a device's slot in this phase, unless it is paused or hung. */
static const char *phase_text(enum gm_worker_phase phase)
{
    switch (phase) {
    case GM_WORKER_RUNNING:
        return "computes";
    case GM_WORKER_ANSWERING:
        return "computes an answer to an audit";
    case GM_WORKER_ATTESTING:
    case GM_WORKER_PLEDGING:
    case GM_WORKER_UPLOADING:
    case GM_WORKER_REPORTING:
        return "sends its result";
    case GM_WORKER_RELEASING:
        return "gives its task back";
    case GM_WORKER_SUSPENDED:
        return "rests";
    case GM_WORKER_REOPENING:
        return "is lost, and opened again";
    case GM_WORKER_ENDED:
        return "has ended";
    case GM_WORKER_GREETING:
    case GM_WORKER_ASKING:
    case GM_WORKER_SETTLING:
    case GM_WORKER_WAITING:
    case GM_WORKER_RESTING:
        break;
    }
    return WAITS;
}

static json_t *idle_reason_json(struct gm_owner *owner, const char *hindrance)
{
    (void)pthread_mutex_lock(&owner->lock);
    const char *text = owner->unreachable[0] != '\0' ? owner->unreachable : hindrance;
    json_t *view = gm_json_text(text, strlen(text));
    (void)pthread_mutex_unlock(&owner->lock);
    return view;
}

/* If the slot runs a DiLoCo replica, this adds its round and its number, both counted from 1. */
static json_t *replica_json_fields_add(json_t *slot, struct gm_diloco_run run)
{
    if (run.task.kind == GM_TASK_GRADIENT) {
        (void)json_object_set_new(slot, "round", json_integer((json_int_t)run.task.step + 1));
        (void)json_object_set_new(slot, "replica", json_integer((json_int_t)run.task.index + 1));
        (void)json_object_set_new(slot, "inner_steps", json_integer(run.count));
    }
    return slot;
}

static void segment_json_field_add(json_t *slot, const struct gm_worker_running *segment)
{
    static const char *const kinds[] = {[GM_SEGMENT_TRAIN] = "segment",
                                        [GM_SEGMENT_REPLAY] = "second run",
                                        [GM_SEGMENT_DISPUTE] = "rerun for a dispute"};
    if (segment->count > 0)
        (void)json_object_set_new(
            slot, "segment",
            json_pack("{s:o, s:s, s:I, s:I}", "job", gm_json_hex(segment->job, GM_ID_BYTES), "kind",
                      kinds[segment->purpose], "first_step", (json_int_t)segment->first, "steps",
                      (json_int_t)segment->count));
}

/* Adds the sensor readings to a slot's JSON, and omits those that the device does not report. */
static void sensors_add(json_t *slot, struct gm_sensors_reading reading)
{
    const struct {
        const char *name;
        bool known;
        json_int_t value;
    } fields[] = {
        {"utilization_percent", reading.has_utilization, reading.utilization_percent},
        {"memory_used_bytes", reading.memory_total_bytes > 0,
         (json_int_t)reading.memory_used_bytes},
        {"memory_total_bytes", reading.memory_total_bytes > 0,
         (json_int_t)reading.memory_total_bytes},
        {"temperature_c", reading.has_temperature, (reading.temperature_mc + 500) / 1000},
        {"power_w", reading.has_power, (json_int_t)(reading.power_mw + 500) / 1000},
    };
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        if (fields[i].known)
            (void)json_object_set_new(slot, fields[i].name, json_integer(fields[i].value));
    }
}

static const char *download_text(char out[static GM_WORKER_HINDRANCE_SIZE],
                                 const struct gm_runner_look *look)
{
    char sizes[2][GM_TEXT_SIZE_CHARS];
    if (look->hub_wait[0] != '\0')
        return look->hub_wait;
    if (look->download_bytes == 0 || look->received_bytes >= look->download_bytes)
        return "first gets the base from the Hub, and converts it";
    (void)snprintf(out, GM_WORKER_HINDRANCE_SIZE,
                   "first gets the base from the Hub: %.16s of %.16s",
                   gm_text_from_size(sizes[0], look->received_bytes),
                   gm_text_from_size(sizes[1], look->download_bytes));
    return out;
}

/* Adds the device's label, its condition, and whether it is closed or about to yield to another
   program. */
static void state_add(json_t *slot, struct gm_owner *owner, const struct gm_runner_look *look,
                      uint32_t device, const char *condition)
{
    (void)json_object_update_new(
        slot, json_pack("{s:s, s:s, s:b, s:b, s:b}", "label", owner->labels[device], "condition",
                        condition, "closed", look->closed[device], "yields_after_audit",
                        look->yields_after_audit[device], "yields_after_broker",
                        look->yields_after_broker[device]));
}

json_t *gm_owner_slots_view(struct gm_owner *owner, const struct gm_limits_order *whole,
                            const char *currency)
{
    struct gm_runner_look look;
    json_t *slots = json_array();
    const bool has_slots = gm_lending_runner_snapshot(owner->lending, &look);
    for (uint32_t i = 0; has_slots && i < owner->slot_count; i++) {
        const bool runs =
            look.phases[i] == GM_WORKER_RUNNING || look.phases[i] == GM_WORKER_ANSWERING;
        struct gm_limits_order own;
        gm_keeper_device_order_get(owner->lending->keeper, i, &own);
        const char *does = look.hung[i]        ? "hangs"
                           : runs && own.still ? "stands still"
                                               : phase_text(look.phases[i]);
        char download[GM_WORKER_HINDRANCE_SIZE];
        const char *waits = does == WAITS       ? look.hindrances[i]
                            : look.downloads[i] ? download_text(download, &look)
                                                : "";
        const struct gm_condition condition = gm_device_condition_find(&own, &look, i);
        json_t *why =
            condition.word[0] != '\0'
                ? gm_json_text(condition.why, strlen(condition.why))
                : idle_reason_json(owner, strcmp(own.why, whole->why) != 0 ? own.why : waits);
        json_t *slot = json_pack(
            "{s:I, s:s, s:s, s:I, s:I, s:o, s:s}", "slot", (json_int_t)owner->slot_first + i,
            "device", owner->slots[i].name, "does", does, "flops_per_s",
            (json_int_t)gm_u64_max(owner->slots[i].flops_per_s, look.flops_per_s[i]),
            "segment_steps", (json_int_t)look.steps[i], "why", why, "activity",
            gm_activity_name(look.activities[i]));
        segment_json_field_add(slot, &look.segments[i]);
        sensors_add(slot, gm_keeper_device_read(owner->lending->keeper, i));
        state_add(slot, owner, &look, i, condition.word);
        if (owner->lending->energy != NULL)
            (void)json_object_set_new(slot, "energy",
                                      gm_energy_device_json(owner->lending->energy, i, currency));
        (void)json_array_append_new(slots, replica_json_fields_add(slot, look.runs[i]));
    }
    return slots;
}

static void warning_add(json_t *warnings, const char *device, const char *why)
{
    char text[GM_RUNNER_NAME_SIZE + GM_CONDITION_WHY_SIZE + 2];
    (void)snprintf(text, sizeof text, "%s: %s", device, why);
    (void)json_array_append_new(warnings, gm_json_text(text, strlen(text)));
}

json_t *gm_owner_slots_warnings(struct gm_owner *owner, bool with_closed)
{
    struct gm_runner_look look;
    struct gm_energy *energy = owner->lending->energy;
    json_t *warnings = json_array();
    const bool has_slots = gm_lending_runner_snapshot(owner->lending, &look);
    for (uint32_t i = 0; has_slots && i < owner->slot_count; i++) {
        const char *name = owner->slots[i].name;
        struct gm_limits_order own;
        gm_keeper_device_order_get(owner->lending->keeper, i, &own);
        const struct gm_condition condition = gm_device_condition_find(&own, &look, i);
        if (condition.word[0] != '\0')
            warning_add(warnings, name, condition.why);
        else if (with_closed && look.closed[i])
            warning_add(warnings, name, "is closed until it may work again");
        if (energy != NULL && gm_energy_is_unmetered(energy, i))
            warning_add(warnings, name,
                        "its power draw cannot be read, so its cost is unknown: give --watts");
    }
    return warnings;
}
