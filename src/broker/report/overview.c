#include "broker/report/overview.h"

#include <string.h>

#include "base/json_write.h"
#include "base/text.h"
#include "broker/billing/ledger.h"
#include "broker/billing/terms.h"
#include "broker/report/alarm.h"
#include "broker/schedule/lease.h"
#include "broker/schedule/loss_curve.h"
#include "broker/schedule/requester.h"
#include "broker/state/doubt.h"
#include "broker/state/escrow.h"
#include "broker/state/table.h"

enum { CURVE_POINTS = 120, JOBS_SHOWN = 200, HERE_MS = 60000 };

static void credits_put(struct gm_buf *out, const char *name, uint64_t nano)
{
    char text[GM_TEXT_CREDITS_CHARS];
    gm_json_write_text(out, name, gm_text_from_credits(text, nano));
}

/* ---- jobs ---- */

static double float_from(uint32_t bits)
{
    float value;
    memcpy(&value, &bits, sizeof value);
    return value;
}

/* [step, loss] pairs, as many as a small drawing can show; the newest is among them. */
static void curve_put(struct gm_buf *out, const struct gm_broker_job *job, const char *name,
                      size_t at_bytes)
{
    const size_t points = job->curve.size_bytes / GM_POINT_BYTES;
    const size_t end = (size_t)gm_broker_job_head(job) + 1;
    const size_t count = points < end ? points : end;
    const size_t every = count / CURVE_POINTS + 1;
    size_t seen = 0;
    gm_json_write_open(out, name, '[');
    for (size_t i = count; i-- > 0;) {
        const uint32_t bits = gm_load_u32(job->curve.data + i * GM_POINT_BYTES + at_bytes);
        if (bits >= GM_BROKER_LOSS_EMPTY_ROUND || seen++ % every != 0)
            continue;
        gm_json_write_open(out, NULL, '[');
        gm_json_write_u64(out, NULL, i);
        gm_json_write_real(out, NULL, float_from(bits));
        gm_json_write_close(out, ']');
    }
    gm_json_write_close(out, ']');
}

static uint64_t seconds_left(const struct gm_broker_job *job)
{
    const struct gm_recipe *recipe = &job->recipe;
    const uint64_t tokens = (uint64_t)recipe->samples_per_step * recipe->tokens_per_sample;
    return job->tokens_per_s == 0
               ? 0
               : tokens *
                     (recipe->step_count - gm_broker_job_head(job) + gm_broker_recheck_steps(job)) /
                     job->tokens_per_s;
}

static void job_put(const struct gm_broker *broker, const struct gm_broker_job *job, uint64_t now,
                    struct gm_buf *out)
{
    static const char *const states[] = {"", "running", "done", "cancelled", "diverged", "failed"};
    char text[GM_WIRE_TEXT_MAX];
    gm_broker_job_text(broker, job, now, text);
    gm_json_write_open(out, NULL, '{');
    gm_json_write_hex(out, "id", job->id.bytes, GM_ID_BYTES);
    gm_json_write_text(out, "name", job->loaded ? job->recipe.name : "?");
    gm_json_write_text(out, "state", states[gm_broker_job_shown_state(job)]);
    gm_json_write_text(out, "profile", job->loaded ? gm_profile_name(job->recipe.profile) : "?");
    gm_json_write_text(out, "text", text);
    gm_json_write_u64(out, "step", gm_broker_job_head(job));
    gm_json_write_u64(out, "steps", job->loaded ? job->recipe.step_count : 0);
    gm_json_write_real(out, "loss", float_from(gm_broker_loss_newest(job)));
    gm_json_write_real(out, "loss_validation", float_from(gm_broker_loss_curve_validation(job)));
    gm_json_write_u64(out, "tokens_per_s", job->state == GM_JOB_RUNNING ? job->tokens_per_s : 0);
    gm_json_write_u64(out, "seconds_left",
                      job->loaded && job->state == GM_JOB_RUNNING ? seconds_left(job) : 0);
    gm_json_write_u64(out, "reissued", job->reissued);
    gm_json_write_u64(out, "rejected", job->rejected);
    gm_json_write_u64(out, "rewinds", job->rewinds);
    gm_json_write_u64(out, "doubtful_steps", job->doubtful_steps);
    if (job->budget.priced) {
        credits_put(out, "budget", job->budget.given_nano);
        credits_put(out, "spent", job->budget.spent_nano);
    }
    curve_put(out, job, "losses", 0);
    curve_put(out, job, "validation", 4);
    gm_json_write_close(out, '}');
}

/* ---- workers ---- */

/* As cheap as can be: hundreds are looked at while others wait. */
static bool is_here(const struct gm_broker_slot *slot, uint64_t now)
{
    return slot->there && (now <= slot->heard_mono_ms || now - slot->heard_mono_ms < HERE_MS);
}

static void slots_put(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                      uint64_t now, struct gm_buf *out)
{
    uint64_t memory_bytes = 0;
    uint64_t flops_per_s = 0;
    uint64_t count = 0;
    uint64_t price_min = 0;
    gm_json_write_open(out, "names", '[');
    for (uint32_t i = 0; peer != NULL && i < GM_SLOTS_MAX; i++) {
        if (!is_here(&peer->slots[i], now))
            continue;
        count++;
        gm_json_write_text(out, NULL, peer->slots[i].name);
        if (price_min == 0 || peer->slots[i].price_min < price_min)
            price_min = peer->slots[i].price_min;
        memory_bytes += peer->slots[i].memory_bytes;
        flops_per_s += gm_broker_rate(broker, &peer->key, i, GM_PROFILE_EXACT);
    }
    gm_json_write_close(out, ']');
    gm_json_write_u64(out, "devices", count);
    gm_json_write_u64(out, "memory_bytes", memory_bytes);
    gm_json_write_u64(out, "flops_per_s", flops_per_s);
    credits_put(out, "price_min", price_min);
}

static void record_put(const struct gm_broker_worker *worker, struct gm_buf *out)
{
    const struct gm_broker_escrow *pay = &worker->purse.escrow;
    uint64_t proven = 0;
    for (uint32_t i = 0; i < worker->proven_count; i++)
        proven += worker->proven[i].flops_per_s;
    gm_json_write_u64(out, "proven_flops_per_s", proven);
    gm_json_write_u64(out, "verified_flops", worker->verified_flops);
    gm_json_write_u64(out, "tasks_done", worker->accepted);
    gm_json_write_u64(out, "tasks_dropped", worker->dropped);
    gm_json_write_u64(out, "accepted_flops",
                      gm_broker_escrow_held(&worker->escrow) + worker->escrow.released);
    credits_put(out, "earned", gm_broker_escrow_held(pay) + pay->released);
    gm_json_write_text(out, "banned", worker->banned ? worker->why : "");
}

static void worker_put(const struct gm_broker *broker, const struct gm_key_public *key,
                       const struct gm_broker_worker *worker, uint64_t now, struct gm_buf *out)
{
    static const struct gm_broker_worker unknown; /* has done nothing yet */
    gm_json_write_open(out, NULL, '{');
    gm_json_write_hex(out, "key", key->bytes, GM_KEY_SIZE);
    gm_json_write_bool(out, "house", gm_broker_is_house(broker, key));
    slots_put(broker, gm_broker_peer_find(broker, key), now, out);
    record_put(worker != NULL ? worker : &unknown, out);
    gm_json_write_close(out, '}');
}

static void workers_put(const struct gm_broker *broker, uint64_t now, struct gm_buf *out)
{
    gm_json_write_open(out, "workers", '[');
    for (size_t i = 0; i < broker->worker_count; i++)
        worker_put(broker, &broker->workers[i]->key, broker->workers[i], now, out);
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        bool here = false;
        for (uint32_t j = 0; j < GM_SLOTS_MAX; j++)
            here = here || is_here(&peer->slots[j], now);
        if (here && gm_broker_worker_find(broker, &peer->key) == NULL)
            worker_put(broker, &peer->key, NULL, now, out);
    }
    gm_json_write_close(out, ']');
}

/* ---- all ---- */

static void ledger_put(const struct gm_broker *broker, struct gm_buf *out)
{
    static const char *const names[GM_ACCOUNT_KINDS] = {"issued", "free",   "held",  "jobs",
                                                        "house",  "chains", "bonds", "burnt"};
    uint64_t sums[GM_ACCOUNT_KINDS] = {0};
    for (size_t i = 0; i < broker->account_count; i++) {
        const int64_t nano = broker->accounts[i]->nano;
        sums[broker->accounts[i]->row.account.bytes[0]] += (uint64_t)(nano < 0 ? -nano : nano);
    }
    gm_json_write_open(out, "ledger", '{');
    for (int i = 0; i < GM_ACCOUNT_KINDS; i++)
        credits_put(out, names[i], sums[i]);
    gm_json_write_close(out, '}');
}

/* The newest first. */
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

void gm_broker_overview(const struct gm_broker *broker, struct gm_broker_time now,
                        struct gm_buf *out)
{
    const size_t first = broker->job_count > JOBS_SHOWN ? broker->job_count - JOBS_SHOWN : 0;
    gm_json_write_open(out, NULL, '{');
    gm_json_write_u64(out, "unix_ms", now.unix_ms);
    gm_json_write_text(out, "paused", broker->paused);
    credits_put(out, "price", gm_broker_price(broker));
    gm_json_write_text(out, "currency", broker->config.currency);
    ledger_put(broker, out);
    gm_json_write_u64(out, "jobs_known", broker->job_count);
    gm_json_write_open(out, "jobs", '[');
    for (size_t i = broker->job_count; i-- > first;)
        job_put(broker, broker->jobs[i], now.mono_ms, out);
    gm_json_write_close(out, ']');
    workers_put(broker, now.mono_ms, out);
    alarms_put(broker, out);
}
