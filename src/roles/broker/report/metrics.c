/* The broker's metrics for Prometheus, in its text format 0.0.4. There are no labels for keys or
   leases, since their number is unbounded. */
#include <inttypes.h>

#include "foundations/base/buf_print.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/report/overview.h"
#include "roles/broker/report/tables.h"
#include "roles/broker/state/checks/alarm.h"
#include "roles/broker/state/devices.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"

static void metric_header_put(struct gm_buf *out, const char *name, const char *type,
                              const char *help)
{
    gm_buf_print(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void metric_put(struct gm_buf *out, const char *name, const char *type, const char *help,
                       double value)
{
    metric_header_put(out, name, type, help);
    gm_buf_print(out, "%s %.17g\n", name, value);
}

/* Escapes a name that a user chose, for use as a quoted label value. */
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

static void keys_count(const struct gm_broker *broker, struct gm_broker_census *census)
{
    for (size_t i = 0; i < broker->worker_count; i++)
        census->banned += broker->workers[i]->banned;
    for (size_t i = 0; i < broker->roster.member_count; i++) {
        const struct gm_broker_member *member = broker->roster.members[i];
        const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &member->key);
        if (member->removed)
            continue;
        census->members++;
        census->worker_members += (member->roles & GM_ROLE_WORKER) != 0;
        census->buyer_members += (member->roles & GM_ROLE_BUYER) != 0;
        census->banned += member->banned && (worker == NULL || !worker->banned);
    }
}

struct gm_broker_census gm_broker_census_compute(const struct gm_broker *broker, uint64_t mono_ms)
{
    struct gm_broker_census census = {0};
    for (size_t i = 0; i < broker->job_count; i++) {
        if (gm_broker_job_is_unfunded(broker, broker->jobs[i]))
            census.jobs_unfunded++;
        else
            census.jobs_running += gm_broker_job_shown_state(broker->jobs[i]) == GM_JOB_RUNNING;
    }
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        const uint64_t before = census.devices;
        struct gm_broker_description said;
        for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
            if (!gm_broker_device_online(broker, peer, slot, mono_ms, &said))
                continue;
            census.devices++;
            census.memory_bytes += said.figures.memory_bytes;
        }
        *(peer->house ? &census.trusted_workers : &census.workers) += census.devices > before;
    }
    keys_count(broker, &census);
    return census;
}

static void results_put(const struct gm_broker_counts *counts, struct gm_buf *out)
{
    const struct gm_broker_tally *tally = &counts->tally;
    const struct {
        const char *finding;
        uint64_t count;
    } rows[] = {{"accepted", counts->accepted}, {"audited", tally->audits},
                {"replayed", tally->replays},   {"replicated", tally->replicas},
                {"wrong", tally->wrong},        {"silent", tally->silent}};
    metric_header_put(
        out, "gradmill_results_total", "counter",
        "Results of untrusted workers, by what happened to them. One may count under several.");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        gm_buf_print(out, "gradmill_results_total{finding=\"%s\"} %" PRIu64 "\n", rows[i].finding,
                     rows[i].count);
}

static void alarms_put(const struct gm_broker *broker, struct gm_buf *out)
{
    metric_header_put(out, "gradmill_alarms_total", "counter",
                      "Anomalies detected since this process started.");
    for (int i = 0; i < GM_ALARM_KINDS; i++)
        gm_buf_print(out, "gradmill_alarms_total{kind=\"%s\"} %" PRIu64 "\n", gm_alarm_names[i],
                     broker->alarms.count[i]);
}

static void jobs_put(const struct gm_broker *broker, struct gm_buf *out)
{
    metric_header_put(out, "gradmill_job_steps", "gauge", "Completed steps of each running job.");
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *job = broker->jobs[i];
        char id[GM_ID_BYTES * 2 + 1];
        if (gm_broker_job_shown_state(job) != GM_JOB_RUNNING || !job->loaded)
            continue;
        gm_hex_encode(id, job->id.bytes, GM_ID_BYTES);
        gm_buf_print(out, "gradmill_job_steps{job=\"%s\",name=\"", id);
        label_put(out, job->recipe.name);
        gm_buf_print(out, "\"} %" PRIu32 "\n", gm_broker_job_progress(job));
    }
}

/* Only buyers with running jobs are listed, so the limit on jobs bounds the number of labels. */
static void buyers_put(const struct gm_broker *broker, struct gm_buf *out)
{
    metric_header_put(
        out, "gradmill_buyer_usage_flops", "gauge",
        "Decayed floating-point operations of each buyer with a running job, as fair share "
        "counts them.");
    for (size_t i = 0; i < broker->buyers.count; i++) {
        const struct gm_broker_buyer *buyer = broker->buyers.at[i];
        char hex[GM_KEY_HEX_SIZE];
        if (buyer->job_count == 0)
            continue;
        gm_buf_print(out, "gradmill_buyer_usage_flops{buyer=\"%s\",name=\"",
                     gm_key_public_hex(hex, &buyer->key));
        label_put(out, gm_broker_key_name(broker, &buyer->key));
        gm_buf_print(out, "\"} %.17g\n", buyer->usage.flops);
    }
}

static void refusals_put(const struct gm_broker_refusals *refused, struct gm_buf *out)
{
    metric_header_put(out, "gradmill_quota_refusals_total", "counter",
                      "Requests that a quota refused.");
    gm_buf_print(out, "gradmill_quota_refusals_total{quota=\"jobs\"} %" PRIu64 "\n", refused->jobs);
    gm_buf_print(out, "gradmill_quota_refusals_total{quota=\"bytes\"} %" PRIu64 "\n",
                 refused->bytes);
    gm_buf_print(out, "gradmill_quota_refusals_total{quota=\"requests\"} %" PRIu64 "\n",
                 refused->requests);
}

static void ledger_put(const struct gm_broker *broker, struct gm_buf *out)
{
    static const char *const names[GM_ACCOUNT_KINDS] = {"outside", "free",   "held",  "jobs",
                                                        "house",   "chains", "bonds", "burnt"};
    int64_t sums[GM_ACCOUNT_KINDS] = {0};
    for (size_t i = 0; i < broker->ledger.account_count; i++)
        sums[broker->ledger.accounts[i]->row.account.bytes[0]] += broker->ledger.accounts[i]->nano;
    metric_header_put(out, "gradmill_ledger_credits", "gauge",
                      "Balance by kind of account; the sum is 0.");
    for (int i = 0; i < GM_ACCOUNT_KINDS; i++)
        gm_buf_print(out, "gradmill_ledger_credits{account=\"%s\"} %.9f\n", names[i],
                     (double)sums[i] * 1e-9);
}

static void counts_put(const struct gm_broker *broker, struct gm_buf *out)
{
    struct gm_broker_counts counts = broker->counts;
    for (size_t i = 0; i < broker->job_count; i++)
        gm_broker_counts_add(&counts, broker->jobs[i], 1);
    results_put(&counts, out);
    metric_put(out, "gradmill_work_flops_total", "counter",
               "Floating-point operations of accepted results of untrusted workers.",
               counts.accepted_flops);
    metric_put(out, "gradmill_leases_reissued_total", "counter",
               "Leases that ended without a usable result.", (double)counts.reissued);
    metric_put(out, "gradmill_rewinds_total", "counter", "Rechecks that found a wrong step.",
               (double)counts.rewinds);
}

static void census_put(const struct gm_broker_census *census, struct gm_buf *out)
{
    metric_put(out, "gradmill_jobs_running", "gauge", "Running jobs, including those that wait.",
               (double)(census->jobs_running + census->jobs_unfunded));
    metric_put(out, "gradmill_jobs_unfunded", "gauge", "Jobs that their budget keeps waiting.",
               (double)census->jobs_unfunded);
    metric_put(out, "gradmill_workers", "gauge", "Untrusted workers with a device that takes work.",
               (double)census->workers);
    metric_put(out, "gradmill_house_workers", "gauge",
               "Trusted workers with a device that takes work.", (double)census->trusted_workers);
    metric_put(out, "gradmill_devices", "gauge", "Devices of both kinds of worker.",
               (double)census->devices);
    metric_put(out, "gradmill_keys_banned", "gauge",
               "Keys banned by the operator or for a wrong result.", (double)census->banned);
    metric_header_put(out, "gradmill_members", "gauge",
                      "Members with each role. One may have both.");
    gm_buf_print(out, "gradmill_members{role=\"worker\"} %" PRIu64 "\n", census->worker_members);
    gm_buf_print(out, "gradmill_members{role=\"buyer\"} %" PRIu64 "\n", census->buyer_members);
}

static void machines_put(const struct gm_broker *broker, uint64_t mono_ms, struct gm_buf *out)
{
    uint64_t counts[GM_ACTIVITY_GONE + 1] = {0};
    for (size_t i = 0; i < gm_broker_worker_index_end(broker); i++) {
        const struct gm_key_public *key = gm_broker_worker_at(broker, i, mono_ms);
        if (key == NULL)
            continue;
        const struct gm_broker_machines all = gm_broker_machines_of(broker, key, mono_ms);
        for (size_t j = 0; j < all.count; j++)
            counts[all.at[j].activity]++;
    }
    metric_header_put(out, "gradmill_machines", "gauge",
                      "Listed worker processes, by what they are doing.");
    for (enum gm_activity i = GM_ACTIVITY_COMPUTING; i <= GM_ACTIVITY_GONE; i++)
        gm_buf_print(out, "gradmill_machines{activity=\"%s\"} %" PRIu64 "\n", gm_activity_name(i),
                     counts[i]);
}

static uint64_t pending_audit_count(const struct gm_broker *broker)
{
    uint64_t count = 0;
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_segment *segment = broker->leases[i]->segment;
        count += broker->leases[i]->audit == GM_BROKER_AUDIT_ANSWERED &&
                 (broker->leases[i]->checking || broker->leases[i]->verdict == GM_VERDICT_PENDING);
        for (size_t j = 0; segment != NULL && j < segment->query_count; j++)
            count += segment->queries[j].state == GM_BROKER_QUERY_ARRIVED &&
                     (segment->plan.purpose != GM_SEGMENT_DISPUTE || segment->queries[j].checking);
    }
    return count;
}

void gm_broker_metrics(const struct gm_broker *broker, struct gm_broker_time now,
                       struct gm_buf *out)
{
    const struct gm_broker_census census = gm_broker_census_compute(broker, now.mono_ms);
    counts_put(broker, out);
    census_put(&census, out);
    machines_put(broker, now.mono_ms, out);
    metric_put(out, "gradmill_audit_queue", "gauge",
               "Answers to audits that have arrived and are not checked yet.",
               (double)pending_audit_count(broker));
    metric_put(out, "gradmill_paused", "gauge",
               "1 while no leases are issued because the broker cannot write.",
               broker->paused[0] != '\0');
    metric_put(out, "gradmill_price_credits", "gauge",
               "Price of a TFLOPS-hour, in the operator's currency.",
               (double)gm_broker_price(broker) / 1e9);
    metric_put(out, "gradmill_log_entries_total", "counter", "Entries in the ledger.",
               (double)broker->ledger.book.next);
    gm_broker_uploads_metrics(&broker->uploads, out);
    ledger_put(broker, out);
    alarms_put(broker, out);
    jobs_put(broker, out);
    buyers_put(broker, out);
    refusals_put(&broker->buyers.refused, out);
}
