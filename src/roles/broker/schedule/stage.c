/* Staged blobs are those uploaded for a submission. They count against their key's quota for an
   hour, and beyond that while a job that makes no progress holds them. Those of a cancelled job are
   called spare: they save a corrected submission the upload, but are deleted as soon as anybody
   needs the room. */
#include "roles/broker/billing/terms.h"
#include "roles/broker/jobs/access.h"
#include "roles/broker/schedule/quota.h"
#include "roles/broker/schedule/requester.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

enum { UNPAID_KEPT = 256 }; /* This many cancelled jobs that have cost nothing are kept. */

/* Whether the job was cancelled before it paid for any work. It still takes up disk space for the
   weights that came with it. */
static bool was_cancelled_before_paying(const struct gm_broker *broker,
                                        const struct gm_broker_job *job)
{
    return job->state == GM_JOB_CANCELLED && job->budget.priced && gm_broker_price(broker) != 0 &&
           job->budget.spent_nano == 0;
}

enum touch { KEEP, SPARE, NEEDED };
struct touching {
    struct gm_broker *broker;
    const struct gm_broker_job *job;
    enum touch how;
};

static void staged_blob_mark(void *ctx, const struct gm_hash *root)
{
    const struct touching *touching = ctx;
    struct gm_broker *broker = touching->broker;
    struct gm_broker_staged *staged = gm_broker_staged_find(broker, &touching->job->owner, root);
    if (staged == NULL)
        return;
    if (touching->how == KEEP)
        staged->since_mono_ms = broker->event->now.mono_ms;
    else
        staged->spare = touching->how == SPARE;
}

static void job_blobs_mark(struct gm_broker *broker, const struct gm_broker_job *job,
                           enum touch how)
{
    struct touching touching = {broker, job, how};
    if (how == SPARE && job->loaded)
        gm_recipe_blobs(&job->recipe, staged_blob_mark, &touching);
    gm_broker_job_inputs(job, staged_blob_mark, &touching);
    gm_broker_job_checkpoints(job, staged_blob_mark, &touching);
}

void gm_broker_stages_release(struct gm_broker *broker)
{
    bool any = false;
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        if (job->state != GM_JOB_CANCELLED || job->released)
            continue;
        job->released = any = true;
        job_blobs_mark(broker, job, SPARE);
    }
    for (size_t i = 0; any && i < broker->index.active_count; i++) {
        if (broker->index.active[i]->state == GM_JOB_RUNNING)
            job_blobs_mark(broker, broker->index.active[i], NEEDED);
    }
    broker->buyers.spares |= any;
}

/* Removes cancelled jobs that have cost nothing, except for the newest `kept`. Without `anybody`,
   only the jobs of `needy` and of keys with less than the deposit go, since a stranger's upload
   must not cost a paying buyer a job. */
static enum gm_status unpaid_jobs_remove(struct gm_broker *broker, size_t kept,
                                         const struct gm_broker_buyer *needy, bool anybody)
{
    size_t count = 0;
    for (size_t i = broker->job_count; i-- > 0;) {
        struct gm_broker_job *job = broker->jobs[i];
        char hex[2 * GM_ID_BYTES + 1];
        if (!was_cancelled_before_paying(broker, job) ||
            !(anybody || job->buyer == needy || job->buyer->unfunded) || count++ < kept)
            continue;
        gm_hex_encode(hex, job->id.bytes, GM_ID_BYTES);
        GM_TRY(gm_broker_out_line(broker->out, GM_LOG_INFO,
                                  "job %s was cancelled unpaid, and is removed to make room", hex));
        GM_TRY(gm_broker_job_forget(broker, job));
    }
    return GM_OK;
}

/* Frees the blobs of cancelled jobs, to make room for an upload by `needy` or, if that is NULL,
   because the disk is filling up. */
static enum gm_status spare_blobs_drop(struct gm_broker *broker,
                                       const struct gm_broker_buyer *needy)
{
    broker->buyers.spares = false;
    GM_TRY(unpaid_jobs_remove(broker, 0, needy, false));
    for (size_t i = broker->staged_count; i-- > 0;) {
        if (broker->staged[i]->spare)
            GM_TRY(gm_broker_staged_remove(broker, i));
    }
    return gm_broker_buyers_refresh(broker, broker->event->now.unix_ms);
}

enum gm_status gm_broker_stage(struct gm_broker *broker)
{
    const struct gm_broker_event *event = broker->event;
    struct gm_broker_staged *staged = gm_broker_staged_find(broker, &event->peer, &event->root);
    const uint64_t known_bytes = staged != NULL ? staged->size_bytes : 0;
    struct gm_broker_buyer *buyer;
    struct gm_broker_excess excess;
    GM_TRY(gm_broker_buyer_get(broker, &event->peer, &buyer));
    buyer->unfunded = gm_broker_quota(broker, buyer).unfunded;
    if (staged != NULL)
        staged->spare = false;
    if (staged == NULL || event->size_bytes > known_bytes) {
        const uint64_t more_bytes = event->size_bytes - known_bytes;
        if (broker->buyers.spares && gm_broker_bytes_exceed(broker, buyer, more_bytes, &excess))
            GM_TRY(spare_blobs_drop(broker, buyer));
        if (gm_broker_bytes_exceed(broker, buyer, more_bytes, &excess))
            return gm_broker_excess_reply(broker, &excess);
        /* A size cannot shrink, or the bytes already uploaded would escape the quota. */
    } else if (event->size_bytes < known_bytes) {
        return gm_broker_refuse(broker, GM_INVALID, "this blob was announced with a larger size");
    }
    buyer->staged_count += staged == NULL;
    buyer->staged_bytes += event->size_bytes - known_bytes;
    if (staged == NULL)
        GM_TRY(gm_broker_staged_add(broker, &event->peer, &event->root, &staged));
    if (staged->size_bytes != event->size_bytes || (event->held && staged->awaited)) {
        staged->awaited = !event->held;
        staged->size_bytes = event->size_bytes;
        gm_broker_mark_set(&staged->mark);
    }
    staged->since_mono_ms = event->now.mono_ms;
    return gm_broker_ok(broker);
}

static bool is_expired(const struct gm_broker *broker, const struct gm_broker_staged *staged)
{
    const uint64_t now = broker->event->now.mono_ms;
    return now > staged->since_mono_ms && now - staged->since_mono_ms > broker->config.stage_ms;
}

static bool job_holds_blobs_idle(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    if (job->state != GM_JOB_RUNNING)
        return was_cancelled_before_paying(broker, job);
    return job->step == 0 || job->budget.stopped_unix_ms != 0 || job->buyer->unfunded;
}

static enum gm_status expired_staged_blobs_drop(struct gm_broker *broker)
{
    bool any = false;
    for (size_t i = 0; !any && i < broker->staged_count; i++)
        any = is_expired(broker, broker->staged[i]);
    for (size_t i = 0; any && i < broker->job_count; i++) {
        if (job_holds_blobs_idle(broker, broker->jobs[i]))
            job_blobs_mark(broker, broker->jobs[i], KEEP);
    }
    for (size_t i = broker->staged_count; any && i-- > 0;) {
        if (is_expired(broker, broker->staged[i]))
            GM_TRY(gm_broker_staged_remove(broker, i));
    }
    return GM_OK;
}

static bool disk_is_short(const struct gm_broker *broker)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    uint64_t used_bytes, max_bytes;
    blobs->usage(blobs->ctx, &used_bytes, &max_bytes);
    return broker->config.quotas.disk_bytes != 0 && used_bytes > max_bytes / 2;
}

enum gm_status gm_broker_stages_tick(struct gm_broker *broker)
{
    gm_broker_stages_release(broker);
    const bool is_short = disk_is_short(broker);
    if (broker->buyers.spares && is_short)
        GM_TRY(spare_blobs_drop(broker, NULL));
    GM_TRY(unpaid_jobs_remove(broker, is_short ? 0 : UNPAID_KEPT, NULL, is_short));
    GM_TRY(expired_staged_blobs_drop(broker));
    return gm_broker_buyers_tick(broker);
}
