#include "roles/broker/segment/divergence.h"

#include <stdio.h>

#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/jobs/job_end.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

/* Stores a claim of NaN as a run with an unpaid lease of its own, since the segment's lease ends
   with the verdict on its steps. The job has no state from inside a DiLoCo replica, so there the
   claim also keeps the steps before it. */
static enum gm_status nan_claim_store(struct gm_broker *broker, struct gm_broker_job *job,
                                      const struct gm_broker_segment *segment)
{
    const struct gm_broker_lease *own = segment->lease;
    const struct gm_hash hash = gm_blake3(own->id.bytes, GM_ID_BYTES);
    const struct gm_broker_id id = gm_broker_id_of(hash.bytes);
    struct gm_segment plan = segment->plan;
    struct gm_broker_lease *lease;
    struct gm_broker_segment *claim;
    GM_TRY(gm_broker_lease_add(broker, &id, &own->key, &lease));
    GM_TRY(gm_broker_segment_add(job, lease, &claim));
    if (gm_broker_unit(job)->chained) {
        plan.first = job->step;
        plan.count = 1;
        plan.state = gm_broker_kept_find(job, job->step)->roots;
    } else if (gm_broker_segment_done(segment) > 0) {
        gm_buf_append(&claim->links, segment->links.data, segment->links.size_bytes);
        GM_TRY(claim->links.status);
    }
    plan.purpose = GM_SEGMENT_REPLAY;
    claim->is_claim = claim->demoted = claim->diverged = true;
    claim->next = segment->next;
    lease->job = job->id;
    lease->slot = own->slot;
    lease->role = GM_BROKER_SEGMENT;
    lease->state = GM_BROKER_LEASE_DONE;
    lease->verdict = GM_VERDICT_PENDING;
    lease->granted_unix_ms = own->granted_unix_ms;
    lease->granted_mono_ms = own->granted_mono_ms;
    lease->task = gm_broker_unit(job)->segment_task(job, plan.first);
    lease->inputs_root = gm_state_root(plan.state, plan.state_count);
    gm_broker_segment_mark_changed(job, claim);
    GM_TRY(gm_broker_segment_plan_copy(claim, &plan));
    return gm_broker_text_set(&lease->attestation, gm_broker_text_view(&own->attestation));
}

/* Under DiLoCo, the claim about the lowest replica prevails, since that replica is given out first.
   A new key's claim is not kept for a dispute: it has nothing to lose, and could only hold up the
   pay of others. */
enum gm_status gm_broker_nan_claim_note(struct gm_broker *broker, struct gm_broker_job *job,
                                        const struct gm_broker_segment *segment)
{
    struct gm_broker_segmenting *all = &job->segments;
    const struct gm_key_public *key = &segment->lease->key;
    const uint32_t step = gm_broker_unit(job)->chained ? job->step : segment->plan.first;
    const bool established = gm_broker_is_established(broker, job, key);
    const bool open = gm_broker_divergence_claimed(job);
    const bool confirms = gm_broker_is_vouched(broker, job, key);
    if (!established)
        gm_broker_job_stall_record(job, key);
    if (open &&
        (all->claim == GM_BROKER_CLAIM_CONFIRMED || (!confirms && all->claimed_step < step)))
        return GM_OK;
    if (confirms || !open || all->claimed_step != step) {
        all->claim = confirms ? GM_BROKER_CLAIM_CONFIRMED : GM_BROKER_CLAIM_OPEN;
        all->claimed_step = step;
        all->claimant = *key;
        all->claimer_count = 0;
    } else if (!established) {
        all->claimer_count -= all->claimer_count == GM_BROKER_KEYS_NOTED;
        all->claimers[all->claimer_count++] = *key;
    }
    all->supply.mono_ms = 0;
    job->step_mono_ms = broker->event->now.mono_ms;
    job->dirty = true;
    return established && !confirms ? nan_claim_store(broker, job, segment) : GM_OK;
}

/* Whether the job must wait for other runs before it ends. A delivered twin does not count, since
   one that is ahead of the claim would wait for steps that never come. */
static bool other_runs_awaited(const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (!gm_broker_run_may_outlive_job(job, run) && !run->is_claim &&
            !(gm_broker_is_parallel_replay(job, run) && gm_broker_segment_delivered(run)))
            return true;
    }
    return false;
}

static bool nan_claim_ends_job(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const uint64_t now_ms = broker->event->now.mono_ms;
    if (!gm_broker_divergence_claimed(job) || !job->segments.chosen)
        return false;
    if (gm_broker_job_wanted_step(job) != job->step)
        return false; /* a recheck may replace the state that gives NaN */
    if (job->segments.claim == GM_BROKER_CLAIM_CONFIRMED)
        return !other_runs_awaited(job);
    return now_ms - job->step_mono_ms >= broker->config.dispute_ms &&
           gm_broker_claim_pauses(broker, job, now_ms);
}

enum gm_status gm_broker_divergence_settle(struct gm_broker *broker, struct gm_broker_job *job)
{
    const struct gm_broker_segmenting *all = &job->segments;
    const bool confirmed = all->claim == GM_BROKER_CLAIM_CONFIRMED;
    char text[GM_WIRE_TEXT_MAX];
    if (!nan_claim_ends_job(broker, job))
        return GM_OK;
    (void)snprintf(text, sizeof text, "diverged %s %s %u: it gives NaN or infinity, %s",
                   gm_broker_unit(job)->preposition, gm_broker_unit(job)->word,
                   job->step + gm_broker_unit(job)->first_number,
                   !confirmed ? "which nobody has confirmed; gradmill recheck tries again"
                   : gm_broker_is_house(broker, &all->claimant)     ? "as a trusted worker says"
                   : gm_broker_is_named_second(job, &all->claimant) ? "as its second key says"
                   : gm_broker_is_vouched(broker, job, &all->claimant)
                       ? "as a vouched key says"
                       : "as the drawn keys agree; gradmill recheck contests that");
    return gm_broker_job_end(broker, job, GM_JOB_DIVERGED, text);
}
