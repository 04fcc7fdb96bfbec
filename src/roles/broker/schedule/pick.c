#include "roles/broker/schedule/pick.h"

#include "foundations/trust/audit_seed.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/disk_turns.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/pairs.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/devices/siblings.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/job_end.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/share.h"
#include "roles/broker/jobs/takeover.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "roles/broker/verify/straggler.h"
#include "verification/rules/fit.h"

enum {
    REPLICA_STEPS = 2,       /* that a job may be ahead of a replica that is due */
    REPLICA_DRAWN = 4,       /* keys that may have it at once */
    REPLICA_WAIT_MS = 60000, /* a peer that was heard since may still ask */
    MAKER_WAIT_MS = 500,     /* from the end of a slot's lease until it has asked for the next */
    FETCH_TASKS = 64,        /* gradients that make it worth while to fetch another model */
    PACE_TIMES = 2,          /* the usual duration of a gradient */
};

/* The order in which tasks are given; REPLICA is for untrusted workers, GRADIENT and LATE are for
   all, and the rest is for house workers. OWED are no job's tasks any more; of LATE ones a result
   is there, and the answer for it may still come, or a slow trusted worker is computing one. */
enum urgency { CHAIN, REPLAY, EVALUATION, OWED, REPLICA, GRADIENT, LATE, BACKUP, URGENCY_COUNT };

static enum urgency urgency_of(enum gm_task_kind kind)
{
    switch (kind) {
    case GM_TASK_INIT:
    case GM_TASK_REDUCE:
    case GM_TASK_UPDATE:
    case GM_TASK_PACK:
    case GM_TASK_APPLY:
        return CHAIN;
    case GM_TASK_EVALUATE:
        return EVALUATION;
    case GM_TASK_GRADIENT:
        break;
    }
    return GRADIENT;
}

static enum gm_broker_role role_of(enum urgency urgency)
{
    return urgency == REPLAY    ? GM_BROKER_REPLAY
           : urgency == REPLICA ? GM_BROKER_REPLICA
           : urgency == BACKUP  ? GM_BROKER_REDO
                                : GM_BROKER_RESULT;
}

/* By a key whose word is worth something: new ones cost nothing, and their owner may be the one who
   is to be checked. */
static bool replica_fit(const struct gm_broker *broker, const struct gm_broker_job *job,
                        const struct gm_broker_task *task, const struct gm_key_public *key)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const struct gm_broker_lease *first = gm_broker_lease_find(broker, &task->lease);
    /* A result that was paid before a restore has no price any more, and so its replica has none.
     */
    if (first != NULL && first->price == 0 && job->restore.lost_nano != 0)
        return false;
    if (gm_recipe_has_twins(&job->recipe) && !gm_key_public_equal(key, &task->checker))
        return false;
    return worker != NULL && !worker->banned && !gm_broker_is_house(broker, key) &&
           gm_broker_job_admits(broker, job, key) && gm_broker_serves(broker, key) &&
           gm_broker_keys_are_independent(broker, job, &task->key, key) &&
           !gm_broker_key_is_new(broker, job, key, gm_broker_task_flops(job, task->id));
}

/* Who does a replica is drawn, or whoever asks most often would get most: first a few keys may have
   it, then, with each second, twice as many. */
static bool is_drawn(const struct gm_broker *broker, const struct gm_broker_task *task,
                     const struct gm_key_public *key)
{
    const struct gm_broker_lease *first = gm_broker_lease_find(broker, &task->lease);
    const uint64_t since = first == NULL ? 0 : first->upload_mono_ms;
    const uint64_t passed_s = (broker->event->now.mono_ms - since) / 1000;
    uint64_t peers = broker->peer_count / REPLICA_DRAWN;
    for (uint64_t i = 0; i < passed_s && peers > 1; i++)
        peers /= 2;
    return peers <= 1 || gm_audit_lot(broker->config.key, task->lease.bytes, key) % peers == 0;
}

/* Whether the fastest trusted worker keeps up with a device that computes the job's shards. */
static bool house_keeps_up(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key, uint32_t slot)
{
    const double trusted_ms = job->segments.supply.capacity.trusted_ms;
    return trusted_ms == 0 ||
           gm_fit_is_fast_enough((double)job->sizes.flops[GM_TASK_GRADIENT] * 1000 / trusted_ms,
                                 gm_broker_slot_rate(broker, job, key, slot));
}

/* Whether a shard of a job with twins is left to its second key, since the trusted worker would
   slow the job down. Only what no key is there to repeat falls to a slow one. */
static bool awaits_second_key(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_broker_task *task)
{
    const struct gm_broker_lease *first = gm_broker_lease_find(broker, &task->lease);
    if (!gm_recipe_has_twins(&job->recipe) || first == NULL ||
        house_keeps_up(broker, job, &first->key, first->slot))
        return false;
    return replica_fit(broker, job, task, &task->checker) ||
           (gm_broker_is_nobody(&task->checker) && job->segments.supply.has_two_checkers);
}

/* Whether the key gets no shard of a job with twins, because its results pile up unconfirmed, or
   only a slow trusted worker could repeat them. */
static bool lacks_second_key(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_parked *request)
{
    if (!gm_broker_needs_twin(broker, job, &request->key) ||
        gm_broker_key_is_new(broker, job, &request->key,
                             gm_u64_max(1, job->sizes.flops[GM_TASK_GRADIENT])) ||
        house_keeps_up(broker, job, &request->key, request->slot))
        return false;
    for (size_t i = 0; i < job->task_count && job->tasks[i]->id.step + REPLICA_STEPS <= job->step;
         i++) {
        if (job->tasks[i]->replica == GM_BROKER_REPLICA_DUE &&
            gm_key_public_equal(&job->tasks[i]->key, &request->key))
            return true;
    }
    return !job->segments.supply.has_two_checkers;
}

/* Nobody is here who may do the replica, or the job has gone on for long: the house does it, as a
   replay, since a result must not wait for a second operator for ever. */
static bool replica_falls_to_house(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_broker_task *task)
{
    if (task->replica != GM_BROKER_REPLICA_DUE || task->state != GM_BROKER_ACCEPTED ||
        awaits_second_key(broker, job, task))
        return false;
    if (gm_broker_job_at_end(job) || gm_broker_job_wanted_step(job) != job->step ||
        job->step - task->id.step >= REPLICA_STEPS)
        return true;
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        if (replica_fit(broker, job, task, &peer->key) &&
            broker->event->now.mono_ms - peer->heard_mono_ms <= REPLICA_WAIT_MS)
            return false;
    }
    return true;
}

/* A key never checks its own work, whichever of its slots asks; a house key may have been another
   worker's when it did it. */
static bool replay_due(const struct gm_broker *broker, const struct gm_broker_job *job,
                       const struct gm_broker_task *task, const struct gm_broker_parked *request)
{
    const bool due = (task->replay == GM_BROKER_FORCED && task->state >= GM_BROKER_UPLOADED) ||
                     (task->replay == GM_BROKER_DRAWN && task->state == GM_BROKER_ACCEPTED) ||
                     replica_falls_to_house(broker, job, task);
    /* The second replay that differs would convict, but only the audit can leave a fraud proof. */
    if (task->doubted &&
        gm_broker_lease_find(broker, &task->lease)->audit == GM_BROKER_AUDIT_ANSWERED)
        return false;
    return due && !task->replaying && !gm_key_public_equal(&task->key, &request->key);
}

static bool task_fits(const struct gm_broker *broker, const struct gm_broker_job *job,
                      enum gm_task_kind kind, const struct gm_broker_parked *request)
{
    return gm_broker_lacks(broker, job, kind, request) == GM_BROKER_LACKS_NOTHING;
}

bool gm_broker_made_state(const struct gm_broker_job *job, const struct gm_key_public *key,
                          uint32_t slot)
{
    const struct gm_broker_seat *maker = &job->maker;
    return maker->taken && maker->slot == slot && gm_key_public_equal(&maker->key, key);
}

/* The slot that made the state has just ended a lease, and so is about to ask for the next. */
static bool maker_returns(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &job->maker.key);
    bool returns = false;
    for (size_t i = 0; i < own.count; i++) {
        const struct gm_broker_lease *lease = own.at[i];
        if (!gm_broker_made_state(job, &lease->key, lease->slot))
            continue;
        if (gm_broker_lease_open(lease))
            return false;
        returns = returns || broker->event->now.mono_ms < lease->over_mono_ms + MAKER_WAIT_MS;
    }
    return returns;
}

/* To any other slot the state would have to travel. Should the maker not come back, the next tick
   gives the update away. */
static bool kept_for_maker(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_task *task,
                           const struct gm_broker_parked *request)
{
    return task->id.kind == GM_TASK_UPDATE &&
           !gm_broker_made_state(job, &request->key, request->slot) && maker_returns(broker, job);
}

static bool answer_late(const struct gm_broker *broker, const struct gm_broker_task *task)
{
    const struct gm_broker_lease *lease = task->state == GM_BROKER_COMMITTED && task->traced
                                              ? gm_broker_lease_find(broker, &task->lease)
                                              : NULL;
    return lease != NULL && gm_broker_lease_late(broker, lease);
}

/* A trusted worker that is shared between buyers may never run out of updates, and so the turns of
   a buyer would all go to these. An evaluation gives way only until the job's next one is due. */
static bool evaluation_overdue(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_task *task)
{
    return task->id.kind == GM_TASK_EVALUATE && job->step > 0 &&
           broker->buyers.weight > (double)job->buyer->weight &&
           (job->step >= (uint64_t)task->id.step + job->recipe.evaluate_every ||
            gm_broker_job_at_end(job));
}

static bool task_due(const struct gm_broker *broker, const struct gm_broker_job *job,
                     const struct gm_broker_task *task, enum urgency urgency,
                     const struct gm_broker_parked *request)
{
    switch (urgency) {
    case REPLAY:
        return replay_due(broker, job, task, request);
    case REPLICA:
        return task->replica == GM_BROKER_REPLICA_DUE && task->state == GM_BROKER_ACCEPTED &&
               !task->replaying && replica_fit(broker, job, task, &request->key) &&
               (gm_recipe_has_twins(&job->recipe) || is_drawn(broker, task, &request->key));
    case LATE:
        return (answer_late(broker, task) && !gm_key_public_equal(&task->key, &request->key)) ||
               gm_broker_may_take_over(broker, job, task, request);
    case BACKUP:
        return gm_broker_backup_due(broker, job, task, request);
    default:
        return task->state == GM_BROKER_READY && !gm_broker_only_segments_run(job, task->id.kind) &&
               (urgency_of(task->id.kind) == urgency ||
                (urgency == CHAIN && evaluation_overdue(broker, job, task))) &&
               !kept_for_maker(broker, job, task, request);
    }
}

/* The budget covers it, at a price that the worker takes. What was due to a result is set aside. */
static bool is_affordable(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_task *task, enum urgency urgency,
                          const struct gm_broker_parked *request)
{
    const enum gm_broker_role role = role_of(urgency);
    if (gm_broker_price(broker) != 0 && role == GM_BROKER_RESULT &&
        gm_broker_need_nano(broker, job, task->id.kind) > gm_broker_spare_nano(broker, job))
        return false;
    if (gm_broker_unpaid_declined(broker, job, request))
        return false;
    return request->price_min == 0 || gm_broker_is_house(broker, &request->key) ||
           gm_broker_price_for(broker, job, task, role, &request->key) >= request->price_min;
}

/* The job's first task of this urgency that fits the slot; one for other tensor cores only where
   there is no better. */
static struct gm_broker_task *first_due(const struct gm_broker *broker,
                                        const struct gm_broker_job *job, enum urgency urgency,
                                        const struct gm_broker_parked *request)
{
    struct gm_broker_task *found = NULL;
    if (urgency >= REPLICA && job->recipe.site_count > 0) /* these are about gradients */
        return urgency == GRADIENT ? gm_broker_site_pick(broker, job, request) : NULL;
    for (size_t i = 0; (i = gm_broker_sites_skip(job, i)) < job->task_count; i++) {
        struct gm_broker_task *task = job->tasks[i];
        if (!task_due(broker, job, task, urgency, request) ||
            !task_fits(broker, job, task->id.kind, request))
            continue;
        if (!gm_broker_for_other_cores(broker, job, task, request))
            return task;
        found = found == NULL ? task : found;
    }
    return found;
}

/* A key that was found wrong, but not banned, would confirm its own error by repeating it. */
static bool is_suspect(const struct gm_broker *broker, const struct gm_broker_job *job,
                       const struct gm_broker_parked *request)
{
    if (!gm_broker_job_doubtful(job) || request->house || job->recipe.site_count > 0)
        return false;
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &request->key);
    return worker != NULL && worker->faults > 0 &&
           gm_broker_provenance_is(job, GM_BROKER_STEPS_DOUBTFUL, job->step) &&
           !gm_broker_provenance_is(job, GM_BROKER_STEPS_STALE, job->step);
}

/* Whether no other provider could take the job's tasks of this urgency from the key. */
static bool is_bound(const struct gm_broker_job *job, enum urgency urgency,
                     const struct gm_broker_parked *request)
{
    return !request->house && (job->recipe.site_count > 0 ||
                               (urgency == REPLICA && gm_recipe_has_twins(&job->recipe)));
}

static struct gm_broker_task *job_pick(const struct gm_broker *broker,
                                       const struct gm_broker_job *job, enum urgency urgency,
                                       const struct gm_broker_parked *request)
{
    if (job->recheck.closing || is_suspect(broker, job, request))
        return NULL;
    /* A segment evaluates the initial state, too. */
    if ((urgency == GRADIENT || (urgency == EVALUATION && job->step == 0)) &&
        gm_broker_in_segments(job))
        return NULL;
    /* These are gradients, which all fit alike: a slot that is too small skips the search. */
    if (urgency >= REPLICA && !task_fits(broker, job, GM_TASK_GRADIENT, request))
        return NULL;
    struct gm_broker_task *found = first_due(broker, job, urgency, request);
    /* The job ends where it diverged, once no result is in doubt and its state is whole. */
    if (found == NULL ||
        (urgency != REPLAY && urgency != REPLICA && found != gm_broker_job_behind(job) &&
         gm_broker_job_diverged(job) != NULL))
        return NULL;
    if (urgency == GRADIENT &&
        (gm_broker_shards_withheld(broker, job, request) || lacks_second_key(broker, job, request)))
        return NULL;
    if ((urgency == GRADIENT || urgency == BACKUP) &&
        gm_broker_lacks_seat(broker, job, &request->key))
        return NULL;
    if (is_bound(job, urgency, request) ? !gm_broker_slot_keeps_up(broker, job, request)
                                        : gm_broker_disk_is_taken(broker, job, request))
        return NULL;
    return is_affordable(broker, job, found, urgency, request) ? found : NULL;
}

/* Whether enough providers are waiting for all of the job's ready gradients. The house is the first
   to know of a new step, and would otherwise take their work and pay. */
static bool is_left_to_providers(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_parked *request)
{
    size_t ready = 0;
    if (!request->house || job->recipe.site_count > 0)
        return false;
    for (size_t i = 0; i < job->task_count; i++)
        ready += task_due(broker, job, job->tasks[i], GRADIENT, request);
    for (size_t i = 0; ready > 0 && i < broker->parked_count; i++) {
        const struct gm_broker_parked *other = &broker->parked[i];
        ready -= !other->house && other->hold.until_mono_ms == 0 &&
                 gm_broker_precedes_trusted(broker, job, other, request) &&
                 job_pick(broker, job, GRADIENT, other) != NULL;
    }
    return ready == 0;
}

/* The house does it once more for the comparison alone: not where its own result of the task may
   come, or a replay of somebody else's. */
static bool owed_due(const struct gm_broker *broker, const struct gm_broker_job *job,
                     const struct gm_broker_lease *lease, const struct gm_broker_parked *request)
{
    if (gm_key_public_equal(&lease->key, &request->key))
        return false;
    const struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
    if (task != NULL && (task->state != GM_BROKER_ACCEPTED || task->replay == GM_BROKER_FORCED ||
                         task->replay == GM_BROKER_DRAWN))
        return false;
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *other = broker->leases[i];
        if (other->role == GM_BROKER_REDO && gm_broker_lease_open(other) &&
            gm_hash_equal(&other->task_name, &lease->task_name))
            return false;
    }
    return true;
}

/* Of jobs that are over, too. */
static bool owed_pick(const struct gm_broker *broker, const struct gm_broker_parked *request,
                      struct gm_broker_offer *out)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        if (!gm_broker_unanswered(lease))
            continue;
        struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
        if (job == NULL || job->broken || !owed_due(broker, job, lease, request) ||
            !task_fits(broker, job, lease->task.kind, request))
            continue;
        out->job = job;
        out->owed = lease;
        out->role = GM_BROKER_REDO;
        return true;
    }
    return false;
}

/* A job whose model the worker would have to fetch first stands back for some tasks. */
static struct gm_broker_claim claim_of(const struct gm_broker_job *job,
                                       const struct gm_broker_peer *peer, enum urgency urgency)
{
    const uint64_t flops = job->sizes.flops[GM_TASK_GRADIENT];
    const bool fetched = urgency == CHAIN || gm_broker_has_model(peer, job);
    return (struct gm_broker_claim){
        job, fetched || flops > UINT64_MAX / FETCH_TASKS ? 0 : FETCH_TASKS * flops};
}

/* A small CPU beside the broker must not keep every update waiting while it does a GPU's task. */
static bool keeps_pace(const struct gm_broker *broker, const struct gm_broker_job *job,
                       const struct gm_broker_parked *request)
{
    const double rate =
        (double)gm_broker_rate(broker, &request->key, request->slot, job->recipe.profile);
    return (double)job->sizes.flops[GM_TASK_GRADIENT] * 1000 <=
           PACE_TIMES * rate * (double)job->timing.usual_ms;
}

bool gm_broker_could_serve(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_parked *request)
{
    const enum gm_task_kind kind = request->house ? GM_TASK_UPDATE : GM_TASK_GRADIENT;
    const struct gm_broker_task next = {.id = {kind, job->step, 0, 0}, .state = GM_BROKER_READY};
    return task_fits(broker, job, kind, request) && !is_suspect(broker, job, request) &&
           is_affordable(broker, job, &next, urgency_of(kind), request) &&
           gm_broker_has_model(gm_broker_peer_find(broker, &request->key), job);
}

/* Of the jobs that have a task of this urgency, the one whose turn it is. It replaces a more
   urgent offer only if that is for a buyer whose turn comes later. */
static void urgency_pick(const struct gm_broker *broker, enum urgency urgency,
                         const struct gm_broker_parked *request, struct gm_broker_offer *out)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    const struct gm_broker_job *urgent = out->job;
    struct gm_broker_claim best = {urgent, 0};
    const struct gm_broker_job_list jobs = gm_broker_jobs_asked(broker, request);
    for (size_t i = 0; i < jobs.count; i++) {
        struct gm_broker_job *job = jobs.at[i];
        if (job->state != GM_JOB_RUNNING || job->broken ||
            (urgent != NULL && job->buyer == urgent->buyer))
            continue;
        const struct gm_broker_claim claim = claim_of(job, peer, urgency);
        if ((best.job != NULL && !gm_broker_claim_precedes(claim, best)) ||
            (urgent != NULL && urgency == GRADIENT && !keeps_pace(broker, job, request)))
            continue;
        struct gm_broker_task *task = job_pick(broker, job, urgency, request);
        if (task != NULL && !(urgency == GRADIENT && is_left_to_providers(broker, job, request))) {
            *out = (struct gm_broker_offer){.job = job, .task = task, .role = role_of(urgency)};
            best = claim;
        }
    }
}

/* Urgency comes first. But a sweep always has updates to do, which would keep a trusted worker from
   all other tasks of a buyer whose turn it is. */
static bool may_overtake(const struct gm_broker *broker, enum urgency urgency,
                         const struct gm_broker_parked *request, const struct gm_broker_job *urgent)
{
    return request->house && broker->buyers.weight > (double)urgent->buyer->weight &&
           (urgency == REPLAY || urgency == EVALUATION || urgency == GRADIENT);
}

bool gm_broker_pick(const struct gm_broker *broker, const struct gm_broker_parked *request,
                    struct gm_broker_offer *out)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    const struct gm_broker_slot *slot = peer == NULL ? NULL : &peer->slots[request->slot];
    bool house = gm_broker_is_house(broker, &request->key);
    /* A processor in the place of a sick device is slow: others do the gradients. */
    const int all = house ? URGENCY_COUNT : BACKUP;
    const int end = slot != NULL && slot->sick ? GRADIENT : all;
    *out = (struct gm_broker_offer){.job = NULL};
    for (int urgency = house ? CHAIN : REPLICA; urgency < end; urgency++) {
        if (out->job != NULL && !may_overtake(broker, (enum urgency)urgency, request, out->job))
            continue;
        if (urgency != OWED)
            urgency_pick(broker, (enum urgency)urgency, request, out);
        else if (owed_pick(broker, request, out))
            return true;
    }
    return out->job != NULL;
}
