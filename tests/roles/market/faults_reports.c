/* Checks the fifth invariant of SECURITY.md: no report claims more verification than took place.
   Every status that a buyer gets is compared with the signed results that no rollback has
   undone. */
#include "gm_test.h"

#include <string.h>

#include "faults.h"

enum backing { ONE_KEY, TWO_KEYS, TRUSTED };

static bool signature_counts_for_step(const struct gm_faults *faults,
                                      const struct gm_faults_signature *signature, size_t job,
                                      uint32_t step)
{
    const struct gm_faults_lease *lease = &faults->leases[signature->lease];
    if (signature->step != step || lease->job != job ||
        !gm_faults_moment_survives(faults, signature->moment))
        return false;
    struct gm_broker_standing standing;
    return !gm_broker_standing(faults->at->broker, &lease->holder->key.public_key, &standing) ||
           !standing.banned;
}

static enum backing verification_level_of(const struct gm_faults *faults,
                                          const struct gm_faults_signature *own)
{
    const struct gm_faults_lease *lease = &faults->leases[own->lease];
    if (lease->holder->trusted)
        return TRUSTED;
    for (size_t i = 0; i < faults->signature_count; i++) {
        const struct gm_faults_signature *other = &faults->signatures[i];
        if (other->part == own->part && gm_hash_equal(&other->root, &own->root) &&
            faults->leases[other->lease].key != lease->key &&
            signature_counts_for_step(faults, other, lease->job, own->step))
            return TWO_KEYS;
    }
    return ONE_KEY;
}

/* Returns whether the whole step, or each of its shards, was verified at least to the level
   `least`. */
static bool is_step_verified(const struct gm_faults *faults, size_t job, uint32_t step,
                             enum backing least)
{
    uint64_t parts[16];
    size_t count = 0;
    for (size_t i = 0; i < faults->signature_count; i++) {
        const struct gm_faults_signature *own = &faults->signatures[i];
        if (!signature_counts_for_step(faults, own, job, step) ||
            verification_level_of(faults, own) < least)
            continue;
        if (own->part == GM_FAULTS_WHOLE)
            return true;
        size_t at = 0;
        while (at < count && parts[at] != own->part)
            at++;
        cr_assert_lt(at, sizeof parts / sizeof *parts);
        parts[at] = own->part;
        count += at == count;
    }
    return count >= faults->sim->market.jobs[faults->jobs[job].buyer].recipe.shard_count;
}

void gm_faults_report_check(struct gm_faults *faults, struct gm_faults_job *job,
                            const struct gm_msg_job_info *info)
{
    const size_t index = (size_t)(job - faults->jobs);
    const uint64_t checked = info->trusted_steps + info->confirmed_steps;
    uint64_t now[] = {info->trusted_steps, checked, faults->branch_count, 0}, trusted = 0,
             backed = 0;
    if (faults->sim->market.jobs[job->buyer].recipe.site_count != 0)
        return;
    /* The counts must add up, since an older client assumes that a step is verified unless it
       counts as single-key or doubtful. */
    GM_FAULTS_CHECK(faults,
                    checked + info->single_steps <= info->stored_steps &&
                        checked + info->single_steps + info->doubtful_steps >= info->stored_steps,
                    "report: the counts of job %zu do not add up to its steps", index);
    for (size_t i = 0; i < faults->at->broker->worker_count; i++)
        now[3] += faults->at->broker->workers[i]->banned;
    if (memcmp(now, job->judged, sizeof now) == 0)
        return;
    memcpy(job->judged, now, sizeof now);
    for (uint32_t step = 0; step < info->stored_steps; step++) {
        trusted += is_step_verified(faults, index, step, TRUSTED);
        backed += is_step_verified(faults, index, step, TWO_KEYS);
    }
    GM_FAULTS_CHECK(
        faults, info->trusted_steps <= trusted && checked <= backed,
        "report: job %zu claims %d checked steps, %d of them trusted, but has %d and %d", index,
        (int)checked, (int)info->trusted_steps, (int)backed, (int)trusted);
    faults->counts[GM_FAULTS_REPORT] += info->confirmed_steps > 0;
}

bool gm_faults_has_lie_by_two_keys(const struct gm_faults *faults, size_t job)
{
    for (size_t i = 0; i < faults->signature_count; i++) {
        const struct gm_faults_signature *own = &faults->signatures[i];
        if (faults->leases[own->lease].lied &&
            signature_counts_for_step(faults, own, job, own->step) &&
            verification_level_of(faults, own) == TWO_KEYS)
            return true;
    }
    return false;
}
