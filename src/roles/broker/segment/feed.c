#include "roles/broker/segment/feed.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/jobs/blob_grants.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/segment/deadline.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"
#include "verification/rules/length.h"

/* ---- the buyer ---- */

/* Returns the sender's job with this id, if it takes feeds. Otherwise it writes the error reply and
   returns NULL. */
static struct gm_broker_job *sender_feed_job_find(struct gm_broker *broker,
                                                  const uint8_t id[static GM_ID_BYTES],
                                                  enum gm_status *status)
{
    const struct gm_broker_id name = gm_broker_id_of(id);
    struct gm_broker_job *job = gm_broker_job_find(broker, &name);
    if (job == NULL || !gm_key_public_equal(&job->owner, &broker->event->peer))
        *status = gm_broker_no_job(broker);
    else if (job->loaded && !job->recipe.fed)
        *status = gm_broker_refuse(broker, GM_INVALID, "this job takes no feeds");
    else
        return job;
    return NULL;
}

static bool wants_feed(const struct gm_broker_job *job)
{
    return !gm_broker_job_over(job) && !job->recheck.closing && !job->broken &&
           job->feed_count < gm_broker_feeds_end(job) &&
           job->feed_count < (size_t)gm_broker_job_progress(job) + GM_FEED_AHEAD_MAX;
}

static enum gm_status feeds_reply(struct gm_broker *broker, const struct gm_broker_job *job,
                                  uint64_t step)
{
    const struct gm_broker_feed *feed =
        gm_broker_feed_find(job, step < job->feed_count ? step : job->feed_count - 1);
    struct gm_message reply = {.type = GM_MESSAGE_FEEDS,
                               .feeds = {.count = job->feed_count,
                                         .wanted = wants_feed(job),
                                         .over = gm_broker_job_over(job)}};
    if (feed != NULL && !job->broken)
        memcpy(reply.feeds.answers, feed->at.blob.bytes, GM_ROOT_BYTES);
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

enum gm_status gm_broker_feeds_ask(struct gm_broker *broker, const struct gm_msg_feeds_ask *ask)
{
    enum gm_status status;
    const struct gm_broker_job *job = sender_feed_job_find(broker, ask->job, &status);
    return job == NULL ? status : feeds_reply(broker, job, ask->step);
}

/* Whether the sender has uploaded a blob of this hash and size. Its upload record has the size, and
   shows that the hash does not give access to another key's blob. */
static bool is_uploaded(const struct gm_broker *broker, const struct gm_hash *root,
                        uint64_t size_bytes)
{
    const struct gm_broker_staged *staged =
        gm_broker_staged_find(broker, &broker->event->peer, root);
    return size_bytes == 0 || (staged != NULL && gm_broker_may_name(broker, root) &&
                               staged->size_bytes == size_bytes &&
                               broker->config.blobs.has(broker->config.blobs.ctx, root));
}

static enum gm_status append_check(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_msg_feed *message, const struct gm_feed *feed,
                                   struct gm_error *err)
{
    static const uint8_t none[GM_ROOT_BYTES];
    const struct gm_broker_feed *last = gm_broker_feed_find(job, message->step - 1);
    if (message->step != job->feed_count || !wants_feed(job))
        return gm_error_set(err, GM_STALE,
                            "the job has %zu feeds, and does not take that of step %llu now",
                            job->feed_count, (unsigned long long)message->step);
    if (memcmp(message->after, none, GM_ROOT_BYTES) != 0 &&
        (last == NULL || memcmp(message->after, last->at.blob.bytes, GM_ROOT_BYTES) != 0))
        return gm_error_set(err, GM_STALE, "the feed was made from answers that no longer stand");
    GM_TRY(gm_feed_check(&job->recipe, feed, err));
    if (!is_uploaded(broker, &feed->rows, gm_feed_rows_bytes(&job->recipe, feed)) ||
        !is_uploaded(broker, &feed->prompts, gm_feed_prompts_bytes(&job->recipe, feed)))
        return gm_error_set(err, GM_NOT_FOUND,
                            "this key has not uploaded blobs of the feed's names and sizes");
    return GM_OK;
}

enum gm_status gm_broker_feed(struct gm_broker *broker, const struct gm_msg_feed *message)
{
    enum gm_status status;
    struct gm_error err;
    struct gm_broker_job *job = sender_feed_job_find(broker, message->job, &status);
    if (job == NULL)
        return status;
    const struct gm_feed feed = gm_feed_load(message->feed);
    const struct gm_broker_feed *known = gm_broker_feed_find(job, message->step);
    if (known != NULL && gm_feed_equal(&known->at.fed.feed, &feed))
        return feeds_reply(broker, job, UINT64_MAX);
    status = append_check(broker, job, message, &feed, &err);
    if (status != GM_OK)
        return gm_broker_refuse(broker, status, err.text);
    /* The time for which slots leave the job to better ones starts now, when it has work again. */
    if (gm_broker_feed_awaited(job))
        job->step_mono_ms = job->segments.progress_mono_ms = broker->event->now.mono_ms;
    GM_TRY(gm_broker_feed_append(job, &feed));
    gm_broker_feed_mark_changed(job, job->feeds[message->step]);
    broker->out->sweep = true;
    return feeds_reply(broker, job, UINT64_MAX);
}

/* Makes `last` the job's last step. The job then finishes as it does after the recipe's last step,
   once all checks have ended. */
static enum gm_status job_end_mark(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_feed *last)
{
    last->ends_job = job->touched = broker->out->sweep = true;
    gm_broker_feed_mark_changed(job, last);
    for (size_t i = job->task_count; i-- > 0;) {
        if (job->tasks[i]->id.step > last->step)
            GM_TRY(gm_broker_task_void(broker, job, job->tasks[i]));
    }
    return GM_OK;
}

/* Ends the running segment at the buyer's request. Uploads are unpaid, so it must have lasted at
   least as long as a segment that never gets a feed. */
static void segment_halt(struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_broker_segment *tip = gm_broker_segment_tip(job);
    if (tip == NULL || tip->lease->state != GM_BROKER_LEASE_LIVE || tip->finish ||
        !gm_broker_feed_awaited(job) ||
        !gm_length_waits_too_long(broker->event->now.mono_ms - tip->waits_mono_ms, 0))
        return;
    tip->finish = true;
    gm_broker_segment_deadline_extend(broker, job, tip);
}

enum gm_status gm_broker_feed_halt(struct gm_broker *broker, const struct gm_msg_feed_halt *halt)
{
    enum gm_status status;
    struct gm_broker_job *job = sender_feed_job_find(broker, halt->job, &status);
    if (job == NULL)
        return status;
    struct gm_broker_feed *last = gm_broker_feed_find(job, halt->step - 1);
    if (last == NULL || halt->step != job->feed_count ||
        !gm_broker_fed_step_has_answers(&last->at) ||
        memcmp(halt->after, last->at.blob.bytes, GM_ROOT_BYTES) != 0)
        return gm_broker_refuse(broker, GM_STALE, "these are not the job's last answers");
    if (!halt->ends_job)
        segment_halt(broker, job);
    else if (wants_feed(job))
        GM_TRY(job_end_mark(broker, job, last));
    else if (halt->step != gm_broker_feeds_end(job))
        return gm_broker_refuse(broker, GM_STALE, "the job cannot be ended now");
    return feeds_reply(broker, job, UINT64_MAX);
}

/* ---- the next step ---- */

/* Whether the segment's last step generated other answers than the recorded ones, from which later
   feeds may have been made. */
static bool answers_differ(const struct gm_broker_job *job, const struct gm_broker_segment *segment)
{
    return gm_broker_segment_done(segment) > 0 &&
           !gm_broker_feed_matches_job(job, segment, gm_broker_segment_end(segment) - 1);
}

bool gm_broker_feed_is_ready(const struct gm_broker_job *job, const struct gm_broker_segment *tip)
{
    if (!job->recipe.fed)
        return true;
    return tip == NULL ? job->step < job->feed_count
                       : gm_broker_segment_end(tip) < job->feed_count && !answers_differ(job, tip);
}

/* Returns the training segment whose feeds and answers a second run or a rerun takes, or NULL if it
   is gone. */
static const struct gm_broker_segment *source_segment_of(const struct gm_broker *broker,
                                                         const struct gm_broker_job *job,
                                                         const struct gm_broker_segment *run)
{
    if (run->plan.purpose == GM_SEGMENT_REPLAY)
        return gm_broker_segment_find(broker, &run->checks);
    struct gm_broker_segment *dispute = gm_broker_dispute_of_rerun(job, run);
    return dispute == NULL ? NULL : gm_broker_dispute_side_run(broker, dispute, GM_BROKER_DEFENDER);
}

void gm_broker_next_feed_assign(struct gm_broker *broker, struct gm_broker_job *job,
                                struct gm_broker_segment *segment)
{
    const uint32_t step = gm_broker_segment_end(segment);
    if (!job->recipe.fed || segment->lease->state != GM_BROKER_LEASE_LIVE || segment->finish ||
        gm_feed_exists(&segment->next.fed.feed) ||
        gm_broker_segment_done(segment) == segment->plan.count)
        return;
    if (segment->plan.purpose != GM_SEGMENT_TRAIN) {
        const struct gm_broker_segment *origin = source_segment_of(broker, job, segment);
        segment->finish =
            origin == NULL || step < origin->plan.first || step >= gm_broker_segment_end(origin);
        if (!segment->finish)
            segment->next = gm_broker_segment_fed(origin, step);
    } else if (answers_differ(job, segment) || step >= gm_broker_feeds_end(job)) {
        segment->finish = true;
    } else if (step < job->feed_count) {
        segment->next.fed.feed = job->feeds[step]->at.fed.feed;
    } else if (!gm_broker_feed_awaited(job) ||
               gm_broker_lease_left_ms(broker, segment->lease, broker->event->now.mono_ms) >=
                   broker->config.lease_ms_min / 2) {
        return;
    }
    gm_broker_segment_deadline_extend(broker, job, segment);
}

bool gm_broker_feed_was_read(const struct gm_broker_segment *segment, const struct gm_step_fed *fed)
{
    const struct gm_step_fed *given = &segment->next.fed, kept = gm_step_fed_stored_form(fed);
    return gm_feed_equal(&given->feed, &fed->feed) &&
           (segment->plan.purpose == GM_SEGMENT_TRAIN ||
            gm_hash_equal(&given->answers, &kept.answers));
}

bool gm_broker_feed_is_overdue(const struct gm_broker *broker, const struct gm_broker_job *job,
                               struct gm_broker_segment *segment)
{
    const uint64_t now = broker->event->now.mono_ms;
    const bool waits = segment == gm_broker_segment_tip(job) && gm_broker_feed_awaited(job);
    segment->unfed_ms += segment->unfed_mono_ms != 0 ? now - segment->unfed_mono_ms : 0;
    segment->unfed_mono_ms = waits ? now : 0;
    return waits && gm_length_waits_too_long(segment->unfed_ms,
                                             now - segment->waits_mono_ms - segment->unfed_ms);
}

/* ---- answers ---- */

/* Copies a step's answers and cost to the job. A segment stores the running total of its
   operations, and the job those of each step alone. */
static void step_answers_copy_to_job(struct gm_broker_job *job,
                                     const struct gm_broker_segment *segment, uint32_t step)
{
    struct gm_broker_feed *feed = job->feeds[step];
    feed->at = gm_broker_segment_fed(segment, step);
    feed->at.flops = gm_broker_segment_head(segment, step + 1 - segment->plan.first).last_flops;
    gm_broker_feed_mark_changed(job, feed);
}

void gm_broker_step_answers_record(struct gm_broker_job *job, struct gm_broker_segment *segment,
                                   uint32_t step, const struct gm_hash *blob)
{
    gm_broker_segment_answers_set(segment, step, blob);
    if (gm_broker_feed_matches_job(job, segment, step))
        step_answers_copy_to_job(job, segment, step);
}

bool gm_broker_feeds_match_accepted(const struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment)
{
    for (uint32_t step = segment->plan.first;
         job->recipe.fed && step < gm_broker_segment_end(segment); step++) {
        if (!gm_broker_feed_matches_job(job, segment, step) || !job->feeds[step]->adopted)
            return false;
    }
    return true;
}

/* Returns the paid operations of the steps that a recheck has yet to repeat. */
static uint64_t recheck_remaining_flops(const struct gm_broker_job *job)
{
    const struct gm_feed_cost *cost = &job->sizes.cost.fed;
    uint64_t flops = 0;
    for (uint32_t step = job->step; step < gm_broker_job_head(job) && step < job->feed_count;
         step++) {
        const struct gm_broker_fed_step *at = &job->feeds[step]->at;
        const uint64_t first = job->recipe.tariff == GM_TARIFF_ANSWERS
                                   ? at->flops
                                   : gm_feed_flops(cost, &at->fed.feed, true);
        flops += first;
        flops += gm_broker_provenance_is(job, GM_BROKER_STEPS_SINGLE, step)
                     ? 0
                     : gm_u64_min(first, gm_feed_flops(cost, &at->fed.feed, false));
    }
    return flops;
}

/* Only the segment's last step can differ from the recorded answers, since it ends at the first
   that does. */
enum gm_status gm_broker_feed_answers_accept(struct gm_broker *broker, struct gm_broker_job *job,
                                             const struct gm_broker_segment *segment)
{
    const uint32_t end = gm_broker_segment_end(segment);
    if (!job->recipe.fed)
        return GM_OK;
    const bool replaced = answers_differ(job, segment);
    assert(end <= job->feed_count);
    for (uint32_t step = segment->plan.first; step < end; step++) {
        step_answers_copy_to_job(job, segment, step);
        job->feeds[step]->adopted = true;
    }
    if (!replaced)
        return GM_OK;
    job->feeds[end - 1]->ends_job = false;
    GM_TRY(gm_broker_out_line(
        broker->out, GM_LOG_WARN,
        "job %s: step %u has other answers than before, so its later feeds are dropped",
        job->recipe.name, end - 1));
    GM_TRY(gm_broker_discarded_work_charge(broker, job, recheck_remaining_flops(job)));
    return gm_broker_feeds_drop(broker, job, end);
}

enum gm_status gm_broker_unfed_steps_cut(struct gm_broker *broker, struct gm_broker_job *job)
{
    if (!job->recipe.fed || gm_broker_job_head(job) <= job->feed_count)
        return GM_OK;
    GM_TRY(gm_broker_job_cut(broker, job, "a recheck gave other answers"));
    return gm_broker_job_fill(job);
}

/* The answers' lengths are only the worker's claim, so they may raise the probability but not lower
   it below that for answers of maximum length. The stored feeds have no lengths, and so give that
   minimum. */
uint32_t gm_broker_tokens_replay_ppm(const struct gm_broker_job *job,
                                     const struct gm_broker_segment *segment)
{
    uint64_t most_flops = 0, checked_flops = 0;
    if (!job->recipe.fed)
        return 0;
    for (uint32_t step = segment->plan.first; step < gm_broker_segment_end(segment); step++) {
        const struct gm_feed feed = gm_broker_segment_fed(segment, step).fed.feed;
        most_flops +=
            gm_feed_flops(&job->sizes.cost.fed, &feed, segment->plan.purpose == GM_SEGMENT_TRAIN);
        checked_flops += gm_feed_flops(&job->sizes.cost.fed, &feed, false);
    }
    return (uint32_t)gm_u64_max(
        gm_feed_replay_ppm(most_flops - checked_flops, most_flops),
        gm_feed_replay_ppm(segment->decode_flops, gm_broker_segment_done_flops(job, segment)));
}
