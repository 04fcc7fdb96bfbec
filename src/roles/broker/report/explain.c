#include "roles/broker/report/explain.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/money.h"
#include "foundations/base/text.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/members/admitted.h"
#include "roles/broker/report/overview.h"
#include "roles/broker/report/rounds.h"
#include "roles/broker/report/segments.h"
#include "roles/broker/report/standing.h"
#include "roles/broker/schedule/share_requests.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/straggler.h"

enum { STORY_BYTES_MAX = 8 << 10, SLOW_LINES_MAX = 8, REPLICA_LINES_MAX = 20 };

static void line_print(struct gm_buf *out, const char *format, ...) GM_PRINTF(2, 3);
static void line_print(struct gm_buf *out, const char *format, ...)
{
    char text[GM_WIRE_TEXT_MAX + 64];
    va_list arguments;
    va_start(arguments, format);
    const int length = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    gm_buf_append(out, text, length < (int)sizeof text ? (size_t)length : sizeof text - 1);
    gm_buf_append(out, "\n", 1);
}

static const char *elapsed_text(char out[GM_TEXT_SIZE_CHARS], uint64_t now_ms, uint64_t since_ms)
{
    return gm_text_from_seconds(out, now_ms > since_ms ? (double)(now_ms - since_ms) / 1000 : 0);
}

/* Lists the anomalies that were detected for a key or a job, newest first. */
static void anomalies_explain(const struct gm_broker *broker, const struct gm_key_public *key,
                              const struct gm_broker_id *job, struct gm_buf *out)
{
    const struct gm_broker_alarms *all = &broker->alarms;
    char when[GM_TEXT_SIZE_CHARS];
    for (uint64_t i = all->total; i > 0 && i + GM_BROKER_ALARMS > all->total; i--) {
        const struct gm_broker_alarm *alarm = &all->newest[(i - 1) % GM_BROKER_ALARMS];
        if ((key != NULL && gm_key_public_equal(&alarm->key, key)) ||
            (job != NULL && memcmp(alarm->job.bytes, job->bytes, GM_ID_BYTES) == 0))
            line_print(out, "anomaly, %s ago%s",
                       elapsed_text(when, broker->event->now.unix_ms, alarm->unix_ms), alarm->text);
    }
}

/* ---- a job ---- */

static void slow_leases_explain(const struct gm_broker *broker, const struct gm_broker_job *job,
                                struct gm_buf *out)
{
    char hex[GM_KEY_HEX_SIZE], when[GM_TEXT_SIZE_CHARS];
    size_t count = 0;
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        const bool backed = lease->slow || lease->role == GM_BROKER_OVERTAKEN;
        if (!gm_broker_id_equal(&lease->job, &job->id) ||
            !(backed || gm_broker_lease_lags(broker, job, lease)) || count++ >= SLOW_LINES_MAX)
            continue;
        if (!backed)
            line_print(out, "key %s has held step %u gradient %u for %s without delivering it",
                       gm_key_public_hex(hex, &lease->key), lease->task.step, lease->task.index,
                       elapsed_text(when, broker->event->now.unix_ms, lease->granted_unix_ms));
        else
            line_print(out,
                       "key %s was slow with step %u gradient %u, so a trusted worker got it too",
                       gm_key_public_hex(hex, &lease->key), lease->task.step, lease->task.index);
    }
    if (count > SLOW_LINES_MAX)
        line_print(out, "%zu tasks in all were slow", count);
}

static void segments_explain(const struct gm_broker *broker, const struct gm_broker_job *job,
                             struct gm_buf *out)
{
    char text[GM_WIRE_TEXT_MAX], hex[GM_KEY_HEX_SIZE];
    const struct gm_diloco *diloco = &job->recipe.diloco;
    if (gm_broker_is_diloco(job))
        (void)snprintf(text, sizeof text,
                       "it uses DiLoCo: in each round %u replicas take %u inner step%s, and %u "
                       "connected device%s can run them",
                       diloco->replicas, diloco->inner_steps, gm_text_s(diloco->inner_steps),
                       job->segments.supply.capacity.segment_devices,
                       gm_text_s(job->segments.supply.capacity.segment_devices));
    else
        gm_broker_choice_text(job, text);
    line_print(out, "%s", text);
    const size_t shown = gm_broker_is_diloco(job) ? REPLICA_LINES_MAX : SLOW_LINES_MAX;
    for (size_t i = 0; i < job->segments.count && i < shown; i++) {
        gm_broker_segment_text(broker, job, job->segments.at[i], broker->event->now.mono_ms, text);
        line_print(out, "key %s, %s", gm_key_public_hex(hex, &job->segments.at[i]->lease->key),
                   text);
    }
    if (job->segments.count > shown)
        line_print(out, "it has %zu open segments in all", job->segments.count);
    const struct gm_key_public *awaited = &job->segments.supply.awaited;
    if (gm_broker_key_is_busy_elsewhere(broker, job, awaited))
        line_print(out, "its second run is queued at key %s, which serves another job%s",
                   gm_key_public_hex(hex, awaited),
                   broker->config.draws_evenly || job->segments.second.choice == GM_SECOND_NAMED
                       ? ""
                       : "; a broker with --draw even would take an idle key");
}

static void unreached_notes_write(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  struct gm_buf *out)
{
    const struct gm_assurance known = gm_broker_assurance(broker, job);
    char text[GM_ASSURANCE_CHARS] = "";
    gm_unreached_text_append(&known.unreached, text);
    for (const char *at = text; *at != '\0'; at += strcspn(at, "\n") + 1)
        line_print(out, "%.*s", (int)strcspn(at, "\n"), at);
}

static void job_explain(const struct gm_broker *broker, const struct gm_broker_job *job,
                        struct gm_buf *out)
{
    const struct gm_broker_time now = broker->event->now;
    char text[GM_WIRE_TEXT_MAX], when[GM_TEXT_SIZE_CHARS];
    gm_broker_job_text(broker, job, now.mono_ms, text);
    line_print(out, "job %s: %s", job->loaded ? job->recipe.name : "?", text);
    anomalies_explain(broker, NULL, &job->id, out);
    slow_leases_explain(broker, job, out);
    unreached_notes_write(broker, job, out);
    if (job->state != GM_JOB_RUNNING || job->broken)
        return;
    if (gm_broker_admitted_workers_text(broker, job, text))
        line_print(out, "%s", text);
    segments_explain(broker, job, out);
    if (gm_broker_job_over(job))
        return;
    gm_broker_share_explain(broker, job, out);
    const char *unit = gm_broker_unit(job)->word;
    const bool repeats = gm_broker_job_repeats(job);
    if (repeats)
        line_print(out, "its newest state is at %s %u of %u, and its recheck is at %s %u", unit,
                   gm_broker_job_head(job), job->recipe.step_count, unit, job->step);
    else if (gm_broker_is_diloco(job) && job->step < job->recipe.step_count)
        line_print(out, "round %u began %s ago", job->step + 1,
                   elapsed_text(when, now.mono_ms, job->step_mono_ms));
    else if (!gm_broker_in_segments(job))
        line_print(out, "step %u of %u began %s ago", job->step, job->recipe.step_count,
                   elapsed_text(when, now.mono_ms, job->step_mono_ms));
    if (job->budget.stopped_unix_ms != 0 && repeats)
        line_print(
            out,
            "the recheck has waited for %s: gradmill recheck pays for it, gradmill recheck --keep "
            "goes on with the doubtful weights, and gradmill budget changes --redo or the other "
            "limits; without a choice the job is ended after 30 d",
            elapsed_text(when, now.unix_ms, job->budget.stopped_unix_ms));
    else if (job->budget.stopped_unix_ms != 0)
        line_print(
            out,
            "its budget has blocked it since %s; it is ended after 30 d unless gradmill budget "
            "adds credits or changes its limits",
            elapsed_text(when, now.unix_ms, job->budget.stopped_unix_ms));
    if (job->rewinds > 0)
        line_print(out, "%llu recheck%s found a wrong %s, and recomputed the %ss after it",
                   (unsigned long long)job->rewinds, gm_text_s(job->rewinds), unit, unit);
}

/* ---- a lease ---- */

static const char *verdict_text(const struct gm_broker_lease *lease)
{
    switch (lease->verdict) {
    case GM_VERDICT_PENDING:
        return "its result has arrived and waits for an audit or a replay";
    case GM_VERDICT_ACCEPTED:
        return "its result was accepted";
    case GM_VERDICT_REJECTED:
        return "its result was proven wrong";
    case GM_VERDICT_VOID:
        if (lease->role == GM_BROKER_SEGMENT)
            return "it is not paid: its state or an audit's evidence did not arrive, it began from "
                   "a void segment, or it lost a dispute";
        return lease->audit == GM_BROKER_AUDIT_SILENT
                   ? "an audit got no valid answer in time: it is not paid, and a trusted worker "
                     "repeats the task"
                   : "its result is not used: the job has moved on or ended, or another result "
                     "came first";
    default:
        return gm_broker_lease_open(lease) ? "it is being worked on"
                                           : "it ended without a result: the task was reissued";
    }
}

/* Returns a name for the lease's work, such as "step 3 gradient 1" or "a segment from step 3". */
static const char *work_text(const struct gm_broker *broker, const struct gm_broker_lease *lease,
                             char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    if (job != NULL && gm_broker_is_diloco(job))
        return gm_broker_round_task_text(job, lease->task, out);
    if (lease->role == GM_BROKER_SEGMENT)
        (void)snprintf(out, GM_WIRE_TEXT_MAX, "a segment from step %u", lease->task.step);
    else
        (void)snprintf(out, GM_WIRE_TEXT_MAX, "step %u %s %u", lease->task.step,
                       gm_task_kind_name(lease->task.kind), lease->task.index);
    return out;
}

static void lease_explain(const struct gm_broker *broker, const struct gm_broker_lease *lease,
                          struct gm_buf *out)
{
    const struct gm_broker_time now = broker->event->now;
    char hex[GM_KEY_HEX_SIZE], when[GM_TEXT_SIZE_CHARS];
    char text[GM_WIRE_TEXT_MAX];
    line_print(out, "lease of %s, given to %s %s ago", work_text(broker, lease, text),
               gm_key_public_hex(hex, &lease->key),
               elapsed_text(when, now.unix_ms, lease->granted_unix_ms));
    if (lease->segment != NULL)
        gm_broker_segment_text(broker, gm_broker_job_find(broker, &lease->job), lease->segment,
                               broker->event->now.mono_ms, text);
    line_print(out, "%s", lease->segment != NULL ? text : verdict_text(lease));
    if (gm_broker_unanswered(lease))
        line_print(out,
                   "a trusted worker's replay of the task will show whether the result was wrong");
    if (lease->price != 0)
        line_print(out, "it is paid at %s per TFLOPS-hour, once its result is accepted",
                   GM_MONEY(lease->price, broker->config.currency));
    else
        line_print(out, "it is not paid: it stated no price");
}

/* ---- a worker ---- */

static void slot_explain(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                         uint32_t number, struct gm_buf *out)
{
    const struct gm_broker_slot *slot = &peer->slots[number];
    const uint64_t now = broker->event->now.mono_ms;
    char text[GM_WIRE_TEXT_MAX], when[GM_TEXT_SIZE_CHARS];
    const struct gm_broker_parked request = gm_broker_slot_request(peer, number);
    const struct gm_machine_state state = gm_broker_device_state(broker, peer, number, now);
    if (state.activity > GM_ACTIVITY_IDLE)
        line_print(out, "slot %u is %s: %s", number, gm_activity_name(state.activity), state.why);
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        if (!gm_broker_lease_open(lease) || lease->slot != number ||
            !gm_key_public_equal(&lease->key, &peer->key))
            continue;
        line_print(out, "slot %u works on %s", number, work_text(broker, lease, text));
        return;
    }
    if (state.activity == GM_ACTIVITY_GONE)
        line_print(out, "slot %u was last heard %s ago", number,
                   elapsed_text(when, now, slot->heard_mono_ms));
    else if (state.activity == GM_ACTIVITY_IDLE && !state.online)
        line_print(out, "slot %u is idle, and does not ask for work", number);
    if (!state.online)
        return;
    gm_broker_idle_text(broker, &request, text);
    if (gm_broker_group_is_at_work(broker, peer, number))
        gm_text_append(text, sizeof text, "; its group of equal devices is computing a segment");
    line_print(out, "slot %u: %s", number, text);
}

static void worker_segments_explain(const struct gm_broker *broker, const struct gm_key_public *key,
                                    struct gm_buf *out)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, key);
    char text[GM_WIRE_TEXT_MAX];
    size_t count = 0, unpaid = 0, stuck = 0;
    for (size_t i = 0; i < own.count; i++) {
        const struct gm_broker_segment *segment = own.at[i]->segment;
        if (segment == NULL)
            continue;
        const struct gm_broker_job *job = gm_broker_job_find(broker, &own.at[i]->job);
        unpaid += segment->adopted && segment->second != GM_BROKER_SECOND_NONE &&
                  own.at[i]->verdict == GM_VERDICT_PENDING;
        stuck += gm_broker_second_run_mandatory(segment) && segment->adopted &&
                 job->segments.supply.lacks_second &&
                 gm_broker_second_run_wanted(broker, job, segment);
        if (count++ >= SLOW_LINES_MAX)
            continue;
        gm_broker_segment_text(broker, job, segment, broker->event->now.mono_ms, text);
        line_print(out, "%s", text);
    }
    if (count > SLOW_LINES_MAX)
        line_print(out, "it has %zu open segments in all", count);
    if (unpaid > 0)
        line_print(out, "the pay for %zu segment%s waits for a replay by another key", unpaid,
                   gm_text_s(unpaid));
    if (stuck > 0)
        line_print(
            out,
            "the job requires that replay for %zu of them, and no other connected worker can run "
            "it now",
            stuck);
}

static void worker_explain(const struct gm_broker *broker, const struct gm_key_public *key,
                           struct gm_buf *out)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    char count[GM_TEXT_SIZE_CHARS];
    if (worker != NULL && worker->banned)
        line_print(out, "this key is banned permanently: %s", worker->why);
    if (worker != NULL)
        line_print(
            out,
            "%s operations of its results were verified; until that is %u times the size of a "
            "shard, every shard of that size is replayed before it counts (segments are audited "
            "more often instead)",
            gm_text_from_count(count, worker->verified_flops), broker->config.replay_first);
    if (gm_broker_key_has_unanswered_audit(broker, key))
        line_print(
            out,
            "it left an audit challenge unanswered, or a job ended while its result was "
            "contested: all its pay stays in escrow until a trusted worker has replayed that task");
    for (uint32_t i = 0; peer != NULL && i < GM_SLOTS_MAX; i++) {
        if (peer->slots[i].there ||
            gm_broker_device_state(broker, peer, i, broker->event->now.mono_ms).activity !=
                GM_ACTIVITY_GONE)
            slot_explain(broker, peer, i, out);
    }
    worker_segments_explain(broker, key, out);
    anomalies_explain(broker, key, NULL, out);
    if (peer == NULL)
        line_print(out, "it has not connected since the broker started, or for a long time");
}

/* ---- requests for an explanation ---- */

/* Only the lease's worker, those who may see its job, and the operator may ask about a lease. */
static bool lease_visible(const struct gm_broker *broker, const struct gm_broker_lease *lease)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    const struct gm_key_public *peer = &broker->event->peer;
    return gm_key_public_equal(&lease->key, peer) ||
           (job != NULL && gm_broker_job_visible(broker, job, peer)) ||
           gm_key_public_equal(&broker->config.key->public_key, peer);
}

static bool job_or_lease_explain(const struct gm_broker *broker,
                                 const uint8_t id_bytes[static GM_ID_BYTES], struct gm_buf *out)
{
    const struct gm_broker_id id = gm_broker_id_of(id_bytes);
    const struct gm_broker_lease *lease = gm_broker_lease_find(broker, &id);
    const struct gm_broker_job *job = gm_broker_job_seen(broker, id_bytes);
    if (job != NULL)
        job_explain(broker, job, out);
    else if (lease != NULL && lease_visible(broker, lease))
        lease_explain(broker, lease, out);
    else
        return false;
    return true;
}

/* Explains the job, lease or worker `what`. Returns false if it is unknown, or the sender may not
   ask about it. */
static bool subject_explain(const struct gm_broker *broker, struct gm_bytes what,
                            struct gm_buf *out)
{
    const struct gm_key_public *peer = &broker->event->peer;
    struct gm_key_public key;
    if (what.size_bytes == GM_ID_BYTES)
        return job_or_lease_explain(broker, what.data, out);
    if (what.size_bytes != GM_KEY_BYTES)
        return false;
    memcpy(key.bytes, what.data, GM_KEY_BYTES);
    if (!gm_key_public_equal(&key, peer) &&
        !gm_key_public_equal(&broker->config.key->public_key, peer) &&
        !gm_broker_is_house(broker, peer))
        return false;
    worker_explain(broker, &key, out);
    return true;
}

enum gm_status gm_broker_explain_ask(struct gm_broker *broker, const struct gm_msg_explain_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_EXPLAIN};
    struct gm_buf out;
    gm_buf_init(&out, STORY_BYTES_MAX);
    const bool known = subject_explain(broker, ask->what, &out);
    enum gm_status status = gm_broker_out_copy(broker->out, gm_buf_view(&out), &reply.explain.text);
    gm_buf_fini(&out);
    GM_TRY(status);
    return known ? gm_broker_out_reply(broker->out, broker->event->handle, &reply)
                 : gm_broker_refuse(broker, GM_NOT_FOUND,
                                    "no job, lease or worker of that name that you may ask about");
}

bool gm_broker_explanation_write(struct gm_broker *broker, struct gm_broker_time now,
                                 struct gm_bytes what, struct gm_buf *out)
{
    const struct gm_broker_event event = {.now = now, .peer = broker->config.key->public_key};
    broker->event = &event;
    const bool known = subject_explain(broker, what, out);
    broker->event = NULL;
    return known;
}
