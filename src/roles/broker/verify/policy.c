#include <assert.h>
#include <string.h>

#include "roles/broker/billing/settle.h"
#include "roles/broker/devices/pairs.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/kept_results.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/unanswered.h"
#include "roles/broker/state/checks/alarm.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "roles/broker/verify/result.h"
#include "training/job/best.h"

static bool chance(struct gm_broker *broker, uint32_t ppm)
{
    uint8_t drawn[8];
    gm_broker_draw(broker, drawn, sizeof drawn);
    return gm_load_u64(drawn) % GM_PPM < ppm;
}

void gm_broker_replay_draw(struct gm_broker *broker, struct gm_broker_job *job,
                           const struct gm_broker_lease *lease, struct gm_broker_task *task)
{
    uint64_t flops = gm_broker_task_flops(job, lease->task);
    task->replay = GM_BROKER_UNSEEN;
    if (gm_broker_is_house(broker, &lease->key))
        return;
    /* Under fast/1 two honest devices give other bits, so a replay that differs proves nothing.
       Judging by a tolerance would ban the honest or wave liars through; the job is told instead
       that nobody looks. */
    if (!gm_profile_is_exact(gm_graph_profile(&job->recipe, lease->task.kind)))
        return;
    const bool vouched = gm_broker_is_vouched(broker, job, &lease->key);
    const uint32_t owed_ppm = vouched ? 0 : gm_broker_owed_ppm(broker, job);
    /* A twin's pay depends on the step, and it could not dispute a shard. */
    if (task->diverged || gm_broker_key_is_new(broker, job, &lease->key, flops) ||
        gm_broker_twin_at(job, lease->task.step) != NULL ||
        (owed_ppm > 0 && chance(broker, owed_ppm)))
        task->replay = GM_BROKER_FORCED;
    else if (vouched)
        task->replica = GM_BROKER_REPLICA_VOUCHED;
    else if (chance(broker, job->recipe.replay_ppm))
        task->replay = GM_BROKER_DRAWN;
    else if (chance(broker, gm_broker_replica_ppm(broker, job, &lease->key, flops)))
        task->replica = GM_BROKER_REPLICA_DUE;
    if (task->replica == GM_BROKER_REPLICA_DUE && gm_recipe_has_twins(&job->recipe)) {
        task->checker = gm_broker_pair_second(job, &lease->key);
        /* The next update of the job's supply draws the missing second key, so it is due now. */
        if (gm_broker_is_nobody(&task->checker))
            job->segments.supply.mono_ms = 0;
    }
    job->news = true;
}

/* Somebody saw what would be asked about this task, and left: it may be the same one who has done
   it now and was asked something else. Nothing waits for this replay. */
static void left_note(const struct gm_broker *broker, struct gm_broker_task *task,
                      const struct gm_broker_lease *lease)
{
    if (task->replay != GM_BROKER_UNSEEN || task->replica == GM_BROKER_REPLICA_VOUCHED ||
        gm_broker_is_house(broker, &task->key) ||
        !gm_broker_unanswered_task(broker, &lease->task_name))
        return;
    task->replay = GM_BROKER_FORCED;
}

static struct gm_broker_task *part_find(const struct gm_broker_job *job, uint32_t step,
                                        uint32_t index)
{
    return gm_broker_task_find(job, (struct gm_task_id){GM_TASK_EVALUATE, step, 0, index});
}

static bool parts_accepted(const struct gm_broker_job *job, uint32_t step)
{
    for (uint32_t i = gm_evaluation_task_count(&job->recipe); i-- > 0;) {
        const struct gm_broker_task *task = part_find(job, step, i);
        assert(task != NULL);
        if (task->state != GM_BROKER_ACCEPTED)
            return false;
    }
    return true;
}

static bool part_read(const struct gm_broker *broker, const struct gm_broker_task *task,
                      struct gm_evaluation_part *out)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    bool read = true;
    for (uint32_t j = 0; read && j < GM_OUTPUT_GRADIENTS; j++)
        read = blobs->read(blobs->ctx, &task->roots[j], 0, &out->outputs[j],
                           sizeof out->outputs[j]) == GM_OK;
    return read;
}

static enum gm_status evaluation_end(struct gm_broker *broker, struct gm_broker_job *job,
                                     uint32_t step, uint32_t loss)
{
    job->losses.validation = loss;
    GM_TRY(gm_broker_loss_curve_note(job, step, true, loss));
    for (uint32_t i = gm_evaluation_task_count(&job->recipe); i-- > 0;)
        GM_TRY(gm_broker_task_remove(broker, job, part_find(job, step, i)));
    return gm_broker_job_evaluated(broker, job);
}

struct evaluation {
    bool ended;
    uint32_t loss;
    struct gm_broker_task *lost; /* the first part to compute again, or NULL */
};

/* Evaluations stand beside the chain of states: NaN in one says nothing against the weights that
   the next step does not say itself, and stopping for it would make the end depend on when it ran.
   Only a job with early stopping waits for them.

   An earlier result may have been lost since it came, as by a restore, and is computed again. If
   the newest one cannot be read, that would not help, and the loss stays unknown. */
static struct evaluation evaluation_read(const struct gm_broker *broker,
                                         const struct gm_broker_job *job,
                                         const struct gm_broker_task *newest)
{
    struct gm_evaluation_part parts[GM_EVALUATION_TASKS_MAX];
    const uint32_t step = newest->id.step, count = gm_evaluation_task_count(&job->recipe);
    if (newest->id.kind != GM_TASK_EVALUATE || !parts_accepted(job, step))
        return (struct evaluation){0};
    if (!part_read(broker, newest, &parts[newest->id.index]))
        return (struct evaluation){.ended = true, .loss = GM_LOSS_UNKNOWN};
    for (uint32_t i = 0; i < count; i++) {
        struct gm_broker_task *task = part_find(job, step, i);
        if (task != newest && !part_read(broker, task, &parts[i]))
            return (struct evaluation){.lost = task};
    }
    return (struct evaluation){.ended = true, .loss = gm_evaluation_loss_bits(parts, count)};
}

static enum gm_status accept(struct gm_broker *broker, struct gm_broker_job *job,
                             struct gm_broker_task *task)
{
    struct gm_broker_lease *lease = gm_broker_lease_find(broker, &task->lease);
    assert(lease != NULL && task->state == GM_BROKER_UPLOADED);
    task->state = GM_BROKER_ACCEPTED;
    gm_broker_mark_set(&task->mark);
    job->touched = true;
    job->dirty = true;
    const struct evaluation evaluation = evaluation_read(broker, job, task);
    /* The buyer has paid for the lost part, and will pay again, so the operator waives this one. */
    if (evaluation.lost != NULL && gm_broker_is_house(broker, &lease->key))
        lease->price = 0;
    GM_TRY(
        gm_broker_lease_settle(broker, lease, task->traced ? GM_SETTLE_USED : GM_SETTLE_UNTRACED));
    if (!gm_broker_is_sites(job, task->id.kind))
        left_note(broker, task, lease);
    if (!task->traced && task->id.kind == GM_TASK_GRADIENT &&
        !gm_broker_is_house(broker, &task->key))
        GM_TRY(gm_alarm_shard(broker, job, task));
    if (evaluation.lost != NULL)
        return gm_broker_job_reset(broker, job, evaluation.lost);
    if (evaluation.ended)
        return evaluation_end(broker, job, task->id.step, evaluation.loss);
    if (task->id.kind == GM_TASK_EVALUATE || task->diverged)
        return GM_OK;
    if (task->id.kind == GM_TASK_INIT || task->id.kind == GM_TASK_UPDATE)
        job->maker = (struct gm_broker_seat){true, lease->key, lease->slot};
    switch (task->id.kind) {
    case GM_TASK_INIT: {
        GM_TRY(gm_broker_job_begin(broker, job, task->roots));
        return gm_broker_task_remove(broker, job, task);
    }
    case GM_TASK_UPDATE:
        return task->id.step == job->step ? gm_broker_job_advance(broker, job, task)
                                          : gm_broker_job_complete(broker, job, task);
    case GM_TASK_GRADIENT:
    case GM_TASK_REDUCE:
    case GM_TASK_EVALUATE:
    case GM_TASK_PACK:
    case GM_TASK_APPLY:
        break;
    }
    return gm_broker_job_follow(job, task);
}

enum gm_status gm_broker_consider(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_task *task)
{
    const struct gm_broker_lease *lease = gm_broker_lease_find(broker, &task->lease);
    if (task->state != GM_BROKER_UPLOADED || task->replay == GM_BROKER_FORCED ||
        (lease != NULL && gm_broker_audit_open(lease)))
        return GM_OK;
    return accept(broker, job, task);
}

enum gm_status gm_broker_confirm(struct gm_broker *broker, struct gm_broker_job *job,
                                 struct gm_broker_task *task)
{
    struct gm_broker_worker *worker;
    GM_TRY(gm_broker_worker_get(broker, &task->key, &worker));
    worker->confirmed++;
    gm_broker_trust_add(worker, gm_broker_task_flops(job, task->id));
    task->replay = GM_BROKER_CONFIRMED;
    task->replaying = false;
    gm_broker_mark_set(&task->mark);
    job->touched = true;
    if (task->state == GM_BROKER_UPLOADED)
        return gm_broker_consider(broker, job, task);
    return gm_broker_task_settle(broker, job, task);
}

enum gm_status gm_broker_task_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_task *task)
{
    job->touched = true;
    if (task->id.step >= gm_broker_job_oldest(job) || gm_broker_task_unconfirmed(task))
        return GM_OK;
    return gm_broker_task_retire(broker, job, task);
}
