#include "roles/broker/verify/result.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/jobs/blob_grants.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/upload_cap.h"
#include "roles/broker/segment/commit.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/checks/alarm.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/tokens.h"
#include "roles/broker/state/uploads.h"
#include "roles/broker/verify/audit.h"
#include "roles/broker/verify/compare.h"
#include "roles/broker/verify/prove.h"
#include "roles/broker/verify/redo.h"
#include "roles/broker/verify/straggler.h"

/* The rate that the slot showed, from the lease to the attestation; slow changes. */
static enum gm_status rate_note(struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_broker_lease *lease)
{
    struct gm_broker_worker *worker;
    const enum gm_profile profile = gm_graph_task_profile(&job->recipe, lease->task);
    if (profile == GM_PROFILE_PRIVATE || gm_broker_was_absent(broker, lease->granted_mono_ms))
        return GM_OK;
    GM_TRY(gm_broker_worker_get(broker, &lease->key, &worker));
    uint64_t flops = gm_graph_flops(&job->recipe, &job->programs, lease->task);
    int64_t took_ms = (int64_t)broker->event->now.mono_ms - lease->granted_mono_ms;
    uint64_t seconds = took_ms < 1000 ? 1 : (uint64_t)took_ms / 1000;
    uint64_t rate = flops / seconds;
    if (rate == 0)
        rate = 1;
    uint64_t *shown = gm_broker_shown(worker, lease->slot, profile);
    *shown = *shown == 0 ? rate : *shown / 4 * 3 + rate / 4 + 1;
    gm_broker_mark_set(&worker->mark);
    return GM_OK;
}

/* The time for the upload, and for one more run where an answer is asked for. Only a trusted
   worker's cap counts: others get no task that it makes too slow, and could claim any. */
static void time_extend(const struct gm_broker *broker, const struct gm_broker_job *job,
                        struct gm_broker_lease *lease)
{
    const uint64_t bytes = job->sizes.upload_bytes[lease->task.kind];
    int64_t passed = (int64_t)broker->event->now.mono_ms - lease->granted_mono_ms;
    uint64_t elapsed = passed > 0 ? (uint64_t)passed : 0;
    uint64_t until =
        2 * elapsed + gm_u64_max(broker->config.upload_ms, gm_broker_transfer_ms(broker, bytes));
    if (gm_broker_is_house(broker, &lease->key))
        until += gm_broker_capped_ms(broker, lease, bytes);
    if (until > lease->length_ms)
        lease->length_ms = until;
    lease->upload_mono_ms = broker->event->now.mono_ms;
    gm_broker_mark_set(&lease->mark);
}

/* The first result of a task. */
static enum gm_status result_begin(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_task *task, struct gm_broker_lease *lease,
                                   const struct gm_broker_given *given)
{
    GM_TRY(gm_broker_result_take(task, lease, given));
    /* What a site gives is taken as it is; it does not end the job by saying that it is nothing. */
    if (gm_graph_profile(&job->recipe, task->id.kind) == GM_PROFILE_PRIVATE)
        task->diverged = false;
    lease->brought = gm_mem_new(given->root_count / 8 + 1, 1);
    if (lease->brought == NULL)
        return GM_NO_MEMORY;
    GM_TRY(gm_broker_site_note(broker, job, task->id, &lease->key));
    gm_broker_replay_draw(broker, job, lease, task);
    if (!gm_broker_is_house(broker, &lease->key) && given->said.traced)
        job->tally.results++;
    job->dirty = true;
    return gm_broker_audit_begin(broker, job, lease, task);
}

/* The lease is open and its task is there; the attestation has been checked. */
static enum gm_status commit(struct gm_broker *broker, struct gm_broker_job *job,
                             struct gm_broker_lease *lease, struct gm_bytes token,
                             const struct gm_broker_given *given)
{
    GM_TRY(gm_broker_text_set(&lease->attestation, token));
    if (lease->backup)
        GM_TRY(gm_broker_backup_attested(broker, job, lease));
    struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
    assert(task != NULL || gm_broker_lease_apart(lease));
    lease->state = GM_BROKER_LEASE_COMMITTED;
    time_extend(broker, job, lease);
    GM_TRY(gm_broker_sign_receipt(broker, lease));
    if (!lease->by_processor)
        GM_TRY(rate_note(broker, job, lease));
    if (!lease->by_processor && lease->task.kind == GM_TASK_GRADIENT)
        gm_broker_pace_note(broker, job, lease, job->sizes.flops[GM_TASK_GRADIENT],
                            (double)given->said.busy_ns / 1e6);
    GM_TRY(
        gm_alarm_work(broker, lease, gm_broker_task_flops(job, lease->task), given->said.issued_s));
    job->touched = true;
    switch (lease->role) {
    case GM_BROKER_RESULT:
        GM_TRY(result_begin(broker, job, task, lease, given));
        break;
    case GM_BROKER_REPLAY:
        GM_TRY(gm_broker_replay_compare(broker, job, task, lease, given));
        break;
    case GM_BROKER_REPLICA:
        GM_TRY(gm_broker_replica_compare(broker, job, task, lease, given));
        break;
    case GM_BROKER_OVERTAKEN:
        GM_TRY(gm_broker_overtaken_attested(broker, job, lease));
        break;
    case GM_BROKER_PROOF: /* has no task */
    case GM_BROKER_SEGMENT:
    case GM_BROKER_REDO: /* is compared like all that the house does */
        break;
    }
    if (gm_broker_is_house(broker, &lease->key))
        GM_TRY(gm_broker_unanswered_compare(broker, lease));
    return gm_broker_receipt_reply(broker, lease);
}

/* An open lease's attestation, in time. */
static enum gm_status attestation_take(struct gm_broker *broker, struct gm_broker_lease *lease,
                                       const struct gm_msg_attest *attest)
{
    struct gm_error err;
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    const struct gm_broker_work work = gm_broker_work_of(job, lease->task);
    uint32_t count = work.program->output_count;
    struct gm_broker_given given = {.roots = (const struct gm_hash *)attest->roots.data,
                                    .root_count = count};
    if (attest->roots.size_bytes != (size_t)count * GM_ROOT_BYTES)
        return gm_broker_out_error(broker->out, broker->event->handle, GM_INVALID, 0,
                                   "%zu bytes of roots, but the program has %u outputs",
                                   attest->roots.size_bytes, count);
    enum gm_status status = gm_broker_check_attestation(
        broker, &work, lease, attest->token, given.roots, given.root_count, &given.said, &err);
    if (status == GM_NO_MEMORY)
        return status;
    if (status != GM_OK)
        return gm_broker_refuse(broker, status, err.text);
    return commit(broker, job, lease, attest->token, &given);
}

enum gm_status gm_broker_attest(struct gm_broker *broker, const struct gm_msg_attest *attest)
{
    enum gm_status status;
    struct gm_broker_lease *lease = gm_broker_own_lease(broker, attest->lease, &status);
    if (lease == NULL)
        return status;
    if (lease->receipt.size_bytes != 0) {
        if (!gm_bytes_equal(gm_broker_text_view(&lease->attestation), attest->token))
            return gm_broker_refuse(broker, GM_REFUSED,
                                    "the lease has another attestation already");
        return gm_broker_receipt_reply(broker, lease);
    }
    if (!gm_broker_lease_open(lease))
        return gm_broker_refuse(broker, GM_STALE, "the lease is over");
    lease->heard_mono_ms = broker->event->now.mono_ms; /* as a heartbeat */
    if (gm_broker_lease_left_ms(broker, lease, broker->event->now.mono_ms) == 0) {
        GM_TRY(gm_broker_lease_end(broker, lease, "its deadline has passed"));
        return gm_broker_refuse(broker, GM_STALE, "the lease's deadline has passed");
    }
    if (lease->role == GM_BROKER_PROOF)
        return gm_broker_prove_attest(broker, lease, attest);
    if (lease->segment != NULL)
        return gm_broker_segment_attest(broker, lease->segment, attest);
    return attestation_take(broker, lease, attest);
}

/* A result that counts as it is: nothing is due to it but its upload. A step whose results are
   hidden is not begun on it, as sites would not help a second time if it had to be begun anew.
   Nor does a recheck replace a state by one that is not whole. */
static bool is_expected(const struct gm_broker_job *job, const struct gm_broker_task *task,
                        const struct gm_broker_lease *lease)
{
    return lease->state == GM_BROKER_LEASE_COMMITTED && lease->role == GM_BROKER_RESULT &&
           lease->audit == GM_BROKER_AUDIT_NONE && task->id.kind == GM_TASK_UPDATE &&
           task->id.step == job->step && task->replay == GM_BROKER_UNSEEN && !task->diverged &&
           job->recipe.keys == NULL && !gm_broker_job_repeats(job) &&
           gm_broker_unit(job)->early_weights;
}

enum gm_status gm_broker_early(struct gm_broker *broker, const struct gm_msg_early *early)
{
    enum gm_status status;
    const struct gm_broker_lease *lease = gm_broker_own_lease(broker, early->lease, &status);
    if (lease == NULL)
        return status;
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    const struct gm_broker_task *task = job == NULL ? NULL : gm_broker_task_find(job, lease->task);
    if (task == NULL || !is_expected(job, task, lease))
        return gm_broker_ok(broker); /* repeated, or out of date */
    bool missing;
    GM_TRY(gm_broker_outputs_missing(broker, task->roots, lease, 0, job->recipe.param_count,
                                     &missing));
    if (!missing)
        GM_TRY(gm_broker_outputs_missing(broker, task->roots, lease, job->recipe.state_count,
                                         task->root_count, &missing));
    if (missing)
        return GM_OK;
    GM_TRY(gm_broker_job_advance(broker, job, task));
    return gm_broker_ok(broker);
}

enum gm_status gm_broker_uploaded(struct gm_broker *broker, const struct gm_msg_uploaded *uploaded)
{
    enum gm_status status;
    bool missing;
    struct gm_broker_lease *lease = gm_broker_own_lease(broker, uploaded->lease, &status);
    if (lease == NULL)
        return status;
    if (lease->state == GM_BROKER_LEASE_LIVE)
        return gm_broker_refuse(broker, GM_REFUSED, "there is no attestation of this lease yet");
    if (lease->state != GM_BROKER_LEASE_COMMITTED)
        return gm_broker_verdict_reply(broker, lease);
    if (lease->role == GM_BROKER_PROOF)
        return gm_broker_prove_uploaded(broker, lease);
    if (lease->segment != NULL)
        return gm_broker_segment_uploaded(broker, lease->segment);
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
    assert(task != NULL && gm_broker_id_equal(&task->lease, &lease->id));
    GM_TRY(gm_broker_outputs_missing(broker, task->roots, lease, 0, task->root_count, &missing));
    if (!missing && lease->audit == GM_BROKER_AUDIT_ASKED)
        GM_TRY(gm_broker_answer_missing(broker, lease, &missing));
    if (missing)
        return GM_OK;
    gm_broker_uplink_note(broker, lease, job->sizes.upload_bytes[lease->task.kind], true);
    gm_broker_duration_note(broker, job, lease);
    gm_broker_uploads_note(broker, lease, job->sizes.upload_bytes[lease->task.kind]);
    lease->state = GM_BROKER_LEASE_DONE;
    lease->verdict = GM_VERDICT_PENDING;
    gm_broker_mark_set(&lease->mark);
    task->state = GM_BROKER_UPLOADED;
    gm_broker_mark_set(&task->mark);
    if (lease->audit == GM_BROKER_AUDIT_ASKED) {
        GM_TRY(gm_broker_sign_answered(broker, lease));
        lease->audit = GM_BROKER_AUDIT_ANSWERED;
        broker->checks_wanted = true;
    }
    GM_TRY(gm_broker_consider(broker, job, task));
    return gm_broker_verdict_reply(broker, lease);
}

enum gm_status gm_broker_verdict_ask(struct gm_broker *broker, const struct gm_msg_verdict_ask *ask)
{
    enum gm_status status;
    struct gm_broker_lease *lease = gm_broker_own_lease(broker, ask->lease, &status);
    return lease == NULL ? status : gm_broker_verdict_reply(broker, lease);
}
