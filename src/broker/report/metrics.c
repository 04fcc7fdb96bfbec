/* The broker's figures for Prometheus, in its text format 0.0.4. No label per key or lease: their
   number has no bound. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/billing/terms.h"
#include "broker/report/alarm.h"
#include "broker/report/overview.h"
#include "broker/state/escrow.h"
#include "broker/state/table.h"

static void line(struct gm_buf *out, const char *format, ...) GM_PRINTF(2, 3);
static void line(struct gm_buf *out, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    const int length = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (length > 0 && (size_t)length < sizeof text)
        gm_buf_append(out, text, (size_t)length);
}

static void family(struct gm_buf *out, const char *name, const char *type, const char *help)
{
    line(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void figure(struct gm_buf *out, const char *name, const char *type, const char *help,
                   double value)
{
    family(out, name, type, help);
    line(out, "%s %.17g\n", name, value);
}

/* Names are what people gave: as text within quotation marks. */
static void label_put(struct gm_buf *out, const char *text)
{
    for (; *text != '\0'; text++) {
        if (*text == '\\' || *text == '"')
            gm_buf_append(out, "\\", 1);
        if (*text == '\n')
            gm_buf_append(out, "\\n", 2);
        else
            gm_buf_append(out, text, 1);
    }
}

struct sums {
    struct gm_broker_counts counts;
    uint64_t running, workers, house, banned;
};

static struct sums sums_of(const struct gm_broker *broker, uint64_t now)
{
    struct sums sums = {.counts = broker->counts};
    for (size_t i = 0; i < broker->job_count; i++) {
        gm_broker_counts_add(&sums.counts, broker->jobs[i], 1);
        sums.running += broker->jobs[i]->state == GM_JOB_RUNNING;
    }
    for (size_t i = 0; i < broker->worker_count; i++)
        sums.banned += broker->workers[i]->banned;
    for (size_t i = 0; i < broker->peer_count; i++) {
        const bool here = now - broker->peers[i]->heard_mono_ms < 60000;
        sums.workers += here && !broker->peers[i]->house;
        sums.house += here && broker->peers[i]->house;
    }
    return sums;
}

static void results_put(const struct sums *sums, struct gm_buf *out)
{
    const struct gm_broker_tally *tally = &sums->counts.tally;
    const struct {
        const char *finding;
        uint64_t count;
    } rows[] = {{"accepted", tally->accepted}, {"audited", tally->audits},
                {"replayed", tally->replays},  {"replicated", tally->replicas},
                {"wrong", tally->wrong},       {"silent", tally->silent}};
    family(out, "gradmill_results_total", "counter", "Results of workers, by verdict.");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        line(out, "gradmill_results_total{finding=\"%s\"} %" PRIu64 "\n", rows[i].finding,
             rows[i].count);
}

static void alarms_put(const struct gm_broker *broker, struct gm_buf *out)
{
    family(out, "gradmill_alarms_total", "counter",
           "Anomalies detected since this process started.");
    for (int i = 0; i < GM_ALARM_KINDS; i++)
        line(out, "gradmill_alarms_total{kind=\"%s\"} %" PRIu64 "\n", gm_alarm_names[i],
             broker->alarms.count[i]);
}

static void jobs_put(const struct gm_broker *broker, struct gm_buf *out)
{
    family(out, "gradmill_job_steps", "gauge", "Completed steps of each running job.");
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *job = broker->jobs[i];
        char id[GM_ID_BYTES * 2 + 1];
        if (job->state != GM_JOB_RUNNING || !job->loaded)
            continue;
        gm_hex_encode(id, job->id.bytes, GM_ID_BYTES);
        line(out, "gradmill_job_steps{job=\"%s\",name=\"", id);
        label_put(out, job->recipe.name);
        line(out, "\"} %" PRIu32 "\n", job->step);
    }
}

static void ledger_put(const struct gm_broker *broker, struct gm_buf *out)
{
    static const char *const names[GM_ACCOUNT_KINDS] = {"outside", "free",   "held",  "jobs",
                                                        "house",   "chains", "bonds", "burnt"};
    int64_t sums[GM_ACCOUNT_KINDS] = {0};
    for (size_t i = 0; i < broker->account_count; i++)
        sums[broker->accounts[i]->row.account.bytes[0]] += broker->accounts[i]->nano;
    family(out, "gradmill_ledger_credits", "gauge", "Balance by kind of account; the sum is 0.");
    for (int i = 0; i < GM_ACCOUNT_KINDS; i++)
        line(out, "gradmill_ledger_credits{account=\"%s\"} %.9f\n", names[i],
             (double)sums[i] * 1e-9);
}

void gm_broker_metrics(const struct gm_broker *broker, struct gm_broker_time now,
                       struct gm_buf *out)
{
    const struct sums sums = sums_of(broker, now.mono_ms);
    results_put(&sums, out);
    figure(out, "gradmill_work_flops_total", "counter",
           "Floating-point operations of accepted results of workers.",
           (double)sums.counts.work_flops);
    figure(out, "gradmill_leases_reissued_total", "counter", "Leases that ended without a result.",
           (double)sums.counts.reissued);
    figure(out, "gradmill_rewinds_total", "counter", "Rechecks that found a wrong step.",
           (double)sums.counts.rewinds);
    figure(out, "gradmill_paused", "gauge", "1 while no leases are issued because a disk is full.",
           broker->paused[0] != '\0');
    figure(out, "gradmill_jobs_running", "gauge", "Running jobs.", (double)sums.running);
    figure(out, "gradmill_workers", "gauge", "Workers that sent a heartbeat in the last minute.",
           (double)sums.workers);
    figure(out, "gradmill_house_workers", "gauge",
           "Trusted workers that sent a heartbeat in the last minute.", (double)sums.house);
    figure(out, "gradmill_keys_banned", "gauge", "Banned keys.", (double)sums.banned);
    figure(out, "gradmill_price_credits", "gauge", "Price of a TFLOPS-hour.",
           (double)gm_broker_price(broker) * 1e-9);
    figure(out, "gradmill_log_entries_total", "counter", "Entries in the ledger.",
           (double)broker->book.next);
    ledger_put(broker, out);
    alarms_put(broker, out);
    jobs_put(broker, out);
}
