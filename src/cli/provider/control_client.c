#include "cli/provider/control_client.h"

#include <stdarg.h>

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

static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

static uint64_t number_of(const json_t *object, const char *name)
{
    const json_int_t number = json_integer_value(json_object_get(object, name));
    return number > 0 ? (uint64_t)number : 0;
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
    if (number_of(object, "paused_until") != 0)
        row_print("", "the pause ends at %s",
                  gm_text_from_time(when, number_of(object, "paused_until")));
}

void gm_owner_state_print(const json_t *view)
{
    const char *why = text_of(view, "why");
    row_print("state", "%s%s%s", text_of(view, "state"), why[0] != '\0' ? ": " : "", why);
    pause_end_print(view);
    if (text_of(view, "warning")[0] != '\0')
        row_print("warning", "%s", text_of(view, "warning"));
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
    const uint64_t up = number_of(traffic, "up_bytes"), down = number_of(traffic, "down_bytes");
    if (number_of(traffic, "upload_cap_bytes_per_s") != 0)
        (void)snprintf(cap, sizeof cap, " (cap %s)",
                       gm_traffic_rate_text(a, number_of(traffic, "upload_cap_bytes_per_s")));
    row_print("traffic", "%s up%s, %s down",
              gm_traffic_rate_text(a, number_of(traffic, "up_bytes_per_s")), cap,
              gm_traffic_rate_text(b, number_of(traffic, "down_bytes_per_s")));
    cap[0] = '\0';
    if (number_of(traffic, "cap_bytes") != 0)
        (void)snprintf(cap, sizeof cap, " of %s",
                       gm_traffic_size_text(a, number_of(traffic, "cap_bytes")));
    row_print("month", "%s%s (%s up, %s down), until %s", gm_traffic_size_text(a, up + down), cap,
              gm_traffic_size_text(b, up), gm_traffic_size_text(c, down),
              gm_traffic_day_text(day, number_of(traffic, "reset")));
    if (number_of(traffic, "declined_bytes") != 0)
        row_print("", "declined the last task: the cap does not leave the %s that it needs",
                  gm_traffic_size_text(a, number_of(traffic, "declined_bytes")));
    row_print("sent", "%s of results and %s of answers to audits since the start",
              gm_traffic_size_text(a, number_of(traffic, "result_bytes")),
              gm_traffic_size_text(b, number_of(traffic, "audit_bytes")));
}

static void segment_print(const json_t *slot)
{
    const json_t *segment = json_object_get(slot, "segment");
    const unsigned long long first = number_of(segment, "first_step");
    if (segment != NULL && number_of(slot, "round") == 0)
        row_print("", "%s of job %.8s: steps %llu to %llu", text_of(segment, "kind"),
                  text_of(segment, "job"), first + 1, first + number_of(segment, "steps"));
}

static void sensors_print(const json_t *slot)
{
    static const char *const units[][2] = {
        {"utilization_percent", "% busy"}, {"temperature_c", "\u00b0C"}, {"power_w", "W"}};
    char text[ROW_SIZE] = "", used[GM_TEXT_SIZE_CHARS], total[GM_TEXT_SIZE_CHARS];
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (json_object_get(slot, units[i][0]) != NULL)
            gm_text_append(text, sizeof text, ", %u %s", (unsigned)number_of(slot, units[i][0]),
                           units[i][1]);
    }
    if (number_of(slot, "memory_total_bytes") > 0)
        gm_text_append(text, sizeof text, ", %s of %s in use",
                       gm_text_from_size(used, number_of(slot, "memory_used_bytes")),
                       gm_text_from_size(total, number_of(slot, "memory_total_bytes")));
    if (text[0] != '\0')
        row_print("", "%s", text + 2);
}

static void device_state_print(const json_t *slot)
{
    const json_t *energy = json_object_get(slot, "energy");
    if (json_is_true(json_object_get(slot, "closed")))
        row_print("", "closed: the worker holds none of its memory");
    if (text_of(energy, "why")[0] != '\0')
        row_print("", "%s", text_of(energy, "why"));
}

void gm_owner_view_print(const json_t *view)
{
    char time[GM_TEXT_SIZE_CHARS], operations[GM_TEXT_SIZE_CHARS], speed[GM_FIGURE_TEXT_SIZE];
    const uint64_t accepted = number_of(view, "accepted");
    const json_t *slots = json_object_get(view, "slots"), *slot;
    size_t i;
    row_print("worker", "%s", text_of(view, "worker"));
    gm_owner_state_print(view);
    if (text_of(view, "trouble")[0] != '\0')
        row_print("trouble", "%s", text_of(view, "trouble"));
    const json_t *warnings = json_object_get(view, "warnings");
    for (i = 0; i < json_array_size(warnings); i++) {
        if (json_is_string(json_array_get(warnings, i)))
            row_print("warning", "%s", json_string_value(json_array_get(warnings, i)));
    }
    if (json_object_get(view, "earnings") != NULL)
        gm_earnings_rows_emit(json_object_get(view, "earnings"), earnings_row_print, NULL);
    gm_tally_table_rows_emit(view, earnings_row_print, NULL);
    row_print("work", "%llu task%s accepted in %s, %s operations", (unsigned long long)accepted,
              gm_text_s(accepted), gm_text_from_seconds(time, (double)number_of(view, "seconds")),
              gm_text_from_count(operations, number_of(view, "operations")));
    if (json_object_get(view, "traffic") != NULL)
        traffic_print(json_object_get(view, "traffic"));
    json_array_foreach(slots, i, slot)
    {
        const uint64_t steps = number_of(slot, "segment_steps");
        char name[GM_TEXT_SIZE_CHARS], progress[128] = "";
        if (number_of(slot, "round") > 0)
            (void)snprintf(progress, sizeof progress, ", round %u, replica %u, %u of %u steps",
                           (unsigned)number_of(slot, "round"), (unsigned)number_of(slot, "replica"),
                           (unsigned)steps, (unsigned)number_of(slot, "inner_steps"));
        else if (steps > 0)
            (void)snprintf(progress, sizeof progress, ", %llu step%s into a segment",
                           (unsigned long long)steps, gm_text_s(steps));
        (void)snprintf(name, sizeof name, "slot %u", (unsigned)number_of(slot, "slot"));
        row_print(name, "%s, %s: %s%s%s%s", text_of(slot, "device"),
                  gm_figure_text(speed, GM_FIGURE_MATMUL, (double)number_of(slot, "flops_per_s")),
                  text_of(slot, "does"), progress, text_of(slot, "why")[0] != '\0' ? ": " : "",
                  text_of(slot, "why"));
        if (number_of(slot, "paused_until") > number_of(view, "paused_until") + 1)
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
