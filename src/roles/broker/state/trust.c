#include "roles/broker/state/trust.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/members.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/table.h"
#include "verification/rules/audit.h"

enum { WEIGHT_DAYS = 91 }; /* without work, after which nothing is left of it */

/* A buyer who names a second key wants that key's word on each step, and not the operator's. */
bool gm_broker_is_vouched(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key)
{
    if (gm_broker_is_house(broker, key))
        return true;
    const struct gm_broker_member *member = gm_broker_member_find(broker, key);
    const bool vouched = job->segments.second.choice == GM_SECOND_NAMED
                             ? gm_broker_is_named_second(job, key)
                             : member != NULL && member->vouched && !member->banned;
    const struct gm_broker_worker *worker = vouched ? gm_broker_worker_find(broker, key) : NULL;
    return vouched && (worker == NULL || !worker->banned);
}

bool gm_broker_needs_twin(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key)
{
    return gm_recipe_has_twins(&job->recipe) && gm_profile_is_exact(job->recipe.profile) &&
           !gm_broker_is_vouched(broker, job, key);
}

bool gm_broker_keys_are_independent(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    const struct gm_key_public *a, const struct gm_key_public *b)
{
    return !gm_broker_keys_share_owner(broker, a, b) ||
           (!gm_key_public_equal(a, b) &&
            (gm_broker_is_vouched(broker, job, a) || gm_broker_is_vouched(broker, job, b)));
}

void gm_broker_owners_add(const struct gm_broker *broker, const struct gm_broker_job *job,
                          struct gm_broker_owners *owners, const struct gm_key_public *key)
{
    if (owners->count == 0)
        *owners = (struct gm_broker_owners){*key, 1};
    else if (owners->count == 1)
        owners->count += gm_broker_keys_are_independent(broker, job, &owners->first, key);
}

bool gm_broker_run_is_vouched(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_broker_segment *segment)
{
    return segment->second != GM_BROKER_SECOND_REQUIRED &&
           gm_broker_is_vouched(broker, job, &segment->lease->key);
}

uint32_t gm_broker_replica_ppm(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_key_public *key, uint64_t flops)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    uint64_t times = worker == NULL ? 0 : worker->verified_flops / flops;
    uint32_t least = broker->config.replica_ppm_min;
    if (gm_recipe_has_twins(&job->recipe))
        return GM_PPM;
    if (least == 0)
        return 0;
    if (job->recipe.replicate_ppm > least)
        least = job->recipe.replicate_ppm;
    uint64_t ppm = times == 0 ? GM_PPM : GM_PPM / times;
    return ppm > least ? (uint32_t)ppm : least;
}

uint32_t gm_broker_owed_ppm(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    return broker->config.audit_samples == 0 ? 0 : gm_audit_owed_ppm(job->unreached.ppm);
}

void gm_broker_trust_add(struct gm_broker_worker *worker, uint64_t flops)
{
    worker->verified_flops = gm_u64_saturating_add(worker->verified_flops, flops);
    gm_broker_mark_set(&worker->mark);
}

void gm_broker_trust_reset(struct gm_broker_worker *worker)
{
    worker->verified_flops = 0;
    gm_broker_mark_set(&worker->mark);
}

void gm_broker_trust_fault(struct gm_broker_worker *worker)
{
    gm_broker_mark_set(&worker->mark);
    gm_broker_escrow_void(&worker->escrow);
    if (worker->faults++ > 0)
        worker->verified_flops = 0;
}

double gm_broker_weight(const struct gm_broker_worker *worker, uint64_t unix_ms)
{
    static const double decay[] = {1, 0.9057, 0.8203, 0.743, 0.673, 0.6095, 0.552}; /* 2^(-i/7) */
    const uint64_t day = unix_ms / GM_DAY_MS;
    if (worker == NULL)
        return 0;
    const uint64_t days = day > worker->weight_day ? day - worker->weight_day : 0;
    return days >= WEIGHT_DAYS ? 0
                               : ldexp(worker->weight_flops * decay[days % 7], -(int)(days / 7));
}

void gm_broker_weight_set(struct gm_broker_worker *worker, double flops, uint64_t unix_ms)
{
    worker->weight_flops = flops;
    worker->weight_day = unix_ms / GM_DAY_MS;
    gm_broker_mark_set(&worker->mark);
}

bool gm_broker_standing(const struct gm_broker *broker, const struct gm_key_public *key,
                        struct gm_broker_standing *out)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    if (worker == NULL)
        return false;
    *out = (struct gm_broker_standing){.banned = worker->banned,
                                       .verified_flops = worker->verified_flops,
                                       .held_flops = gm_broker_escrow_held(&worker->escrow),
                                       .released_flops = worker->escrow.released,
                                       .void_flops = worker->escrow.voided};
    return true;
}
