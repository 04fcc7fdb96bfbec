#include "cli/provider/control_client.h"

#include <stdarg.h>
#include <string.h>

#include "cli/json_print.h"
#include "cli/progress.h"
#include "features/billing/notices.h"
#include "features/lending/day.h"
#include "features/lending/owner.h"
#include "features/lending/service/find.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "training/hw/figure.h"

enum { INDENT = 8, ROW_SIZE = 4096 };

enum gm_status gm_control_request(const struct gm_args *args, const char *ask, json_t **out,
                                  struct gm_error *err)
{
    struct gm_buf answer;
    gm_buf_init(&answer, GM_CONTROL_ANSWER_BYTES);
    enum gm_status status =
        gm_service_control_request(gm_args_value(args, "--dir"), ask, &answer, err);
    *out =
        status == GM_OK ? json_loadb((const char *)answer.data, answer.size_bytes, 0, NULL) : NULL;
    gm_buf_fini(&answer);
    if (status != GM_OK)
        return status;
    const char *fault = json_string_value(json_object_get(*out, "error"));
    if (json_object_get(*out, "state") != NULL)
        return GM_OK;
    status = gm_error_set(err, fault != NULL ? GM_USAGE : GM_PEER, "%s",
                          fault != NULL ? fault : "the reply does not come from a worker");
    json_decref(*out);
    return status;
}

/* Adds a labelled row such as "slot 0  text". A row without a label continues the one above, and
   has its kind. Under a device, such a row is a "detail". */
GM_PRINTF(3, 4) static void row_add(json_t *rows, const char *name, const char *format, ...)
{
    char text[ROW_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    gm_plain_text(text);
    const char *above = gm_json_text_get(json_array_get(rows, json_array_size(rows) - 1), "kind");
    const char *kind = name[0] != '\0' ? name : strncmp(above, "slot", 4) == 0 ? "detail" : above;
    (void)json_array_append_new(
        rows, json_pack("{s:s, s:s, s:s}", "name", name, "kind", kind, "text", text));
}

/* Returns how many lines gm_screen_words takes for a row, or more. */
static size_t row_height(const json_t *row)
{
    const size_t columns = gm_screen_columns(stdout);
    size_t height = 1, at = INDENT;
    for (const char *text = gm_json_text_get(row, "text"); *text != '\0';
         text += strspn(text, " ")) {
        const size_t length = strcspn(text, " ");
        const bool breaks = at > INDENT && at + 1 + length >= columns;
        at = (breaks ? INDENT : at + (at > INDENT)) + length;
        height += breaks + (at - 1) / columns;
        text += length;
    }
    return height;
}

/* Leaves out the least important kinds of rows until the others fit, and returns whether it has. */
static bool rows_shorten(json_t *rows, size_t lines)
{
    static const char *const kinds[] = {
        "sent",  "fee",     "work",   "traffic", "worker", "escrow",  "price",   "energy",
        "month", "machine", "detail", "net",     "earned", "message", "upgrade", "warning"};
    const size_t count = json_array_size(rows);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        size_t height = json_array_size(rows) < count;
        for (size_t j = 0; j < json_array_size(rows); j++)
            height += row_height(json_array_get(rows, j));
        for (size_t j = json_array_size(rows); height > lines && j-- > 0;) {
            if (strcmp(gm_json_text_get(json_array_get(rows, j), "kind"), kinds[i]) == 0)
                (void)json_array_remove(rows, j);
        }
    }
    return json_array_size(rows) < count;
}

/* Prints the rows in at most so many lines, and releases them. The first is always printed. */
static void rows_print(json_t *rows, size_t lines)
{
    const bool shortened = rows_shorten(rows, lines);
    size_t height = shortened;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        height += row_height(row);
        if (i > 0 && height > lines)
            break;
        (void)printf("%-*s", INDENT, gm_json_text_get(row, "name"));
        gm_screen_words(stdout, INDENT, gm_json_text_get(row, "text"));
        (void)putchar('\n');
    }
    if (shortened)
        (void)puts("more    gradmill status --worker");
    json_decref(rows);
}

static void pause_end_add(json_t *rows, const json_t *object)
{
    char when[GM_TEXT_TIME_CHARS];
    if (gm_json_count_get(object, "paused_until") != 0)
        row_add(rows, "", "the pause ends at %s",
                gm_text_from_time(when, gm_json_count_get(object, "paused_until")));
}

static void state_add(json_t *rows, const json_t *view)
{
    const char *why = gm_json_text_get(view, "why");
    row_add(rows, "state", "%s%s%s", gm_json_text_get(view, "state"), why[0] != '\0' ? ": " : "",
            why);
    pause_end_add(rows, view);
    if (gm_json_text_get(view, "warning")[0] != '\0')
        row_add(rows, "warning", "%s", gm_json_text_get(view, "warning"));
}

void gm_owner_state_print(const json_t *view)
{
    json_t *rows = json_array();
    state_add(rows, view);
    rows_print(rows, SIZE_MAX);
}

static void row_take(void *rows, const char *name, const char *text)
{
    row_add(rows, name, "%s", text);
}

static void traffic_add(json_t *rows, const json_t *traffic)
{
    char a[GM_TRAFFIC_CHARS], b[GM_TRAFFIC_CHARS], c[GM_TRAFFIC_CHARS], day[GM_TRAFFIC_CHARS];
    char cap[2 * GM_TRAFFIC_CHARS] = "";
    const uint64_t up = gm_json_count_get(traffic, "up_bytes"),
                   down = gm_json_count_get(traffic, "down_bytes");
    if (gm_json_count_get(traffic, "upload_cap_bytes_per_s") != 0)
        (void)snprintf(
            cap, sizeof cap, " (cap %s)",
            gm_traffic_rate_text(a, gm_json_count_get(traffic, "upload_cap_bytes_per_s")));
    row_add(rows, "traffic", "%s up%s, %s down",
            gm_traffic_rate_text(a, gm_json_count_get(traffic, "up_bytes_per_s")), cap,
            gm_traffic_rate_text(b, gm_json_count_get(traffic, "down_bytes_per_s")));
    cap[0] = '\0';
    if (gm_json_count_get(traffic, "cap_bytes") != 0)
        (void)snprintf(cap, sizeof cap, " of %s",
                       gm_traffic_size_text(a, gm_json_count_get(traffic, "cap_bytes")));
    row_add(rows, "month", "%s%s (%s up, %s down), until %s", gm_traffic_size_text(a, up + down),
            cap, gm_traffic_size_text(b, up), gm_traffic_size_text(c, down),
            gm_traffic_day_text(day, gm_json_count_get(traffic, "reset")));
    if (gm_json_count_get(traffic, "declined_bytes") != 0)
        row_add(rows, "", "declined the last task: the cap does not leave the %s that it needs",
                gm_traffic_size_text(a, gm_json_count_get(traffic, "declined_bytes")));
    row_add(rows, "sent", "%s of results and %s of answers to audits since the start",
            gm_traffic_size_text(a, gm_json_count_get(traffic, "result_bytes")),
            gm_traffic_size_text(b, gm_json_count_get(traffic, "audit_bytes")));
}

static void segment_add(json_t *rows, const json_t *slot)
{
    const json_t *segment = json_object_get(slot, "segment");
    const unsigned long long first = gm_json_count_get(segment, "first_step");
    if (segment != NULL && gm_json_count_get(slot, "round") == 0)
        row_add(rows, "", "%s of job %.8s: steps %llu to %llu", gm_json_text_get(segment, "kind"),
                gm_json_text_get(segment, "job"), first + 1,
                first + gm_json_count_get(segment, "steps"));
}

static void sensors_add(json_t *rows, const json_t *slot)
{
    static const char *const units[][2] = {
        {"utilization_percent", "% busy"}, {"temperature_c", "\u00b0C"}, {"power_w", "W"}};
    char text[ROW_SIZE] = "", used[GM_TEXT_SIZE_CHARS], total[GM_TEXT_SIZE_CHARS];
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (json_object_get(slot, units[i][0]) != NULL)
            gm_text_append(text, sizeof text, ", %u %s",
                           (unsigned)gm_json_count_get(slot, units[i][0]), units[i][1]);
    }
    if (gm_json_count_get(slot, "memory_total_bytes") > 0)
        gm_text_append(text, sizeof text, ", %s of %s in use",
                       gm_text_from_size(used, gm_json_count_get(slot, "memory_used_bytes")),
                       gm_text_from_size(total, gm_json_count_get(slot, "memory_total_bytes")));
    if (text[0] != '\0')
        row_add(rows, "", "%s", text + 2);
}

static void device_state_add(json_t *rows, const json_t *slot)
{
    const json_t *energy = json_object_get(slot, "energy");
    if (json_is_true(json_object_get(slot, "closed")))
        row_add(rows, "", "closed: the worker holds none of its memory");
    if (gm_json_text_get(energy, "why")[0] != '\0')
        row_add(rows, "", "%s", gm_json_text_get(energy, "why"));
}

static void slots_add(json_t *rows, const json_t *view)
{
    char speed[GM_FIGURE_TEXT_SIZE];
    const json_t *slots = json_object_get(view, "slots"), *slot;
    const char *asked = gm_json_text_get(view, "devices");
    size_t i;
    if (json_array_size(slots) == 0)
        row_add(rows, "devices", "%s: not open yet", asked[0] != '\0' ? asked : "the default");
    json_array_foreach(slots, i, slot)
    {
        const uint64_t steps = gm_json_count_get(slot, "segment_steps");
        char name[GM_TEXT_SIZE_CHARS], progress[128] = "";
        if (gm_json_count_get(slot, "round") > 0)
            (void)snprintf(progress, sizeof progress, ", round %u, replica %u, %u of %u steps",
                           (unsigned)gm_json_count_get(slot, "round"),
                           (unsigned)gm_json_count_get(slot, "replica"), (unsigned)steps,
                           (unsigned)gm_json_count_get(slot, "inner_steps"));
        else if (steps > 0)
            (void)snprintf(progress, sizeof progress, ", %llu step%s into a segment",
                           (unsigned long long)steps, gm_text_s(steps));
        (void)snprintf(name, sizeof name, "slot %u", (unsigned)gm_json_count_get(slot, "slot"));
        row_add(
            rows, name, "%s, %s: %s%s%s%s", gm_json_text_get(slot, "device"),
            gm_figure_text(speed, GM_FIGURE_MATMUL, (double)gm_json_count_get(slot, "flops_per_s")),
            gm_json_text_get(slot, "does"), progress,
            gm_json_text_get(slot, "why")[0] != '\0' ? ": " : "", gm_json_text_get(slot, "why"));
        if (gm_json_count_get(slot, "paused_until") > gm_json_count_get(view, "paused_until") + 1)
            pause_end_add(rows, slot);
        device_state_add(rows, slot);
        segment_add(rows, slot);
        sensors_add(rows, slot);
    }
}

void gm_owner_view_print(const json_t *view, size_t lines)
{
    char time[GM_TEXT_SIZE_CHARS], operations[GM_TEXT_SIZE_CHARS];
    const uint64_t accepted = gm_json_count_get(view, "accepted");
    const json_t *warnings = json_object_get(view, "warnings");
    json_t *rows = json_array();
    row_add(rows, "worker", "%s", gm_json_text_get(view, "worker"));
    state_add(rows, view);
    if (gm_json_text_get(view, "trouble")[0] != '\0')
        row_add(rows, "trouble", "%s", gm_json_text_get(view, "trouble"));
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *warning = json_string_value(json_array_get(warnings, i));
        if (warning != NULL && strcmp(warning, gm_json_text_get(view, "why")) != 0)
            row_add(rows, "warning", "%s", warning);
    }
    gm_notices_rows_emit(json_object_get(view, "notices"), row_take, rows);
    gm_day_row_emit(json_object_get(view, "day"), row_take, rows);
    gm_earnings_feed_rows_emit(json_object_get(view, "earnings"), row_take, rows);
    gm_tally_table_rows_emit(view, row_take, rows);
    row_add(rows, "work", "%llu task%s accepted in %s, %s operations", (unsigned long long)accepted,
            gm_text_s(accepted),
            gm_text_from_seconds(time, (double)gm_json_count_get(view, "seconds")),
            gm_text_from_count(operations, gm_json_count_get(view, "operations")));
    if (json_object_get(view, "traffic") != NULL)
        traffic_add(rows, json_object_get(view, "traffic"));
    slots_add(rows, view);
    rows_print(rows, lines);
}

void gm_owner_service_print(const json_t *status)
{
    const json_t *worker = json_object_get(status, "worker");
    const json_t *lines = json_object_get(worker, "lines");
    json_t *rows = json_array();
    row_add(rows, "service", "%s",
            gm_json_flag_get(status, "running") ? "running"
            : gm_json_flag_get(status, "installed")
                ? "stopped: run gradmill service start"
                : "not installed: run gradmill service install");
    if (gm_json_text_get(status, "ended")[0] != '\0')
        row_add(rows, "", "its worker %s", gm_json_text_get(status, "ended"));
    if (json_is_object(worker))
        state_add(rows, worker);
    for (size_t i = 0; json_is_string(json_array_get(lines, i)); i++)
        row_add(rows, "", "%s", json_string_value(json_array_get(lines, i)));
    gm_notices_rows_emit(json_object_get(worker, "notices"), row_take, rows);
    if (gm_json_text_get(status, "broker")[0] != '\0') {
        row_add(rows, "line", "%s", gm_json_text_get(status, "broker"));
        row_add(rows, "folder", "%s", gm_json_text_get(status, "folder"));
        row_add(rows, "options", "%s", gm_json_text_get(status, "options_text"));
    } else if (gm_json_flag_get(status, "installed")) {
        row_add(rows, "options", "only root can read them: use sudo");
    }
    rows_print(rows, SIZE_MAX);
}

enum gm_status gm_owner_show(const struct gm_args *args, struct gm_error *err)
{
    json_t *view;
    GM_TRY(gm_control_request(args, "top", &view, err));
    if (gm_args_has(args, "--json"))
        return gm_json_print(view, err);
    gm_owner_view_print(view, SIZE_MAX);
    json_decref(view);
    return GM_OK;
}
