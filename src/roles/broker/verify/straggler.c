#include "roles/broker/verify/straggler.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/unanswered.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/audit.h"
#include "roles/broker/verify/compare.h"
#include "training/job/cost.h"
#include "verification/rules/fit.h"

enum {
    LAG_TIMES = 4, /* A lease lags at this multiple of the usual time. */
    /* A younger lease never lags, since a busy machine can add this much to any task. */
    LAG_MS = 1000,
    GROWTH_PART = 16, /* One slow result adds at most 1/16 to the usual duration. */
    REST_MS = 600000, /* A device that withheld its upload gets no task of the job for this long. */
};

static uint64_t age_ms(const struct gm_broker *broker, const struct gm_broker_lease *lease)
{
    return gm_u64_max(
        1, gm_broker_listened_ms(broker, lease->granted_mono_ms, broker->event->now.mono_ms));
}

/* The estimate falls fast and rises slowly, so that an untrusted worker cannot make stalls look
   normal. */
void gm_broker_duration_note(const struct gm_broker *broker, struct gm_broker_job *job,
                             const struct gm_broker_lease *lease)
{
    if (lease->task.kind != GM_TASK_GRADIENT ||
        gm_broker_was_absent(broker, lease->granted_mono_ms))
        return;
    const uint64_t took_ms = age_ms(broker, lease);
    const uint64_t mean_ms = (job->timing.usual_ms + took_ms) / 2;
    const uint64_t most_ms = job->timing.usual_ms + job->timing.usual_ms / GROWTH_PART + 1;
    if (job->timing.usual_ms == 0)
        job->timing.usual_ms = took_ms;
    else
        job->timing.usual_ms = mean_ms < most_ms ? mean_ms : most_ms;
}

static bool is_newcomer(const struct gm_broker *broker, const struct gm_broker_lease *lease)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
    return worker == NULL || worker->verified_flops == 0;
}

bool gm_broker_lease_lags(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_lease *lease)
{
    const uint64_t age = age_ms(broker, lease);
    return gm_broker_lease_open(lease) && lease->role == GM_BROKER_RESULT &&
           !gm_broker_is_house(broker, &lease->key) && age > LAG_MS &&
           age / LAG_TIMES > job->timing.usual_ms;
}

/* Returns the usual duration of the task. Before the job's first result, it is estimated from the
   speed of the requesting device. */
static double usual_task_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_lease *lease,
                            const struct gm_broker_parked *request)
{
    if (job->timing.usual_ms != 0)
        return (double)job->timing.usual_ms;
    const uint64_t rate = gm_broker_rate(broker, &request->key, request->slot,
                                         gm_graph_task_profile(&job->recipe, lease->task));
    const uint64_t flops = gm_broker_task_flops(job, lease->task);
    return rate == 0 ? HUGE_VAL : 1000 * ceil((double)flops / (double)rate);
}

/* Returns whether the lease is late enough for a backup. Anybody can make new keys, so once a job
   has been held up, new workers get only LAG_TIMES the usual duration. */
static bool is_overdue(const struct gm_broker *broker, const struct gm_broker_job *job,
                       const struct gm_broker_lease *lease, const struct gm_broker_parked *request)
{
    const double age = (double)age_ms(broker, lease),
                 usual = usual_task_ms(broker, job, lease, request);
    if (job->timing.held_up && age > LAG_MS && is_newcomer(broker, lease))
        return age > LAG_TIMES * usual;
    return age > gm_fit_backup_after_ms(usual, broker->config.lease_ms_min);
}

/* Returns the lease's pay in nano-credits, rounded up. */
static uint64_t lease_pay_nano(const struct gm_broker_job *job, const struct gm_broker_lease *lease)
{
    return gm_cost_max_nano(gm_broker_task_flops(job, lease->task), lease->price);
}

/* Returns whether the job can afford to pay for this task twice. All double payments must stay
   within --redo, so that a backup never halts the job. */
static bool can_pay_twice(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_lease *lease)
{
    uint64_t twice = lease_pay_nano(job, lease);
    if (twice == 0) /* The slow lease is unpaid, but the backup itself is still charged. */
        return gm_broker_need_nano(broker, job, lease->task.kind) <=
               gm_broker_spare_nano(broker, job);
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *other = broker->leases[i];
        if (other != lease && (other->slow || other->role == GM_BROKER_OVERTAKEN) &&
            gm_broker_lease_open(other) && gm_broker_id_equal(&other->job, &job->id))
            twice += lease_pay_nano(job, other);
    }
    return twice <= gm_broker_spare_nano(broker, job) && twice <= gm_broker_redo_left_nano(job);
}

static bool has_backup(const struct gm_broker *broker, const struct gm_broker_lease *lease)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *other = broker->leases[i];
        if (other->backup && gm_broker_lease_open(other) &&
            gm_broker_id_equal(&other->job, &lease->job) &&
            gm_hash_equal(&other->task_name, &lease->task_name))
            return true;
    }
    return false;
}

/* The open lease of an untrusted worker that the task waits for, or NULL. */
static struct gm_broker_lease *untrusted_lease_of(const struct gm_broker *broker,
                                                  const struct gm_broker_task *task)
{
    if (task->state != GM_BROKER_LEASED && task->state != GM_BROKER_COMMITTED)
        return NULL;
    struct gm_broker_lease *lease = gm_broker_lease_find(broker, &task->lease);
    return gm_broker_is_house(broker, &lease->key) ? NULL : lease;
}

/* A paid lease under the inexact profile fast/1 gets no backup: the buyer has chosen that worker,
   and comparing results could not decide its pay. */
bool gm_broker_backup_due(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_task *task, const struct gm_broker_parked *request)
{
    const struct gm_broker_lease *lease = untrusted_lease_of(broker, task);
    if (lease == NULL || task->id.kind != GM_TASK_GRADIENT ||
        (lease->price != 0 && !gm_profile_is_exact(gm_graph_profile(&job->recipe, task->id.kind))))
        return false;
    return is_overdue(broker, job, lease, request) && !has_backup(broker, lease) &&
           can_pay_twice(broker, job, lease);
}

enum gm_status gm_broker_backup_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                      const struct gm_broker_task *task,
                                      struct gm_broker_lease *backup)
{
    char hex[GM_KEY_HEX_SIZE];
    struct gm_broker_lease *slow = untrusted_lease_of(broker, task);
    slow->slow = true;
    gm_broker_job_find(broker, &job->id)->timing.held_up = true;
    backup->backup = true;
    GM_TRY(gm_broker_task_inputs(job, task->id, &backup->inputs));
    return gm_broker_out_line(
        broker->out, GM_LOG_INFO,
        "job %s: step %u gradient %u: key %s is slow; a trusted worker computes the task too",
        job->recipe.name, task->id.step, task->id.index, gm_key_public_hex(hex, &slow->key));
}

static enum gm_status duplicate_result_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                           struct gm_broker_lease *lease)
{
    const uint64_t before_nano = job->budget.spent_nano;
    GM_TRY(gm_broker_lease_settle(broker, lease, GM_SETTLE_UNUSED));
    /* During a recheck, all spending already counts as redone work. */
    if (!gm_broker_job_repeats(job))
        job->budget.redone_nano += job->budget.spent_nano - before_nano;
    return GM_OK;
}

/* Settles a slow lease that had signed its result, but not uploaded it, when its backup finished.
   Its pay is already set aside, and the backup shows whether it is right. A different result counts
   as an unanswered challenge. A worker without verified work is not paid for a signature alone. The
   task is READY afterwards. */
static enum gm_status slow_attested_lease_settle(struct gm_broker *broker,
                                                 struct gm_broker_job *job,
                                                 struct gm_broker_task *task,
                                                 struct gm_broker_lease *slow,
                                                 const struct gm_broker_lease *backup)
{
    bool agree;
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &slow->key);
    if (peer != NULL) /* The device is paused for this job, or it would hold up every step. */
        gm_broker_slot_rest(&peer->slots[slow->slot], &job->id,
                            broker->event->now.mono_ms + REST_MS);
    GM_TRY(gm_broker_leases_agree(slow, backup, &agree));
    if (!agree && gm_broker_challenge_is_open(slow))
        return gm_broker_silence(broker, slow, "a trusted worker got another result meanwhile");
    if (agree) {
        slow->state = GM_BROKER_LEASE_DONE;
        GM_TRY(is_newcomer(broker, slow) ? gm_broker_lease_settle(broker, slow, GM_SETTLE_VOID)
                                         : duplicate_result_pay(broker, job, slow));
    }
    return gm_broker_job_reset(broker, job, task);
}

/* Detaches a slow lease that is still computing from its task. It runs on until its deadline. */
static enum gm_status slow_live_lease_detach(struct gm_broker_lease *slow,
                                             const struct gm_broker_lease *backup)
{
    slow->role = GM_BROKER_OVERTAKEN;
    slow->doubted = true;
    slow->doubt = backup->id;
    gm_broker_mark_set(&slow->mark);
    return gm_broker_text_set(&slow->inputs, gm_broker_text_view(&backup->inputs));
}

/* Finds the backup's task, if it still lacks a result and a recheck has not changed its inputs. */
static enum gm_status backup_task_find(const struct gm_broker *broker,
                                       const struct gm_broker_job *job,
                                       const struct gm_broker_lease *backup,
                                       struct gm_broker_task **out)
{
    struct gm_broker_text inputs;
    struct gm_broker_task *task = gm_broker_task_find(job, backup->task);
    *out = NULL;
    const struct gm_broker_lease *holder = task == NULL ? NULL : untrusted_lease_of(broker, task);
    if (task == NULL || (task->state != GM_BROKER_READY && holder == NULL))
        return GM_OK;
    /* Another worker took the task over meanwhile, and nothing was set aside to pay it twice. */
    if (holder != NULL && !holder->slow && !can_pay_twice(broker, job, holder))
        return GM_OK;
    GM_TRY(gm_broker_task_inputs(job, task->id, &inputs));
    if (gm_bytes_equal(gm_broker_text_view(&inputs), gm_broker_text_view(&backup->inputs)))
        *out = task;
    gm_broker_text_fini(&inputs);
    return GM_OK;
}

enum gm_status gm_broker_backup_attested(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_lease *backup)
{
    struct gm_broker_task *task;
    GM_TRY(backup_task_find(broker, job, backup, &task));
    backup->backup = false;
    if (task == NULL)
        return GM_OK;
    if (task->state == GM_BROKER_LEASED)
        GM_TRY(slow_live_lease_detach(untrusted_lease_of(broker, task), backup));
    else if (task->state == GM_BROKER_COMMITTED)
        GM_TRY(slow_attested_lease_settle(broker, job, task, untrusted_lease_of(broker, task),
                                          backup));
    backup->role = GM_BROKER_RESULT;
    gm_broker_unanswered_end(broker, backup);
    return GM_OK;
}

/* Returns whether the budget can pay an overtaken lease. Its pay is no longer set aside, so it must
   not take what is reserved for other leases. */
static bool budget_covers(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_lease *lease)
{
    return job->state == GM_JOB_RUNNING &&
           (lease->price == 0 || (gm_broker_price(broker) != 0 &&
                                  lease_pay_nano(job, lease) <= gm_broker_spare_nano(broker, job)));
}

enum gm_status gm_broker_overtaken_attested(struct gm_broker *broker, struct gm_broker_job *job,
                                            struct gm_broker_lease *lease)
{
    bool agree;
    const struct gm_broker_lease *first = gm_broker_lease_find(broker, &lease->doubt);
    const struct gm_broker_worker *worker =
        first == NULL ? NULL : gm_broker_worker_find(broker, &first->key);
    GM_TRY(gm_broker_leases_agree(lease, first, &agree));
    lease->state = GM_BROKER_LEASE_DONE;
    gm_broker_unanswered_end(broker, lease);
    /* The first result's worker was banned, so the job would have paid for this second run
       anyway. */
    if (worker != NULL && worker->banned && budget_covers(broker, job, lease))
        return gm_broker_lease_settle(broker, lease, GM_SETTLE_UNUSED);
    return agree && budget_covers(broker, job, lease)
               ? duplicate_result_pay(broker, job, lease)
               : gm_broker_lease_settle(broker, lease, GM_SETTLE_VOID);
}

static bool lease_is_obsolete(const struct gm_broker *broker, const struct gm_broker_lease *lease)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    if (lease->role == GM_BROKER_OVERTAKEN)
        return job->state != GM_JOB_RUNNING;
    const struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
    return task == NULL || task->state == GM_BROKER_ACCEPTED;
}

enum gm_status gm_broker_stragglers_tick(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        if ((!lease->backup && lease->role != GM_BROKER_OVERTAKEN) ||
            !gm_broker_lease_open(lease) || !lease_is_obsolete(broker, lease))
            continue;
        GM_TRY(gm_broker_lease_void(broker, &lease->id));
        gm_broker_unanswered_end(broker, lease);
    }
    return GM_OK;
}
