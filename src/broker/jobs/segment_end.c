#include "broker/jobs/segment_end.h"

#include <assert.h>

#include "base/text.h"
#include "broker/billing/settle.h"
#include "broker/jobs/job.h"
#include "broker/jobs/lease.h"
#include "broker/jobs/loss_curve.h"
#include "broker/jobs/share.h"
#include "broker/state/disputes.h"
#include "broker/state/doubt.h"
#include "broker/state/provenance.h"
#include "broker/state/query.h"
#include "broker/state/table.h"
#include "broker/state/trust.h"
#include "broker/state/unit.h"

void gm_broker_segment_unplan(const struct gm_broker *broker, struct gm_broker_job *job,
                              const struct gm_broker_segment *segment)
{
    const uint64_t unused = gm_broker_segment_flops(job, segment) -
                            gm_segment_flops(gm_broker_segment_recipe(job), job->sizes.cost,
                                             segment->plan.first, gm_broker_segment_done(segment));
    gm_broker_share_refund(broker, job, segment->lease, unused);
}

void gm_broker_dispute_end(struct gm_broker *broker, struct gm_broker_job *job,
                           struct gm_broker_segment *replay, int loser)
{
    for (int i = 0; i < 2; i++) {
        struct gm_broker_segment *side = gm_broker_dispute_side(job, replay, (uint32_t)i);
        if (side == NULL)
            continue;
        /* Evidence that is on its way is still taken, but decides nothing. */
        if (side->query_count > gm_broker_segment_owed(side))
            gm_broker_query_remove(side, side->queries);
        side->finish = 1;
        side->lease->price = loser < 0 || i == loser ? 0 : side->lease->price;
        gm_broker_segment_touch(job, side);
    }
    replay->dispute = GM_BROKER_DISPUTE_NONE;
    gm_broker_segment_touch(job, replay);
    broker->out->sweep = true;
}

/* A dispute ends with either of the two runs that it is about. */
static enum gm_status segment_remove(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *segment)
{
    assert(segment->lease->segment == segment && !gm_broker_lease_open(segment->lease));
    assert(segment->lease->verdict != GM_VERDICT_PENDING);
    const bool lost = segment->lease->verdict != GM_VERDICT_ACCEPTED;
    struct gm_broker_segment *other = gm_broker_segment_find(broker, &segment->other);
    if (segment->plan.purpose == GM_SEGMENT_REPLAY) {
        gm_broker_dispute_end(broker, job, segment, lost ? 1 : -1);
        /* After a restore it waits as after any start, until the workers are back. */
        if (other != NULL && !broker->restored.pending)
            other->waits_mono_ms = broker->event->now.mono_ms;
    }
    /* A side that the broker has withdrawn was not silent, and gets a lease again. */
    if (segment->plan.purpose == GM_SEGMENT_DISPUTE && other != NULL && !segment->finish &&
        (broker->restored.pending || job->broken)) {
        other->sides_leased &= ~(1u << segment->side);
        gm_broker_segment_touch(job, other);
    }
    for (size_t at = 0; (other = gm_broker_segment_next(job, segment, GM_SEGMENT_REPLAY, &at));)
        gm_broker_dispute_end(broker, job, other, lost ? 0 : -1);
    return gm_broker_segment_remove(broker, job, segment);
}

/* It is about to be paid. Only now does an evaluation count, as nothing would correct it later. */
static enum gm_status evaluation_confirm(struct gm_broker *broker, struct gm_broker_job *job,
                                         const struct gm_broker_segment *segment)
{
    struct gm_broker_task *task = gm_broker_task_find(job, segment->lease->task);
    if (!segment->adopted || task == NULL || task->id.kind != GM_TASK_EVALUATE)
        return GM_OK;
    job->losses.validation = gm_load_u32(segment->results.data);
    GM_TRY(gm_broker_loss_curve_note(job, task->id.step, true, job->losses.validation));
    GM_TRY(gm_broker_task_remove(broker, job, task));
    return job->state == GM_JOB_RUNNING ? gm_broker_job_evaluated(broker, job) : GM_OK;
}

enum gm_status gm_broker_segment_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *segment)
{
    assert(segment->lease->state == GM_BROKER_LEASE_DONE);
    GM_TRY(evaluation_confirm(broker, job, segment));
    GM_TRY(gm_broker_lease_settle(broker, segment->lease, GM_SETTLE_SEGMENT));
    return segment_remove(broker, job, segment);
}

/* The losses of steps that do not count are not shown. */
static enum gm_status losses_forget(struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment)
{
    const uint32_t first = segment->plan.first, end = gm_broker_segment_end(segment);
    for (uint32_t step = first; step < end && !gm_broker_job_repeats(job); step++) {
        GM_TRY(gm_broker_loss_curve_note(job, step, false, GM_STEP_NO_LOSS));
        GM_TRY(gm_broker_loss_curve_note(job, step + 1, true, GM_STEP_NO_LOSS));
    }
    if (end > first)
        job->losses.last = first == 0 ? GM_STEP_NO_LOSS : gm_broker_loss_curve_at(job, first - 1);
    if (end > first && first == 0)
        job->losses.first = GM_STEP_NO_LOSS;
    return GM_OK;
}

enum gm_status gm_broker_segment_void(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *segment, const char *why)
{
    struct gm_broker_lease *lease = segment->lease;
    struct gm_broker_segment *next;
    char hex[GM_KEY_HEX_SIZE], name[GM_BROKER_SEGMENT_NAME_SIZE];
    if (segment->plan.purpose == GM_SEGMENT_TRAIN && !segment->adopted &&
        gm_broker_unit(job)->chained) {
        size_t at = 0;
        if ((next = gm_broker_segment_next(job, segment, GM_SEGMENT_TRAIN, &at)) != NULL)
            GM_TRY(gm_broker_segment_void(broker, job, next, "the segment before it is void"));
        if (gm_broker_segment_done(segment) > 0)
            gm_broker_setback_note(job, "a segment is void (%s)", why);
        GM_TRY(losses_forget(job, segment));
        job->step_mono_ms = broker->event->now.mono_ms;
    }
    if (segment->plan.purpose != GM_SEGMENT_DISPUTE || !segment->finish)
        GM_TRY(gm_broker_out_line(
            broker->out, GM_LOG_INFO, "job %s: %s by key %s is void after %u step%s: %s",
            job->recipe.name, gm_broker_unit(job)->segment_name(lease->task, name),
            gm_key_public_hex(hex, &lease->key), gm_broker_segment_done(segment),
            gm_text_s(gm_broker_segment_done(segment)), why));
    gm_broker_segment_unplan(broker, job, segment);
    GM_TRY(gm_broker_lease_void(broker, &lease->id));
    return segment_remove(broker, job, segment);
}

enum gm_status gm_broker_segment_lose(struct gm_broker *broker, struct gm_broker_segment *segment,
                                      const char *why)
{
    const struct gm_broker_lease *lease = segment->lease;
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
    worker->dropped++;
    gm_broker_mark_set(&worker->mark);
    if (segment->plan.purpose != GM_SEGMENT_DISPUTE && gm_broker_segment_owed(segment) > 0) {
        gm_broker_trust_reset(worker);
        job->tally.silent++;
    }
    broker->offers_serial++;
    job->segments.stalled |= segment->plan.purpose == GM_SEGMENT_TRAIN;
    struct gm_broker_segment *replayed = gm_broker_segment_find(broker, &segment->other);
    if (segment->plan.purpose == GM_SEGMENT_REPLAY && replayed != NULL)
        replayed->quitter = lease->key;
    return gm_broker_segment_void(broker, job, segment, why);
}

/* A result that is not in the weights yet is simply computed again. */
static enum gm_status replica_doubt(struct gm_broker *broker, struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment)
{
    const struct gm_broker_lease *lease = segment->lease;
    struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
    if (lease->task.kind == GM_TASK_EVALUATE)
        return GM_OK;
    if (lease->task.step != job->step)
        return gm_broker_provenance_doubt(job, lease->task.step, false);
    return task != NULL && task->state == GM_BROKER_ACCEPTED &&
                   gm_broker_id_equal(&task->lease, &lease->id)
               ? gm_broker_job_reset(broker, job, task)
               : GM_OK;
}

enum gm_status gm_broker_segment_doubt(struct gm_broker *broker, struct gm_broker_job *job,
                                       const struct gm_broker_segment *segment, uint32_t agreed)
{
    const uint32_t step = gm_broker_differing_step(job, segment, agreed);
    job->segments.suspect = segment->lease->key;
    job->step_mono_ms = broker->event->now.mono_ms;
    GM_TRY(gm_broker_unit(job)->chained ? gm_broker_provenance_doubt(job, step, false)
                                        : replica_doubt(broker, job, segment));
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: step %u is in doubt, because a replay of it differs",
                              job->recipe.name, step);
}

enum gm_status gm_broker_replay_close(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *replay)
{
    return replay->second == GM_BROKER_SECOND_SUSPECT
               ? gm_broker_segment_void(broker, job, replay,
                                        "an audit found mostly zeros, and no other run agrees")
               : gm_broker_segment_pay(broker, job, replay);
}

enum gm_status gm_broker_segment_unreplayed(struct gm_broker *broker, struct gm_broker_job *job,
                                            struct gm_broker_segment *segment)
{
    const struct gm_broker_segment *replay;
    bool silent = false, differs = false;
    for (size_t at = 0; (replay = gm_broker_segment_next(job, segment, GM_SEGMENT_REPLAY, &at));) {
        const uint32_t agreed = gm_broker_agreed(segment, replay);
        if (replay->dispute == GM_BROKER_DISPUTE_NONE)
            continue;
        GM_TRY(gm_broker_segment_doubt(broker, job, segment, agreed));
        silent |= replay->dispute == GM_BROKER_DISPUTE_SILENT;
        differs = true;
    }
    if (!differs && segment->second != GM_BROKER_SECOND_NONE &&
        segment->lease->task.kind != GM_TASK_EVALUATE)
        job->segments.unreplayed += gm_broker_segment_done(segment);
    if (silent)
        gm_broker_trust_reset(gm_broker_worker_find(broker, &segment->lease->key));
    if (differs && !silent && segment->lease->task.kind == GM_TASK_EVALUATE)
        return gm_broker_segment_void(broker, job, segment, "a replay differs from it");
    if (silent || segment->second == GM_BROKER_SECOND_SUSPECT)
        return gm_broker_segment_void(broker, job, segment,
                                      silent
                                          ? "its worker did not answer in a dispute"
                                          : "an audit found mostly zeros, and nobody replayed it");
    return gm_broker_segment_pay(broker, job, segment);
}

/* Segments first, so that the replays that contest them are still there. */
static struct gm_broker_segment *next_to_close(const struct gm_broker_job *job, uint32_t step)
{
    struct gm_broker_segment *found = NULL;
    for (size_t i = 0; i < job->segments.count; i++) {
        struct gm_broker_segment *segment = job->segments.at[i];
        const bool stays = segment->awaits_recheck && job->state == GM_JOB_RUNNING;
        const bool over = job->broken || (gm_broker_segment_step(segment) >= step && !stays);
        if (over && (found == NULL || segment->plan.purpose < found->plan.purpose))
            found = segment;
    }
    return found;
}

enum gm_status gm_broker_segments_close(struct gm_broker *broker, struct gm_broker_job *job,
                                        uint32_t step)
{
    for (struct gm_broker_segment *segment; (segment = next_to_close(job, step)) != NULL;) {
        if (job->loaded && segment->adopted)
            GM_TRY(gm_broker_segment_unreplayed(broker, job, segment));
        else if (job->loaded && segment->plan.purpose == GM_SEGMENT_REPLAY &&
                 gm_broker_segment_delivered(segment))
            GM_TRY(gm_broker_replay_close(broker, job, segment));
        else
            GM_TRY(gm_broker_segment_void(broker, job, segment, "the job no longer needs it"));
    }
    return GM_OK;
}
