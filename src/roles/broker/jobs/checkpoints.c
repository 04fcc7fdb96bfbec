#include "roles/broker/jobs/checkpoints.h"

#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/kept_results.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"
#include "training/job/best.h"

/* Whether a task needs the state of this step, to replay it, to evaluate it, or to recompute the
   next state. */
static bool state_needed_by_tasks(const struct gm_broker_job *job, uint32_t step)
{
    if (step >= gm_broker_job_oldest(job) && step <= job->step)
        return true;
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->id.step == step &&
            (task->id.kind == GM_TASK_EVALUATE || gm_broker_task_unconfirmed(task)))
            return true;
    }
    /* A dispute would need an adopted segment's first state, to compute the segment again. */
    for (size_t i = 0; i < job->segments.count; i++) {
        if (job->segments.at[i]->adopted && gm_broker_segment_step(job->segments.at[i]) == step)
            return true;
    }
    return false;
}

/* Whether this is the job's first state. A job that moved here from another broker may also have
   brought states from before the one that it began with. */
static bool is_first_state(const struct gm_broker_job *job, uint32_t step)
{
    return step == job->kept[0]->step || step == job->segments.moved_steps;
}

/* Whether the buyer needs this state: the first, the newest, the newest multiples of the checkpoint
   interval, or the one before the last step. A finished job also keeps the newest state whose
   results the buyer can recompute. */
static bool state_needed_by_buyer(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  uint32_t step)
{
    const uint32_t head = gm_broker_job_head(job);
    if (step == head)
        return true;
    if (gm_broker_job_shown_state(job) == GM_JOB_DONE && step == gm_broker_past_newest(job))
        return true;
    if (job->state != GM_JOB_RUNNING)
        return false;
    if (is_first_state(job, step) || step + 1 == gm_broker_loss_curve_last_step(job, head))
        return true;
    /* Older stores lack `moved_steps`. There, a job that moved here with its best state began from
       its second kept state. */
    if (gm_recipe_saves(&job->recipe) && job->kept[0]->step > 0 && step == job->kept[1]->step)
        return true;
    const uint32_t every = job->recipe.checkpoint_every;
    return step % every == 0 && head / every - step / every < broker->config.keep_checkpoints;
}

/* States with a pending evaluation are skipped, since the curve may still have the loss of a state
   that they replaced. */
uint32_t gm_broker_checkpoints_best(const struct gm_broker_job *job, uint32_t until)
{
    struct gm_best best = {0};
    for (size_t i = 0; i < job->kept_count && job->kept[i]->step <= until; i++) {
        const uint32_t step = job->kept[i]->step;
        if (gm_broker_task_find(job, (struct gm_task_id){GM_TASK_EVALUATE, step, 0, 0}) == NULL)
            (void)gm_best_update_if_lower(&best, step,
                                          gm_best_loss(gm_buf_view(&job->losses.curve), step));
    }
    return best.step;
}

/* Whether `fetch --best` or `fetch --step` needs kept state `at`, which is not the newest. A job
   that asks for checkpoints also keeps the best state before each later one, as a recheck may go
   back to that one and replace all that follows. Other jobs keep their best state while the disk
   has room. */
static bool state_needed_by_fetch(const struct gm_broker_job *job, size_t at, uint32_t delivered,
                                  bool tight)
{
    const uint32_t step = job->kept[at]->step, head = gm_broker_job_head(job);
    const uint32_t every = job->recipe.save_every;
    const bool saves = gm_recipe_saves(&job->recipe);
    if (step == 0 || (tight && !saves))
        return false;
    const uint32_t newest = step <= delivered && delivered < head ? delivered : head;
    if (!tight && every != 0 && step % every == 0 && newest / every - step / every < GM_SAVES_KEPT)
        return true;
    return step ==
               gm_broker_checkpoints_best(job, saves && !tight ? job->kept[at + 1]->step : head) ||
           (delivered < head && step == gm_broker_checkpoints_best(job, delivered));
}

/* Returns the steps between the checkpoints that are kept for rechecks: the least multiple of the
   job's own interval that stays within the allowed number. */
static uint64_t recheck_interval(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const uint64_t every = job->recipe.checkpoint_every;
    const uint64_t span = every * broker->config.recheck_checkpoints;
    return every * (((uint64_t)job->recipe.step_count - 1) / span + 1);
}

static bool has_tasks_in(const struct gm_broker_job *job, uint32_t from, uint32_t end)
{
    const size_t at = gm_broker_task_place(job, (struct gm_task_id){GM_TASK_INIT, from, 0, 0});
    return at < job->task_count && job->tasks[at]->id.step < end;
}

/* Whether a recheck may have to begin from this state, because a step before the next such
   checkpoint is unverified or may become so. The first state stands in for checkpoints that were
   deleted. */
static bool state_needed_by_recheck(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    uint32_t step)
{
    if (!job->loaded || (is_first_state(job, step) && gm_broker_job_recheckable(job)))
        return true;
    const uint64_t interval = recheck_interval(broker, job);
    const uint32_t end = step + interval < UINT32_MAX ? (uint32_t)(step + interval) : UINT32_MAX;
    return step % interval == 0 &&
           (has_tasks_in(job, step, end) ||
            gm_broker_provenance_first_step(job, GM_BROKER_STEPS_UNVERIFIED, step, end) < end);
}

bool gm_broker_disk_is_tight(const struct gm_broker *broker)
{
    uint64_t used_bytes, limit_bytes;
    broker->config.blobs.usage(broker->config.blobs.ctx, &used_bytes, &limit_bytes);
    return limit_bytes != 0 && used_bytes > limit_bytes / 4 * 3;
}

/* Drops the states that nothing needs, and more of them if the disk is `tight`. A state at which a
   recheck has stopped was paid for, and is never dropped to make room. */
static enum gm_status unneeded_states_drop(struct gm_broker *broker, struct gm_broker_job *job,
                                           bool tight)
{
    const bool wanted = gm_broker_job_rechecking(job);
    /* While the job runs, the check that a withheld step waits for keeps this state, but not the
     * checkpoints before it. */
    const uint32_t delivered = job->twins && (gm_broker_job_shown_state(job) != GM_JOB_RUNNING ||
                                              gm_recipe_saves(&job->recipe))
                                   ? gm_broker_delivered_step(broker, job)
                                   : UINT32_MAX;
    for (size_t i = job->kept_count; i-- > 0;) {
        const uint32_t step = job->kept[i]->step;
        if (step == delivered || state_needed_by_buyer(broker, job, step) ||
            state_needed_by_tasks(job, step) || state_needed_by_fetch(job, i, delivered, tight) ||
            gm_broker_provenance_is(job, GM_BROKER_STEPS_DOUBTFUL, step) ||
            (wanted && step == gm_broker_recheck_first(job)) ||
            (!tight && state_needed_by_recheck(broker, job, step)))
            continue;
        GM_TRY(gm_broker_past_forget(broker, job, step, step));
        GM_TRY(gm_broker_kept_remove(broker, job, i));
    }
    return GM_OK;
}

enum gm_status gm_broker_checkpoints_trim(struct gm_broker *broker, struct gm_broker_job *job)
{
    return unneeded_states_drop(broker, job, false);
}

/* Only one job is trimmed in each tick, so that the garbage collection of blobs shows how much that
   has freed. */
enum gm_status gm_broker_checkpoints_tick(struct gm_broker *broker)
{
    if (!gm_broker_disk_is_tight(broker))
        return GM_OK;
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        const size_t count = job->kept_count;
        if (job->broken)
            continue;
        GM_TRY(unneeded_states_drop(broker, job, true));
        if (job->kept_count < count)
            return gm_broker_out_line(
                broker->out, GM_LOG_INFO,
                "job %s: its checkpoints for rechecks are removed, because the disk is nearly full",
                job->recipe.name);
    }
    return GM_OK;
}
