#include "broker/segment/divergence.h"

#include <stdio.h>

#include "broker/devices/choice.h"
#include "broker/jobs/job_end.h"
#include "broker/jobs/segment_end.h"
#include "broker/state/segment/disputes.h"
#include "broker/state/segment/doubt.h"
#include "broker/state/segment/second_runs.h"
#include "broker/state/segment/unit.h"
#include "broker/state/table.h"

/* Of claims about several replicas the lowest one stands, since that is given out first. */
void gm_broker_claim_note(const struct gm_broker *broker, struct gm_broker_job *job,
                          const struct gm_key_public *key, uint32_t step)
{
    struct gm_broker_segmenting *all = &job->segments;
    const bool open = gm_broker_divergence_claimed(job);
    const bool confirms = gm_broker_buyer_trusts(broker, job, key);
    if (!gm_broker_is_established(broker, job, key))
        gm_broker_stall_note(job, key);
    if (open &&
        (all->claim == GM_BROKER_CLAIM_CONFIRMED || (!confirms && all->claimed_step < step)))
        return;
    if (confirms || !open || all->claimed_step != step) {
        all->claim = confirms ? GM_BROKER_CLAIM_CONFIRMED : GM_BROKER_CLAIM_OPEN;
        all->claimed_step = step;
        all->claimant = *key;
        all->claimer_count = 0;
    } else {
        all->claimer_count -= all->claimer_count == GM_BROKER_KEYS_NOTED;
        all->claimers[all->claimer_count++] = *key;
    }
    all->supply.mono_ms = 0;
    job->step_mono_ms = broker->event->now.mono_ms;
    job->dirty = true;
}

/* A twin that is ahead of the claim would wait for steps that never come. */
static bool others_awaited(const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (!gm_broker_outlives_job(job, run) &&
            !(gm_broker_is_twin(job, run) && gm_broker_segment_delivered(run)))
            return true;
    }
    return false;
}

static bool ends_job(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const uint64_t now_ms = broker->event->now.mono_ms;
    if (!gm_broker_divergence_claimed(job) || !job->segments.chosen)
        return false;
    if (gm_broker_job_wanted_step(job) != job->step)
        return false; /* a recheck may replace the state that gives NaN */
    if (job->segments.claim == GM_BROKER_CLAIM_CONFIRMED)
        return !others_awaited(job);
    return now_ms - job->step_mono_ms >= broker->config.dispute_ms &&
           gm_broker_claim_pauses(broker, job, now_ms);
}

enum gm_status gm_broker_divergence_settle(struct gm_broker *broker, struct gm_broker_job *job)
{
    const struct gm_broker_segmenting *all = &job->segments;
    const bool confirmed = all->claim == GM_BROKER_CLAIM_CONFIRMED;
    char text[GM_WIRE_TEXT_MAX];
    if (!ends_job(broker, job))
        return GM_OK;
    (void)snprintf(text, sizeof text, "diverged %s %s %u: it gives NaN or infinity, %s",
                   gm_broker_unit(job)->preposition, gm_broker_unit(job)->word,
                   job->step + gm_broker_unit(job)->first_number,
                   !confirmed                                       ? "which nobody has confirmed"
                   : gm_broker_is_house(broker, &all->claimant)     ? "as a trusted worker says"
                   : gm_broker_is_named_second(job, &all->claimant) ? "as its second key says"
                                                                    : "as two keys agree");
    return gm_broker_job_end(broker, job, GM_JOB_DIVERGED, text);
}
