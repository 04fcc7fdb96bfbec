#include "roles/broker/segment/query.h"

#include <stdio.h>
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/jobs/ban.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/segment/deadline.h"
#include "roles/broker/segment/dispute.h"
#include "roles/broker/segment/feed.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "verification/rules/audit.h"

/* ---- nonces ---- */

void gm_broker_step_nonce_derive(const struct gm_broker *broker,
                                 const struct gm_broker_segment *segment, uint32_t count,
                                 uint8_t out[static GM_TOKEN_NONCE_BYTES])
{
    gm_audit_nonce(out, broker->config.key, segment->lease->id.bytes, segment->lease->nonce);
    gm_segment_nonce_back(out, segment->plan.count - count);
}

const struct gm_hash *gm_broker_remaining_step_nonces(struct gm_broker *broker,
                                                      const struct gm_broker_segment *segment,
                                                      uint32_t step)
{
    const uint32_t count = segment->plan.first + segment->plan.count - step;
    struct gm_hash *nonces = gm_broker_out_room(broker->out, (count + 1) * sizeof *nonces);
    if (nonces == NULL || count == 0)
        return nonces;
    gm_broker_step_nonce_derive(broker, segment, segment->plan.count, nonces[count - 1].bytes);
    for (uint32_t i = count - 1; i > 0; i--)
        nonces[i - 1] = gm_audit_commitment(nonces[i].bytes);
    return nonces;
}

/* ---- asking ---- */

/* Signs a challenge about one task, and adds it to the query. The caller has set the fields of
   `token` that depend on the kind of challenge. */
static enum gm_status challenge_add(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                    const struct gm_step_commit *commit, uint32_t task,
                                    struct gm_challenge_token token, struct gm_query *query)
{
    struct gm_query_challenge *challenge = &query->challenges[query->challenge_count++];
    struct gm_buf bytes;
    token.worker = gm_key_thumbprint(&lease->key);
    token.issued_s = broker->event->now.unix_ms / 1000;
    token.attestation = commit->attestations[task];
    token.deadline_unix_ms = broker->event->now.unix_ms + broker->config.upload_ms;
    memcpy(token.lease, lease->id.bytes, GM_ID_BYTES);
    challenge->task = task;
    gm_buf_init(&bytes, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_challenge_token_sign(&token, broker->config.key, &bytes, NULL);
    if (status == GM_OK)
        status = gm_broker_out_copy(broker->out, gm_buf_view(&bytes), &challenge->token);
    gm_buf_fini(&bytes);
    return status;
}

static enum gm_status buffer_move_to_text(struct gm_buf *bytes, struct gm_broker_text *out)
{
    const enum gm_status status =
        bytes->status != GM_OK ? bytes->status : gm_broker_text_set(out, gm_buf_view(bytes));
    gm_buf_fini(bytes);
    return status;
}

/* Numbers and stores a query about the segment's last committed step. */
static enum gm_status query_number_and_store(struct gm_broker_segment *segment,
                                             struct gm_query *query, struct gm_broker_query *out)
{
    struct gm_buf bytes;
    out->number = query->number = (uint32_t)segment->asked++;
    out->state = GM_BROKER_QUERY_ASKED;
    out->checking = false;
    query->step = gm_broker_segment_end(segment) - 1;
    gm_buf_init(&bytes, GM_WIRE_BYTES_MAX);
    gm_query_encode(query, &bytes);
    return buffer_move_to_text(&bytes, &out->query);
}

static enum gm_status audit_challenges_add(struct gm_broker *broker,
                                           const struct gm_broker_job *job,
                                           const struct gm_broker_segment *segment,
                                           const struct gm_step_commit *commit,
                                           const uint8_t nonce[static GM_TOKEN_NONCE_BYTES],
                                           struct gm_query *query)
{
    const struct gm_recipe *recipe = gm_broker_segment_recipe(job);
    const uint32_t step = gm_broker_segment_end(segment) - 1;
    const struct gm_segment_head head =
        gm_broker_segment_head(segment, gm_broker_segment_done(segment));
    const struct gm_segment_draw draw = gm_segment_audited_tasks_draw(
        &segment->plan, recipe, job->sizes.cost, &commit->fed.feed, &head, nonce);
    const struct gm_recipe own = gm_feed_recipe(recipe, &commit->fed.feed);
    for (uint32_t i = 0; i < draw.count; i++) {
        const enum gm_task_kind kind = gm_segment_task(&own, step, draw.tasks[i]).kind;
        const bool sum = kind != GM_TASK_GRADIENT && kind != GM_TASK_EVALUATE;
        struct gm_challenge_token token =
            gm_audit_challenge(&job->recipe, broker->config.audit_samples, sum, draw.outputs);
        memcpy(token.nonce, nonce, sizeof token.nonce);
        GM_TRY(challenge_add(broker, segment->lease, commit, draw.tasks[i], token, query));
    }
    return GM_OK;
}

enum gm_status gm_broker_step_query_add(struct gm_broker_segment *segment,
                                        const struct gm_step_commit *commit)
{
    struct gm_broker_query *asked;
    struct gm_buf bytes;
    GM_TRY(gm_broker_query_add(segment, &asked));
    asked->before = *gm_broker_segment_state(segment, gm_broker_segment_end(segment) - 1);
    gm_buf_init(&bytes, GM_WIRE_BYTES_MAX);
    gm_step_commit_encode(commit, &bytes);
    return buffer_move_to_text(&bytes, &asked->commit);
}

enum gm_status gm_broker_step_audit(struct gm_broker *broker, const struct gm_broker_job *job,
                                    struct gm_broker_segment *segment,
                                    const struct gm_step_commit *commit,
                                    const uint8_t nonce[static GM_TOKEN_NONCE_BYTES])
{
    struct gm_query query = {.kind = GM_QUERY_AUDIT};
    GM_TRY(audit_challenges_add(broker, job, segment, commit, nonce, &query));
    if (query.challenge_count == 0)
        return GM_OK;
    GM_TRY(gm_broker_step_query_add(segment, commit));
    return query_number_and_store(segment, &query, &segment->queries[segment->query_count - 1]);
}

enum gm_status gm_broker_answers_query_add(struct gm_broker_segment *segment,
                                           const struct gm_step_commit *commit)
{
    GM_TRY(gm_broker_step_query_add(segment, commit));
    return query_number_and_store(segment, &(struct gm_query){.kind = GM_QUERY_ANSWERS},
                                  &segment->queries[segment->query_count - 1]);
}

enum gm_status gm_broker_dispute_query_issue(struct gm_broker *broker, struct gm_broker_job *job,
                                             struct gm_broker_segment *side,
                                             const struct gm_broker_segment *dispute)
{
    const enum gm_query_kind kind = (enum gm_query_kind)dispute->dispute.phase;
    const struct gm_query_place place = dispute->dispute.place;
    struct gm_query query = {.kind = kind, .place = place};
    struct gm_challenge_token token = {.kind = GM_CHALLENGE_CHUNK,
                                       .samples = 1,
                                       .draw = GM_CHALLENGE_NEWEST,
                                       .node = place.node,
                                       .output = place.output,
                                       .chunk = place.chunk};
    struct gm_bytes bytes = gm_broker_text_view(&side->queries->commit);
    struct gm_step_commit commit;
    GM_TRY(gm_step_commit_decode_next(gm_broker_segment_recipe(job),
                                      gm_broker_segment_end(side) - 1, &bytes, &commit, NULL));
    gm_broker_step_nonce_derive(broker, side, side->plan.count, token.nonce);
    if (kind == GM_QUERY_TILE)
        GM_TRY(challenge_add(broker, side->lease, &commit, place.task, token, &query));
    GM_TRY(query_number_and_store(side, &query, side->queries));
    gm_broker_segment_deadline_extend(broker, job, side);
    broker->out->sweep = true;
    return GM_OK;
}

/* ---- checking ---- */

static enum gm_status check_side_add(struct gm_broker *broker,
                                     const struct gm_broker_segment *segment,
                                     struct gm_broker_query *query, struct gm_broker_check *check)
{
    struct gm_broker_side *side = &check->sides[check->side_count++];
    *side = (struct gm_broker_side){
        .key = segment->lease->key, .before = query->before, .evidence = query->evidence};
    query->checking = true;
    GM_TRY(gm_broker_out_copy(broker->out, gm_broker_text_view(&query->commit), &side->commit));
    return gm_broker_out_copy(broker->out, gm_broker_text_view(&query->query), &side->query);
}

/* Starts the check of a query's evidence. The first two stages of a dispute compare both sides, and
   are checked under the defender's lease. */
static enum gm_status check_issue(struct gm_broker *broker, const struct gm_broker_job *job,
                                  struct gm_broker_segment *segment, struct gm_broker_query *query)
{
    const enum gm_query_kind kind = gm_broker_query_read(query).kind;
    struct gm_broker_check check = {.recipe = job->recipe_root};
    struct gm_broker_segment *second = NULL;
    if (kind == GM_QUERY_TRACE || kind == GM_QUERY_CHUNKS) {
        const struct gm_broker_segment *dispute = gm_broker_dispute_of_rerun(job, segment);
        second = dispute == NULL
                     ? NULL
                     : gm_broker_dispute_answered_rerun(job, dispute, GM_BROKER_CHALLENGER);
        if (segment->side != GM_BROKER_DEFENDER || second == NULL)
            return GM_OK;
    }
    memcpy(check.lease, segment->lease->id.bytes, GM_ID_BYTES);
    GM_TRY(check_side_add(broker, segment, query, &check));
    if (second != NULL)
        GM_TRY(check_side_add(broker, second, second->queries, &check));
    return gm_broker_out_check(broker->out, &check);
}

/* Adds the job's running checks to *under_way or, with `issue`, starts the waiting ones and counts
   those. */
static enum gm_status checks_count_or_start(struct gm_broker *broker,
                                            const struct gm_broker_job *job, bool issue,
                                            uint32_t *under_way)
{
    for (size_t i = 0; i < job->segments.count && !job->broken; i++) {
        struct gm_broker_segment *segment = job->segments.at[i];
        for (size_t j = 0; j < segment->query_count; j++) {
            struct gm_broker_query *query = &segment->queries[j];
            if (query->state != GM_BROKER_QUERY_ARRIVED || query->checking == issue)
                continue;
            if (issue && *under_way < broker->config.checks_max)
                GM_TRY(check_issue(broker, job, segment, query));
            *under_way += query->checking;
        }
    }
    return GM_OK;
}

enum gm_status gm_broker_evidence_checks_issue(struct gm_broker *broker, uint32_t *under_way)
{
    for (int issue = 0; issue <= 1; issue++) {
        for (size_t i = 0; i < broker->index.active_count; i++)
            GM_TRY(checks_count_or_start(broker, broker->index.active[i], issue, under_way));
    }
    return GM_OK;
}

/* Bans the lease's key for a fraud proof, which is valid even if the segment has ended
   meanwhile. */
static enum gm_status fraud_proof_ban(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_lease *lease,
                                      const struct gm_broker_checked *checked)
{
    char why[GM_WIRE_TEXT_MAX], name[GM_BROKER_SEGMENT_NAME_SIZE];
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
    if (worker->banned)
        return GM_OK;
    gm_broker_job_stall_record(job, &lease->key);
    GM_TRY(gm_broker_out_proof(broker->out, lease->id.bytes, checked->proof));
    GM_TRY(gm_broker_lease_settle(broker, lease, GM_SETTLE_REJECTED));
    (void)snprintf(why, sizeof why, "job %.128s, %s: an audit proved it wrong: %.280s",
                   job->recipe.name, gm_broker_unit(job)->segment_name(lease->task, name),
                   checked->text);
    return gm_broker_ban(broker, &lease->key, why);
}

/* Handles an audit that gave no fraud proof. If the broker could not check it, or found mostly
   zeros, which take no work, a second key replays the segment. */
static enum gm_status audit_verdict_apply(struct gm_broker *broker, struct gm_broker_job *job,
                                          struct gm_broker_segment *segment,
                                          struct gm_broker_query *query,
                                          const struct gm_broker_checked *checked)
{
    if (checked->outcome == GM_BROKER_OUTCOME_UNANSWERED) {
        query->state = GM_BROKER_QUERY_ASKED;
        return gm_broker_segment_fail(broker, segment, GM_BROKER_BLAME_DEVICE, checked->text);
    }
    const bool right = checked->outcome == GM_BROKER_OUTCOME_RIGHT;
    /* Only repeated zeros are suspect, since one audit may meet honest ones, such as a padding
       token's embedding. */
    const bool again = checked->idle && segment->second != GM_BROKER_SECOND_NONE;
    const enum gm_broker_second_run second = again                     ? GM_BROKER_SECOND_SUSPECT
                                             : !right || checked->idle ? GM_BROKER_SECOND_DRAWN
                                                                       : GM_BROKER_SECOND_NONE;
    if (second > segment->second && segment->plan.purpose == GM_SEGMENT_TRAIN)
        segment->second = second;
    segment->owed |= checked->limited && segment->second != GM_BROKER_SECOND_NONE &&
                     !gm_broker_run_is_vouched(broker, job, segment);
    segment->audits += second == GM_BROKER_SECOND_NONE;
    job->zero_audits += checked->idle;
    job->dirty |= checked->idle;
    gm_broker_query_remove(segment, query);
    broker->out->sweep = true;
    return right ? GM_OK
                 : gm_broker_out_line(broker->out, GM_LOG_WARN,
                                      "job %s: an audit could not be made: %s", job->recipe.name,
                                      checked->text);
}

/* A segment whose answers cannot be read is of no use to the buyer, whoever is at fault. */
static enum gm_status answers_verdict_apply(struct gm_broker *broker, struct gm_broker_job *job,
                                            struct gm_broker_segment *segment,
                                            struct gm_broker_query *query,
                                            const struct gm_broker_checked *checked)
{
    if (checked->outcome != GM_BROKER_OUTCOME_RIGHT)
        return gm_broker_segment_fail(broker, segment, GM_BROKER_BLAME_OPEN, checked->text);
    gm_broker_step_answers_record(job, segment, gm_broker_query_read(query).step, &query->evidence);
    gm_broker_query_remove(segment, query);
    return GM_OK;
}

enum gm_status gm_broker_evidence_checked(struct gm_broker *broker, struct gm_broker_lease *lease,
                                          const struct gm_broker_checked *checked)
{
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    struct gm_broker_segment *segment = lease->segment;
    if (job != NULL && checked->outcome == GM_BROKER_OUTCOME_WRONG &&
        checked->proof.size_bytes != 0)
        return fraud_proof_ban(broker, job, lease, checked);
    struct gm_broker_query *query =
        segment == NULL ? NULL : gm_broker_query_find(segment, checked->query);
    if (query == NULL || query->state != GM_BROKER_QUERY_ARRIVED)
        return GM_OK;
    gm_broker_segment_mark_changed(job, segment);
    if (gm_broker_query_read(query).kind == GM_QUERY_ANSWERS)
        return answers_verdict_apply(broker, job, segment, query, checked);
    return segment->plan.purpose == GM_SEGMENT_DISPUTE
               ? gm_broker_dispute_verdict_apply(broker, job, segment, checked)
               : audit_verdict_apply(broker, job, segment, query, checked);
}
