#include "features/lending/pages.h"

#include <stdio.h>
#include <string.h>

#include <jansson.h>

#include "features/billing/notices.h"
#include "features/lending/day.h"
#include "foundations/base/buf_print.h"
#include "foundations/base/json/json_get.h"
#include "foundations/http/server/page.h"

static long long json_integer_field(const json_t *view, const char *name)
{
    return json_integer_value(json_object_get(view, name));
}

static void row_print(void *ctx, const char *name, const char *text)
{
    gm_buf_print(ctx, "%-8s%s\n", name, text);
}

/* Writes the status page as plain text, so that a browser cannot take a device's name for HTML. */
static void page_write(const json_t *view, struct gm_buf *out)
{
    const json_t *slots = json_object_get(view, "slots");
    gm_buf_print(
        out, "%s, %s%s%s\n\n", gm_json_text_get(view, "worker"), gm_json_text_get(view, "state"),
        gm_json_text_get(view, "why")[0] != '\0' ? ": " : "", gm_json_text_get(view, "why"));
    if (gm_json_text_get(view, "trouble")[0] != '\0')
        gm_buf_print(out, "trouble: %s\n\n", gm_json_text_get(view, "trouble"));
    const json_t *warnings = json_object_get(view, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        row_print(out, "warning", json_string_value(json_array_get(warnings, i)));
    gm_notices_rows_emit(json_object_get(view, "notices"), row_print, out);
    gm_day_row_emit(json_object_get(view, "day"), row_print, out);
    for (size_t i = 0; i < json_array_size(slots); i++) {
        const json_t *slot = json_array_get(slots, i);
        gm_buf_print(out, "slot %lld  %s: %s%s%s\n", json_integer_field(slot, "slot"),
                     gm_json_text_get(slot, "device"), gm_json_text_get(slot, "does"),
                     gm_json_text_get(slot, "why")[0] != '\0' ? ": " : "",
                     gm_json_text_get(slot, "why"));
    }
    gm_buf_print(out, "\n%lld tasks accepted\n", json_integer_field(view, "accepted"));
    gm_earnings_feed_rows_emit(json_object_get(view, "earnings"), row_print, out);
    gm_tally_table_rows_emit(view, row_print, out);
}

/* Each Prometheus metric is a field of the worker's JSON status, or of an object in it. Metrics
   whose field is missing are left out. */
static const struct metric {
    const char *name, *type, *object, *field, *help;
} metrics[] = {
    {"tasks_total", "counter", NULL, "accepted", "Tasks and segments whose results were accepted."},
    {"flops_total", "counter", NULL, "operations", "Floating-point operations of accepted tasks."},
    {"credits_total", "counter", "earnings", "total",
     "All that the key has earned, before the fee."},
    {"fee_credits_total", "counter", "earnings", "fee", "Fees taken from these earnings so far."},
    {"escrow_credits", "gauge", "earnings", "escrow", "Earnings that are still in escrow."},
    {"result_bytes_total", "counter", "traffic", "result_bytes", "Results and states delivered."},
    {"audit_bytes_total", "counter", "traffic", "audit_bytes", "Answers to audits delivered."},
    {"upload_bytes_per_second", "gauge", "traffic", "up_bytes_per_s", "The current upload rate."},
    {"download_bytes_per_second", "gauge", "traffic", "down_bytes_per_s",
     "The current download rate."},
    {"upload_cap_bytes_per_second", "gauge", "traffic", "upload_cap_bytes_per_s",
     "The cap on the upload rate; 0: none."},
    {"month_upload_bytes", "gauge", "traffic", "up_bytes", "Uploads in this billing month."},
    {"month_download_bytes", "gauge", "traffic", "down_bytes", "Downloads in this billing month."},
    {"month_cap_bytes", "gauge", "traffic", "cap_bytes", "The cap on a month's traffic; 0: none."},
    {"paid_tasks_total", "counter", "machine", "paid", "This machine's paid tasks and segments."},
    {"unpaid_tasks_total", "counter", "machine", "unpaid", "Accepted tasks without a price."},
    {"returned_tasks_total", "counter", "machine", "returned", "Tasks that were given back."},
    {"void_tasks_total", "counter", "machine", "void", "Results that were not accepted."},
    {"pending_tasks", "gauge", "machine", "pending", "Results that await their verdict."},
    {"unknown_tasks", "gauge", "machine", "unknown", "Results for which no verdict will come."},
    {"machine_credits_total", "counter", "machine", "pay", "This machine's pay, before the fee."},
    {"energy_joules_total", "counter", "energy", "joules", "The energy of the devices' work."},
    {"energy_cost_credits_total", "counter", "energy", "cost", "What that energy has cost."},
    {"energy_pay_credits", "gauge", "energy", "pay", "The pay for that work, after the fee."},
    {"net_credits", "gauge", "energy", "net", "That pay less that cost."},
    {"unmetered_seconds_total", "counter", "energy", "unmetered_seconds",
     "Work at an unknown draw, which the cost lacks."},
};

static void metric_write(struct gm_buf *out, const struct metric *metric, const char *value)
{
    gm_buf_print(
        out, "# HELP gradmill_worker_%s %s\n# TYPE gradmill_worker_%s %s\ngradmill_worker_%s %s\n",
        metric->name, metric->help, metric->name, metric->type, metric->name, value);
}

/* The device's label is a backend's name and a number, so it needs no escaping. */
static void state_write(struct gm_buf *out, const json_t *slot, const char *state, bool holds)
{
    gm_buf_print(out, "gradmill_worker_device_state{device=\"%s\",state=\"%s\"} %d\n",
                 gm_json_text_get(slot, "label"), state, holds);
}

/* Writes a sample of 0 or 1 for every state of every device, so that an alert also sees when a
   state ends. */
static void states_write(const json_t *view, struct gm_buf *out)
{
    static const char *const conditions[] = {"yields", "unreadable", "hot", "unopened"};
    static const char *const flags[] = {"closed", "yields_after_audit", "yields_after_broker",
                                        "declines", "unmetered"};
    const json_t *slots = json_object_get(view, "slots");
    gm_buf_print(out, "# HELP gradmill_worker_device_state 1 while the device is in this state.\n"
                      "# TYPE gradmill_worker_device_state gauge\n");
    for (size_t i = 0; i < json_array_size(slots); i++) {
        const json_t *slot = json_array_get(slots, i), *energy = json_object_get(slot, "energy");
        for (size_t j = 0; j < sizeof conditions / sizeof *conditions; j++)
            state_write(out, slot, conditions[j],
                        strcmp(gm_json_text_get(slot, "condition"), conditions[j]) == 0);
        for (size_t j = 0; j < sizeof flags / sizeof *flags; j++)
            state_write(out, slot, flags[j],
                        json_is_true(json_object_get(slot, flags[j])) ||
                            json_is_true(json_object_get(energy, flags[j])));
    }
}

static void metrics_write(const json_t *view, struct gm_buf *out)
{
    static const struct metric working = {"working", "gauge", NULL, NULL,
                                          "1 while the worker may take tasks."};
    metric_write(out, &working, gm_json_flag_get(view, "may_work") ? "1" : "0");
    static const struct metric warnings = {"warnings", "gauge", NULL, NULL,
                                           "The number of warnings that gradmill top shows."};
    char number[32];
    (void)snprintf(number, sizeof number, "%zu",
                   json_array_size(json_object_get(view, "warnings")));
    metric_write(out, &warnings, number);
    states_write(view, out);
    for (size_t i = 0; i < sizeof metrics / sizeof *metrics; i++) {
        const struct metric *metric = &metrics[i];
        const json_t *object =
            metric->object != NULL ? json_object_get(view, metric->object) : view;
        const json_t *value = json_object_get(object, metric->field);
        (void)snprintf(number, sizeof number, "%lld", json_integer_field(object, metric->field));
        if (json_is_string(value) || json_is_integer(value))
            metric_write(out, metric, json_is_string(value) ? json_string_value(value) : number);
    }
}

static int json_append(const char *text, size_t size_bytes, void *out)
{
    gm_buf_append(out, text, size_bytes);
    return 0;
}

static void serve(void *ctx, const char *path, struct gm_http_answer *answer)
{
    const struct gm_worker_pages *pages = ctx;
    if (gm_page_serve_worker(path, answer))
        return;
    if (strcmp(path, "/healthz") == 0) { /* The health check must not wait for the broker. */
        answer->type = "text/plain; charset=utf-8";
        if (!gm_owner_health(pages->owner, &answer->body))
            answer->code = 503;
        return;
    }
    json_t *view = gm_owner_status_json(pages->owner, true);
    answer->type = "text/plain; charset=utf-8";
    if (view == NULL) {
        answer->code = 503;
    } else if (strcmp(path, "/") == 0) {
        page_write(view, &answer->body);
    } else if (strcmp(path, "/v1/status") == 0) {
        answer->type = "application/json";
        (void)json_dump_callback(view, json_append, &answer->body,
                                 JSON_COMPACT | JSON_ENSURE_ASCII);
    } else if (strcmp(path, "/metrics") == 0) {
        answer->type = "text/plain; version=0.0.4; charset=utf-8";
        metrics_write(view, &answer->body);
    } else {
        answer->code = 404;
        gm_buf_print(&answer->body, "there is no such page\n");
    }
    json_decref(view);
}

enum gm_status gm_worker_pages_open(struct gm_worker_pages *pages, const struct gm_args *args,
                                    struct gm_owner *owner, struct gm_error *err)
{
    pages->owner = owner;
    GM_TRY(gm_http_token_read(args, pages->token, err));
    const struct gm_http_config config = {.address = gm_args_value(args, "--http"),
                                          .token = pages->token,
                                          .serve = serve,
                                          .ctx = pages};
    return config.address != NULL ? gm_http_open(&config, &pages->http, err) : GM_OK;
}

void gm_worker_pages_close(struct gm_worker_pages *pages)
{
    gm_http_close(pages->http);
    pages->http = NULL;
}
