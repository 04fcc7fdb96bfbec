#include "roles/broker/segment/settle.h"

#include <assert.h>

#include "foundations/base/mem.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/kept_results.h"
#include "roles/broker/jobs/lost_disputes.h"
#include "roles/broker/jobs/recheck.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/jobs/takeover.h"
#include "roles/broker/segment/deadline.h"
#include "roles/broker/segment/diloco_plan.h"
#include "roles/broker/segment/diloco_settle.h"
#include "roles/broker/segment/dispute.h"
#include "roles/broker/segment/divergence.h"
#include "roles/broker/segment/feed.h"
#include "roles/broker/segment/plan.h"
#include "roles/broker/segment/replay.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/segment/witness.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "verification/rules/length.h"

/* ---- adoption: the job continues from a segment's state ---- */

enum gm_status gm_broker_result_next(struct gm_bytes *results, struct gm_bytes *token,
                                     struct gm_error *err)
{
    struct gm_cbor_reader r;
    gm_cbor_reader_init(&r, *results, err);
    GM_TRY(gm_cbor_read_bytes(&r, "a result's attestation", token));
    *results = (struct gm_bytes){results->data + r.at_bytes, results->size_bytes - r.at_bytes};
    return GM_OK;
}

static enum gm_status results_keep(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_segment *segment)
{
    const uint32_t step = segment->plan.first;
    struct gm_bytes results = gm_broker_text_view(&segment->results), token;
    GM_TRY(gm_broker_past_forget(broker, job, step, step));
    for (uint32_t i = 0; gm_broker_step_shown(job, step) && i < job->recipe.shard_count &&
                         i < broker->config.past_max && i < GM_COMMIT_RESULTS_MAX;
         i++) {
        struct gm_broker_past *past;
        GM_TRY(gm_broker_result_next(&results, &token, NULL));
        GM_TRY(gm_broker_past_add(job, (struct gm_task_id){GM_TASK_GRADIENT, step, 0, i}, &past));
        GM_TRY(gm_broker_text_set(&past->attestation, token));
    }
    return GM_OK;
}

/* `last_witness` is zeros unless witnesses confirm the segment. The job has already forgotten who
   computed its last step. */
static enum gm_status step_provenance_record(const struct gm_broker *broker,
                                             struct gm_broker_job *job,
                                             const struct gm_broker_segment *segment,
                                             const struct gm_key_public *last_witness)
{
    for (uint32_t count = 1; count <= gm_broker_segment_done(segment); count++) {
        const uint32_t step = segment->plan.first + count - 1;
        const struct gm_segment_head head = gm_broker_segment_head(segment, count);
        const struct gm_key_public witness = count < gm_broker_segment_done(segment)
                                                 ? gm_broker_step_witness(broker, job, step)
                                                 : *last_witness;
        GM_TRY(gm_broker_provenance_record(job, step, &head.state));
        GM_TRY(gm_broker_provenance_author_add(broker, job, step, &segment->lease->key, false));
        assert(gm_broker_is_nobody(last_witness) || !gm_broker_is_nobody(&witness));
        if (!gm_broker_is_nobody(last_witness))
            GM_TRY(gm_broker_provenance_confirm(broker, job, step, &witness, true));
        else if (!gm_broker_is_house(broker, &segment->lease->key))
            GM_TRY(gm_broker_run_is_vouched(broker, job, segment)
                       ? gm_broker_provenance_vouched_mark(job, step)
                       : gm_broker_provenance_unconfirmed_mark(job, step));
    }
    return GM_OK;
}

/* Whether the segment repeats a result that is in dispute. It may then come from an accomplice of
   the first worker. */
static bool is_contradicted(const struct gm_broker_job *job,
                            const struct gm_broker_segment *segment)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        if (gm_broker_is_challenger(job->segments.at[i]) &&
            gm_broker_runs_compare(segment, job->segments.at[i]).differs)
            return true;
    }
    return false;
}

/* Whether the segment recomputes disputed steps that the buyer has paid to clear, which one
   untrusted key alone cannot do. */
static bool recomputes_disputed_steps(const struct gm_broker_job *job,
                                      const struct gm_broker_segment *segment)
{
    for (size_t i = 0; job->recheck.choice == GM_RECHECK_PAY && i < job->segments.count; i++) {
        const struct gm_broker_segment *other = job->segments.at[i];
        if (other->plan.first < gm_broker_segment_end(segment) &&
            segment->plan.first < gm_broker_segment_end(other) &&
            gm_broker_run_has_disputed_steps(job, other))
            return true;
    }
    return false;
}

static void verification_record(struct gm_broker *broker, struct gm_broker_job *job,
                                struct gm_broker_segment *segment, bool changed, bool replayed)
{
    struct gm_broker_segmenting *all = &job->segments;
    const struct gm_recipe *recipe = gm_broker_segment_recipe(job);
    uint8_t drawn[8];
    if (gm_broker_is_house(broker, &segment->lease->key))
        return;
    const struct gm_segment_head head =
        gm_broker_segment_head(segment, gm_broker_segment_done(segment));
    const uint64_t ppm = gm_segment_head_audit_ppm(&segment->plan, recipe, job->sizes.cost, &head);
    /* The report gives the lowest audit rate. A last step that evaluates is audited more often, so
       the step before it counts. */
    const uint64_t last_ppm = gm_graph_evaluates(recipe, gm_broker_segment_end(segment)) &&
                                      gm_broker_segment_done(segment) > 1
                                  ? gm_segment_audit_ppm(&segment->plan, recipe, job->sizes.cost,
                                                         gm_broker_segment_end(segment) - 2)
                                  : ppm;
    const uint64_t whole_ppm = last_ppm / gm_segment_update_audit_interval(recipe);
    all->audit_ppm = all->steps == 0 || whole_ppm < all->audit_ppm ? whole_ppm : all->audit_ppm;
    all->steps += changed ? gm_broker_segment_done(segment) : 0;
    all->audits += changed ? segment->audits : 0;
    gm_broker_trust_add(gm_broker_worker_find(broker, &segment->lease->key),
                        gm_broker_segment_audited_flops(job, segment));
    /* A stranger's segment is without a twin only if a witness has made its second run. */
    if (segment->second == GM_BROKER_SECOND_NONE &&
        gm_broker_needs_twin(broker, job, &segment->lease->key))
        return;
    gm_broker_draw(broker, drawn, sizeof drawn);
    const uint64_t lot = gm_load_u64(drawn) % GM_PPM;
    const uint32_t owed_ppm = gm_broker_owed_ppm(broker, job);
    /* Only a priced job makes the replay mandatory. An unpriced one has no pay to withhold, and may
       run on a single machine, where waiting for a second worker would stall it. */
    const bool vouched = gm_broker_run_is_vouched(broker, job, segment);
    segment->owed |= lot < owed_ppm && job->budget.priced && !vouched;
    const bool picked =
        replayed || lot < owed_ppm + gm_u64_max(job->recipe.replay_ppm + job->recipe.replicate_ppm,
                                                gm_broker_tokens_replay_ppm(job, segment));
    if (segment->second == GM_BROKER_SECOND_NONE &&
        ((picked && !vouched) || is_contradicted(job, segment) ||
         recomputes_disputed_steps(job, segment) ||
         gm_broker_decides_lost_dispute(broker, segment)))
        segment->second = GM_BROKER_SECOND_DRAWN;
}

static enum gm_status segment_steps_apply_to_job(struct gm_broker *broker,
                                                 struct gm_broker_job *job,
                                                 struct gm_broker_segment *segment)
{
    assert(segment->plan.first == job->step);
    assert(segment->roots.size_bytes == (size_t)job->recipe.state_count * GM_HASH_SIZE);
    const uint32_t end = gm_broker_segment_end(segment);
    const struct gm_segment_head head =
        gm_broker_segment_head(segment, gm_broker_segment_done(segment));
    const bool repeated = gm_broker_job_repeats(job), refutes = gm_broker_divergence_claimed(job);
    const bool changed = !repeated || !gm_broker_provenance_gave(job, end - 1, &head.state) ||
                         !gm_broker_feeds_match_accepted(job, segment);
    const bool contradicts =
        repeated && changed && !gm_broker_provenance_is(job, GM_BROKER_STEPS_STALE, job->step);
    const struct gm_key_public witness = gm_broker_segment_matches_witness(broker, job, segment)
                                             ? gm_broker_step_witness(broker, job, end - 1)
                                             : (struct gm_key_public){};
    gm_broker_claim_forget(job);
    job->takeover.step_count = 0;
    if (contradicts)
        GM_TRY(gm_broker_recheck_rewind(broker, job, end - 1));
    if (changed && job->segments.zeros_step > segment->plan.first)
        job->segments.zeros_step = segment->plan.first;
    GM_TRY(job->recipe.fed ? GM_OK : results_keep(broker, job, segment));
    GM_TRY(
        gm_broker_job_leap(broker, job, end, (const struct gm_hash *)segment->roots.data, changed));
    GM_TRY(gm_broker_feed_answers_accept(broker, job, segment));
    GM_TRY(step_provenance_record(broker, job, segment, &witness));
    verification_record(broker, job, segment, changed,
                        contradicts || refutes || gm_length_step_may_be_best(&job->recipe, end));
    /* Tasks are added again, since the job's last doubtful steps may have been cleared only now. */
    return gm_broker_job_fill(job);
}

static void segment_mark_adopted(struct gm_broker *broker, struct gm_broker_job *job,
                                 struct gm_broker_segment *segment)
{
    assert(!segment->adopted && segment->plan.purpose == GM_SEGMENT_TRAIN);
    assert(gm_broker_segment_delivered(segment));
    segment->adopted = true;
    broker->offers_serial++;
    if (segment->plan.audit_ppm != GM_PPM && gm_broker_segment_done(segment) > 0)
        job->segments.stalls = 0;
    if (segment->second != GM_BROKER_SECOND_NONE || gm_recipe_has_twins(&job->recipe))
        /* Resetting this timestamp makes the broker draw a checker now. */
        job->segments.supply.mono_ms = 0;
    segment->waits_mono_ms = job->segments.progress_mono_ms = broker->event->now.mono_ms;
    gm_broker_segment_mark_changed(job, segment);
}

static enum gm_status diloco_run_adopt(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *segment)
{
    if (gm_broker_segment_done(segment) < segment->plan.count)
        return gm_broker_diloco_partial_run_close(broker, job, segment);
    const bool counts = segment->lease->task.kind == GM_TASK_GRADIENT &&
                        (!gm_broker_job_repeats(job) ||
                         gm_broker_provenance_is(job, GM_BROKER_STEPS_STALE, job->step));
    const struct gm_task_id task = segment->lease->task;
    const bool decides =
        task.kind == GM_TASK_EVALUATE && gm_length_step_may_be_best(&job->recipe, task.step);
    const bool refutes =
        gm_broker_divergence_claimed(job) && job->segments.claimed_step == segment->plan.first;
    if (refutes)
        gm_broker_claim_forget(job);
    verification_record(broker, job, segment, counts,
                        decides || refutes ||
                            gm_key_public_equal(&segment->lease->key, &job->segments.suspect));
    segment_mark_adopted(broker, job, segment);
    return gm_broker_diloco_result_accept(broker, job, segment);
}

static enum gm_status segment_adopt(struct gm_broker *broker, struct gm_broker_job *job,
                                    struct gm_broker_segment *segment)
{
    if (gm_broker_segment_done(segment) > 0)
        GM_TRY(segment_steps_apply_to_job(broker, job, segment));
    else
        segment->second = GM_BROKER_SECOND_NONE;
    if (segment->diverged)
        GM_TRY(gm_broker_nan_claim_note(broker, job, segment));
    segment_mark_adopted(broker, job, segment);
    gm_broker_text_fini(&segment->roots);
    gm_broker_text_fini(&segment->results);
    return gm_broker_unfed_steps_cut(broker, job);
}

/* ---- deciding ---- */

static enum gm_status segment_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *segment, bool *changed)
{
    if (segment->plan.purpose == GM_SEGMENT_DISPUTE)
        return gm_broker_lease_open(segment->lease)
                   ? GM_OK
                   : gm_broker_rerun_settle(broker, job, segment, changed);
    if (!gm_broker_segment_delivered(segment))
        return GM_OK;
    if (segment->plan.purpose == GM_SEGMENT_REPLAY)
        return gm_broker_second_run_settle(broker, job, segment, changed);
    if (segment->adopted)
        return GM_OK;
    *changed = !gm_broker_unit(job)->chained || segment->plan.first == job->step;
    if (!*changed)
        return GM_OK;
    if (gm_broker_is_house(broker, &segment->lease->key))
        GM_TRY(gm_broker_lost_disputes_judge(broker, segment));
    segment->rechecks = gm_broker_job_repeats(job);
    /* Since its lease began, the key may have lost the operator's word, or its witness. */
    if (gm_broker_needs_twin(broker, job, &segment->lease->key) &&
        !gm_broker_segment_matches_witness(broker, job, segment))
        segment->second = GM_BROKER_SECOND_REQUIRED;
    return (gm_broker_unit(job)->chained ? segment_adopt : diloco_run_adopt)(broker, job, segment);
}

enum gm_status gm_broker_segments_settle(struct gm_broker *broker, struct gm_broker_job *job)
{
    /* There are two passes, so that an adopted segment is closed only after all other runs have
       been compared with it. */
    for (size_t i = 0; i < 2 * job->segments.count;) {
        const size_t count = job->segments.count;
        struct gm_broker_segment *segment = job->segments.at[i < count ? i : i - count];
        bool changed = false;
        if (i < count)
            GM_TRY(segment_settle(broker, job, segment, &changed));
        else if (segment->adopted)
            GM_TRY(gm_broker_adopted_segment_settle(broker, job, segment, &changed));
        i = changed ? 0 : i + 1;
    }
    return job->recheck.closing ? GM_OK : gm_broker_divergence_settle(broker, job);
}

static enum gm_status mode_change_log(struct gm_broker *broker, struct gm_broker_job *job)
{
    char text[GM_WIRE_TEXT_MAX];
    if (job->segments.supply.mono_ms == 0 || job->segments.logged == job->segments.chosen)
        return GM_OK;
    job->segments.logged = job->segments.chosen;
    gm_broker_choice_text(job, text);
    return gm_broker_out_line(broker->out, GM_LOG_INFO, "job %s: %s", job->recipe.name, text);
}

static enum gm_status job_tick(struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_broker_segmenting *all = &job->segments;
    GM_TRY(mode_change_log(broker, job));
    GM_TRY(gm_broker_takeover_tick(broker, job));
    job->touched |= all->count > 0 || gm_broker_divergence_claimed(job);
    for (size_t i = 0; i < all->count; i++) {
        struct gm_broker_segment *segment = all->at[i];
        if (gm_broker_diloco_replay_is_stalled(broker, segment))
            return gm_broker_segment_void_blamed(broker, segment,
                                                 "it came second, and stands still");
        if (gm_broker_segment_late(broker, job, segment))
            return gm_broker_segment_void_blamed(broker, segment,
                                                 gm_broker_segment_done(segment) == 0
                                                     ? "its worker has not begun"
                                                     : "its worker is new, and late");
        if (segment->lease->state != GM_BROKER_LEASE_LIVE || segment->finish ||
            !(gm_broker_feed_is_overdue(broker, job, segment) ||
              gm_broker_segment_should_end(broker, job, segment)))
            continue;
        segment->finish = true;
        segment->contradicted |= gm_broker_run_contradicted(job, segment);
        gm_broker_segment_deadline_extend(broker, job, segment);
    }
    return GM_OK;
}

enum gm_status gm_broker_segments_tick(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->index.active_count; i++) {
        struct gm_broker_job *job = broker->index.active[i];
        if (job->state == GM_JOB_RUNNING && !job->broken)
            GM_TRY(job_tick(broker, job));
    }
    return GM_OK;
}
