#include "roles/broker/jobs/kept_results.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/token/token.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/recheck.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"

static uint32_t past_count(const struct gm_broker_job *job, uint32_t step)
{
    uint32_t count = 0;
    for (size_t i = 0; i < job->past_count; i++)
        count += job->past[i]->id.step == step;
    return count;
}

bool gm_broker_step_shown(const struct gm_broker_job *job, uint32_t step)
{
    return step % job->recipe.checkpoint_every == 0 ||
           step + 1 == gm_broker_loss_curve_last_step(job, step);
}

/* Gradients of a step that is shown, as many as may be. */
static bool worth_keeping(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_task *task, const struct gm_broker_lease *lease)
{
    return task->id.kind == GM_TASK_GRADIENT && task->state == GM_BROKER_ACCEPTED &&
           (task->traced || !gm_broker_may_use_shards(job)) &&
           gm_broker_step_shown(job, task->id.step) && lease != NULL &&
           lease->attestation.size_bytes != 0 &&
           past_count(job, task->id.step) < broker->config.past_max;
}

static enum gm_status keep(struct gm_broker_job *job, const struct gm_broker_task *task,
                           const struct gm_broker_lease *lease)
{
    struct gm_broker_past *past;
    GM_TRY(gm_broker_past_add(job, task->id, &past));
    return gm_broker_text_set(&past->attestation, gm_broker_text_view(&lease->attestation));
}

enum gm_status gm_broker_task_retire(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_task *task)
{
    const struct gm_broker_lease *lease = gm_broker_lease_find(broker, &task->lease);
    GM_TRY(gm_broker_provenance_credit(broker, job, task));
    if (worth_keeping(broker, job, task, lease))
        GM_TRY(keep(job, task, lease));
    return gm_broker_task_remove(broker, job, task);
}

enum gm_status gm_broker_past_forget(struct gm_broker *broker, struct gm_broker_job *job,
                                     uint32_t first, uint32_t last)
{
    for (size_t i = job->past_count; i-- > 0;) {
        if (job->past[i]->id.step >= first && job->past[i]->id.step <= last)
            GM_TRY(gm_broker_past_remove(broker, job, i));
    }
    return GM_OK;
}

uint32_t gm_broker_past_newest(const struct gm_broker_job *job)
{
    return job->past_count == 0 ? UINT32_MAX : job->past[job->past_count - 1]->id.step;
}

/* ---- what a buyer asks ---- */

/* The counter also has replays that a ban or a recheck has made worthless. */
static uint64_t steps_replayed(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_assurance known = gm_broker_assurance(broker, job);
    /* A round that rests on one key has at least one inner step without a replay. */
    const uint64_t unconfirmed = gm_u64_min(known.single - known.moved, job->segments.steps);
    return gm_u64_min(job->segments.replayed, known.rounds ? job->segments.steps - unconfirmed
                                                           : known.repeated + known.unrecorded);
}

enum gm_status gm_broker_job_audit_ask(struct gm_broker *broker,
                                       const struct gm_msg_job_audit_ask *ask)
{
    const struct gm_broker_job *job = gm_broker_job_seen(broker, ask->job);
    if (job == NULL)
        return gm_broker_no_job(broker);
    struct gm_message reply = {.type = GM_MESSAGE_JOB_AUDIT};
    reply.job_audit = (struct gm_msg_job_audit){
        .results = job->tally.results,
        .accepted = job->tally.accepted,
        .audits = job->tally.audits,
        .full_sets = job->tally.full_sets,
        .tiles = job->tally.tiles,
        .replays = job->tally.replays,
        .replicas = job->tally.replicas,
        .wrong = job->tally.wrong,
        .silent = job->tally.silent,
        .drawn = job->tally.drawn.replays,
        .drawn_wrong = job->tally.found.replays,
        .sampled = job->tally.drawn.audits * job->tally.samples,
        .sampled_wrong = job->tally.found.audits * job->tally.samples,
        .segment_steps = job->segments.steps,
        .segment_audits = job->segments.audits,
        .segment_audit_ppm = job->segments.audit_ppm,
        .segment_replayed = steps_replayed(broker, job),
        .segment_unreplayed = job->segments.unreplayed,
        .zero_audits = job->zero_audits,
    };
    memcpy(reply.job_audit.job, job->id.bytes, GM_ID_BYTES);
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

enum gm_status gm_broker_kept_ask(struct gm_broker *broker, const struct gm_msg_kept_ask *ask)
{
    const struct gm_broker_job *job = gm_broker_job_seen(broker, ask->job);
    if (job == NULL)
        return gm_broker_no_job(broker);
    const uint32_t delivered = gm_broker_delivered_step(broker, job);
    size_t end = job->past_count;
    while (end > 0 && job->past[end - 1]->id.step > delivered)
        end--;
    if (end == 0)
        return gm_broker_refuse(broker, GM_NOT_FOUND,
                                "the job keeps no results that can be redone");
    uint32_t step = job->past[end - 1]->id.step;
    size_t count = past_count(job, step);
    uint8_t *results = gm_broker_out_room(broker->out, count * GM_KEPT_BYTES);
    if (results == NULL)
        return GM_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        const struct gm_broker_past *past = job->past[end - count + i];
        struct gm_hash name = gm_token_hash(gm_broker_text_view(&past->attestation));
        gm_store_u32(results + i * GM_KEPT_BYTES, past->id.index);
        memcpy(results + i * GM_KEPT_BYTES + 4, name.bytes, GM_ROOT_BYTES);
    }
    struct gm_message reply = {.type = GM_MESSAGE_KEPT};
    reply.kept = (struct gm_msg_kept){step, {results, count * GM_KEPT_BYTES}};
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

enum gm_status gm_broker_result_ask(struct gm_broker *broker, const struct gm_msg_result_ask *ask)
{
    const struct gm_broker_job *job = gm_broker_job_seen(broker, ask->job);
    if (job == NULL)
        return gm_broker_no_job(broker);
    for (size_t i = 0; i < job->past_count; i++) {
        const struct gm_broker_past *past = job->past[i];
        if (past->id.step != ask->step || past->id.index != ask->shard)
            continue;
        struct gm_message reply = {.type = GM_MESSAGE_RESULT};
        GM_TRY(gm_broker_out_copy(broker->out, gm_broker_text_view(&past->attestation),
                                  &reply.result.attestation));
        return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
    }
    return gm_broker_refuse(broker, GM_NOT_FOUND, "the job keeps no such result");
}
