/* Sends the COMMIT messages in which a worker commits to a segment's finished steps, and validates
   the broker's replies, which may ask for audits. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "roles/worker/worker_state.h"

enum {
    GROUP_MS = 1000, /* Short steps are batched into one commit for up to this long. */
    POLL_MS = 500,   /* how often to poll for the next round of a dispute */
    /* Even with no new step a commit is sent this often, since the broker may want the segment to
       end. */
    SILENT_MS = 10000,
    /* While the next step's input is missing, it is polled for at a quarter of the time waited so
       far, within these bounds. */
    FEED_MS_MIN = 100,
    FEED_MS_MAX = 2000,
    RETRY_MS = 1000,
    ASKED_MS_MAX = 10000, /* the cap on a retry delay that the broker asks for */
    ROUNDS_MAX = 16,      /* the most rounds of a dispute, each of which recomputes a step */
};

void gm_worker_buf_shift(struct gm_buf *buf, size_t size_bytes)
{
    if (size_bytes == 0)
        return;
    buf->size_bytes -= size_bytes;
    memmove(buf->data, buf->data + size_bytes, buf->size_bytes);
}

/* ---- sending a commit ---- */

static bool commit_is_due(const struct gm_worker *worker, bool urgent)
{
    const struct gm_worker_segment *segment = &worker->segment;
    const uint64_t passed_ms = worker->now_ms - segment->commit_ms;
    if (segment->committing || worker->now_ms < segment->commit_retry_ms)
        return false;
    if (segment->stored < segment->head.count)
        return urgent || segment->stored == 0 || passed_ms >= GROUP_MS;
    if (gm_worker_segment_lacks_feed(segment) && !segment->ending)
        return passed_ms >=
               gm_u64_min(FEED_MS_MAX,
                          gm_u64_max(FEED_MS_MIN, (worker->now_ms - segment->hungry_ms) / 4));
    return passed_ms >= (segment->more && segment->ending ? POLL_MS : SILENT_MS);
}

/* Sends a commit if one is due. Each commit repeats all unacknowledged steps, so a lost message
   needs no special handling. */
void gm_worker_commit_advance(struct gm_worker *worker, bool urgent,
                              const struct gm_worker_event *event, struct gm_worker_actions *out)
{
    struct gm_worker_segment *segment = &worker->segment;
    struct gm_msg_commit *commit = &worker->ask.commit;
    struct gm_error err;
    if (!commit_is_due(worker, urgent) || gm_worker_withholds_steps(worker))
        return;
    worker->ask = (struct gm_message){.type = GM_MESSAGE_COMMIT};
    memcpy(commit->lease, worker->lease.lease, GM_ID_BYTES);
    commit->first = segment->terms.first + segment->stored;
    if (segment->stored < segment->head.count) {
        const struct gm_worker_done done = gm_worker_segment_done(worker, event->now_ns);
        if (gm_worker_sign(worker, &done, event->unix_s, &segment->token, &err) != GM_OK) {
            gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, err.text, event,
                                    out);
            return;
        }
        commit->steps = gm_buf_view(&segment->commits);
        commit->token = gm_buf_view(&segment->token);
        commit->devices = segment->device_count;
        if (segment->stored == 0)
            commit->results = gm_buf_view(&segment->results);
    }
    segment->committing = true;
    segment->commit_ms = worker->now_ms;
    out->number = ++worker->number;
    gm_worker_put(worker, out);
}

/* ---- handling the broker's reply ---- */

/* Records that the broker has stored `count` steps, and drops them from the unacknowledged ones. */
static enum gm_status steps_mark_stored(struct gm_worker_segment *segment, uint32_t count,
                                        struct gm_error *err)
{
    struct gm_bytes rest = gm_buf_view(&segment->commits);
    struct gm_bytes last = {.size_bytes = 0};
    for (; segment->stored < count; segment->stored++) {
        struct gm_step_commit commit;
        last = rest;
        GM_TRY(gm_step_commit_decode_next(
            segment->opened.recipe, segment->terms.first + segment->stored, &rest, &commit, err));
        last.size_bytes -= rest.size_bytes;
        segment->stored_head = gm_segment_head_after_step(&segment->terms, &segment->opened.cost,
                                                          &segment->stored_head, &commit);
    }
    if (last.size_bytes > 0 && !gm_worker_buf_set(&segment->last, last, GM_WIRE_BYTES_MAX))
        return gm_error_set(err, GM_NO_MEMORY, "a commit: not enough memory");
    gm_worker_buf_shift(&segment->commits, segment->commits.size_bytes - rest.size_bytes);
    return GM_OK;
}

/* Verifies the signed challenges in a query, which must be about the last step that the broker has
   stored. */
static enum gm_status challenges_check(const struct gm_worker *worker, const struct gm_query *query,
                                       const uint8_t nonce[static GM_TOKEN_NONCE_BYTES],
                                       struct gm_error *err)
{
    const struct gm_hash committed = gm_audit_commitment(nonce);
    struct gm_bytes last = gm_buf_view(&worker->segment.last);
    struct gm_step_commit commit;
    GM_TRY(gm_step_commit_decode_next(worker->segment.opened.recipe, query->step, &last, &commit,
                                      err));
    for (uint32_t i = 0; i < query->challenge_count; i++) {
        const struct gm_query_challenge *challenge = &query->challenges[i];
        if (challenge->task >= commit.task_count)
            return gm_error_set(err, GM_UNTRUSTED, "a challenge to a task that step %u lacks",
                                query->step);
        GM_TRY(gm_worker_challenge_check(worker, challenge->token,
                                         &commit.attestations[challenge->task], &committed, err));
    }
    return GM_OK;
}

static bool audit_matches_draw(const struct gm_worker_segment *segment,
                               const struct gm_query *query,
                               const uint8_t nonce[static GM_TOKEN_NONCE_BYTES])
{
    struct gm_bytes last = gm_buf_view(&segment->last);
    struct gm_step_commit commit;
    if (gm_step_commit_decode_next(segment->opened.recipe, query->step, &last, &commit, NULL) !=
        GM_OK)
        return false;
    const struct gm_segment_draw draw =
        gm_segment_audited_tasks_draw(&segment->terms, segment->opened.recipe, segment->opened.cost,
                                      &commit.fed.feed, &segment->stored_head, nonce);
    bool same = draw.count > 0 && draw.count == query->challenge_count;
    for (uint32_t i = 0; same && i < draw.count; i++)
        same = draw.tasks[i] == query->challenges[i].task;
    return same;
}

/* Returns whether the broker's query is in order, and about a step whose input is still held. An
   audit or a query for generated answers must come with the reply that stores its step, and a
   dispute's round only once the last step is stored. `before` and `count` are the numbers of stored
   steps before and after that reply. */
static bool query_is_in_order(const struct gm_worker_segment *segment, const struct gm_query *query,
                              uint32_t before, uint32_t count)
{
    const uint64_t after = (uint64_t)query->step + 1 - segment->terms.first;
    if (query->number != segment->evidence.count || query->step < segment->terms.first)
        return false;
    if (query->kind == GM_QUERY_ANSWERS)
        return gm_worker_segment_answers(segment) && after > segment->stored && after <= count;
    /* An audit may follow the query for the same step's generated answers. */
    if (query->kind == GM_QUERY_AUDIT)
        return after > (gm_worker_segment_answers(segment) ? before : segment->stored) &&
               after >= segment->stored && after <= count;
    return segment->more && segment->terms.audit_ppm == 0 && after == count &&
           count == segment->terms.count && query->number < ROUNDS_MAX;
}

static enum gm_status query_check_and_queue(struct gm_worker *worker, const struct gm_query *query,
                                            uint32_t before, const struct gm_msg_committed *reply,
                                            struct gm_error *err)
{
    struct gm_worker_segment *segment = &worker->segment;
    uint8_t nonce[GM_TOKEN_NONCE_BYTES];
    if (!query_is_in_order(segment, query, before, (uint32_t)reply->count))
        return gm_error_set(err, GM_UNTRUSTED, "a query about step %u out of turn", query->step);
    GM_TRY(steps_mark_stored(segment, query->step + 1 - segment->terms.first, err));
    memcpy(nonce, reply->nonce, sizeof nonce);
    gm_segment_nonce_back(nonce, (uint32_t)reply->count - segment->stored);
    if (query->kind == GM_QUERY_AUDIT && !audit_matches_draw(segment, query, nonce))
        return gm_error_set(err, GM_UNTRUSTED, "an audit of step %u that the draw does not give",
                            query->step);
    GM_TRY(challenges_check(worker, query, nonce, err));
    gm_query_encode(query, &segment->evidence.queries);
    if (segment->evidence.queries.status != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "a query: not enough memory");
    segment->evidence.count++;
    segment->answer_count += query->kind == GM_QUERY_ANSWERS;
    return GM_OK;
}

static void next_step_input_read(struct gm_worker_segment *segment,
                                 const struct gm_msg_committed *reply)
{
    if (reply->feed.size_bytes == 0 || reply->count != segment->head.count)
        return;
    segment->input.feed = gm_feed_load(reply->feed.data);
    if (reply->answers.size_bytes != 0)
        memcpy(segment->input.answers_blob.bytes, reply->answers.data, GM_HASH_SIZE);
}

static enum gm_status commit_reply_apply(struct gm_worker *worker,
                                         const struct gm_msg_committed *reply, struct gm_error *err)
{
    struct gm_worker_segment *segment = &worker->segment;
    const uint32_t before = segment->stored;
    uint8_t nonce[GM_TOKEN_NONCE_BYTES];
    if (reply->count < segment->stored || reply->count > segment->head.count)
        return gm_error_set(err, GM_UNTRUSTED, "the broker has %llu steps, expected %u to %u",
                            (unsigned long long)reply->count, segment->stored, segment->head.count);
    memcpy(nonce, reply->nonce, sizeof nonce);
    gm_segment_nonce_back(nonce, (uint32_t)reply->count - segment->stored);
    if (memcmp(nonce, segment->nonce, sizeof nonce) != 0)
        return gm_error_set(err, GM_UNTRUSTED, "a nonce to which the lease had not committed");
    for (struct gm_bytes rest = reply->queries; rest.size_bytes > 0;) {
        struct gm_query query;
        GM_TRY(gm_query_decode_next(&rest, &query, err));
        if (query.number >= segment->evidence.count)
            GM_TRY(query_check_and_queue(worker, &query, before, reply, err));
    }
    GM_TRY(steps_mark_stored(segment, (uint32_t)reply->count, err));
    memcpy(segment->nonce, reply->nonce, sizeof nonce);
    next_step_input_read(segment, reply);
    segment->devices_max = (uint32_t)reply->devices_max;
    segment->finished = segment->finished || reply->finish != 0;
    segment->ending = segment->ending || segment->finished;
    segment->more = segment->more && reply->more != 0;
    (void)gm_worker_evidence_peek(&segment->evidence);
    return GM_OK;
}

/* Schedules a retry of the commit. Only the first failure of an outage is logged. */
static void commit_postpone(struct gm_worker *worker, uint64_t asked_ms, const char *why,
                            struct gm_worker_actions *out)
{
    asked_ms = asked_ms < ASKED_MS_MAX ? asked_ms : ASKED_MS_MAX;
    worker->segment.commit_retry_ms = worker->now_ms + (asked_ms != 0 ? asked_ms : RETRY_MS);
    if (worker->failures++ == 0)
        gm_worker_say(worker, out, why);
}

void gm_worker_commit_heard(struct gm_worker *worker, const struct gm_worker_event *event,
                            struct gm_worker_actions *out)
{
    const struct gm_message *reply = event->message;
    const uint32_t stored = worker->segment.stored;
    struct gm_error err;
    worker->segment.committing = false;
    if (event->kind == GM_WORKER_UNREACHED) {
        if (worker->draining && !gm_worker_segment_waits(worker))
            gm_worker_drain_give_up(worker, event, out);
        else
            commit_postpone(worker, 0, event->text, out);
    } else if (reply->type == GM_MESSAGE_ERROR) {
        if (gm_worker_error_read(&reply->error, err.text) && reply->error.status != GM_BUSY)
            gm_worker_lease_lost(worker, event, out, err.text);
        else
            commit_postpone(worker, reply->error.retry_ms, err.text, out);
    } else if (reply->type != GM_MESSAGE_COMMITTED) {
        gm_worker_end(worker, out, GM_PEER, "the broker answered with a message that does not fit");
    } else if (commit_reply_apply(worker, &reply->committed, &err) != GM_OK) {
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, err.text, event, out);
    } else {
        worker->failures = 0;
        if (worker->segment.stored > stored)
            worker->segment.renewed_ms = worker->now_ms;
        else if (worker->ask.commit.steps.size_bytes > 0)
            /* The broker stored none of the steps, so wait before resending them. */
            worker->segment.commit_retry_ms = worker->now_ms + RETRY_MS;
    }
}
