#include "features/lending/owner.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "features/buying/job_json.h"
#include "features/call/json.h"
#include "features/lending/condition.h"
#include "features/lending/day.h"
#include "features/lending/service/place.h"
#include "features/lending/slots_view.h"
#include "foundations/base/buf_print.h"
#include "foundations/base/file.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "roles/limits/server/numbers_file.h"

enum { DECLINED_SHOWN_MS = 3600000, ALL_DEVICES = GM_SLOTS_MAX };

/* The connection reports its trouble here directly, since a request would fail only after many
   seconds. */
void gm_owner_connection_error_set(struct gm_owner *owner, const char *text)
{
    (void)pthread_mutex_lock(&owner->lock);
    (void)snprintf(owner->unreachable, sizeof owner->unreachable, "%s", text);
    (void)pthread_mutex_unlock(&owner->lock);
}

enum gm_status gm_owner_exit_status(struct gm_owner *owner, struct gm_error *err)
{
    struct gm_limits_order order;
    enum gm_status status = GM_OK;
    gm_keeper_order_get(owner->lending->keeper, &order);
    if (order.preempted)
        return gm_error_set(err, GM_PREEMPTED, "preempted: start the worker again to continue");
    (void)pthread_mutex_lock(&owner->lock);
    if (order.workless && owner->unreachable[0] != '\0')
        status = gm_error_set(err, GM_PEER, "got no task within --exit-when-idle: %s",
                              owner->unreachable);
    (void)pthread_mutex_unlock(&owner->lock);
    return status;
}

static json_t *traffic_view(struct gm_lending *lending)
{
    const struct gm_meter_reading reading = gm_meter_read(lending->meter);
    struct gm_runner_look look;
    (void)gm_lending_runner_snapshot(lending, &look);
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

static void line_add(struct gm_buf *out, const char *kind, const char *text)
{
    char line[2 * GM_SERVICE_GAPS_SIZE];
    (void)snprintf(line, sizeof line, "%s", text);
    gm_plain_text(line);
    if (line[0] != '\0')
        gm_buf_print(out, "%s: %s\n", kind, line);
}

/* Lists what keeps single devices from working, and which permissions the worker lacks. */
static json_t *warnings_view(struct gm_owner *owner, bool with_closed)
{
    char sleep[GM_AWAKE_GAP_SIZE], service[GM_SERVICE_GAPS_SIZE];
    json_t *warnings = gm_owner_slots_warnings(owner, with_closed);
    gm_keeper_awake_failure_text(owner->lending->keeper, sleep);
    gm_service_missing_permissions(service);
    if (sleep[0] != '\0')
        (void)json_array_append_new(warnings, gm_json_text(sleep, strlen(sleep)));
    if (service[0] != '\0')
        (void)json_array_append_new(warnings, gm_json_text(service, strlen(service)));
    return warnings;
}

/* An unreachable broker is only a warning, since restarting the worker would not help. */
bool gm_owner_health(struct gm_owner *owner, struct gm_buf *out)
{
    struct gm_runner_look look;
    (void)gm_lending_runner_snapshot(owner->lending, &look);
    if (look.failure[0] == '\0')
        gm_buf_print(out, "ok\n");
    line_add(out, "failure", look.failure);
    line_add(out, "warning", look.warning);
    (void)pthread_mutex_lock(&owner->lock);
    line_add(out, "warning", owner->unreachable);
    (void)pthread_mutex_unlock(&owner->lock);
    json_t *warnings = warnings_view(owner, true);
    for (size_t i = 0; i < json_array_size(warnings); i++)
        line_add(out, "warning", json_string_value(json_array_get(warnings, i)));
    json_decref(warnings);
    return look.failure[0] == '\0';
}

static json_t *problem_text_json(struct gm_lending *lending)
{
    struct gm_runner_look look;
    char text[2 * GM_WIRE_TEXT_MAX + 2];
    (void)gm_lending_runner_snapshot(lending, &look);
    (void)snprintf(text, sizeof text, "%s%s%s", look.failure,
                   look.failure[0] != '\0' && look.warning[0] != '\0' ? "; " : "", look.warning);
    return gm_json_text(text, strlen(text));
}

static void paused_until_field_add(json_t *object, uint64_t end_s)
{
    if (end_s != 0 && end_s != UINT64_MAX)
        (void)json_object_set_new(object, "paused_until", json_integer((json_int_t)end_s));
}

/* Adds "paused_until" to each device and to the whole worker, whose pause ends when the first
   device's does. */
static void paused_until_fields_add(struct gm_keeper *keeper, json_t *view)
{
    uint64_t first_s = gm_keeper_pause_end_s(keeper, 0);
    json_t *slots = json_object_get(view, "slots");
    for (uint32_t i = 0; i < json_array_size(slots); i++) {
        const uint64_t end_s = gm_keeper_pause_end_s(keeper, i);
        paused_until_field_add(json_array_get(slots, i), end_s);
        first_s = gm_u64_min(first_s, end_s);
    }
    paused_until_field_add(view, first_s);
}

/* Writes why the broker's price is too low for a device, if it is. */
static void underpaid_explain(struct gm_owner *owner, uint32_t device, const char *currency,
                              char out[static GM_CONDITION_WHY_SIZE])
{
    struct gm_energy *energy = owner->lending->energy;
    json_t *costs = energy != NULL ? gm_energy_device_json(energy, device, currency) : NULL;
    uint64_t price;
    (void)snprintf(out, GM_CONDITION_WHY_SIZE, "%s", gm_json_text_get(costs, "why"));
    json_decref(costs);
    if (gm_earnings_feed_price_get(owner->feed, &price) && price < owner->price_min)
        (void)snprintf(out, GM_CONDITION_WHY_SIZE,
                       "the broker pays %s per TFLOPS-hour, and --min-price is %s",
                       GM_MONEY(price, currency), GM_MONEY(owner->price_min, currency));
}

static struct gm_owner_state state_read(struct gm_owner *owner, const char *currency,
                                        struct gm_state_facts *facts)
{
    struct gm_lending *lending = owner->lending;
    gm_keeper_order_get(lending->keeper, &facts->order);
    facts->device_count = gm_lending_runner_snapshot(lending, &facts->look) ? owner->slot_count : 0;
    facts->ended = gm_lending_has_ended(lending);
    facts->redeems = gm_lending_broker_wait_ms(lending) > 0;
    for (uint32_t i = 0; i < facts->device_count; i++)
        underpaid_explain(owner, i, currency, facts->underpaid[i]);
    (void)pthread_mutex_lock(&owner->lock);
    memcpy(facts->unreachable, owner->unreachable, sizeof facts->unreachable);
    (void)pthread_mutex_unlock(&owner->lock);
    return gm_owner_state_find(facts);
}

static const char *second_tick(void *ctx)
{
    struct gm_owner *owner = ctx;
    struct gm_state_facts facts;
    const struct gm_owner_state state = state_read(owner, NULL, &facts);
    gm_earnings_feed_terms_watch(owner->feed, facts.unreachable[0] == '\0');
    return state.reason;
}

json_t *gm_owner_status_json(struct gm_owner *owner, bool fresh)
{
    struct gm_state_facts facts;
    char hex[GM_KEY_HEX_SIZE];
    json_t *earnings = gm_earnings_feed_json(owner->feed, fresh);
    const char *total = json_string_value(json_object_get(earnings, "total"));
    const char *currency = json_string_value(json_object_get(earnings, "currency"));
    const struct gm_owner_state state = state_read(owner, currency, &facts);
    json_t *view = json_pack("{s:s, s:s, s:o, s:I, s:i, s:i, s:s, s:o, s:o, s:o, s:o}", "worker",
                             gm_key_public_hex(hex, owner->key), "state", state.word, "why",
                             gm_json_text(state.why, strlen(state.why)), "seconds",
                             (json_int_t)((gm_clock_monotonic_ns() - owner->start_ns) / 1000000000),
                             "accepted", 0, "operations", 0, "credits", total != NULL ? total : "0",
                             "slots", gm_owner_slots_view(owner, &facts.order, currency), "traffic",
                             traffic_view(owner->lending), "earnings", earnings, "trouble",
                             problem_text_json(owner->lending));
    json_t *warnings = warnings_view(owner, false);
    if (facts.unreachable[0] != '\0')
        (void)json_array_append_new(warnings, gm_text_json(facts.unreachable));
    (void)json_object_update_new(view, json_pack("{s:o, s:b, s:o, s:o}", "warnings", warnings,
                                                 "may_work", state.may_work, "notices",
                                                 gm_earnings_feed_notices_json(owner->feed),
                                                 "devices", gm_text_json(owner->devices_asked)));
    paused_until_fields_add(owner->lending->keeper, view);
    gm_tally_totals_json_add(&owner->tally, view);
    return view;
}

static void tray_line_add(void *lines, const char *name, const char *text)
{
    char line[GM_ERROR_TEXT_SIZE];
    if ((name[0] != '\0' && gm_text_word_find("fee escrow price", name) != NULL) || text[0] == '\0')
        return;
    (void)snprintf(line, sizeof line, "%s%s%s", name, name[0] != '\0' ? ": " : "", text);
    (void)json_array_append_new(lines, gm_json_text(line, strlen(line)));
}

/* Returns a short status for the tray icon, which asks every second. Unlike the full status, it
   wakes no GPU to read its sensors, and seldom asks the broker. */
static json_t *tray_status_json(struct gm_owner *owner)
{
    struct gm_state_facts facts;
    json_t *lines = json_array(), *earnings = gm_earnings_feed_cached_json(owner->feed);
    const struct gm_owner_state state =
        state_read(owner, gm_json_text_get(earnings, "currency"), &facts);
    gm_earnings_feed_rows_emit(earnings, tray_line_add, lines);
    if (gm_json_flag_get(earnings, "free"))
        tray_line_add(lines, "earned", "nothing, because this broker's tasks are unpaid");
    json_decref(earnings);
    tray_line_add(lines, "trouble", facts.look.failure);
    tray_line_add(lines, "warning", facts.look.warning);
    if (strncmp(state.why, facts.unreachable, sizeof state.why - 1) != 0)
        tray_line_add(lines, "trouble", facts.unreachable);
    json_t *day = gm_tally_day_json(&owner->tally);
    gm_day_row_emit(day, tray_line_add, lines);
    json_decref(day);
    return json_pack("{s:s, s:o, s:b, s:b, s:o, s:o}", "state", state.word, "why",
                     gm_text_json(state.why), "paused",
                     gm_keeper_pause_end_s(owner->lending->keeper, 0) != 0, "troubled",
                     facts.look.failure[0] != '\0' || facts.unreachable[0] != '\0', "lines", lines,
                     "notices", gm_earnings_feed_notices_json(owner->feed));
}

/* ---- commands ---- */

/* Writes the path of the file that stores a pause. With `numbered`, it is named by the device's
   label, such as cuda:1, as earlier versions did. */
static void pause_path(const struct gm_owner *owner, uint32_t device, bool numbered,
                       char out[static GM_PATH_MAX])
{
    if (device == ALL_DEVICES)
        (void)snprintf(out, GM_PATH_MAX, "%s/paused", owner->folder);
    else
        (void)snprintf(out, GM_PATH_MAX, "%s/paused-%s", owner->folder,
                       numbered ? owner->labels[device] : owner->stable_names[device]);
}

static void monitor_event_send(struct gm_owner *owner, uint32_t device,
                               enum gm_limits_event_kind kind, uint64_t for_ms)
{
    if (device == ALL_DEVICES)
        gm_lending_event_send(owner->lending, kind, for_ms);
    else
        gm_keeper_device_event_apply(owner->lending->keeper, device,
                                     (struct gm_limits_event){kind, for_ms});
}

/* Starts a pause, and saves it in a file. The file holds the Unix time at which the pause ends, or
   0 if it has no end. */
static enum gm_status pause_begin(struct gm_owner *owner, uint32_t device, uint64_t for_ms,
                                  struct gm_error *err)
{
    char path[GM_PATH_MAX];
    const uint64_t until_s = for_ms != 0 ? gm_clock_unix_s() + (for_ms + 999) / 1000 : 0;
    pause_path(owner, device, false, path);
    monitor_event_send(owner, device, GM_LIMITS_PAUSE, for_ms);
    const enum gm_status status = gm_numbers_file_write(path, &until_s, 1, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "a restart will end this pause");
}

static enum gm_status pause_forget(const char *path, struct gm_error *err)
{
    const enum gm_status status = gm_path_remove(path, NULL);
    if (status == GM_OK)
        return gm_path_name_sync(path, err);
    return status == GM_NOT_FOUND
               ? GM_OK
               : gm_error_set(err, GM_IO,
                              "a restart will pause the worker again, because %s "
                              "cannot be removed",
                              path);
}

/* Removes all pause files, including those of devices that the worker has not opened yet. */
static enum gm_status pauses_forget(const struct gm_owner *owner, struct gm_error *err)
{
    struct gm_names names;
    enum gm_status status = gm_dir_list(owner->folder, &names, err);
    for (size_t i = 0; status == GM_OK && i < names.count; i++) {
        char path[GM_PATH_MAX];
        (void)snprintf(path, sizeof path, "%s/%s", owner->folder, names.names[i]);
        if (strcmp(names.names[i], "paused") == 0 || gm_pattern_matches("paused-*", names.names[i]))
            status = pause_forget(path, err);
    }
    gm_names_fini(&names);
    return status;
}

static uint32_t device_count(struct gm_owner *owner)
{
    struct gm_runner_look look;
    return gm_lending_runner_snapshot(owner->lending, &look) ? owner->slot_count : 0;
}

static enum gm_status pause_end(struct gm_owner *owner, uint32_t device, struct gm_error *err)
{
    char path[GM_PATH_MAX];
    monitor_event_send(owner, device, GM_LIMITS_RESUME, 0);
    if (device == ALL_DEVICES)
        return pauses_forget(owner, err);
    pause_path(owner, device, true, path);
    GM_TRY(pause_forget(path, err));
    pause_path(owner, device, false, path);
    return pause_forget(path, err);
}

/* Adds the devices that `name` selects to the bit set. The name is a value of --device, a device's
   name in `gradmill top`, or a slot number. */
static enum gm_status named_devices_add(struct gm_owner *owner, const char *name, uint64_t *set,
                                        struct gm_error *err)
{
    char known[GM_SLOTS_MAX * (GM_DEVICE_LABEL_CHARS + 2)] = "", slot[16];
    const struct gm_owner *own = owner;
    const uint32_t count = device_count(owner);
    uint64_t found = count > 0 ? gm_device_name_find(&own->devices, own->labels, name) : 0;
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(slot, sizeof slot, "%u", own->slot_first + i);
        if (strcmp(name, own->slots[i].name) == 0 || strcmp(name, slot) == 0)
            found = UINT64_C(1) << i;
        gm_text_append(known, sizeof known, "%s%s", i > 0 ? ", " : "", own->labels[i]);
    }
    *set |= found;
    if (found != 0)
        return GM_OK;
    return gm_error_set(err, GM_USAGE, "this worker has no device \"%.64s\": %s%s", name,
                        count > 0 ? "it has " : "none is open yet", known);
}

/* Pauses or resumes the named devices, or the whole worker if there is no name. If any name is
   wrong, nothing changes. If one device's pause file cannot be changed, the other devices are still
   handled. */
static enum gm_status pause_set(struct gm_owner *owner, const char *names, bool pauses,
                                uint64_t for_ms, struct gm_error *err)
{
    char list[GM_CONTROL_ASK_SIZE];
    const bool whole = names[0] == '\0' || strcmp(names, "all") == 0;
    uint64_t set = whole ? UINT64_C(1) << ALL_DEVICES : 0;
    enum gm_status status = GM_OK;
    (void)snprintf(list, sizeof list, "%s", names);
    for (char *rest = list; !whole && rest != NULL;)
        GM_TRY(named_devices_add(owner, gm_text_cut(&rest, ','), &set, err));
    for (uint32_t i = 0; i <= ALL_DEVICES; i++) {
        if ((set >> i & 1) == 0)
            continue;
        const enum gm_status own =
            pauses ? pause_begin(owner, i, for_ms, err) : pause_end(owner, i, err);
        status = own != GM_OK ? own : status;
    }
    return status;
}

/* Returns the text after `word` and a space, or NULL if the text does not begin with that word. */
static const char *after_word(const char *text, const char *word)
{
    const size_t length = strlen(word);
    if (strncmp(text, word, length) != 0 || (text[length] != ' ' && text[length] != '\0'))
        return NULL;
    return text + length + (text[length] == ' ');
}

/* Carries out "pause", "resume" or "finish". Returns GM_USAGE if the request is invalid. After any
   other error the command is in effect, but may not survive a restart. */
static enum gm_status command_execute(struct gm_owner *owner, const char *ask, struct gm_error *err)
{
    const char *pause = after_word(ask, "pause"), *resume = after_word(ask, "resume");
    char time[GM_TEXT_SIZE_CHARS] = "";
    uint64_t for_ms;
    if (resume != NULL)
        return pause_set(owner, resume, false, 0, err);
    if (pause != NULL)
        (void)snprintf(time, sizeof time, "%.*s", (int)strcspn(pause, " "), pause);
    if (gm_text_u64("pause", time, 0, UINT64_MAX / 2, &for_ms, NULL) == GM_OK &&
        (pause = after_word(pause, time)) != NULL)
        return pause_set(owner, pause, true, for_ms, err);
    if (strcmp(ask, "finish") != 0)
        return gm_error_set(err, GM_USAGE, "this worker does not know that command");
    gm_lending_event_send(owner->lending, GM_LIMITS_FINISH, 0);
    return GM_OK;
}

static json_t *command_reply_json(struct gm_owner *owner, const char *ask)
{
    struct gm_error err;
    const bool looks = strcmp(ask, "top") == 0;
    const enum gm_status status = looks ? GM_OK : command_execute(owner, ask, &err);
    json_t *view = status != GM_USAGE
                       ? gm_owner_status_json(owner, looks)
                       : json_pack("{s:o}", "error", gm_json_text(err.text, strlen(err.text)));
    if (status != GM_OK && status != GM_USAGE)
        (void)json_object_set_new(view, "warning", gm_json_text(err.text, strlen(err.text)));
    return view;
}

static void control_request_answer(void *ctx, const char *ask, struct gm_buf *out)
{
    json_t *view =
        strcmp(ask, "glance") == 0 ? tray_status_json(ctx) : command_reply_json(ctx, ask);
    char *text = view != NULL ? json_dumps(view, JSON_COMPACT | JSON_ENSURE_ASCII) : NULL;
    if (text != NULL)
        gm_buf_append(out, text, strlen(text));
    free(text); /* jansson allocated the text with malloc. */
    json_decref(view);
}

/* Restores a saved pause. An unreadable pause file counts as a pause without an end, since it still
   shows that the owner wanted the machine. */
static void pause_restore(struct gm_owner *owner, uint32_t device, bool numbered)
{
    char when[GM_TEXT_TIME_CHARS], path[GM_PATH_MAX];
    const uint64_t now_s = gm_clock_unix_s();
    uint64_t until_s;
    pause_path(owner, device, numbered, path);
    const enum gm_status status = gm_numbers_file_read(path, &until_s, 1, NULL);
    if (status != GM_OK)
        until_s = 0;
    if (status == GM_NOT_FOUND || (until_s != 0 && until_s <= now_s))
        return;
    until_s = until_s - now_s < UINT32_MAX ? until_s : 0;
    gm_log(owner->log, GM_LOG_INFO, "%s%sstarts paused, until %s%sgradmill resume",
           device != ALL_DEVICES ? owner->labels[device] : "", device != ALL_DEVICES ? " " : "",
           until_s != 0 ? gm_text_from_time(when, until_s) : "", until_s != 0 ? " or " : "");
    monitor_event_send(owner, device, GM_LIMITS_PAUSE, until_s != 0 ? (until_s - now_s) * 1000 : 0);
}

void gm_owner_device_pauses_restore(struct gm_owner *owner)
{
    for (uint32_t i = device_count(owner); i-- > 0;) {
        char numbered[GM_PATH_MAX], stable[GM_PATH_MAX];
        pause_path(owner, i, true, numbered);
        pause_path(owner, i, false, stable);
        /* A pause file from an earlier version, which is named by number, goes to the GPU that has
           that number now. */
        if (strcmp(numbered, stable) != 0 && gm_path_rename(numbered, stable, NULL) != GM_OK)
            pause_restore(owner, i, true);
        pause_restore(owner, i, false);
    }
}

void gm_owner_start(struct gm_owner *owner, const char *folder)
{
    owner->start_ns = gm_clock_monotonic_ns();
    owner->folder = folder;
    pause_restore(owner, ALL_DEVICES, false);
    owner->tally = (struct gm_tally){.lending = owner->lending,
                                     .feed = owner->feed,
                                     .log = owner->log,
                                     .folder = folder,
                                     .key = owner->key,
                                     .broker = &owner->feed->market.broker,
                                     .tick = second_tick,
                                     .tick_ctx = owner};
    gm_tally_start(&owner->tally);
}

enum gm_status gm_owner_socket_open(struct gm_owner *owner, const char *folder,
                                    struct gm_error *err)
{
    const char *runtime = getenv("RUNTIME_DIRECTORY");
    const bool service = runtime != NULL && strcmp(runtime, GM_SERVICE_RUNTIME_FOLDER) == 0;
    return gm_control_open(service ? runtime : folder, service, control_request_answer, owner,
                           &owner->control, err);
}

void gm_owner_devices_set(struct gm_owner *owner, const struct gm_runner_slot *slots,
                          const struct gm_devices *devices, uint32_t first)
{
    const uint32_t count = devices->count;
    memcpy(owner->labels, devices->labels, count * sizeof *owner->labels);
    memcpy(owner->slots, slots, count * sizeof *slots);
    for (uint32_t i = 0; i < count; i++) {
        owner->devices.devices[i] = devices->infos[i];
        gm_device_stable_name(owner->stable_names[i], &devices->infos[i]);
        if (owner->lending->energy != NULL)
            gm_energy_device_add(owner->lending->energy, owner->stable_names[i], &slots[i]);
    }
    owner->slot_count = owner->devices.count = count;
    owner->slot_first = first;
}

void gm_owner_close(struct gm_owner *owner)
{
    gm_control_close(owner->control);
    owner->control = NULL;
    gm_tally_stop(&owner->tally);
}
