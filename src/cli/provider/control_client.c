#include "cli/provider/control_client.h"

#include <stdarg.h>

#include "base/json/json_get.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/json_print.h"
#include "cli/progress.h"
#include "hw/figure.h"
#include "provider/owner.h"
#include "service/place.h"

enum { INDENT = 8, ROW_SIZE = 1024 };

static enum gm_status control_command_send(const struct gm_args *args, const char *ask,
                                           struct gm_buf *answer, struct gm_error *err)
{
    const char *dir = gm_args_value(args, "--dir");
    return dir != NULL ? gm_control_ask(dir, ask, answer, err)
                       : gm_service_control_request(ask, answer, err);
}

enum gm_status gm_control_request(const struct gm_args *args, const char *ask, json_t **out,
                                  struct gm_error *err)
{
    struct gm_buf answer;
    gm_buf_init(&answer, GM_CONTROL_ANSWER_BYTES);
    enum gm_status status = control_command_send(args, ask, &answer, err);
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

/* Prints a labelled row such as "slot 0  text", and wraps the text if it is long. */
GM_PRINTF(2, 3) static void row_print(const char *name, const char *format, ...)
{
    char text[ROW_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    gm_plain_text(text);
    (void)printf("%-*s", INDENT, name);
    gm_screen_words(stdout, INDENT, text);
    (void)putchar('\n');
}

static void pause_end_print(const json_t *object)
{
    char when[GM_TEXT_TIME_CHARS];
    if (gm_json_count_get(object, "paused_until") != 0)
        row_print("", "the pause ends at %s",
                  gm_text_from_time(when, gm_json_count_get(object, "paused_until")));
}

void gm_owner_state_print(const json_t *view)
{
    const char *why = gm_json_text_get(view, "why");
    row_print("state", "%s%s%s", gm_json_text_get(view, "state"), why[0] != '\0' ? ": " : "", why);
    pause_end_print(view);
    if (gm_json_text_get(view, "warning")[0] != '\0')
        row_print("warning", "%s", gm_json_text_get(view, "warning"));
}

static void earnings_row_print(void *ctx, const char *name, const char *text)
{
    (void)ctx;
    row_print(name, "%s", text);
}

static void traffic_print(const json_t *traffic)
{
    char a[GM_TRAFFIC_CHARS], b[GM_TRAFFIC_CHARS], c[GM_TRAFFIC_CHARS], day[GM_TRAFFIC_CHARS];
    char cap[2 * GM_TRAFFIC_CHARS] = "";
    const uint64_t up = gm_json_count_get(traffic, "up_bytes"),
                   down = gm_json_count_get(traffic, "down_bytes");
    if (gm_json_count_get(traffic, "upload_cap_bytes_per_s") != 0)
        (void)snprintf(
            cap, sizeof cap, " (cap %s)",
            gm_traffic_rate_text(a, gm_json_count_get(traffic, "upload_cap_bytes_per_s")));
    row_print("traffic", "%s up%s, %s down",
              gm_traffic_rate_text(a, gm_json_count_get(traffic, "up_bytes_per_s")), cap,
              gm_traffic_rate_text(b, gm_json_count_get(traffic, "down_bytes_per_s")));
    cap[0] = '\0';
    if (gm_json_count_get(traffic, "cap_bytes") != 0)
        (void)snprintf(cap, sizeof cap, " of %s",
                       gm_traffic_size_text(a, gm_json_count_get(traffic, "cap_bytes")));
    row_print("month", "%s%s (%s up, %s down), until %s", gm_traffic_size_text(a, up + down), cap,
              gm_traffic_size_text(b, up), gm_traffic_size_text(c, down),
              gm_traffic_day_text(day, gm_json_count_get(traffic, "reset")));
    if (gm_json_count_get(traffic, "declined_bytes") != 0)
        row_print("", "declined the last task: the cap does not leave the %s that it needs",
                  gm_traffic_size_text(a, gm_json_count_get(traffic, "declined_bytes")));
    row_print("sent", "%s of results and %s of answers to audits since the start",
              gm_traffic_size_text(a, gm_json_count_get(traffic, "result_bytes")),
              gm_traffic_size_text(b, gm_json_count_get(traffic, "audit_bytes")));
}

static void segment_print(const json_t *slot)
{
    const json_t *segment = json_object_get(slot, "segment");
    const unsigned long long first = gm_json_count_get(segment, "first_step");
    if (segment != NULL && gm_json_count_get(slot, "round") == 0)
        row_print("", "%s of job %.8s: steps %llu to %llu", gm_json_text_get(segment, "kind"),
                  gm_json_text_get(segment, "job"), first + 1,
                  first + gm_json_count_get(segment, "steps"));
}

static void sensors_print(const json_t *slot)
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
        row_print("", "%s", text + 2);
}

static void device_state_print(const json_t *slot)
{
    const json_t *energy = json_object_get(slot, "energy");
    if (json_is_true(json_object_get(slot, "closed")))
        row_print("", "closed: the worker holds none of its memory");
    if (gm_json_text_get(energy, "why")[0] != '\0')
        row_print("", "%s", gm_json_text_get(energy, "why"));
}

void gm_owner_view_print(const json_t *view)
{
    char time[GM_TEXT_SIZE_CHARS], operations[GM_TEXT_SIZE_CHARS], speed[GM_FIGURE_TEXT_SIZE];
    const uint64_t accepted = gm_json_count_get(view, "accepted");
    const json_t *slots = json_object_get(view, "slots"), *slot;
    size_t i;
    row_print("worker", "%s", gm_json_text_get(view, "worker"));
    gm_owner_state_print(view);
    if (gm_json_text_get(view, "trouble")[0] != '\0')
        row_print("trouble", "%s", gm_json_text_get(view, "trouble"));
    const json_t *warnings = json_object_get(view, "warnings");
    for (i = 0; i < json_array_size(warnings); i++) {
        if (json_is_string(json_array_get(warnings, i)))
            row_print("warning", "%s", json_string_value(json_array_get(warnings, i)));
    }
    if (json_object_get(view, "earnings") != NULL)
        gm_earnings_rows_emit(json_object_get(view, "earnings"), earnings_row_print, NULL);
    gm_tally_table_rows_emit(view, earnings_row_print, NULL);
    row_print("work", "%llu task%s accepted in %s, %s operations", (unsigned long long)accepted,
              gm_text_s(accepted),
              gm_text_from_seconds(time, (double)gm_json_count_get(view, "seconds")),
              gm_text_from_count(operations, gm_json_count_get(view, "operations")));
    if (json_object_get(view, "traffic") != NULL)
        traffic_print(json_object_get(view, "traffic"));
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
        row_print(
            name, "%s, %s: %s%s%s%s", gm_json_text_get(slot, "device"),
            gm_figure_text(speed, GM_FIGURE_MATMUL, (double)gm_json_count_get(slot, "flops_per_s")),
            gm_json_text_get(slot, "does"), progress,
            gm_json_text_get(slot, "why")[0] != '\0' ? ": " : "", gm_json_text_get(slot, "why"));
        if (gm_json_count_get(slot, "paused_until") > gm_json_count_get(view, "paused_until") + 1)
            pause_end_print(slot);
        device_state_print(slot);
        segment_print(slot);
        sensors_print(slot);
    }
}

enum gm_status gm_owner_show(const struct gm_args *args, struct gm_error *err)
{
    json_t *view;
    GM_TRY(gm_control_request(args, "top", &view, err));
    if (gm_args_has(args, "--json"))
        return gm_json_print(view, err);
    gm_owner_view_print(view);
    json_decref(view);
    return GM_OK;
}
