#include "roles/broker/schedule/missing.h"

#include <stdio.h>

#include "foundations/base/text.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/jobs/access.h"
#include "roles/broker/jobs/ban.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/job_end.h"
#include "roles/broker/jobs/job_open.h"
#include "roles/broker/jobs/kept_results.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/unanswered.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"

enum {
    REREAD_MS = 60000, /* A damaged recipe or program is decoded again after this time. */
    /* If no blob has come back for this long, a job that would lose only its running step computes
       it again. */
    STEP_REDO_MS = 600000,
    /* For this long after an upload has resumed a job, a SUBMIT of the same recipe continues that
       job. */
    RESUBMIT_MS = 86400000,
};
static const uint64_t WAIT_MAX_MS = (uint64_t)30 * 24 * 3600 * 1000;

/* ---- what is missing ---- */

struct count {
    const struct gm_broker_blobs *blobs;
    size_t missing;
    struct gm_hash first;
};

static void missing_blob_tally(void *ctx, const struct gm_hash *root)
{
    static const struct gm_hash none;
    struct count *count = ctx;
    if (gm_hash_equal(root, &none) || count->blobs->has(count->blobs->ctx, root))
        return;
    if (count->missing++ == 0)
        count->first = *root;
}

static bool checkpoint_is_complete(const struct gm_broker *broker,
                                   const struct gm_broker_kept *kept)
{
    struct count count = {.blobs = &broker->config.blobs};
    for (uint32_t i = 0; i < kept->root_count; i++)
        missing_blob_tally(&count, &kept->roots[i]);
    return count.missing == 0;
}

static bool has_tasks(const struct gm_broker_job *job, uint32_t step)
{
    for (size_t i = 0; i < job->task_count; i++) {
        if (job->tasks[i]->id.step == step)
            return true;
    }
    return false;
}

/* Returns how many of the job's feeds (the data for each step) come before the first that lacks a
   blob, or UINT32_MAX if none does. */
static uint32_t complete_feed_count(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    struct count count = {.blobs = &broker->config.blobs};
    for (uint32_t step = 0; step < job->feed_count; step++) {
        gm_broker_fed_blobs(&job->feeds[step]->at, missing_blob_tally, &count);
        if (count.missing > 0)
            return step;
    }
    return UINT32_MAX;
}

/* Returns the newest complete checkpoint to resume from, or NULL to start over. Earlier checkpoints
   that a task still needs must be complete too. The others may be missing, though a ban can then
   only mark the job as doubtful. */
static const struct gm_broker_kept *fallback_checkpoint_find(const struct gm_broker *broker,
                                                             const struct gm_broker_job *job)
{
    const struct gm_broker_kept *found = NULL;
    const uint32_t fed = complete_feed_count(broker, job);
    for (size_t i = 0; i < job->kept_count && job->kept[i]->step <= fed; i++) {
        if (checkpoint_is_complete(broker, job->kept[i]))
            found = job->kept[i];
        else if (has_tasks(job, job->kept[i]->step))
            break;
    }
    return found;
}

void gm_broker_missing_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                            char out[static GM_WIRE_TEXT_MAX])
{
    if (job->state != GM_JOB_RUNNING) {
        (void)snprintf(
            out, GM_WIRE_TEXT_MAX,
            "%.80s; the broker is missing %.220s: ask its operator to put the blobs back",
            job->text, job->failure);
        return;
    }
    const struct gm_broker_kept *kept = fallback_checkpoint_find(broker, job);
    (void)snprintf(
        out, GM_WIRE_TEXT_MAX,
        "paused: the broker is missing %.220s. The job goes on by itself once the operator has "
        "put the blobs back. Or run the same submit again: it continues this job from step %u%s, "
        "and you do not pay twice",
        job->failure, kept != NULL ? kept->step : 0,
        job->missing.inputs && (kept == NULL || kept->step < job->step) ? " or later" : "");
}

/* Counts what a loaded job lacks, and describes it. */
static void job_missing_blobs_update(const struct gm_broker *broker, struct gm_broker_job *job,
                                     uint64_t now)
{
    struct count count = {.blobs = &broker->config.blobs};
    char hex[GM_HASH_HEX_SIZE];
    gm_broker_job_inputs(job, missing_blob_tally, &count);
    const size_t inputs = count.missing;
    gm_broker_job_checkpoints(job, missing_blob_tally, &count);
    const size_t tensors = count.missing - inputs;
    gm_broker_job_results(broker, job, missing_blob_tally, &count);
    if (count.missing != job->missing.count)
        job->missing.changed_mono_ms = now;
    job->missing.count = count.missing;
    job->missing.inputs = inputs > 0;
    if (count.missing == 0)
        return;
    (void)snprintf(job->failure, sizeof job->failure,
                   "%zu blob%s (%zu of the dataset or base model, %zu of checkpoints, %zu of "
                   "results), such as %s",
                   count.missing, gm_text_s(count.missing), inputs, tensors,
                   count.missing - inputs - tensors, gm_hash_hex(hex, &count.first));
}

/* Reads the recipe and the programs, all or none. */
static enum gm_status job_read(const struct gm_broker *broker, struct gm_broker_job *job,
                               uint64_t now, struct gm_error *why)
{
    char hex[GM_HASH_HEX_SIZE];
    const enum gm_status status = gm_broker_job_read(broker, job, &job->missing.root, why);
    if (status == GM_OK)
        return GM_OK;
    const char *kind = gm_hash_equal(&job->missing.root, &job->recipe_root) ? "recipe" : "program";
    /* The job's id stands in for its unknown name in the log. */
    gm_hex_encode(job->recipe.name, job->id.bytes, GM_ID_BYTES);
    job->missing.inputs = true;
    job->missing.reread_mono_ms = status == GM_NOT_FOUND ? 0 : now + REREAD_MS;
    if (status == GM_NOT_FOUND)
        (void)snprintf(job->failure, sizeof job->failure, "the job's %s, blob %s, and perhaps more",
                       kind, gm_hash_hex(hex, &job->missing.root));
    else
        (void)snprintf(job->failure, sizeof job->failure, "a readable %s, blob %s (%.100s)", kind,
                       gm_hash_hex(hex, &job->missing.root), why->text);
    return status;
}

static void missing_summary_update(struct gm_broker_missing *summary,
                                   const struct gm_broker_job *job)
{
    summary->any = summary->any || job->broken;
    summary->unread = summary->unread || !job->loaded;
}

struct gm_broker_missing gm_broker_missing(const struct gm_broker *broker)
{
    return broker->missing;
}

void gm_broker_shared_roots(const struct gm_broker *broker, gm_broker_visit visit, void *ctx)
{
    bool wanted = false;
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *job = broker->index.active[i];
        wanted = wanted || (job->state == GM_JOB_RUNNING && !job->loaded);
    }
    for (size_t i = 0; wanted && i < broker->index.active_count; i++)
        gm_broker_job_inputs(broker->index.active[i], visit, ctx);
}

/* ---- pausing ---- */

enum gm_status gm_broker_missing_load(struct gm_broker *broker, struct gm_broker_job *job,
                                      uint64_t mono_ms, struct gm_error *err)
{
    struct gm_error why = {.text = ""};
    const enum gm_status status = job_read(broker, job, mono_ms, &why);
    if (gm_broker_passes(status))
        return gm_error_set(err, status, "a job: %.400s", why.text);
    if (job->loaded)
        job_missing_blobs_update(broker, job, mono_ms);
    job->broken = !job->loaded || job->missing.count > 0;
    job->missing.since_mono_ms = mono_ms;
    missing_summary_update(&broker->missing, job);
    return job->loaded && job->state == GM_JOB_RUNNING ? gm_broker_job_fill(job) : GM_OK;
}

static enum gm_status pause_log(struct gm_broker *broker, const struct gm_broker_job *job)
{
    char hex[(2 * GM_ID_BYTES) + 1];
    gm_hex_encode(hex, job->id.bytes, GM_ID_BYTES);
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s is paused: the broker is missing %.220s", hex, job->failure);
}

enum gm_status gm_broker_missing_begin(struct gm_broker *broker)
{
    size_t finished = 0;
    if (!broker->missing.any)
        return GM_OK;
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
        if (job == NULL || !job->broken)
            continue;
        if (gm_broker_lease_open(lease))
            GM_TRY(gm_broker_lease_withdraw(broker, lease, "blobs of the job are missing"));
        /* The comparison is given up, or the key's escrow would stay frozen as long as the job is
           paused. */
        else if (gm_broker_unanswered(lease))
            gm_broker_unanswered_end(broker, lease);
    }
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *job = broker->jobs[i];
        finished += job->broken && job->state != GM_JOB_RUNNING;
        if (job->broken && job->state == GM_JOB_RUNNING)
            GM_TRY(pause_log(broker, job));
    }
    if (finished > 0)
        GM_TRY(gm_broker_out_line(
            broker->out, GM_LOG_WARN,
            "blobs are missing of %zu finished job%s; gradmill status says which", finished,
            gm_text_s(finished)));
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "blobs are missing: mount the broker's blob folder, or copy them "
                              "into it; no restart is needed");
}

/* ---- resuming ---- */

/* Brings a job up to date once its recipe is readable. Bans and a restore have skipped it while its
   tasks and their costs were unknown. */
static enum gm_status job_update_after_load(struct gm_broker *broker, struct gm_broker_job *job)
{
    gm_broker_job_visit(job);
    job->listing.archive_stale = true;
    broker->out->sweep = true;
    if (job->state == GM_JOB_RUNNING)
        GM_TRY(gm_broker_job_fill(job));
    for (size_t i = 0; job->state == GM_JOB_RUNNING && job->restore.lost_nano != 0 &&
                       i < broker->lease_count && gm_broker_budget_shortfall_nano(broker, job) > 0;
         i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        if (!gm_broker_id_equal(&lease->job, &job->id))
            continue;
        lease->price = 0;
        gm_broker_mark_set(&lease->mark);
    }
    return GM_OK;
}

static enum gm_status job_resume(struct gm_broker *broker, struct gm_broker_job *job)
{
    const uint64_t now = broker->event->now.mono_ms;
    job->broken = false;
    job->failure[0] = '\0';
    job->ended_mono_ms = job->step_mono_ms = now;
    broker->out->sweep = true;
    if (job->state != GM_JOB_RUNNING)
        return GM_OK;
    job->missing.resubmit_until_mono_ms = now + RESUBMIT_MS;
    job->touched = job->news = true;
    broker->checks_wanted = true;
    return gm_broker_out_line(broker->out, GM_LOG_INFO,
                              "job %s: has the blobs that it needs, and goes on at step %u",
                              job->recipe.name, job->step);
}

/* Checks whether a job's blobs are back, and resumes it if so. Sets *read if its recipe has only
   now been loaded; the caller then enforces the bans. */
static enum gm_status job_blobs_recheck(struct gm_broker *broker, struct gm_broker_job *job,
                                        bool *read)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    const uint64_t now = broker->event->now.mono_ms;
    struct gm_error why = {.text = ""};
    if (!job->loaded) {
        if (now < job->missing.reread_mono_ms || !blobs->has(blobs->ctx, &job->missing.root) ||
            job_read(broker, job, now, &why) != GM_OK)
            return GM_OK;
        *read = true;
        GM_TRY(job_update_after_load(broker, job));
    }
    job_missing_blobs_update(broker, job, now);
    return job->missing.count == 0 ? job_resume(broker, job) : GM_OK;
}

/* The operator owes what was paid for lost work, as after a restore (broker/restore.h). */
static enum gm_status loss_refund(struct gm_broker *broker, struct gm_broker_job *job,
                                  uint64_t spent_nano)
{
    struct gm_broker_debt *debt;
    if (job->budget.spent_nano <= spent_nano)
        return GM_OK;
    const enum gm_status status =
        gm_broker_debt_add(broker, &broker->config.key->public_key, &job->id, &debt);
    if (status != GM_OK && status != GM_EXISTS)
        return status;
    debt->owner = job->owner;
    debt->nano += job->budget.spent_nano - spent_nano;
    gm_broker_mark_set(&debt->mark);
    job->restore.owed_nano = debt->nano;
    job->budget.spent_nano = spent_nano;
    return GM_OK;
}

/* Removes the job's records of `step` and later steps, and every incomplete checkpoint. */
static enum gm_status steps_drop(struct gm_broker *broker, struct gm_broker_job *job, uint32_t step)
{
    static const struct gm_hash unknown;
    for (uint32_t later = step; later < job->step; later++)
        GM_TRY(gm_broker_provenance_record(job, later, &unknown));
    for (size_t i = job->kept_count; i-- > 0;) {
        const uint32_t at = job->kept[i]->step;
        if (at < step && checkpoint_is_complete(broker, job->kept[i]))
            continue;
        GM_TRY(gm_broker_past_forget(broker, job, at, at));
        GM_TRY(gm_broker_kept_remove(broker, job, i));
    }
    return gm_broker_past_forget(broker, job, step, UINT32_MAX);
}

/* Rolls a job whose inputs are present back to a complete checkpoint, so that the other missing
   blobs are computed again. */
static enum gm_status job_roll_back_to_checkpoint(struct gm_broker *broker,
                                                  struct gm_broker_job *job)
{
    /* A running recheck starts over from the checkpoints that are left. */
    if (gm_broker_job_repeats(job)) {
        GM_TRY(gm_broker_tasks_close(broker, job, 0));
        gm_broker_job_step_set(job, gm_broker_job_head(job));
    }
    const struct gm_broker_kept *found = fallback_checkpoint_find(broker, job);
    struct gm_broker_kept kept = found != NULL ? *found : (struct gm_broker_kept){.step = 0};
    struct gm_bytes roots = {(const uint8_t *)kept.roots, kept.root_count * sizeof *kept.roots};
    GM_TRY(gm_broker_out_copy(broker->out, roots, &roots));
    kept.roots = (struct gm_hash *)roots.data;
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: goes back from step %u to step %u at the operator's cost, "
                              "because blobs are lost",
                              job->recipe.name, job->step, kept.step));
    GM_TRY(gm_broker_tasks_close(broker, job, kept.step));
    gm_broker_setback_note(job, "the broker lost the blobs of later steps");
    /* Unanswered challenges are no longer followed up, since their inputs may be missing. */
    GM_TRY(gm_broker_unanswered_drop(broker, &job->id, NULL));
    GM_TRY(loss_refund(broker, job, kept.spent_nano));
    GM_TRY(steps_drop(broker, job, kept.step));
    GM_TRY(gm_broker_feeds_drop(broker, job, complete_feed_count(broker, job)));
    if (kept.step < job->step && job->recheck.outcome == GM_JOB_DONE)
        job->recheck.outcome = 0;
    job->step = kept.step;
    job->tally.drawn = kept.drawn;
    job->dirty = true;
    if (kept.root_count > 0)
        GM_TRY(gm_broker_job_go_on(broker, job, &kept));
    else if (job->recipe.given_count == job->recipe.state_count)
        GM_TRY(gm_broker_job_begin(broker, job, NULL));
    else
        GM_TRY(gm_broker_job_fill(job));
    return job_resume(broker, job);
}

static enum gm_status job_timeouts_apply(struct gm_broker *broker, struct gm_broker_job *job)
{
    const uint64_t now = broker->event->now.mono_ms;
    if (job->state != GM_JOB_RUNNING) {
        if (now - job->missing.since_mono_ms <= WAIT_MAX_MS)
            job->ended_mono_ms = now;
        return GM_OK;
    }
    if (now - job->missing.since_mono_ms > WAIT_MAX_MS)
        return gm_broker_job_end(broker, job, GM_JOB_FAILED,
                                 "failed: its blobs were missing for 30 days");
    if (job->missing.inputs || now - job->missing.changed_mono_ms < STEP_REDO_MS)
        return GM_OK;
    const struct gm_broker_kept *kept = fallback_checkpoint_find(broker, job);
    return (kept != NULL ? kept->step : 0) == gm_broker_job_head(job)
               ? job_roll_back_to_checkpoint(broker, job)
               : GM_OK;
}

enum gm_status gm_broker_missing_tick(struct gm_broker *broker)
{
    struct gm_broker_missing summary = {.any = false};
    bool read = false;
    if (!broker->missing.any)
        return GM_OK;
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        if (job->broken)
            GM_TRY(job_blobs_recheck(broker, job, &read));
        if (job->broken)
            GM_TRY(job_timeouts_apply(broker, job));
        missing_summary_update(&summary, job);
    }
    broker->missing = summary;
    if (read)
        GM_TRY(gm_broker_bans_enforce(broker));
    broker->out->sweep = broker->out->sweep || !summary.any;
    return summary.any ? GM_OK
                       : gm_broker_out_line(broker->out, GM_LOG_INFO, "no job lacks blobs now");
}

struct gm_broker_job *gm_broker_missing_find(const struct gm_broker *broker,
                                             const struct gm_hash *recipe)
{
    struct gm_broker_job *resumed = NULL;
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        if (!gm_hash_equal(&job->recipe_root, recipe) ||
            gm_broker_job_shown_state(job) == GM_JOB_CANCELLED ||
            !gm_key_public_equal(&job->owner, &broker->event->peer))
            continue;
        if (job->state == GM_JOB_RUNNING && job->broken)
            return job;
        if (broker->event->now.mono_ms < job->missing.resubmit_until_mono_ms &&
            (job->state == GM_JOB_RUNNING || job->state == GM_JOB_DONE))
            resumed = job;
    }
    return resumed;
}

enum gm_status gm_broker_missing_resubmit(struct gm_broker *broker, struct gm_broker_job *job)
{
    bool read = false;
    if (!job->broken || job->state != GM_JOB_RUNNING)
        return GM_OK;
    job->missing.reread_mono_ms = 0;
    GM_TRY(job_blobs_recheck(broker, job, &read));
    if (read)
        GM_TRY(gm_broker_bans_enforce(broker));
    return job->broken && !job->missing.inputs ? job_roll_back_to_checkpoint(broker, job) : GM_OK;
}
