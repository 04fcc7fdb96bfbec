#include "roles/broker/schedule/retention.h"

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "roles/broker/jobs/checkpoints.h"
#include "roles/broker/jobs/job_open.h"
#include "roles/broker/schedule/requester.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"

enum { UNFETCHED_DAYS = 90 };
/* The pause after a removal lets the sweep of blobs show how much that has freed. */
enum { EVICT_EVERY_MS = 60000 };

static bool awaits_fetch(const struct gm_broker_job *job)
{
    return !job->fetched && job->step > 0;
}

uint64_t gm_broker_job_kept_ms(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const uint64_t kept_ms = broker->config.job_kept_ms;
    return kept_ms != 0 && awaits_fetch(job)
               ? gm_u64_max(kept_ms, (uint64_t)UNFETCHED_DAYS * GM_DAY_MS)
               : kept_ms;
}

/* An earlier checkpoint is not the result, unless it is the best one. */
static bool is_result(const struct gm_broker *broker, const struct gm_broker_job *job,
                      uint64_t step)
{
    const uint32_t delivered = gm_broker_delivered_step(broker, job);
    return gm_broker_job_shown_state(job) != GM_JOB_RUNNING && !gm_broker_job_rechecking(job) &&
           step > 0 && (step == delivered || step == gm_broker_checkpoints_best(job, delivered));
}

enum gm_status gm_broker_fetched(struct gm_broker *broker, const struct gm_msg_fetched *fetched)
{
    const struct gm_broker_id id = gm_broker_id_of(fetched->job);
    struct gm_broker_job *job = gm_broker_job_find(broker, &id);
    if (job == NULL || !gm_broker_job_visible(broker, job, &broker->event->peer))
        return gm_broker_no_job(broker);
    if (!job->fetched && gm_key_public_equal(&job->owner, &broker->event->peer) &&
        is_result(broker, job, fetched->step)) {
        gm_broker_job_visit(job);
        job->fetched = job->dirty = true;
        job->ended_mono_ms = broker->event->now.mono_ms;
    }
    return gm_broker_ok(broker);
}

static bool is_older(const struct gm_broker *broker, const struct gm_broker_job *job,
                     uint64_t age_ms)
{
    return job->state != GM_JOB_RUNNING && age_ms != 0 &&
           gm_u64_saturating_sub(broker->event->now.mono_ms, job->ended_mono_ms) > age_ms;
}

static bool needs_room(const struct gm_broker *broker)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    return broker->event->now.mono_ms - broker->evicted_mono_ms >= EVICT_EVERY_MS &&
           (gm_broker_disk_is_tight(broker) ||
            (blobs->is_disk_short != NULL && blobs->is_disk_short(blobs->ctx)));
}

static enum gm_status job_expire(struct gm_broker *broker, struct gm_broker_job *job)
{
    char after[GM_TEXT_SIZE_CHARS];
    const uint64_t age_ms = broker->event->now.mono_ms - job->ended_mono_ms;
    GM_TRY(gm_broker_out_line(
        broker->out, awaits_fetch(job) ? GM_LOG_WARN : GM_LOG_INFO,
        "job %s %s %s ago%s: its weights are removed", job->loaded ? job->recipe.name : "?",
        job->fetched ? "was fetched" : "ended", gm_text_from_seconds(after, (double)age_ms / 1000),
        awaits_fetch(job) ? " and was never fetched" : ""));
    return gm_broker_job_forget(broker, job);
}

enum gm_status gm_broker_jobs_tick(struct gm_broker *broker)
{
    struct gm_broker_job *oldest = NULL;
    for (size_t i = broker->job_count; i-- > 0;) {
        struct gm_broker_job *job = broker->jobs[i];
        gm_broker_job_trim(broker, job);
        if (is_older(broker, job, gm_broker_job_kept_ms(broker, job)))
            GM_TRY(job_expire(broker, job));
        else if (is_older(broker, job, broker->config.job_kept_ms) &&
                 (oldest == NULL || job->ended_unix_ms <= oldest->ended_unix_ms))
            oldest = job;
    }
    if (oldest == NULL || !needs_room(broker))
        return GM_OK;
    broker->evicted_mono_ms = broker->event->now.mono_ms;
    return job_expire(broker, oldest);
}
