#include "roles/broker/jobs/takeover.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/job_end.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "verification/rules/fit.h"

/* Returns how often work may be taken from a slow device. Without a limit, a provider could take
   work and drop it forever. A closed broker allows more, since a member's GPU may merely have
   paused. */
static uint32_t attempts_max(const struct gm_broker *broker)
{
    enum { CLOSED_ATTEMPTS = 4 };
    return broker->roster.closed ? CLOSED_ATTEMPTS : 1;
}

static uint32_t shards_left(const struct gm_broker_job *job)
{
    uint32_t count = 0;
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        count += task->id.kind == GM_TASK_GRADIENT && task->state != GM_BROKER_ACCEPTED;
    }
    return count;
}

/* Returns the time for one shard at this rate, or 0 if the rate is unknown. */
static double shard_ms(const struct gm_broker_job *job, double flops_per_s)
{
    return flops_per_s > 0 ? (double)job->sizes.flops[GM_TASK_GRADIENT] * 1000 / flops_per_s : 0;
}

/* ---- giving up a whole step for a segment ---- */

static bool segment_awaits_shards(const struct gm_broker_job *job)
{
    return job->segments.chosen && gm_broker_may_use_shards(job) && !job->recheck.closing &&
           job->segments.supply.capacity.segment_devices > 0 &&
           gm_broker_kept_find(job, job->step) != NULL && gm_broker_shards_begun(job);
}

/* Whether a segment would finish the step much sooner than the trusted worker, which may have to
   compute or replay every remaining shard. A step that checks another worker is never given up. */
static bool is_segment_faster(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_broker_job_supply *supply = &job->segments.supply;
    return job->takeover.step_count < attempts_max(broker) && !gm_broker_job_repeats(job) &&
           gm_broker_twin_at(job, job->step) == NULL && gm_broker_job_diverged(job) == NULL &&
           gm_fit_is_straggler(supply->capacity.trusted_ms, shards_left(job),
                               shard_ms(job, supply->idle_rate), job->recipe.shard_count);
}

static bool has_accepted_shard(const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->id.kind == GM_TASK_GRADIENT && task->id.step == job->step &&
            task->state == GM_BROKER_ACCEPTED)
            return true;
    }
    return false;
}

/* Whether to abandon a step that has begun in shards. It always is if no trusted worker can confirm
   them, as they would wait forever. In either case, shards under way get time to earn their pay
   first. The buyer has paid for accepted shards, so they outlast a trusted worker's short absence,
   as after a restart. */
static bool should_abandon_step(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    if (job->segments.supply.replayable)
        return is_segment_faster(broker, job) && !gm_broker_job_awaits_tasks(broker, job);
    return broker->event->now.mono_ms - job->step_mono_ms >= broker->config.lease_ms_min ||
           (!gm_broker_job_awaits_work(broker, job) && !has_accepted_shard(job));
}

enum gm_status gm_broker_takeover_tick(struct gm_broker *broker, struct gm_broker_job *job)
{
    const struct gm_task_id evaluation = {GM_TASK_EVALUATE, job->step, 0, 0};
    if (!segment_awaits_shards(job) || !should_abandon_step(broker, job))
        return GM_OK;
    /* A pending evaluation is added again below, since a segment does not evaluate the state that
       it begins with. */
    const bool evaluates =
        job->segments.supply.replayable && gm_broker_task_find(job, evaluation) != NULL;
    job->takeover.step_count++;
    job->touched = true; /* a recheck may have waited for the end of this step */
    GM_TRY(gm_broker_tasks_close(broker, job, job->step));
    if (evaluates)
        GM_TRY(gm_broker_job_evaluate(job));
    return gm_broker_job_fill(job);
}

/* ---- single shards ---- */

/* In an open market, no provider loses work because another one claims to be faster. A slot waits
   no longer than it would have taken to compute the shard. */
bool gm_broker_shards_withheld(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_parked *request)
{
    if (!request->house && segment_awaits_shards(job) && is_segment_faster(broker, job))
        return true;
    if (!request->house && !broker->roster.closed)
        return false;
    const double own_ms =
        shard_ms(job, gm_broker_slot_rate(broker, job, &request->key, request->slot));
    /* A trusted worker has the state first, and so would delay every step. */
    const double steps = request->house ? job->recipe.step_count - job->step : 1;
    return (double)(broker->event->now.mono_ms - job->step_mono_ms) < own_ms &&
           gm_fit_is_straggler(own_ms, steps, job->segments.supply.provider_shard_ms,
                               steps * shards_left(job));
}

/* New keys cost nothing, so they lose this right in a job that anybody has held up. No provider has
   it for longer than a heartbeat of each step. */
bool gm_broker_precedes_trusted(const struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_broker_parked *provider,
                                const struct gm_broker_parked *trusted)
{
    const uint64_t flops = gm_u64_max(1, job->sizes.flops[GM_TASK_GRADIENT]);
    if (broker->event->now.mono_ms - job->step_mono_ms >= broker->config.heartbeat_ms ||
        ((job->timing.held_up || job->reissued > 0) &&
         gm_broker_key_is_new(broker, job, &provider->key, flops)))
        return false;
    return !gm_mode_is_clearly_faster(
        shard_ms(job, gm_broker_slot_rate(broker, job, &trusted->key, trusted->slot)),
        shard_ms(job, gm_broker_slot_rate(broker, job, &provider->key, provider->slot)) +
            gm_broker_upload_ms(broker, &provider->key, provider->slot,
                                job->sizes.upload_bytes[GM_TASK_GRADIENT]),
        job->recipe.step_count - job->step);
}

bool gm_broker_may_take_over(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_task *task,
                             const struct gm_broker_parked *request)
{
    if (task->state != GM_BROKER_LEASED || task->id.kind != GM_TASK_GRADIENT ||
        job->takeover.shard_count >= attempts_max(broker) || gm_broker_job_repeats(job))
        return false;
    const struct gm_broker_lease *lease = gm_broker_lease_find(broker, &task->lease);
    if (!gm_broker_is_house(broker, &lease->key))
        return false;
    const double slow_ms =
        shard_ms(job, gm_broker_slot_rate(broker, job, &lease->key, lease->slot));
    const double ran_ms = (double)((int64_t)broker->event->now.mono_ms - lease->granted_mono_ms);
    /* An overdue shard is expected to need as much more time as it is already late. */
    return slow_ms > 0 && gm_fit_is_straggler(slow_ms, fabs(1 - ran_ms / slow_ms),
                                              gm_broker_provider_shard_ms(broker, job, request), 1);
}

enum gm_status gm_broker_trusted_task_requeue(struct gm_broker *broker, struct gm_broker_job *job,
                                              struct gm_broker_task *task)
{
    job->takeover.shard_count++;
    return gm_broker_job_reset(broker, job, task);
}
