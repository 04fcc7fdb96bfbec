#include "roles/broker/state/segment/doubt.h"

#include "roles/broker/state/segment/provenance.h"

uint32_t gm_broker_job_head(const struct gm_broker_job *job)
{
    return job->kept_count == 0 ? job->step : job->kept[job->kept_count - 1]->step;
}

bool gm_broker_job_repeats(const struct gm_broker_job *job)
{
    return job->step < gm_broker_job_head(job);
}

enum gm_job_state gm_broker_job_shown_state(const struct gm_broker_job *job)
{
    return job->recheck.outcome != 0 ? (enum gm_job_state)job->recheck.outcome : job->state;
}

bool gm_broker_job_over(const struct gm_broker_job *job)
{
    return job->state != GM_JOB_RUNNING || job->recheck.closing == GM_BROKER_CLOSING_FOR_DISPUTES;
}

/* Even after its last suspect step is recomputed, a finished job may still wait for a replay or an
   evaluation. */
bool gm_broker_job_rechecking(const struct gm_broker_job *job)
{
    if (job->state != GM_JOB_RUNNING || job->recheck.closing)
        return false;
    return job->recheck.outcome != 0 || gm_broker_job_repeats(job) ||
           gm_broker_job_wanted_step(job) != job->step;
}

bool gm_broker_job_recheckable(const struct gm_broker_job *job)
{
    const uint32_t head = gm_broker_job_head(job);
    return job->kept_count > 0 &&
           gm_broker_provenance_first_step(job, GM_BROKER_STEPS_UNVERIFIED, 0, head) < head &&
           gm_broker_provenance_first_step(job, GM_BROKER_STEPS_UNVERIFIED, 0,
                                           job->kept[0]->step) == job->kept[0]->step;
}

bool gm_broker_state_doubtful(const struct gm_broker_job *job, uint32_t step)
{
    return gm_broker_provenance_first_step(job, GM_BROKER_STEPS_DOUBTFUL, 0, step) < step;
}

uint32_t gm_broker_recheck_first(const struct gm_broker_job *job)
{
    const uint32_t head = gm_broker_job_head(job);
    const uint32_t first = gm_broker_provenance_first_step(job, GM_BROKER_STEPS_DOUBTFUL, 0, head);
    for (size_t i = job->kept_count; i-- > 0;) {
        if (job->kept[i]->step <= first)
            return job->kept[i]->step;
    }
    return head;
}

uint32_t gm_broker_job_wanted_step(const struct gm_broker_job *job)
{
    return job->recheck.choice == GM_RECHECK_KEEP ? gm_broker_job_head(job)
                                                  : gm_broker_recheck_first(job);
}

uint32_t gm_broker_recheck_steps(const struct gm_broker_job *job)
{
    const uint32_t head = gm_broker_job_head(job);
    const uint32_t first = gm_broker_recheck_first(job);
    if (!job->loaded || !gm_profile_is_exact(job->recipe.profile))
        return head - first; /* Inexact arithmetic gives other bits, so all later steps change. */
    uint32_t steps = 0;
    for (size_t i = 0; i + 1 < job->kept_count; i++) {
        const uint32_t from = job->kept[i]->step, end = job->kept[i + 1]->step;
        if (from < first)
            continue;
        if (gm_broker_provenance_first_step(job, GM_BROKER_STEPS_STALE, from, end) < end)
            return steps + head - from;
        steps += gm_broker_doubtful_steps_end(job, from, end) - from;
    }
    return steps;
}
