#include "roles/broker/report/overview.h"

#include <string.h>

#include "foundations/base/json/json_write.h"
#include "foundations/base/text.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/report/curve.h"
#include "roles/broker/report/listing.h"
#include "roles/broker/report/standing.h"
#include "roles/broker/report/tables.h"
#include "roles/broker/report/timeline.h"
#include "roles/broker/state/checks/alarm.h"
#include "roles/broker/state/devices.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/table.h"

enum { OVERVIEW_BUCKETS = 59, OVERVIEW_JOBS = 200, CHART_BUCKETS = 600 };

static void credits_put(struct gm_buf *out, const char *name, uint64_t nano)
{
    char text[GM_TEXT_CREDITS_CHARS];
    gm_json_write_text(out, name, gm_text_from_credits(text, nano));
}

/* ---- jobs ---- */

/* Writes a job as a JSON object, which it leaves open. */
static void job_put(const struct gm_broker *broker, const struct gm_broker_job *job, uint64_t now,
                    struct gm_buf *out)
{
    char text[GM_WIRE_TEXT_MAX];
    struct gm_row row;
    gm_broker_job_row(broker, job, &row);
    gm_broker_job_text(broker, job, now, text);
    gm_json_write_open(out, NULL, '{');
    gm_row_write(&row, out);
    gm_json_write_text(out, "text", text);
    char assurance[GM_ASSURANCE_CHARS] = "";
    const struct gm_assurance known = gm_broker_assurance(broker, job);
    if (job->loaded && gm_profile_is_exact(job->recipe.profile))
        gm_assurance_text_append(&known, assurance);
    gm_json_write_text(out, "assurance", assurance);
    if (job->budget.priced) {
        credits_put(out, "budget", job->budget.given_nano);
        credits_put(out, "spent", job->budget.spent_nano);
    }
}

static void curves_put(const struct gm_broker_job *job, struct gm_curve_range range, size_t buckets,
                       bool newest_first, struct gm_buf *out)
{
    const struct gm_bytes points = gm_buf_view(&job->losses.curve);
    const uint64_t end = (uint64_t)gm_broker_job_progress(job) + 1;
    const struct gm_curve_choice choice = {
        {range.first, range.end < end ? range.end : end}, buckets, newest_first};
    gm_curve_write(out, "losses", points, false, &choice);
    gm_curve_write(out, "validation", points, true, &choice);
}

bool gm_broker_job_write(const struct gm_broker *broker, struct gm_broker_time now,
                         const uint8_t id[static GM_ID_BYTES], const struct gm_curve_range *range,
                         struct gm_buf *out)
{
    const struct gm_broker_id sought = gm_broker_id_of(id);
    const struct gm_broker_job *job = gm_broker_job_find(broker, &sought);
    if (job == NULL)
        return false;
    job_put(broker, job, now.mono_ms, out);
    gm_broker_job_times_write(job, now.unix_ms, out);
    if (range != NULL) {
        curves_put(job, *range, CHART_BUCKETS, false, out);
        gm_broker_timeline_write(broker, job, true, out);
    }
    gm_json_write_close(out, '}');
    return true;
}

enum gm_status gm_broker_page_ask(struct gm_broker *broker, const struct gm_msg_page_ask *ask)
{
    const struct gm_broker_job *job = gm_broker_job_seen(broker, ask->job);
    const struct gm_broker_time now = broker->event->now;
    struct gm_message reply = {.type = GM_MESSAGE_PAGE};
    struct gm_buf out;
    if (job == NULL)
        return gm_broker_no_job(broker);
    gm_buf_init(&out, GM_PAGE_BYTES_MAX);
    job_put(broker, job, now.mono_ms, &out);
    gm_broker_job_times_write(job, now.unix_ms, &out);
    curves_put(job, (struct gm_curve_range){0, UINT64_MAX}, CHART_BUCKETS, false, &out);
    gm_broker_timeline_write(broker, job, false, &out);
    gm_json_write_text(&out, "currency", broker->config.currency);
    gm_json_write_u64(&out, "unix_ms", now.unix_ms);
    gm_json_write_close(&out, '}');
    const enum gm_status status =
        gm_broker_out_copy(broker->out, gm_buf_view(&out), &reply.page.json);
    gm_buf_fini(&out);
    GM_TRY(status);
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

/* ---- workers ---- */

static void worker_put(const struct gm_broker *broker, const struct gm_key_public *key,
                       uint64_t now, struct gm_buf *out)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    const struct gm_broker_machines machines = gm_broker_machines_of(broker, key, now);
    struct gm_broker_description said;
    struct gm_row row;
    gm_broker_worker_row(broker, key, now, &row);
    gm_json_write_open(out, NULL, '{');
    gm_row_write(&row, out);
    gm_broker_machines_write(&machines, out);
    gm_json_write_open(out, "names", '[');
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++) {
        if (gm_broker_device_online(broker, peer, i, now, &said))
            gm_json_write_text(out, NULL, said.name);
    }
    gm_json_write_close(out, ']');
    gm_json_write_close(out, '}');
}

/* ---- the whole broker ---- */

static void ledger_put(const struct gm_broker *broker, struct gm_buf *out)
{
    static const char *const names[GM_ACCOUNT_KINDS] = {"issued", "free",   "held",  "jobs",
                                                        "house",  "chains", "bonds", "burnt"};
    uint64_t sums[GM_ACCOUNT_KINDS] = {0};
    for (size_t i = 0; i < broker->ledger.account_count; i++) {
        const int64_t nano = broker->ledger.accounts[i]->nano;
        sums[broker->ledger.accounts[i]->row.account.bytes[0]] +=
            (uint64_t)(nano < 0 ? -nano : nano);
    }
    gm_json_write_open(out, "ledger", '{');
    for (int i = 0; i < GM_ACCOUNT_KINDS; i++)
        credits_put(out, names[i], sums[i]);
    gm_json_write_close(out, '}');
}

/* Writes the detected anomalies, newest first. */
static void alarms_put(const struct gm_broker *broker, struct gm_buf *out)
{
    const struct gm_broker_alarms *all = &broker->alarms;
    static const uint8_t none[GM_KEY_SIZE];
    gm_json_write_open(out, "alarms", '[');
    for (uint64_t i = all->total; i > 0 && i + GM_BROKER_ALARMS > all->total; i--) {
        const struct gm_broker_alarm *alarm = &all->newest[(i - 1) % GM_BROKER_ALARMS];
        gm_json_write_open(out, NULL, '{');
        gm_json_write_u64(out, "unix_ms", alarm->unix_ms);
        gm_json_write_text(out, "kind", gm_alarm_names[alarm->kind]);
        if (memcmp(alarm->key.bytes, none, GM_KEY_SIZE) != 0)
            gm_json_write_hex(out, "key", alarm->key.bytes, GM_KEY_SIZE);
        if (memcmp(alarm->job.bytes, none, GM_ID_BYTES) != 0)
            gm_json_write_hex(out, "job", alarm->job.bytes, GM_ID_BYTES);
        gm_json_write_text(out, "text", alarm->text);
        gm_json_write_close(out, '}');
    }
    gm_json_write_close(out, ']');
}

/* Begins a JSON object with the market's totals, and leaves it open. */
static void market_put(const struct gm_broker *broker, struct gm_broker_time now,
                       struct gm_buf *out)
{
    gm_json_write_open(out, NULL, '{');
    gm_json_write_u64(out, "unix_ms", now.unix_ms);
    gm_json_write_text(out, "paused", broker->paused);
    gm_json_write_bool(out, "closed", broker->roster.closed);
    credits_put(out, "price", gm_broker_price(broker));
    gm_json_write_text(out, "currency", broker->config.currency);
    ledger_put(broker, out);
    gm_json_write_u64(out, "jobs_known", broker->job_count);
}

void gm_broker_summary(const struct gm_broker *broker, struct gm_broker_time now,
                       struct gm_buf *out)
{
    const struct gm_broker_census census = gm_broker_census_compute(broker, now.mono_ms);
    market_put(broker, now, out);
    gm_json_write_u64(out, "jobs_running", census.jobs_running);
    gm_json_write_u64(out, "jobs_unfunded", census.jobs_unfunded);
    gm_json_write_u64(out, "workers_online", census.workers + census.trusted_workers);
    gm_json_write_u64(out, "devices_online", census.devices);
    gm_json_write_u64(out, "memory_bytes", census.memory_bytes);
    gm_json_write_u64(out, "members", census.members);
    gm_json_write_u64(out, "anomalies", broker->alarms.total);
    gm_json_write_close(out, '}');
}

void gm_broker_anomalies_write(const struct gm_broker *broker, struct gm_buf *out)
{
    gm_json_write_open(out, NULL, '{');
    alarms_put(broker, out);
}

void gm_broker_overview(const struct gm_broker *broker, struct gm_broker_time now,
                        struct gm_buf *out)
{
    const size_t first = broker->job_count > OVERVIEW_JOBS ? broker->job_count - OVERVIEW_JOBS : 0;
    market_put(broker, now, out);
    gm_json_write_open(out, "jobs", '[');
    for (size_t i = broker->job_count; i-- > first;) {
        job_put(broker, broker->jobs[i], now.mono_ms, out);
        curves_put(broker->jobs[i], (struct gm_curve_range){0, UINT64_MAX}, OVERVIEW_BUCKETS, true,
                   out);
        gm_json_write_close(out, '}');
    }
    gm_json_write_close(out, ']');
    gm_json_write_open(out, "workers", '[');
    for (size_t i = 0; i < gm_broker_worker_index_end(broker); i++) {
        const struct gm_key_public *key = gm_broker_worker_at(broker, i, now.mono_ms);
        if (key != NULL)
            worker_put(broker, key, now.mono_ms, out);
    }
    gm_json_write_close(out, ']');
    alarms_put(broker, out);
}
