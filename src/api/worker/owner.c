#include "api/worker/owner.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <jansson.h>

#include "api/json.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "lend/server/numbers_file.h"

enum { DECLINED_SHOWN_MS = 3600000 };

static const char WAITS[] = "waits for a task";

/* What a slot does in each phase, if nothing holds it. */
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

/* Numbers and words of the state are for scripts, `why` is for people. */
static const char *state_name(const struct gm_lend_order *order)
{
    return order->end                    ? "finishing"
           : order->word == GM_LEND_WORK ? (order->still ? "resting" : "working")
           : order->word == GM_LEND_LAST || order->word == GM_LEND_GONE ? "waiting"
                                                                        : "suspended";
}

/* A request fails only after many seconds, so the connection's own news come first. */
void gm_owner_connection_note(struct gm_owner *owner, const char *text)
{
    (void)pthread_mutex_lock(&owner->lock);
    (void)snprintf(owner->unreachable, sizeof owner->unreachable, "%s", text);
    (void)pthread_mutex_unlock(&owner->lock);
}

static json_t *hindrance_view(struct gm_owner *owner, const char *hindrance)
{
    (void)pthread_mutex_lock(&owner->lock);
    const char *text = owner->unreachable[0] != '\0' ? owner->unreachable : hindrance;
    json_t *view = gm_json_text(text, strlen(text));
    (void)pthread_mutex_unlock(&owner->lock);
    return view;
}

/* Adds the round and the replica that the slot runs, counted from 1, if it runs one. */
static json_t *replica_add(json_t *slot, struct gm_diloco_run run)
{
    if (run.task.kind == GM_TASK_GRADIENT) {
        (void)json_object_set_new(slot, "round", json_integer((json_int_t)run.task.step + 1));
        (void)json_object_set_new(slot, "replica", json_integer((json_int_t)run.task.index + 1));
        (void)json_object_set_new(slot, "inner_steps", json_integer(run.count));
    }
    return slot;
}

static json_t *slots_view(struct gm_owner *owner, bool still)
{
    struct gm_runner_look look;
    json_t *slots = json_array();
    const bool has_slots = gm_lending_look(owner->lending, &look);
    for (uint32_t i = 0; has_slots && i < owner->slot_count; i++) {
        const bool runs =
            look.phases[i] == GM_WORKER_RUNNING || look.phases[i] == GM_WORKER_ANSWERING;
        const char *does = runs && still ? "stands still" : phase_text(look.phases[i]);
        json_t *why = hindrance_view(owner, does == WAITS ? look.hindrances[i] : "");
        json_t *slot =
            json_pack("{s:I, s:s, s:s, s:I, s:I, s:o}", "slot", (json_int_t)owner->slot_first + i,
                      "device", owner->slots[i].name, "does", does, "flops_per_s",
                      (json_int_t)owner->slots[i].flops_per_s, "segment_steps",
                      (json_int_t)look.steps[i], "why", why);
        (void)json_array_append_new(slots, replica_add(slot, look.runs[i]));
    }
    return slots;
}

static json_t *traffic_view(struct gm_lending *lending)
{
    const struct gm_meter_reading reading = gm_meter_read(lending->meter);
    struct gm_runner_look look;
    (void)gm_lending_look(lending, &look);
    const bool declines =
        look.demand.declined_count > 0 && look.demand.declined_ms < DECLINED_SHOWN_MS;
    const uint64_t declined_bytes =
        declines ? gm_traffic_billed_bytes(look.demand.declined_bytes) : 0;
    return json_pack(
        "{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "up_bytes_per_s",
        (json_int_t)reading.up_bytes_per_s, "down_bytes_per_s",
        (json_int_t)reading.down_bytes_per_s, "up_bytes", (json_int_t)reading.month.up_bytes,
        "down_bytes", (json_int_t)reading.month.down_bytes, "cap_bytes",
        (json_int_t)lending->caps.month_bytes, "upload_cap_bytes_per_s",
        (json_int_t)lending->caps.upload_bytes_per_s, "reset",
        (json_int_t)gm_traffic_reset_s(lending->caps.reset_day, reading.month.counted_s),
        "result_bytes", (json_int_t)look.result_bytes, "audit_bytes", (json_int_t)look.audit_bytes,
        "declined_bytes", (json_int_t)declined_bytes);
}

json_t *gm_owner_view(struct gm_owner *owner, bool fresh)
{
    struct gm_lend_order order;
    char hex[GM_KEY_HEX_SIZE];
    json_t *earnings = gm_earnings_feed_json(owner->feed, fresh);
    const char *total = json_string_value(json_object_get(earnings, "total"));
    const struct gm_earnings_sum sum = gm_earnings_sum(&owner->earnings);
    gm_keeper_order(owner->lending->keeper, &order);
    if (order.why[0] == '\0' && gm_lending_awaited_ms(owner->lending) > 0)
        (void)snprintf(order.why, sizeof order.why,
                       "waits for the broker, to redeem its invitation");
    const char *state = gm_lending_has_ended(owner->lending) ? "ended" : state_name(&order);
    return json_pack("{s:s, s:s, s:s, s:I, s:I, s:I, s:I, s:s, s:o, s:o, s:o}", "worker",
                     gm_key_public_hex(hex, owner->key), "state", state, "why", order.why,
                     "seconds",
                     (json_int_t)((gm_clock_monotonic_ns() - owner->start_ns) / 1000000000),
                     "accepted", (json_int_t)sum.accepted, "accepted_earlier",
                     (json_int_t)sum.earlier, "operations", (json_int_t)sum.operations, "credits",
                     total != NULL ? total : "0", "slots", slots_view(owner, order.still),
                     "traffic", traffic_view(owner->lending), "earnings", earnings);
}

/* ---- commands ---- */

/* The file holds the Unix time at which the pause ends, or 0. */
static enum gm_status pause_begin(struct gm_owner *owner, uint64_t for_ms, struct gm_error *err)
{
    const uint64_t until_s = for_ms != 0 ? gm_clock_unix_s() + (for_ms + 999) / 1000 : 0;
    gm_lending_tell(owner->lending, GM_LEND_PAUSE, for_ms);
    const enum gm_status status = gm_numbers_file_write(owner->pause_path, &until_s, 1, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "a restart will end this pause");
}

static enum gm_status pause_end(struct gm_owner *owner, struct gm_error *err)
{
    gm_lending_tell(owner->lending, GM_LEND_RESUME, 0);
    if (unlink(owner->pause_path) == 0)
        return gm_file_name_sync(owner->pause_path, err);
    return errno == ENOENT ? GM_OK
                           : gm_error_set(err, GM_IO,
                                          "a restart will pause the worker again, because %s "
                                          "cannot be removed",
                                          owner->pause_path);
}

/* GM_USAGE: the words are no command. Otherwise it is carried out, but may not last. */
static enum gm_status obey(struct gm_owner *owner, const char *ask, struct gm_error *err)
{
    static const char pause[] = "pause ";
    uint64_t for_ms;
    if (strcmp(ask, "resume") == 0)
        return pause_end(owner, err);
    if (strncmp(ask, pause, sizeof pause - 1) == 0 &&
        gm_text_u64("pause", ask + sizeof pause - 1, 0, UINT64_MAX / 2, &for_ms, NULL) == GM_OK)
        return pause_begin(owner, for_ms, err);
    if (strcmp(ask, "finish") != 0)
        return GM_USAGE;
    gm_lending_tell(owner->lending, GM_LEND_FINISH, 0);
    return GM_OK;
}

static void answer(void *ctx, const char *ask, struct gm_buf *out)
{
    struct gm_owner *owner = ctx;
    struct gm_error err;
    const bool looks = strcmp(ask, "top") == 0;
    const enum gm_status status = looks ? GM_OK : obey(owner, ask, &err);
    json_t *view = status != GM_USAGE
                       ? gm_owner_view(owner, looks)
                       : json_pack("{s:s}", "error", "this worker does not know that command");
    if (status != GM_OK && status != GM_USAGE)
        (void)json_object_set_new(view, "warning", gm_json_text(err.text, strlen(err.text)));
    char *text = view != NULL ? json_dumps(view, JSON_COMPACT | JSON_ENSURE_ASCII) : NULL;
    if (text != NULL)
        gm_buf_append(out, text, strlen(text));
    free(text); /* jansson took it */
    json_decref(view);
}

/* A file that cannot be read still shows that the owner wanted the machine. */
static void pause_restore(struct gm_owner *owner)
{
    char when[GM_TEXT_TIME_CHARS];
    const uint64_t now_s = gm_clock_unix_s();
    uint64_t until_s;
    const enum gm_status status = gm_numbers_file_read(owner->pause_path, &until_s, 1, NULL);
    if (status != GM_OK)
        until_s = 0;
    if (status == GM_NOT_FOUND || (until_s != 0 && until_s <= now_s))
        return;
    until_s = until_s - now_s < UINT32_MAX ? until_s : 0;
    gm_log(owner->log, GM_LOG_INFO, "starts paused, until %s%sgradmill resume",
           until_s != 0 ? gm_text_from_time(when, until_s) : "", until_s != 0 ? " or " : "");
    gm_lending_tell(owner->lending, GM_LEND_PAUSE, until_s != 0 ? (until_s - now_s) * 1000 : 0);
}

enum gm_status gm_owner_start(struct gm_owner *owner, const char *folder, struct gm_error *err)
{
    gm_earnings_init(&owner->earnings);
    owner->start_ns = gm_clock_monotonic_ns();
    owner->pause_path = gm_path_join(folder, "paused");
    if (owner->pause_path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    pause_restore(owner);
    return GM_OK;
}

enum gm_status gm_owner_open(struct gm_owner *owner, const char *folder, struct gm_error *err)
{
    const char *runtime = getenv("RUNTIME_DIRECTORY");
    const bool service = runtime != NULL && strcmp(runtime, GM_OWNER_SERVICE_FOLDER) == 0;
    return gm_control_open(service ? runtime : folder, service, answer, owner, &owner->control,
                           err);
}

void gm_owner_slots(struct gm_owner *owner, const struct gm_runner_slot *slots, uint32_t count,
                    uint32_t first)
{
    memcpy(owner->slots, slots, count * sizeof *slots);
    owner->slot_count = count;
    owner->slot_first = first;
}

void gm_owner_close(struct gm_owner *owner)
{
    gm_control_close(owner->control);
    gm_mem_free(owner->pause_path);
    owner->control = NULL;
    owner->pause_path = NULL;
}
