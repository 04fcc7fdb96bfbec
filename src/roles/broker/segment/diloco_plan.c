#include "roles/broker/segment/diloco_plan.h"

#include <math.h>

#include "roles/broker/billing/budget.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/segment/deadline.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"
#include "verification/rules/fit.h"
#include "verification/rules/speed.h"

enum {
    RUNS_MAX = 2,       /* At most this many workers run the same task at a time. */
    PATIENCE_STEPS = 4, /* A run may go without a commit for the time of this many steps. */
    AUDIT_STEPS = 2,    /* An audit may take the time of this many steps. */
    PACED_STEPS = 4,    /* After this many steps, a run's own speed is known. */
    /* A run may be this much later than expected before the buyer pays for a second one. */
    GRACE_HEARTBEATS = 15,
};

/* ---- how long a slot takes ---- */

static bool has_weights(const struct gm_broker *broker, const struct gm_broker_job *job,
                        const struct gm_key_public *key, uint32_t slot)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    return peer != NULL && gm_broker_id_equal(&peer->slots[slot].round.job, &job->id) &&
           job->step - peer->slots[slot].round.step <= 1;
}

static double download_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key, uint32_t slot)
{
    const bool has_model = gm_broker_has_model(gm_broker_peer_find(broker, key), job);
    return (double)((has_weights(broker, job, key, slot) ? job->sizes.delivery_bytes
                                                         : job->sizes.weights_bytes) +
                    (has_model ? 0 : job->sizes.frozen_bytes)) /
           GM_SPEED_HOME_DOWN_BYTES_PER_MS;
}

/* Returns the slot's time for one of the task's steps, or 0 if it is unknown. */
static double step_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                      struct gm_task_id task, const struct gm_key_public *key, uint32_t slot)
{
    const struct gm_segment_cost cost = job->sizes.cost;
    const double rate = gm_broker_slot_rate(broker, job, key, slot);
    const uint64_t flops = task.kind == GM_TASK_EVALUATE ? cost.evaluate_flops : cost.step_flops;
    return rate == 0 ? 0 : (double)flops * 1000 / rate;
}

static double task_total_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                            struct gm_task_id task, const struct gm_broker_parked *request)
{
    const uint64_t upload_bytes = task.kind == GM_TASK_EVALUATE ? 0 : job->sizes.delivery_bytes;
    return download_ms(broker, job, &request->key, request->slot) +
           gm_diloco_run_of(&job->recipe.diloco, task).count *
               step_ms(broker, job, task, &request->key, request->slot) +
           gm_broker_segment_upload_ms(broker, &request->key, request->slot, upload_bytes);
}

/* ---- runs that are late ---- */

static bool is_run_of(const struct gm_broker_segment *segment, struct gm_task_id task)
{
    return segment->plan.purpose == GM_SEGMENT_TRAIN &&
           gm_task_id_equal(segment->lease->task, task) &&
           (!segment->adopted || (task.kind == GM_TASK_EVALUATE && !segment->doubted));
}

static uint32_t run_count(const struct gm_broker_job *job, struct gm_task_id task)
{
    uint32_t count = 0;
    for (size_t i = 0; i < job->segments.count; i++)
        count += is_run_of(job->segments.at[i], task);
    return count;
}

void gm_broker_diloco_due_time_renew(const struct gm_broker *broker,
                                     const struct gm_broker_job *job,
                                     struct gm_broker_segment *segment)
{
    const struct gm_broker_lease *lease = segment->lease;
    const struct gm_broker_segmenting *all = &job->segments;
    uint64_t bytes = lease->state == GM_BROKER_LEASE_COMMITTED ? job->sizes.delivery_bytes : 0;
    for (size_t i = 0; i < segment->query_count; i++) {
        const struct gm_broker_query *query = &segment->queries[i];
        bytes += query->state == GM_BROKER_QUERY_ASKED   ? all->evidence_bytes
                 : query->state == GM_BROKER_QUERY_NAMED ? query->size_bytes
                                                         : 0;
    }
    const double ms = PATIENCE_STEPS * step_ms(broker, job, lease->task, &lease->key, lease->slot) +
                      2 * gm_broker_segment_upload_ms(broker, &lease->key, lease->slot, bytes);
    segment->due_mono_ms = broker->event->now.mono_ms +
                           GRACE_HEARTBEATS * broker->config.heartbeat_ms +
                           (ms < UINT32_MAX ? (uint64_t)ms : UINT32_MAX);
}

void gm_broker_diloco_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                            struct gm_broker_segment *segment)
{
    const struct gm_broker_lease *lease = segment->lease;
    segment->due_mono_ms += 2 * (uint64_t)download_ms(broker, job, &lease->key, lease->slot);
    struct gm_broker_round *round =
        &gm_broker_peer_find(broker, &lease->key)->slots[lease->slot].round;
    const bool undelivered = round->undelivered && gm_broker_id_equal(&round->job, &job->id);
    /* Only a task's first run can count as undelivered. If a backup run that lost did too, each
       loser would cause another backup run. */
    const bool first = run_count(job, lease->task) == 1;
    segment->unreliable = undelivered && round->step != job->step;
    /* A replay of an earlier round does not replace the newest weights that the worker has
       cached. */
    if (lease->task.step == job->step)
        *round = (struct gm_broker_round){job->id, job->step, first || undelivered};
}

/* Estimates the run's remaining time from its speed so far, or from its benchmark if that is lower.
   A few steps say little, unless another slot would have run half of the task meanwhile. Steps are
   committed in batches, so those since the last heartbeat may be unknown. */
static double run_remaining_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_segment *run, double other_ms)
{
    const struct gm_broker_lease *lease = run->lease;
    const uint32_t done = gm_broker_segment_done(run), paced = done - run->paced_count;
    const double took_ms = (double)gm_broker_listened_ms(broker, (int64_t)run->paced_mono_ms,
                                                         broker->event->now.mono_ms) -
                           (double)broker->config.heartbeat_ms;
    double ms = step_ms(broker, job, lease->task, &lease->key, lease->slot);
    if (run->paced_mono_ms != 0 && (paced >= PACED_STEPS || 2 * took_ms > other_ms))
        ms = fmax(ms, took_ms / (double)(paced + 1 + AUDIT_STEPS * run->asked));
    return ms * (run->plan.count - done);
}

/* Whether the run's task should be leased again: its slot has failed before, has gone silent or has
   stalled, or the requesting slot would finish sooner even from the beginning. */
static bool run_needs_backup(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_segment *run,
                             const struct gm_broker_parked *request)
{
    const struct gm_broker_lease *lease = run->lease;
    const uint64_t now = broker->event->now.mono_ms,
                   grace_ms = GRACE_HEARTBEATS * broker->config.heartbeat_ms;
    const uint64_t due_ms = run->due_mono_ms != 0
                                ? run->due_mono_ms
                                : broker->loaded_mono_ms + broker->config.lease_ms_min;
    if (lease->state == GM_BROKER_LEASE_DONE)
        return false;
    if (run->unreliable || gm_broker_listened_ms(broker, (int64_t)due_ms, now) > 0 ||
        !gm_broker_is_recent(broker, lease->heard_mono_ms, now))
        return true;
    const double other_ms = task_total_ms(broker, job, lease->task, request);
    return run_remaining_ms(broker, job, run, other_ms) > 1.5 * other_ms + (double)grace_ms;
}

/* The run may have lost by being slower than it claimed, so the wait also allows for its actual
   time per step. */
bool gm_broker_diloco_replay_is_stalled(const struct gm_broker *broker,
                                        const struct gm_broker_segment *segment)
{
    const uint64_t now = broker->event->now.mono_ms;
    if (segment->plan.purpose != GM_SEGMENT_REPLAY || segment->due_mono_ms == 0 ||
        now <= segment->due_mono_ms || segment->lease->state == GM_BROKER_LEASE_DONE)
        return false;
    const uint64_t ran_ms =
        (uint64_t)((int64_t)segment->due_mono_ms - segment->lease->granted_mono_ms);
    return gm_broker_listened_ms(broker, (int64_t)segment->due_mono_ms, now) >
           PATIENCE_STEPS * ran_ms / (gm_broker_segment_done(segment) + 1);
}

/* ---- who may run a task ---- */

/* Whether the slot is too slow compared with those that are running replicas. */
static bool is_too_slow(const struct gm_broker *broker, const struct gm_broker_job *job,
                        const struct gm_broker_parked *request)
{
    const double rate = gm_broker_slot_rate(broker, job, &request->key, request->slot);
    for (size_t i = 0; rate > 0 && i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        const struct gm_broker_lease *lease = run->lease;
        if (lease->state == GM_BROKER_LEASE_LIVE && broker->event->now.mono_ms < run->due_mono_ms &&
            gm_broker_has_measured_speed(broker, job, &lease->key, lease->slot) &&
            !gm_fit_is_worth_a_replica(rate,
                                       gm_broker_slot_rate(broker, job, &lease->key, lease->slot),
                                       job->recipe.shard_count))
            return true;
    }
    return false;
}

/* Whether a trusted worker may run a replica. It must stay free for outer steps and other jobs, and
   leaves paid work to idle providers. */
static bool trusted_may_run(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_parked *request)
{
    const struct gm_broker_job_supply *supply = &job->segments.supply;
    const uint64_t waited_ms = broker->event->now.mono_ms - job->step_mono_ms;
    const double rate = gm_broker_slot_rate(broker, job, &request->key, request->slot);
    const uint64_t recalled_ms = job->segments.recalled_mono_ms;
    if (recalled_ms != 0 && broker->event->now.mono_ms - recalled_ms < broker->config.segment_ms &&
        broker->index.active_count > 1)
        return false;
    if (gm_fit_is_fast_enough(supply->idle_rate, rate) && supply->idle_rate > 0 &&
        waited_ms < gm_broker_silence_ms(&broker->config))
        return false;
    return gm_fit_is_fast_enough(rate, supply->capacity.segment_flops_per_s) ||
           job->segments.stalls >= GM_BROKER_STALLS_MAX ||
           (!gm_broker_job_awaits_runs(job) && waited_ms > broker->config.segment_ms);
}

/* Whether this key may run the task. A replica that is claimed to diverge goes to a trusted worker
   if one is able, or else to another key. A recheck avoids keys that were found wrong, which would
   confirm their own error. */
static bool key_may_run(const struct gm_broker *broker, const struct gm_broker_job *job,
                        struct gm_task_id task, const struct gm_broker_parked *request)
{
    const struct gm_broker_segmenting *all = &job->segments;
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &request->key);
    const bool early = broker->event->now.mono_ms - job->step_mono_ms < broker->config.segment_ms;
    const bool suspect =
        gm_key_public_equal(&request->key, &all->suspect) || (worker != NULL && worker->faults > 0);
    if (task.kind == GM_TASK_GRADIENT && gm_broker_divergence_claimed(job)) {
        if (!gm_broker_may_test_nan_claim(broker, job, &request->key))
            return false;
        const struct gm_diloco_run run = gm_diloco_run_of(&job->recipe.diloco, task);
        const double trusted_ms = all->supply.trusted_step_ms * run.count;
        if (all->claimed_step == run.first && early && trusted_ms > 0 &&
            trusted_ms <= (double)broker->config.segment_ms)
            return request->house;
    }
    if (request->house)
        return trusted_may_run(broker, job, request);
    return !(suspect && gm_broker_job_repeats(job) && all->supply.others > 0 && early);
}

static bool may_run(const struct gm_broker *broker, const struct gm_broker_job *job,
                    struct gm_task_id task, const struct gm_broker_parked *request)
{
    /* Runs by new keys do not count against an established key, or they could keep it out by taking
       all runs. */
    const bool established = gm_broker_is_established(broker, job, &request->key);
    uint32_t count = 0;
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (!is_run_of(run, task))
            continue;
        count += !established || gm_broker_is_established(broker, job, &run->lease->key);
        if ((count == RUNS_MAX || gm_key_public_equal(&run->lease->key, &request->key) ||
             !run_needs_backup(broker, job, run, request)))
            return false;
    }
    return key_may_run(broker, job, task, request);
}

/* ---- who goes first ---- */

/* Ranks slots for a task. Established keys come before new ones, whose benchmarks are unverified,
   and both before a slot whose last run failed. Then the quicker slot wins, and one that lacks the
   weights has to be twice as quick. */
struct rank {
    uint32_t tier;
    double ms;
};

static struct rank slot_rank_for_task(const struct gm_broker *broker,
                                      const struct gm_broker_job *job, struct gm_task_id task,
                                      const struct gm_broker_parked *request)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    const bool failed = peer != NULL && peer->slots[request->slot].round.undelivered &&
                        gm_broker_id_equal(&peer->slots[request->slot].round.job, &job->id);
    const uint32_t tier = request->house                                         ? 3
                          : failed                                               ? 2
                          : gm_broker_is_established(broker, job, &request->key) ? 0
                                                                                 : 1;
    return (struct rank){tier,
                         task_total_ms(broker, job, task, request) *
                             (has_weights(broker, job, &request->key, request->slot) ? 1 : 2)};
}

/* Whether a slot that would have to download the weights should wait a moment. The last round's
   slots, which have them, may be between two requests when the next round begins. */
static bool should_yield_to_warm_slot(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      const struct gm_broker_parked *request)
{
    int64_t begun_ms = (int64_t)job->step_mono_ms;
    if (job->step == 0 || has_weights(broker, job, &request->key, request->slot))
        return false;
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_lease *lease = job->segments.at[i]->lease;
        if (lease->task.step == job->step && lease->granted_mono_ms < begun_ms)
            begun_ms = lease->granted_mono_ms;
    }
    return (double)((int64_t)broker->event->now.mono_ms - begun_ms) <
           fmin(download_ms(broker, job, &request->key, request->slot),
                (double)broker->config.heartbeat_ms / 2);
}

/* Whether enough better slots are waiting to take all `open` tasks of this kind. */
static bool yields_to_better_slots(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   struct gm_task_id task, uint32_t open,
                                   const struct gm_broker_parked *request)
{
    const struct rank own = slot_rank_for_task(broker, job, task, request);
    uint32_t better = 0;
    for (size_t i = 0; i < broker->parked_count && better < open; i++) {
        const struct gm_broker_parked *other = &broker->parked[i];
        const struct rank rank = slot_rank_for_task(broker, job, task, other);
        better += (rank.tier != own.tier ? rank.tier < own.tier : rank.ms < own.ms) &&
                  gm_broker_segment_fits(broker, job, other) && !is_too_slow(broker, job, other) &&
                  may_run(broker, job, task, other);
    }
    return better == open;
}

/* Picks a task of this kind for the slot. Tasks that nobody runs come before late ones, and among
   them those that suit the slot's tensor cores. */
static const struct gm_broker_task *task_of_kind_pick(const struct gm_broker *broker,
                                                      const struct gm_broker_job *job,
                                                      enum gm_task_kind kind,
                                                      const struct gm_broker_parked *request)
{
    const struct gm_broker_task *best = NULL;
    uint32_t open = 0, best_cost = UINT32_MAX;
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->id.kind != kind || task->state != GM_BROKER_READY)
            continue;
        const uint32_t runs = run_count(job, task->id);
        const uint32_t cost = 2 * runs + gm_broker_for_other_cores(broker, job, task, request);
        open += runs == 0;
        if (cost < best_cost && may_run(broker, job, task->id, request)) {
            best = task;
            best_cost = cost;
        }
    }
    if (best == NULL || (request->house && gm_broker_divergence_claimed(job)))
        return best;
    return yields_to_better_slots(broker, job, best->id, open > 0 ? open : 1, request) ? NULL
                                                                                       : best;
}

/* Whether the round's replicas are still given out. A job that has to go back for a recheck first
   completes a round that has begun. */
static bool round_goes_on(const struct gm_broker_job *job)
{
    bool begun = gm_broker_job_wanted_step(job) == job->step;
    for (size_t i = 0; i < job->task_count && !begun; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        begun = task->id.kind == GM_TASK_GRADIENT &&
                (task->state != GM_BROKER_READY || run_count(job, task->id) > 0);
    }
    return begun &&
           !(gm_broker_divergence_claimed(job) && job->segments.claim == GM_BROKER_CLAIM_CONFIRMED);
}

const struct gm_broker_task *gm_broker_diloco_pick(const struct gm_broker *broker,
                                                   const struct gm_broker_job *job,
                                                   const struct gm_broker_parked *request,
                                                   bool replicas)
{
    if (!gm_broker_segment_fits(broker, job, request) || is_too_slow(broker, job, request))
        return NULL;
    const struct gm_broker_task *replica =
        replicas && round_goes_on(job) && !should_yield_to_warm_slot(broker, job, request)
            ? task_of_kind_pick(broker, job, GM_TASK_GRADIENT, request)
            : NULL;
    return replica != NULL ? replica : task_of_kind_pick(broker, job, GM_TASK_EVALUATE, request);
}

struct gm_segment gm_broker_diloco_plan(const struct gm_broker_job *job, struct gm_task_id task)
{
    const struct gm_diloco_run run = gm_diloco_run_of(&job->recipe.diloco, task);
    const struct gm_hash *state = gm_broker_kept_find(job, task.step)->roots;
    return (struct gm_segment){
        .recipe = job->recipe_root,
        .purpose = GM_SEGMENT_TRAIN,
        .first = run.first,
        .count = run.count,
        .state_count = job->recipe.param_count,
        .state = state,
        .update_count = task.step < GM_DILOCO_UPDATES_KEPT ? task.step : GM_DILOCO_UPDATES_KEPT,
        .updates = state + job->recipe.state_count - GM_DILOCO_UPDATES_KEPT};
}

bool gm_broker_diloco_round_needs_slot(const struct gm_broker *broker,
                                       const struct gm_broker_job *job,
                                       const struct gm_broker_parked *request)
{
    return job->segments.supply.capacity.segment_devices >= job->recipe.shard_count &&
           !gm_broker_job_at_end(job) && gm_broker_job_wanted_step(job) == job->step &&
           round_goes_on(job) &&
           gm_broker_need_nano(broker, job, GM_TASK_GRADIENT) <=
               gm_broker_spare_nano(broker, job) &&
           has_weights(broker, job, &request->key, request->slot);
}
