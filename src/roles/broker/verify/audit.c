#include "roles/broker/verify/audit.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/devices/failures.h"
#include "roles/broker/jobs/ban.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/unanswered.h"
#include "roles/broker/segment/query.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/tokens.h"
#include "roles/broker/state/trust.h"
#include "roles/broker/verify/prove.h"
#include "roles/broker/verify/result.h"
#include "verification/proof/audit/audit.h"
#include "verification/rules/audit.h"

/* ---- the challenge ---- */

enum gm_status gm_broker_answer_size(const struct gm_program *program, const struct gm_task *task,
                                     const struct gm_broker_lease *lease, uint64_t *size_bytes)
{
    struct gm_attestation attestation;
    struct gm_challenge_token challenge;
    struct gm_audit_case audit = {
        .program = program,
        .task = task,
        .attestation = &attestation,
        .attestation_token = gm_broker_text_view(&lease->attestation),
        .challenge = &challenge,
        .challenge_token = gm_broker_text_view(&lease->challenge),
        .lease_token = gm_broker_text_view(&lease->token),
        .bounded = true,
    };
    GM_TRY(gm_attestation_open(&attestation, audit.attestation_token, NULL));
    GM_TRY(gm_challenge_token_open(&challenge, audit.challenge_token, NULL));
    return gm_audit_answer_size(&audit, size_bytes, NULL);
}

static enum gm_status answer_size(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_lease *lease, uint64_t *size_bytes)
{
    struct gm_task task;
    GM_TRY(gm_broker_lease_task(broker, lease, &task));
    enum gm_status status = gm_broker_answer_size(
        gm_graph_program(&job->recipe, &job->programs, lease->task), &task, lease, size_bytes);
    gm_task_fini(&task);
    return status;
}

static bool audit_due(const struct gm_broker *broker, const struct gm_broker_job *job,
                      const struct gm_broker_lease *lease)
{
    return broker->config.audit_samples != 0 && lease->role == GM_BROKER_RESULT &&
           !gm_broker_is_house(broker, &lease->key) &&
           gm_profile_is_exact(gm_graph_profile(&job->recipe, lease->task.kind));
}

/* By the seed, which neither side could choose: the worker cannot know before it has signed, and
   who looks at the tokens later can see that the broker kept to it. */
static enum gm_challenge_kind kind_of(const struct gm_broker *broker, const struct gm_hash *seed)
{
    const struct gm_broker_config *config = &broker->config;
    uint64_t full = gm_load_u64(seed->bytes);
    uint64_t whole = gm_load_u64(seed->bytes + 8);
    if (config->audit_full_every != 0 && full % config->audit_full_every == 0)
        return GM_CHALLENGE_FULL_SET;
    if (config->audit_whole_every != 0 && whole % config->audit_whole_every == 0)
        return GM_CHALLENGE_OPERATION;
    return GM_CHALLENGE_TILES;
}

enum gm_status gm_broker_audit_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                     struct gm_broker_lease *lease, struct gm_broker_task *task)
{
    uint8_t nonce[GM_TOKEN_NONCE_BYTES];
    if (!audit_due(broker, job, lease))
        return GM_OK;
    gm_audit_nonce(nonce, broker->config.key, lease->id.bytes, lease->nonce);
    struct gm_hash attestation = gm_token_hash(gm_broker_text_view(&lease->attestation));
    struct gm_hash seed = gm_audit_seed(nonce, &attestation);
    lease->kind = kind_of(broker, &seed);
    for (;;) {
        GM_TRY(gm_broker_sign_challenge(
            broker, lease, nonce, (enum gm_challenge_kind)lease->kind,
            gm_audit_shard_samples(&job->recipe, broker->config.audit_samples)));
        enum gm_status status = answer_size(broker, job, lease, &lease->answer_bytes);
        lease->audit = GM_BROKER_AUDIT_ASKED;
        gm_broker_mark_set(&lease->mark);
        if (status == GM_OK || status == GM_NO_MEMORY)
            return status;
        if (lease->kind == GM_CHALLENGE_TILES)
            break;
        /* A few tiles would not make up for a full set. */
        if (lease->kind == GM_CHALLENGE_FULL_SET && task->replay == GM_BROKER_UNSEEN)
            task->replay = GM_BROKER_DRAWN;
        lease->kind = GM_CHALLENGE_TILES;
    }
    gm_broker_text_fini(&lease->challenge);
    lease->kind = 0;
    lease->audit = GM_BROKER_AUDIT_FAILED;
    task->replay = GM_BROKER_FORCED;
    return GM_OK;
}

/* ---- the answer ---- */

static enum gm_status answer_take(struct gm_broker *broker, struct gm_broker_lease *lease,
                                  struct gm_bytes token)
{
    struct gm_error err;
    struct gm_hash root;
    uint64_t size_bytes;
    enum gm_status status = gm_broker_check_answer(broker, lease, token, &root, &size_bytes, &err);
    if (status != GM_OK)
        return status == GM_NO_MEMORY ? status : gm_broker_refuse(broker, status, err.text);
    GM_TRY(gm_broker_text_set(&lease->answer, token));
    lease->answer_root = root;
    lease->answer_bytes = size_bytes;
    lease->upload_mono_ms = broker->event->now.mono_ms;
    gm_broker_mark_set(&lease->mark);
    return gm_broker_ok(broker);
}

enum gm_status gm_broker_answer(struct gm_broker *broker, const struct gm_msg_answer *answer)
{
    enum gm_status status;
    struct gm_broker_lease *lease = gm_broker_own_lease(broker, answer->lease, &status);
    if (lease == NULL)
        return status;
    if (lease->answer.size_bytes != 0) {
        if (gm_bytes_equal(gm_broker_text_view(&lease->answer), answer->token))
            return gm_broker_ok(broker);
        return gm_broker_refuse(broker, GM_REFUSED, "the lease has another answer already");
    }
    if (!gm_broker_lease_open(lease))
        return gm_broker_refuse(broker, GM_STALE, "the lease is over");
    if (!gm_broker_answer_due(lease))
        return gm_broker_refuse(broker, GM_REFUSED, "this lease has no challenge");
    lease->heard_mono_ms = broker->event->now.mono_ms; /* as a heartbeat */
    if (gm_broker_lease_left_ms(broker, lease, broker->event->now.mono_ms) == 0) {
        GM_TRY(gm_broker_silence(broker, lease, "its deadline has passed"));
        return gm_broker_refuse(broker, GM_STALE, "the lease's deadline has passed");
    }
    return answer_take(broker, lease, answer->token);
}

enum gm_status gm_broker_answer_missing(struct gm_broker *broker,
                                        const struct gm_broker_lease *lease, bool *missing)
{
    char hex[GM_HASH_HEX_SIZE];
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    *missing = true;
    if (lease->answer.size_bytes == 0)
        return gm_broker_refuse(broker, GM_REFUSED, "the challenge has no answer yet");
    if (!blobs->has(blobs->ctx, &lease->answer_root))
        return gm_broker_out_error(broker->out, broker->event->handle, GM_NOT_FOUND, 0,
                                   "the answer, %s, is not stored here",
                                   gm_hash_hex(hex, &lease->answer_root));
    *missing = false;
    return GM_OK;
}

/* ---- the check ---- */

static enum gm_status task_check_make(struct gm_broker *broker, const struct gm_task *task,
                                      struct gm_broker_lease *lease)
{
    struct gm_broker_out *out = broker->out;
    struct gm_broker_check check = {.program = task->program,
                                    .chain = lease->chain,
                                    .answer_root = lease->answer_root,
                                    .has_recall = lease->recall_ms != 0,
                                    .recall = lease->recall};
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_TASK_ENCODED_MAX);
    enum gm_status status = gm_task_encode(task, &bytes);
    if (status == GM_OK)
        status = gm_broker_out_copy(out, gm_buf_view(&bytes), &check.task);
    gm_buf_fini(&bytes);
    GM_TRY(status);
    memcpy(check.lease, lease->id.bytes, GM_ID_BYTES);
    GM_TRY(gm_broker_out_copy(out, gm_broker_text_view(&lease->token), &check.lease_token));
    GM_TRY(gm_broker_out_copy(out, gm_broker_text_view(&lease->attestation), &check.attestation));
    GM_TRY(gm_broker_out_copy(out, gm_broker_text_view(&lease->challenge), &check.challenge));
    GM_TRY(gm_broker_out_copy(out, gm_broker_text_view(&lease->answer), &check.answer));
    lease->checking = true;
    return gm_broker_out_check(out, &check);
}

static enum gm_status check_make(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    struct gm_task task;
    GM_TRY(gm_broker_lease_task(broker, lease, &task));
    enum gm_status status = task_check_make(broker, &task, lease);
    gm_task_fini(&task);
    return status;
}

/* The job and the task whose result the lease is; false when it is that no more. */
static bool result_find(const struct gm_broker *broker, const struct gm_broker_lease *lease,
                        struct gm_broker_job **job, struct gm_broker_task **task)
{
    *job = gm_broker_job_find(broker, &lease->job);
    *task = *job == NULL ? NULL : gm_broker_task_find(*job, lease->task);
    return *task != NULL && !(*job)->broken && (*task)->state >= GM_BROKER_COMMITTED &&
           gm_broker_id_equal(&(*task)->lease, &lease->id);
}

enum gm_status gm_broker_checks_issue(struct gm_broker *broker)
{
    uint32_t under_way = 0;
    if (!broker->checks_wanted)
        return GM_OK;
    for (size_t i = 0; i < broker->lease_count; i++)
        under_way +=
            broker->leases[i]->audit == GM_BROKER_AUDIT_ANSWERED && broker->leases[i]->checking;
    broker->checks_wanted = false;
    GM_TRY(gm_broker_evidence_checks_issue(broker, &under_way));
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        struct gm_broker_job *job;
        struct gm_broker_task *task;
        if (lease->audit != GM_BROKER_AUDIT_ANSWERED || lease->checking ||
            (lease->role != GM_BROKER_PROOF && !result_find(broker, lease, &job, &task)))
            continue;
        if (under_way >= broker->config.checks_max) /* one that ends brings us here again */
            return GM_OK;
        GM_TRY(check_make(broker, lease));
        under_way++;
    }
    return GM_OK;
}

/* ---- what came of it ---- */

/* Whether the result counts without a replay unless chance says otherwise. */
static bool by_chance(const struct gm_broker_task *task)
{
    return task->replay == GM_BROKER_UNSEEN || task->replay == GM_BROKER_DRAWN;
}

/* The bound on wrong work counts the samples by cost alone. */
static void drawn_note(struct gm_broker_job *job, const struct gm_challenge_token *challenge)
{
    job->tally.drawn.audits++;
    if (job->tally.samples == 0 || challenge->samples < job->tally.samples)
        job->tally.samples = challenge->samples;
}

static enum gm_status found_right(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_task *task, struct gm_broker_lease *lease)
{
    struct gm_broker_worker *worker;
    struct gm_challenge_token challenge;
    GM_TRY(gm_broker_worker_get(broker, &lease->key, &worker));
    GM_TRY(gm_challenge_token_open(&challenge, gm_broker_text_view(&lease->challenge), NULL));
    lease->audit = GM_BROKER_AUDIT_RIGHT;
    job->tally.audits++;
    job->tally.tiles += lease->tiles;
    job->tally.full_sets += lease->kind == GM_CHALLENGE_FULL_SET;
    job->dirty = true;
    if (by_chance(task))
        drawn_note(job, &challenge);
    /* A replay that is to come will count the same work. */
    if (lease->kind == GM_CHALLENGE_FULL_SET && task->replay == GM_BROKER_UNSEEN)
        gm_broker_trust_add(worker, gm_broker_task_flops(job, task->id));
    return gm_broker_consider(broker, job, task);
}

/* The broker's own trouble: whole replays need no answer. */
static enum gm_status found_nothing(struct gm_broker *broker, struct gm_broker_job *job,
                                    struct gm_broker_task *task, struct gm_broker_lease *lease,
                                    const char *text)
{
    lease->audit = GM_BROKER_AUDIT_FAILED;
    if (task->replay != GM_BROKER_CONFIRMED)
        task->replay = GM_BROKER_FORCED;
    gm_broker_mark_set(&task->mark);
    job->touched = true;
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_WARN, "job %s: an audit could not be made: %s",
                              job->recipe.name, text));
    return gm_broker_consider(broker, job, task);
}

static enum gm_status found_wrong(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_task *task, struct gm_broker_lease *lease,
                                  const struct gm_broker_checked *checked)
{
    char why[GM_WIRE_TEXT_MAX];
    /* Two of the broker's own ways to check contradict each other: that accuses no worker. */
    if (task->replay == GM_BROKER_CONFIRMED)
        return found_nothing(broker, job, task, lease, "it contradicts a replay");
    if (checked->proof.size_bytes == 0)
        return found_nothing(broker, job, task, lease, checked->text);
    GM_TRY(gm_broker_out_proof(broker->out, lease->id.bytes, checked->proof));
    lease->audit = GM_BROKER_AUDIT_WRONG;
    job->tally.found.audits += by_chance(task);
    snprintf(why, sizeof why, "an audit proved it wrong: %.300s", checked->text);
    return gm_broker_convict(broker, job, task, why);
}

enum gm_status gm_broker_checked(struct gm_broker *broker, const struct gm_broker_checked *checked)
{
    struct gm_broker_id id = gm_broker_id_of(checked->lease);
    struct gm_broker_lease *lease = gm_broker_lease_find(broker, &id);
    struct gm_broker_job *job;
    struct gm_broker_task *task;
    if (lease != NULL && lease->role == GM_BROKER_SEGMENT) {
        broker->checks_wanted = true;
        return gm_broker_evidence_checked(broker, lease, checked);
    }
    if (lease == NULL || lease->audit != GM_BROKER_AUDIT_ANSWERED)
        return GM_OK;
    broker->checks_wanted = true;
    lease->checking = false;
    gm_broker_mark_set(&lease->mark);
    broker->out->sweep = true; /* of the answer */
    if (lease->role == GM_BROKER_PROOF)
        return gm_broker_prove_checked(broker, lease, checked);
    if (!result_find(broker, lease, &job, &task)) {
        const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
        lease->audit = GM_BROKER_AUDIT_FAILED;
        /* The replay of another result may have banned the key meanwhile. */
        return worker != NULL && worker->banned && checked->proof.size_bytes != 0
                   ? gm_broker_out_proof(broker->out, lease->id.bytes, checked->proof)
                   : GM_OK;
    }
    job->touched |= task->doubted; /* its second replay has waited for this */
    lease->tiles = checked->tile_count;
    job->zero_audits += checked->idle;
    job->dirty |= checked->idle;
    switch (checked->outcome) {
    case GM_BROKER_OUTCOME_RIGHT:
        return found_right(broker, job, task, lease);
    case GM_BROKER_OUTCOME_WRONG:
        return found_wrong(broker, job, task, lease, checked);
    case GM_BROKER_OUTCOME_UNANSWERED:
        GM_TRY(gm_broker_failure_note(broker, lease, GM_BROKER_BLAME_DEVICE, checked->text));
        return gm_broker_silence(broker, lease, checked->text);
    case GM_BROKER_OUTCOME_FAILED:
        break;
    }
    return found_nothing(broker, job, task, lease, checked->text);
}

enum gm_status gm_broker_silence(struct gm_broker *broker, struct gm_broker_lease *lease,
                                 const char *why)
{
    struct gm_broker_job *job;
    struct gm_broker_task *task;
    char hex[GM_KEY_HEX_SIZE];
    if (lease->role == GM_BROKER_PROOF)
        return gm_broker_prove_silence(broker, lease, why);
    (void)result_find(broker, lease, &job, &task);
    assert(task != NULL);
    if (lease->challenge.size_bytes != 0) {
        lease->audit = GM_BROKER_AUDIT_SILENT;
        job->tally.silent++;
    }
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_INFO, "key %s gave no valid answer: %s",
                              gm_key_public_hex(hex, &lease->key), why));
    GM_TRY(gm_broker_lease_settle(broker, lease, GM_SETTLE_VOID));
    GM_TRY(gm_broker_unanswered_begin(broker, job, lease));
    /* What is not known to be right counts as wrong. */
    job->tally.found.audits += by_chance(task);
    lease->counted = gm_broker_unanswered(lease) && by_chance(task);
    job->dirty = true;
    if (gm_broker_lease_open(lease))
        return gm_broker_lease_end(broker, lease, why);
    job->reissued++;
    return gm_broker_job_reset(broker, job, task);
}
