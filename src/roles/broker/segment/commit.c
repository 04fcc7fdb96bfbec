#include "roles/broker/segment/commit.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/jobs/blob_grants.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/segment/deadline.h"
#include "roles/broker/segment/diloco_plan.h"
#include "roles/broker/segment/dispute.h"
#include "roles/broker/segment/feed.h"
#include "roles/broker/segment/query.h"
#include "roles/broker/segment/settle.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/segment/witness.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/tokens.h"

enum { BUSY_MS = 1000, PACE_MS = 500 };

/* Returns the open segment that a request is about. If there is none, it writes the error reply and
   returns NULL. */
static struct gm_broker_segment *segment_of(struct gm_broker *broker,
                                            const uint8_t id[static GM_ID_BYTES],
                                            enum gm_status *status)
{
    struct gm_broker_lease *lease = gm_broker_own_lease(broker, id, status);
    if (lease == NULL)
        return NULL;
    if (lease->segment == NULL || !gm_broker_lease_open(lease)) {
        *status = gm_broker_refuse(broker, GM_STALE, "the lease is over, or not for a segment");
        return NULL;
    }
    lease->heard_mono_ms = broker->event->now.mono_ms; /* Any such request counts as a heartbeat. */
    return lease->segment;
}

/* Checks that the worker has signed `token`, and that it attests exactly the steps up to `head`. */
static enum gm_status head_check(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_segment *segment,
                                 const struct gm_segment_head *head, struct gm_bytes token,
                                 bool *diverged, struct gm_error *err)
{
    const struct gm_broker_lease *lease = segment->lease;
    const struct gm_work work =
        gm_segment_attested_work(&segment->plan, gm_broker_segment_recipe(job), job->sizes.cost,
                                 head, &lease->task_name, lease->id.bytes);
    struct gm_attestation said;
    GM_TRY(gm_broker_attestation_open(broker, lease, token, &said, err));
    *diverged = said.work.status == GM_WORK_DIVERGED;
    if (gm_hash_equal(&said.work.task, &work.task) &&
        gm_hash_equal(&said.work.program, &work.program) &&
        gm_hash_equal(&said.work.inputs_root, &work.inputs_root) &&
        gm_hash_equal(&said.work.outputs_root, &work.outputs_root) && said.work.has_trace &&
        gm_hash_equal(&said.work.trace_root, &work.trace_root) &&
        said.work.record_count == work.record_count && said.work.flops == work.flops &&
        strcmp(said.work.profile, work.profile) == 0)
        return GM_OK;
    return gm_error_set(err, GM_UNTRUSTED, "attestation: not of the steps that were committed");
}

/* ---- COMMIT ---- */

static bool head_contradicts_run(const struct gm_broker_segment *run,
                                 const struct gm_segment_head *head)
{
    if (head->count > gm_broker_segment_done(run))
        return false;
    const struct gm_segment_head known = gm_broker_segment_head(run, head->count);
    return !gm_hash_equal(&known.chain, &head->chain);
}

/* Checks that `results` are the attestations that the first step's commit names, since the buyer
   may recompute them. */
static enum gm_status results_check(const struct gm_recipe *recipe, uint32_t step,
                                    const struct gm_step_commit *commit, struct gm_bytes results,
                                    struct gm_error *err)
{
    const uint32_t first = gm_segment_first_gradient(recipe, step);
    for (uint32_t i = 0; i < recipe->shard_count && i < GM_COMMIT_RESULTS_MAX; i++) {
        struct gm_bytes token;
        GM_TRY(gm_broker_result_next(&results, &token, err));
        const struct gm_hash name = gm_token_hash(token);
        if (!gm_hash_equal(&name, &commit->attestations[first + i]))
            return gm_error_set(err, GM_UNTRUSTED, "commit: result %u is not the committed one", i);
    }
    return GM_OK;
}

/* Whether the segment's steps advance the job directly. A DiLoCo job advances only by its outer
   steps. */
static bool advances_job(const struct gm_broker_job *job, const struct gm_broker_segment *segment)
{
    return segment->plan.purpose == GM_SEGMENT_TRAIN && gm_broker_unit(job)->chained;
}

/* Validates a commit without changing anything. A stored step is never replaced, since its audit
   nonce has been revealed. */
static enum gm_status commit_check(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_broker_segment *segment,
                                   const struct gm_msg_commit *message, struct gm_error *err)
{
    const struct gm_segment *plan = &segment->plan;
    struct gm_bytes steps = message->steps;
    bool diverged;
    if (message->first < plan->first || message->first > gm_broker_segment_end(segment))
        return gm_error_set(err, GM_STALE, "commit: the broker has the steps before %u only",
                            gm_broker_segment_end(segment));
    struct gm_segment_head head =
        gm_broker_segment_head(segment, (uint32_t)message->first - plan->first);
    while (steps.size_bytes > 0) {
        struct gm_step_commit commit;
        if (head.count == plan->count)
            return gm_error_set(err, GM_INVALID, "commit: more steps than the lease allows");
        GM_TRY(gm_step_commit_decode_next(gm_broker_segment_recipe(job), plan->first + head.count,
                                          &steps, &commit, err));
        if (head.count == 0 && gm_broker_segment_done(segment) == 0 && advances_job(job, segment) &&
            !job->recipe.fed)
            GM_TRY(results_check(&job->recipe, plan->first, &commit, message->results, err));
        if (job->recipe.fed && head.count >= gm_broker_segment_done(segment) &&
            (head.count > gm_broker_segment_done(segment) ||
             !gm_broker_feed_was_read(segment, &commit.fed)))
            return gm_error_set(err, GM_STALE, "commit: step %u has not read what it was given",
                                plan->first + head.count);
        head = gm_segment_head_after_step(plan, &job->sizes.cost, &head, &commit);
        if (head_contradicts_run(segment, &head))
            return gm_error_set(err, GM_UNTRUSTED,
                                "commit: step %u is not what this key has signed before",
                                plan->first + head.count - 1);
    }
    return head_check(broker, job, segment, &head, message->token, &diverged, err);
}

/* Changes the one NaN that means "no loss yet" into another, or the job would keep waiting for this
   evaluation. */
static uint32_t validation_loss_bits(uint32_t bits)
{
    return bits - (bits == GM_STEP_NO_LOSS);
}

/* Keeps an evaluation's loss in its segment until that is paid. */
static enum gm_status evaluation_keep(struct gm_broker_segment *segment,
                                      const struct gm_step_commit *commit)
{
    uint8_t bits[4];
    gm_store_u32(bits, validation_loss_bits(commit->validation[0]));
    return gm_broker_text_set(&segment->results, (struct gm_bytes){bits, sizeof bits});
}

static enum gm_status step_losses_record(struct gm_broker_job *job, uint32_t step,
                                         const struct gm_step_commit *commit)
{
    job->losses.last = commit->loss;
    job->losses.first = step == 0 ? commit->loss : job->losses.first;
    job->dirty = true;
    for (uint32_t after = 0; after <= 1; after++) {
        if ((after == 0 && step != 0) || !gm_graph_evaluates(&job->recipe, step + after))
            continue;
        job->losses.validation = validation_loss_bits(commit->validation[after]);
        GM_TRY(gm_broker_loss_curve_note(job, step + after, true, job->losses.validation));
    }
    return gm_broker_loss_curve_note(job, step, false, commit->loss);
}

/* Stores the steps that are new, and draws their audits. */
static enum gm_status new_steps_store_and_audit(struct gm_broker *broker, struct gm_broker_job *job,
                                                struct gm_broker_segment *segment,
                                                const struct gm_msg_commit *message)
{
    struct gm_bytes steps = message->steps;
    const uint32_t end = gm_broker_segment_end(segment);
    const struct gm_hash *nonces = gm_broker_remaining_step_nonces(broker, segment, end);
    if (nonces == NULL)
        return GM_NO_MEMORY;
    for (uint32_t step = (uint32_t)message->first; steps.size_bytes > 0; step++) {
        struct gm_step_commit commit;
        GM_TRY(
            gm_step_commit_decode_next(gm_broker_segment_recipe(job), step, &steps, &commit, NULL));
        if (step < end)
            continue;
        GM_TRY(gm_broker_segment_append(job, segment, &commit));
        if (advances_job(job, segment) && commit.fed.feed.rollout_count > 0)
            GM_TRY(gm_broker_answers_query_add(segment, &commit));
        GM_TRY(segment->plan.purpose == GM_SEGMENT_DISPUTE
                   ? gm_broker_rerun_commit_handle(broker, job, segment, &commit)
                   : gm_broker_step_audit(broker, job, segment, &commit, nonces[step - end].bytes));
        /* No twin would compare the losses of a step that a witness confirms. */
        if (advances_job(job, segment) && (!job->recipe.fed || commit.fed.feed.shard_count > 0) &&
            !gm_broker_step_matches_witness(broker, job, segment, step))
            GM_TRY(step_losses_record(job, step, &commit));
        if (segment->lease->task.kind == GM_TASK_EVALUATE)
            GM_TRY(evaluation_keep(segment, &commit));
    }
    return GM_OK;
}

/* Measures the segment's speed from its first commit on, because downloads come before that. The
   recorded speed is that of one device. */
static void speed_measure(struct gm_broker *broker, struct gm_broker_job *job,
                          struct gm_broker_segment *segment)
{
    const uint64_t now = broker->event->now.mono_ms, took_ms = now - segment->paced_mono_ms;
    const uint32_t count = gm_broker_segment_done(segment) - segment->paced_count;
    if (segment->plan.purpose == GM_SEGMENT_TRAIN)
        job->segments.progress_mono_ms = now;
    if (advances_job(job, segment))
        job->step_mono_ms = now;
    const double passed_ms = (double)(now - segment->stepped_mono_ms);
    segment->stepped_mono_ms = now;
    if (segment->paced_mono_ms == 0 ||
        gm_broker_was_absent(broker, (int64_t)segment->paced_mono_ms)) {
        segment->saved_ms = 0;
        segment->paced_mono_ms = now;
        segment->paced_count = gm_broker_segment_done(segment);
        return;
    }
    segment->saved_ms += passed_ms * (gm_broker_run_speedup(broker, job, segment) - 1);
    /* A fed job is not measured, since part of its time is spent waiting for its buyer. */
    if (took_ms < PACE_MS || job->recipe.fed)
        return;
    /* The first steps are mostly audited, which slows them, so the speed counts only after enough
       steps. A short DiLoCo replica never has that many, so half of its steps suffice. */
    if (count >= 8 * GM_AUDIT_PROBATION ||
        (!gm_broker_unit(job)->divisible && 2 * count >= segment->plan.count))
        gm_broker_pace_note(broker, job, segment->lease,
                            gm_segment_flops(gm_broker_segment_recipe(job), job->sizes.cost,
                                             segment->plan.first + segment->paced_count, count),
                            (double)took_ms + segment->saved_ms);
    if (advances_job(job, segment))
        job->timing.tokens_per_s =
            (uint64_t)((double)job->recipe.samples_per_step * job->recipe.tokens_per_sample *
                       count * 1000 / (double)took_ms);
}

static enum gm_status next_feed_put(struct gm_broker *broker,
                                    const struct gm_broker_segment *segment,
                                    struct gm_msg_committed *out)
{
    uint8_t feed[GM_FEED_ENCODED_BYTES];
    if (!gm_feed_exists(&segment->next.fed.feed))
        return GM_OK;
    gm_feed_store(&segment->next.fed.feed, feed);
    GM_TRY(gm_broker_out_copy(broker->out, (struct gm_bytes){feed, sizeof feed}, &out->feed));
    return gm_broker_out_copy(
        broker->out, (struct gm_bytes){segment->next.blob.bytes, GM_HASH_SIZE}, &out->answers);
}

static enum gm_status committed_reply(struct gm_broker *broker,
                                      const struct gm_broker_segment *segment)
{
    struct gm_message reply = {.type = GM_MESSAGE_COMMITTED};
    struct gm_msg_committed *said = &reply.committed;
    struct gm_buf queries;
    said->count = gm_broker_segment_done(segment);
    said->finish = segment->finish;
    said->devices_max = gm_broker_run_devices_max(broker, segment);
    said->more = segment->plan.purpose == GM_SEGMENT_DISPUTE && !segment->finish;
    gm_broker_step_nonce_derive(broker, segment, gm_broker_segment_done(segment), said->nonce);
    GM_TRY(next_feed_put(broker, segment, said));
    gm_buf_init(&queries, GM_WIRE_BYTES_MAX);
    for (size_t i = 0; i < segment->query_count; i++) {
        const struct gm_broker_query *query = &segment->queries[i];
        if (query->state == GM_BROKER_QUERY_ASKED)
            gm_buf_append(&queries, query->query.data, query->query.size_bytes);
    }
    const enum gm_status status =
        queries.status != GM_OK
            ? queries.status
            : gm_broker_out_copy(broker->out, gm_buf_view(&queries), &said->queries);
    gm_buf_fini(&queries);
    GM_TRY(status);
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

/* Stores a valid commit. A segment that was already told to finish gets no more time for further
   steps. */
static enum gm_status commit_store(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_segment *segment,
                                   const struct gm_msg_commit *commit)
{
    const uint32_t before = gm_broker_segment_done(segment);
    const bool finished = segment->finish;
    GM_TRY(new_steps_store_and_audit(broker, job, segment, commit));
    if (gm_broker_segment_done(segment) == before)
        return GM_OK;
    if (before == 0 && advances_job(job, segment))
        GM_TRY(gm_broker_text_set(&segment->results, commit->results));
    gm_broker_run_devices_record(broker, segment, (uint32_t)commit->devices);
    speed_measure(broker, job, segment);
    /* A run that differs from another one is told to finish at once. */
    segment->contradicted |= gm_broker_run_contradicted(job, segment);
    segment->finish |= segment->contradicted;
    if (!finished)
        gm_broker_segment_deadline_extend(broker, job, segment);
    gm_broker_mark_set(&segment->lease->mark);
    return gm_broker_text_set(&segment->lease->attestation, commit->token);
}

enum gm_status gm_broker_commit(struct gm_broker *broker, const struct gm_msg_commit *commit)
{
    enum gm_status status;
    struct gm_error err;
    struct gm_broker_segment *segment = segment_of(broker, commit->lease, &status);
    if (segment == NULL)
        return status;
    struct gm_broker_job *job = gm_broker_job_find(broker, &segment->lease->job);
    if (commit->steps.size_bytes > 0 && segment->lease->state == GM_BROKER_LEASE_LIVE) {
        if (segment->query_count >= GM_SEGMENT_QUERIES_MAX)
            return gm_broker_out_error(broker->out, broker->event->handle, GM_BUSY, BUSY_MS,
                                       "too many audits of this segment are still open");
        status = commit_check(broker, job, segment, commit, &err);
        if (status != GM_OK) {
            GM_TRY(gm_broker_segment_fail(broker, segment, GM_BROKER_BLAME_OPEN, err.text));
            return gm_broker_refuse(broker, status, err.text);
        }
        GM_TRY(commit_store(broker, job, segment, commit));
    }
    /* A side of a dispute that has answered keeps its lease while it waits for the other side. */
    if (segment->plan.purpose == GM_SEGMENT_DISPUTE && !segment->finish && segment->asked > 0 &&
        gm_broker_segment_open_queries(segment) == 0 &&
        gm_broker_lease_left_ms(broker, segment->lease, broker->event->now.mono_ms) <
            broker->config.lease_ms_min / 2)
        gm_broker_segment_deadline_extend(broker, job, segment);
    gm_broker_next_feed_assign(broker, job, segment);
    return committed_reply(broker, segment);
}

/* ---- EVIDENCE ---- */

static void evidence_arrival_note(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_segment *segment, struct gm_broker_query *query)
{
    uint64_t *mean = &job->segments.evidence_bytes;
    if (query->state != GM_BROKER_QUERY_NAMED ||
        !broker->config.blobs.has(broker->config.blobs.ctx, &query->evidence))
        return;
    query->state = GM_BROKER_QUERY_ARRIVED;
    segment->sent_bytes += query->size_bytes;
    broker->uploads.evidence_bytes += query->size_bytes;
    if (gm_broker_query_read(query).kind != GM_QUERY_ANSWERS)
        *mean = *mean == 0 ? query->size_bytes : *mean - *mean / 8 + query->size_bytes / 8;
    broker->checks_wanted = true;
    if (segment->plan.purpose == GM_SEGMENT_DISPUTE)
        gm_broker_rerun_answer_handle(broker, job, segment);
    gm_broker_segment_deadline_extend(broker, job, segment);
}

enum gm_status gm_broker_evidence(struct gm_broker *broker, const struct gm_msg_evidence *evidence)
{
    enum gm_status status;
    struct gm_broker_segment *segment = segment_of(broker, evidence->lease, &status);
    if (segment == NULL)
        return status;
    struct gm_broker_job *job = gm_broker_job_find(broker, &segment->lease->job);
    struct gm_broker_query *query = gm_broker_query_find(segment, evidence->query);
    if (query == NULL)
        return evidence->query < segment->asked
                   ? gm_broker_ok(broker)
                   : gm_broker_refuse(broker, GM_NOT_FOUND, "no such query");
    if (evidence->size_bytes == 0 || evidence->size_bytes > GM_SEGMENT_EVIDENCE_MAX)
        return gm_broker_refuse(broker, GM_LIMIT, "evidence is empty, or larger than 1 GiB");
    if (query->state == GM_BROKER_QUERY_ASKED) {
        query->state = GM_BROKER_QUERY_NAMED;
        query->size_bytes = evidence->size_bytes;
        memcpy(query->evidence.bytes, evidence->root, GM_ROOT_BYTES);
        if (gm_broker_is_diloco(job) && segment->plan.purpose == GM_SEGMENT_TRAIN)
            gm_broker_diloco_due_time_renew(broker, job, segment);
        gm_broker_mark_set(&segment->lease->mark);
    }
    if (memcmp(query->evidence.bytes, evidence->root, GM_ROOT_BYTES) != 0)
        return gm_broker_refuse(broker, GM_REFUSED, "the query has other evidence already");
    evidence_arrival_note(broker, job, segment, query);
    return gm_broker_ok(broker);
}

/* ---- ATTEST and UPLOADED ---- */

static enum gm_status final_attestation_check(const struct gm_broker *broker,
                                              const struct gm_broker_job *job,
                                              const struct gm_broker_segment *segment,
                                              const struct gm_msg_attest *attest, bool *diverged,
                                              struct gm_error *err)
{
    const struct gm_segment_head head =
        gm_broker_segment_head(segment, gm_broker_segment_done(segment));
    const struct gm_hash state = gm_state_root((const struct gm_hash *)attest->roots.data,
                                               attest->roots.size_bytes / GM_ROOT_BYTES);
    GM_TRY(head_check(broker, job, segment, &head, attest->token, diverged, err));
    const size_t count = gm_broker_unit(job)->segment_roots(job);
    if ((attest->roots.size_bytes != count * GM_ROOT_BYTES &&
         gm_broker_segment_uploads(job, segment) != NULL) ||
        !gm_hash_equal(&state, &head.state))
        return gm_error_set(err, GM_UNTRUSTED, "the roots are not those of the committed state");
    if (*diverged ? head.count == segment->plan.count : head.count == 0)
        return gm_error_set(err, GM_INVALID, "attestation: of no step that the lease allows");
    return GM_OK;
}

/* Whether a twin (a simultaneous second run) that its own worker ends early may earn its pay by
   uploading the state that it has reached. */
static bool may_upload_partial_state(const struct gm_broker_job *job,
                                     const struct gm_broker_segment *run)
{
    return gm_broker_is_parallel_replay(job, run) && gm_recipe_has_twins(&job->recipe) &&
           !run->finish && !run->diverged && gm_broker_segment_done(run) < run->plan.count;
}

/* Keeps the buyer from paying twice for steps of a trusted worker's incomplete replay. If the
   broker has called that worker away from a twin's run, which any key may have to repeat, the run
   is free. Otherwise the worker's next one is. This cannot wait for the payment, since the next
   replay can be leased once this one is attested. */
static void partial_replay_waive(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_segment *run)
{
    struct gm_broker_segment *first = gm_broker_segment_find(broker, &run->checks);
    if (run->plan.purpose != GM_SEGMENT_REPLAY || !gm_broker_is_house(broker, &run->lease->key) ||
        gm_broker_segment_done(run) == run->plan.count)
        return;
    if (gm_recipe_has_twins(&job->recipe) && run->finish && !run->contradicted) {
        run->lease->price = 0;
    } else if (first != NULL) {
        first->part_paid = true;
        gm_broker_mark_set(&first->lease->mark);
    }
}

enum gm_status gm_broker_segment_attest(struct gm_broker *broker, struct gm_broker_segment *segment,
                                        const struct gm_msg_attest *attest)
{
    struct gm_broker_lease *lease = segment->lease;
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    struct gm_error err;
    bool diverged;
    const enum gm_status status =
        final_attestation_check(broker, job, segment, attest, &diverged, &err);
    if (status != GM_OK) {
        GM_TRY(gm_broker_segment_fail(broker, segment, GM_BROKER_BLAME_OPEN, err.text));
        return gm_broker_refuse(broker, status, err.text);
    }
    assert(lease->state == GM_BROKER_LEASE_LIVE);
    assert(gm_broker_segment_done(segment) <= segment->plan.count);
    gm_broker_unused_steps_refund(broker, job, segment);
    GM_TRY(gm_broker_text_set(&lease->attestation, attest->token));
    GM_TRY(gm_broker_sign_receipt(broker, lease));
    lease->state = GM_BROKER_LEASE_COMMITTED;
    lease->upload_mono_ms = broker->event->now.mono_ms;
    segment->diverged = diverged;
    segment->sent_bytes = 0;
    partial_replay_waive(broker, job, segment);
    segment->hands_over =
        may_upload_partial_state(job, segment) &&
        attest->roots.size_bytes == (size_t)job->recipe.state_count * GM_ROOT_BYTES;
    if (gm_broker_segment_uploads(job, segment) != NULL) {
        GM_TRY(gm_broker_text_set(&segment->roots, attest->roots));
        lease->brought = gm_mem_new(job->recipe.state_count / 8 + 1, 1);
        if (lease->brought == NULL)
            return GM_NO_MEMORY;
    }
    gm_broker_segment_deadline_extend(broker, job, segment);
    gm_broker_segment_mark_changed(job, segment);
    return gm_broker_receipt_reply(broker, lease);
}

/* Checks that a tensor's padding is zero. Only tiles at the matrix's edges have padding, and no
   tile begins with it. */
static enum gm_status padding_check(const struct gm_broker_blobs *blobs, const struct gm_hash *root,
                                    const struct gm_tile_layout *layout)
{
    enum { FIRST_BYTES = 4 };
    uint8_t tile[GM_TILE_BYTES] = {0};
    for (uint64_t i = 0; layout->data_bytes != layout->blob_bytes && i < layout->tile_count; i++) {
        if (!gm_tile_is_padded(layout, i))
            continue;
        GM_TRY(blobs->read(blobs->ctx, root, i * GM_TILE_BYTES + FIRST_BYTES, tile + FIRST_BYTES,
                           sizeof tile - FIRST_BYTES));
        if (!gm_tile_padding_is_zero(layout, i, tile))
            return GM_INVALID;
    }
    return GM_OK;
}

/* Checks the padding of an uploaded state. No worker would load a blob whose padding is not zero,
   so the job would be stuck forever. */
static enum gm_status state_check(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_segment *segment)
{
    const struct gm_program *program = gm_broker_segment_uploads(job, segment);
    const struct gm_hash *roots = (const struct gm_hash *)segment->roots.data;
    for (size_t i = 0; i < segment->roots.size_bytes / sizeof *roots; i++) {
        struct gm_tile_layout layout;
        GM_TRY(gm_tensor_layout(&program->values[program->outputs[i].value], &layout, NULL));
        GM_TRY(padding_check(&broker->config.blobs, &roots[i], &layout));
    }
    return GM_OK;
}

enum gm_status gm_broker_segment_uploaded(struct gm_broker *broker,
                                          struct gm_broker_segment *segment)
{
    struct gm_broker_lease *lease = segment->lease;
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    bool missing;
    for (size_t i = 0; i < segment->query_count; i++)
        evidence_arrival_note(broker, job, segment, &segment->queries[i]);
    /* A dispute's query that was asked just as the worker left is dropped, and goes to that side's
       next rerun. */
    if (segment->plan.purpose == GM_SEGMENT_DISPUTE && gm_broker_segment_open_queries(segment) > 0)
        gm_broker_query_remove(segment, segment->queries);
    if (gm_broker_segment_open_queries(segment) > 0)
        return gm_broker_refuse(broker, GM_NOT_FOUND,
                                "the evidence of an audit is not stored here");
    GM_TRY(gm_broker_outputs_missing(broker, (const struct gm_hash *)segment->roots.data, lease, 0,
                                     (uint32_t)(segment->roots.size_bytes / GM_ROOT_BYTES),
                                     &missing));
    if (missing)
        return GM_OK;
    const enum gm_status status = state_check(broker, job, segment);
    if (status == GM_INVALID) {
        GM_TRY(gm_broker_segment_fail(broker, segment, GM_BROKER_BLAME_OPEN,
                                      "its state is no valid tensor"));
        return gm_broker_verdict_reply(broker, lease);
    }
    if (status != GM_OK)
        return gm_broker_out_error(broker->out, broker->event->handle, GM_BUSY, BUSY_MS,
                                   "the state cannot be read now");
    const uint64_t bytes = segment->roots.size_bytes == 0 ? 0 : job->sizes.delivery_bytes;
    if (bytes > 0)
        gm_broker_uplink_note(broker, lease, bytes + segment->sent_bytes, true);
    gm_broker_uploads_note(broker, lease, bytes);
    lease->state = GM_BROKER_LEASE_DONE;
    assert(lease->verdict == 0);
    lease->verdict = GM_VERDICT_PENDING;
    gm_broker_segment_mark_changed(job, segment);
    return gm_broker_verdict_reply(broker, lease);
}
