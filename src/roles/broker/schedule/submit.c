#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "foundations/trust/blake3/blake3.h"
#include "networking/message/assurance.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/credits.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/request.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/cores.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/jobs/blob_grants.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/job_end.h"
#include "roles/broker/jobs/job_open.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/recheck.h"
#include "roles/broker/jobs/share.h"
#include "roles/broker/jobs/unanswered.h"
#include "roles/broker/members/admitted.h"
#include "roles/broker/schedule/missing.h"
#include "roles/broker/schedule/quota.h"
#include "roles/broker/schedule/requester.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "training/job/move.h"
#include "verification/rules/draw.h"

/* A function of who submits and the request's id: repeated, it names the same job. */
static struct gm_broker_id job_id(const struct gm_key_public *key,
                                  const uint8_t request[static GM_ID_BYTES])
{
    uint8_t text[GM_KEY_SIZE + GM_ID_BYTES];
    memcpy(text, key->bytes, GM_KEY_SIZE);
    memcpy(text + GM_KEY_SIZE, request, GM_ID_BYTES);
    struct gm_hash hash = gm_blake3_derive("gradmill 2026-11-22 job id 1", text, sizeof text);
    return gm_broker_id_of(hash.bytes);
}

static bool second_warns(const struct gm_broker *broker, const struct gm_broker_job *job,
                         char out[static GM_WIRE_TEXT_MAX])
{
    (void)snprintf(out, GM_WIRE_TEXT_MAX,
                   "the key of --second is not connected as a worker that can run this job");
    return job->segments.second.choice == GM_SECOND_NAMED &&
           !gm_broker_key_can_run(broker, job, &job->segments.second.key);
}

static bool twin_warns(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX])
{
    (void)snprintf(out, GM_WIRE_TEXT_MAX,
                   "only one owner can run this job, and each step needs two, so it %s: %s",
                   job->segments.chosen ? "waits" : "is left to the trusted workers",
                   GM_TWIN_WAYS_OUT);
    return !gm_broker_is_nobody(&job->segments.supply.lone);
}

/* A buyer submits before renting cards, so this must not depend on who is connected. */
static bool invitation_warns(const struct gm_broker *broker, const struct gm_broker_job *job,
                             char out[static GM_WIRE_TEXT_MAX])
{
    (void)snprintf(out, GM_WIRE_TEXT_MAX,
                   "this broker has invited only one owner's workers, and each step needs two "
                   "owners: " GM_TWIN_WAYS_OUT);
    return job->twins && job->segments.second.choice != GM_SECOND_NAMED &&
           !job->segments.supply.replayable && gm_broker_admits_one_owner(broker, job);
}

/* A step keeps the state that it reads until the one that it writes is whole. */
static bool disk_warns(const struct gm_broker *broker, const struct gm_broker_job *job,
                       char out[static GM_WIRE_TEXT_MAX])
{
    char sizes[2][GM_TEXT_SIZE_CHARS];
    uint64_t used_bytes, quota_bytes;
    broker->config.blobs.usage(broker->config.blobs.ctx, &used_bytes, &quota_bytes);
    const uint64_t free_bytes = quota_bytes - gm_u64_min(used_bytes, quota_bytes);
    (void)snprintf(out, GM_WIRE_TEXT_MAX,
                   "the job's training states need %s, and the broker has %s left: the job may "
                   "pause until the operator raises --disk",
                   gm_text_from_size(sizes[0], 2 * job->sizes.state_bytes),
                   gm_text_from_size(sizes[1], free_bytes));
    return quota_bytes != 0 && free_bytes < 2 * job->sizes.state_bytes;
}

static enum gm_status submitted_reply(struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_message reply = {.type = GM_MESSAGE_SUBMITTED};
    char warning[GM_WIRE_TEXT_MAX];
    memcpy(reply.submitted.job, job->id.bytes, GM_ID_BYTES);
    if (job->state == GM_JOB_RUNNING && !job->broken &&
        (disk_warns(broker, job, warning) || gm_broker_choice_warns(broker, job, warning) ||
         gm_broker_cores_text(job, warning) || twin_warns(job, warning) ||
         invitation_warns(broker, job, warning) || second_warns(broker, job, warning)))
        GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(warning), &reply.submitted.warning));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

static bool state_is_there(const struct gm_broker *broker, const struct gm_broker_kept *kept)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    bool there = kept != NULL;
    for (size_t i = 0; there && i < kept->root_count; i++)
        there = blobs->has(blobs->ctx, &kept->roots[i]);
    return there;
}

/* The same job may have failed for lack of its files, which were brought again: the one that
   came furthest. */
static const struct gm_broker_job *failed_find(const struct gm_broker *broker,
                                               const struct gm_broker_job *job)
{
    const struct gm_broker_job *found = NULL;
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *failed = broker->jobs[i];
        if (failed->state != GM_JOB_FAILED || !gm_key_public_equal(&failed->owner, &job->owner) ||
            !gm_hash_equal(&failed->recipe_root, &job->recipe_root))
            continue;
        const struct gm_broker_kept *kept = gm_broker_kept_find(failed, failed->step);
        if (!job->recipe.fed && failed->step < job->recipe.step_count &&
            state_is_there(broker, kept) && (found == NULL || kept->step > found->step))
            found = failed;
    }
    return found;
}

/* With the weights come their provenance, and the checkpoints from which they can be rechecked. */
static enum gm_status job_inherit(struct gm_broker *broker, struct gm_broker_job *job,
                                  const struct gm_broker_job *failed)
{
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_INFO,
                              "job %s: resumes at step %u, where it had failed", job->recipe.name,
                              failed->step));
    GM_TRY(gm_broker_provenance_copy(job, failed));
    job->segments.moved_steps = failed->segments.moved_steps;
    for (size_t i = 0; failed->kept[i]->step < failed->step; i++) {
        const struct gm_broker_kept *kept = failed->kept[i];
        if (state_is_there(broker, kept))
            GM_TRY(gm_broker_kept_add(job, kept->step, kept->roots, kept->root_count));
    }
    GM_TRY(gm_broker_loss_curve_import(job, failed->step, gm_buf_view(&failed->losses.curve)));
    return gm_broker_job_go_on(broker, job, gm_broker_kept_find(failed, failed->step));
}

static enum gm_status uploads_check(const struct gm_broker *broker, struct gm_bytes state,
                                    struct gm_error *err)
{
    const struct gm_hash *roots = (const struct gm_hash *)state.data;
    for (size_t i = 0; i < state.size_bytes / sizeof *roots; i++) {
        if (!broker->config.blobs.has(broker->config.blobs.ctx, &roots[i]) ||
            !gm_broker_may_name(broker, &roots[i]))
            return gm_error_set(err, GM_NOT_FOUND,
                                "tensor %zu of its state was not uploaded by this key", i);
    }
    return GM_OK;
}

/* Whether the job can go on from the state that came with it. */
static enum gm_status move_check(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_move *move, struct gm_error *err)
{
    const size_t count = move->state.size_bytes / GM_HASH_SIZE;
    if (count == 0)
        return GM_OK; /* it begins here */
    if (job->recipe.fed)
        return gm_error_set(err, GM_UNSUPPORTED, "a fed job cannot be moved without its feeds");
    if (count != job->recipe.state_count || move->step >= job->recipe.step_count)
        return gm_error_set(err, GM_INVALID,
                            "step %u of %u with %zu tensors of %u: not a checkpoint of this job",
                            move->step, job->recipe.step_count, count, job->recipe.state_count);
    for (uint32_t i = 0; i < move->pending_count; i++) {
        const uint32_t step = move->pending[i].step;
        if (!gm_move_takes_pending(&job->recipe) || !gm_graph_evaluates(&job->recipe, step))
            return gm_error_set(err, GM_INVALID, "this job has no pending evaluation at step %u",
                                step);
        GM_TRY(uploads_check(broker, move->pending[i].state, err));
    }
    GM_TRY(uploads_check(broker, move->state, err));
    return uploads_check(broker, move->best, err);
}

static enum gm_status job_take_over(struct gm_broker *broker, struct gm_broker_job *job,
                                    const struct gm_move *move)
{
    const struct gm_broker_kept kept = {
        .step = move->step,
        .roots = (struct gm_hash *)move->state.data,
        .root_count = job->recipe.state_count,
    };
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_INFO,
                              "job %s: resumes at step %u, from another broker's checkpoint",
                              job->recipe.name, kept.step));
    if (move->best_step != 0)
        GM_TRY(gm_broker_kept_add(job, move->best_step, (const struct gm_hash *)move->best.data,
                                  kept.root_count));
    for (uint32_t i = move->pending_count; i-- > 0;) {
        job->step = move->pending[i].step;
        GM_TRY(gm_broker_kept_add(
            job, job->step, (const struct gm_hash *)move->pending[i].state.data, kept.root_count));
        GM_TRY(gm_broker_job_evaluate(job));
    }
    job->segments.moved_steps = kept.step;
    GM_TRY(gm_broker_loss_curve_import(job, kept.step, move->losses));
    return gm_broker_job_go_on(broker, job, &kept);
}

static enum gm_status job_start(struct gm_broker *broker, struct gm_broker_job *job,
                                const struct gm_move *move)
{
    const struct gm_broker_job *failed = failed_find(broker, job);
    job->begun_mono_ms = job->step_mono_ms = broker->event->now.mono_ms;
    job->submitted_unix_ms = broker->event->now.unix_ms;
    job->federation.needs_all_rounds = job->recipe.site_count > 0;
    job->touched = true;
    if (move->state.size_bytes != 0)
        return job_take_over(broker, job, move);
    if (failed != NULL)
        return job_inherit(broker, job, failed);
    if (job->recipe.given_count == job->recipe.state_count)
        return gm_broker_job_begin(broker, job, NULL);
    return gm_broker_job_fill(job);
}

/* A job of a broker without a price costs nothing, also when there is one later. */
static struct gm_broker_budget budget_begin(const struct gm_broker *broker,
                                            const struct gm_msg_submit *submit)
{
    return (struct gm_broker_budget){
        .priced = gm_broker_price(broker) != 0 || submit->budget_nano != 0,
        .price_max = submit->price_max,
        .redo_ppm = submit->redo_ppm,
    };
}

static enum gm_status size_log(struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_recipe *recipe = &job->recipe;
    const struct gm_broker_unit *unit = gm_broker_unit(job);
    return gm_broker_out_line(broker->out, GM_LOG_INFO, "job %s: %u %s%s of %u %s%s", recipe->name,
                              recipe->step_count, unit->word, gm_text_s(recipe->step_count),
                              recipe->shard_count, unit->part_word, gm_text_s(recipe->shard_count));
}

static enum gm_status second_name(const struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_bytes key, struct gm_error *err)
{
    struct gm_broker_second_key *second = &job->segments.second;
    if (!gm_recipe_has_twins(&job->recipe) || !gm_segment_suits(gm_broker_segment_recipe(job)))
        return gm_error_set(err, GM_REFUSED, "a second key needs twins, and an exact profile");
    second->choice = GM_SECOND_NAMED;
    memcpy(second->key.bytes, key.data, GM_KEY_BYTES);
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &second->key);
    return worker != NULL && worker->banned
               ? gm_error_set(err, GM_REFUSED, "its second key is banned")
               : GM_OK;
}

static void base_name(const struct gm_broker *broker, struct gm_broker_job *job,
                      const struct gm_msg_submit *submit)
{
    struct gm_hash manifest;
    gm_plain_copy(job->base_name, sizeof job->base_name, submit->base);
    job->real_ppm = submit->real_ppm <= GM_PPM ? submit->real_ppm : 0;
    memcpy(manifest.bytes, submit->manifest, GM_HASH_SIZE);
    if (job->recipe.frozen_count > 0 && job->recipe.site_count == 0 &&
        job->workers.size_bytes == 0 && gm_broker_may_name(broker, &manifest) &&
        broker->config.blobs.has(broker->config.blobs.ctx, &manifest))
        job->base = (struct gm_broker_base){true, manifest};
}

static enum gm_status job_admit(struct gm_broker *broker, const struct gm_broker_id *id,
                                const struct gm_move *move, const struct gm_msg_submit *submit)
{
    struct gm_error err = {.text = ""};
    struct gm_broker_job *job;
    size_t count = broker->job_count;
    uint64_t number = count == 0 ? 1 : broker->jobs[count - 1]->number + 1;
    struct gm_bytes workers;
    bool refused;
    GM_TRY(gm_broker_admitted_resolve(broker, submit->workers, &workers, &refused));
    if (refused)
        return GM_OK;
    GM_TRY(gm_broker_job_add(broker, number, *id, &job));
    GM_TRY(gm_broker_text_set(&job->workers, workers));
    job->members_only = broker->roster.closed || submit->members_only != 0;
    job->owner = broker->event->peer;
    job->recipe_root = move->recipe;
    job->state = GM_JOB_RUNNING;
    job->twins = submit->twins != 0;
    job->pairs_max = job->twins ? gm_draw_pairs_max(submit->pairs) : 0;
    job->native_only = submit->native_only != 0;
    job->allows_new_keys = submit->allows_new_keys != 0;
    job->losses.first = job->losses.last = job->losses.validation = UINT32_MAX;
    GM_TRY(gm_broker_buyer_get(broker, &job->owner, &job->buyer));
    gm_broker_priority_set(broker, job, submit->priority);
    job->budget = budget_begin(broker, submit);
    if (submit->payees.size_bytes != 0)
        GM_TRY(gm_broker_text_set(&job->payees, submit->payees));
    enum gm_status status = gm_broker_job_open(broker, job, &err);
    if (status == GM_OK)
        status = move_check(broker, job, move, &err);
    if (status == GM_OK && !gm_broker_may_use_shards(job) &&
        broker->config.segments == GM_SEGMENTS_NEVER)
        status = gm_error_set(&err, GM_REFUSED,
                              "%s needs segments, which this broker's operator has turned off",
                              job->recipe.fed ? "a fed job" : "DiLoCo");
    if (status == GM_OK && job->twins && !gm_profile_is_exact(job->recipe.profile))
        status = gm_error_set(&err, GM_REFUSED, "twins need an exact profile");
    if (status == GM_OK && job->native_only && !gm_profile_is_tensor(job->recipe.profile))
        status = gm_error_set(&err, GM_REFUSED, "only a tensor profile can be emulated");
    if (status == GM_OK && submit->second.size_bytes != 0)
        status = second_name(broker, job, submit->second, &err);
    if (status == GM_OK) {
        base_name(broker, job, submit);
        GM_TRY(size_log(broker, job));
        GM_TRY(gm_broker_budget_add(broker, job, submit->budget_nano));
        job->buyer->given_nano += submit->budget_nano;
        GM_TRY(job_start(broker, job, move));
        GM_TRY(gm_broker_job_record(broker, job));
        GM_TRY(gm_broker_request_record(broker));
        return submitted_reply(broker, job);
    }
    /* It was never stored: it leaves without a trace. */
    GM_TRY(gm_broker_job_remove(broker, job));
    if (gm_broker_passes(status))
        return status;
    return gm_broker_out_error(broker->out, broker->event->handle, status, 0, "recipe: %s",
                               err.text);
}

/* Before anything is read by a name that the recipe has. What cannot be read as a recipe is refused
   when the job is opened. */
static enum gm_status recipe_look(const struct gm_broker *broker, const struct gm_hash *root,
                                  bool *brought)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    struct gm_recipe recipe;
    struct gm_bytes bytes;
    *brought = blobs->has(blobs->ctx, root) && gm_broker_may_name(broker, root);
    if (!*brought)
        return GM_OK;
    enum gm_status status = blobs->lookup.bytes(blobs->lookup.ctx, root, &bytes, NULL);
    if (status == GM_OK)
        status = gm_recipe_decode(bytes, &recipe, NULL);
    if (status != GM_OK)
        return gm_broker_passes(status) ? status : GM_OK;
    *brought = gm_broker_recipe_uploaded(broker, &recipe);
    gm_recipe_fini(&recipe);
    return GM_OK;
}

/* What is submitted is a recipe, or a job that another broker has begun, which names one. */
static enum gm_status move_read(struct gm_broker *broker, const struct gm_msg_submit *submit,
                                struct gm_move *out, struct gm_error *err)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    struct gm_bytes bytes;
    *out = (struct gm_move){.step = 0};
    memcpy(out->recipe.bytes, submit->recipe, GM_HASH_SIZE);
    if (!blobs->has(blobs->ctx, &out->recipe) || !gm_broker_may_name(broker, &out->recipe))
        return GM_OK; /* which is told later */
    const enum gm_status status = blobs->lookup.bytes(blobs->lookup.ctx, &out->recipe, &bytes, err);
    if (status != GM_OK)
        return gm_broker_passes(status) ? status : GM_OK;
    if (!gm_move_is(bytes))
        return GM_OK;
    GM_TRY(gm_broker_out_copy(broker->out, bytes, &bytes));
    return gm_move_decode(bytes, out, err);
}

/* The request was answered as a repetition, and not refused. */
static bool is_submitted_reply(const struct gm_broker *broker)
{
    return broker->out->replies[broker->out->reply_count - 1].message.type == GM_MESSAGE_SUBMITTED;
}

/* Refuses the request if its key lacks the credits or the quota for another job. */
static enum gm_status means_check(struct gm_broker *broker, const struct gm_msg_submit *submit,
                                  bool *refused)
{
    *refused = true;
    const uint64_t there =
        gm_broker_balance(broker, gm_broker_account_free(broker, &broker->event->peer));
    if (there < submit->budget_nano)
        return gm_broker_credits_lack(broker, &broker->event->peer, there, submit->budget_nano);
    struct gm_broker_buyer *buyer;
    struct gm_broker_excess excess;
    GM_TRY(gm_broker_buyer_get(broker, &broker->event->peer, &buyer));
    if (gm_broker_jobs_exceed(broker, buyer, &excess))
        return gm_broker_refused_because(
            broker, excess.status == GM_REFUSED ? GM_REASON_TOO_MANY_JOBS : GM_REASON_NONE,
            gm_broker_excess_reply(broker, &excess));
    *refused = false;
    return GM_OK;
}

/* A buyer should hear of a refusal before an upload or a download that can take hours. */
static enum gm_status trial_answer(struct gm_broker *broker, const struct gm_msg_submit *submit)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    char sizes[2][GM_TEXT_SIZE_CHARS];
    uint64_t used_bytes, quota_bytes;
    struct gm_hash recipe;
    bool refused = false;
    memcpy(recipe.bytes, submit->recipe, GM_HASH_SIZE);
    blobs->usage(blobs->ctx, &used_bytes, &quota_bytes);
    if (quota_bytes != 0 && submit->trial_bytes > quota_bytes)
        return gm_broker_out_error(broker->out, broker->event->handle, GM_NO_SPACE, 0,
                                   "the job's model and data have %s, and the broker stores %s in "
                                   "all: its operator has to raise --disk",
                                   gm_text_from_size(sizes[0], submit->trial_bytes),
                                   gm_text_from_size(sizes[1], quota_bytes));
    if (gm_broker_missing_find(broker, &recipe) == NULL)
        GM_TRY(means_check(broker, submit, &refused));
    return refused ? GM_OK : gm_broker_ok(broker);
}

enum gm_status gm_broker_submit(struct gm_broker *broker, const struct gm_msg_submit *submit)
{
    struct gm_move move;
    struct gm_error err = {.text = ""};
    uint64_t handle = broker->event->handle;
    struct gm_broker_id id = job_id(&broker->event->peer, submit->request);
    struct gm_message done = {.type = GM_MESSAGE_SUBMITTED};
    bool answered;
    if (submit->trial_bytes != 0)
        return trial_answer(broker, submit);
    memcpy(done.submitted.job, id.bytes, GM_ID_BYTES);
    GM_TRY(gm_broker_request_replay(broker, &done, &answered));
    struct gm_broker_job *job = gm_broker_job_find(broker, &id);
    if (answered)
        return job != NULL && is_submitted_reply(broker) ? gm_broker_missing_resubmit(broker, job)
                                                         : GM_OK;
    const enum gm_status status = move_read(broker, submit, &move, &err);
    if (gm_broker_passes(status))
        return status;
    if (status != GM_OK)
        return gm_broker_out_error(broker->out, handle, status, 0, "%s", err.text);
    /* Earlier versions kept no record of the request. */
    if (job != NULL && !gm_hash_equal(&job->recipe_root, &move.recipe))
        return gm_broker_out_error(broker->out, handle, GM_EXISTS, 0,
                                   "this request submitted another recipe before");
    if (job == NULL)
        job = gm_broker_missing_find(broker, &move.recipe);
    if (job != NULL) {
        GM_TRY(gm_broker_missing_resubmit(broker, job));
        if (gm_broker_id_equal(&job->id, &id))
            return submitted_reply(broker, job);
        memcpy(done.submitted.job, job->id.bytes, GM_ID_BYTES);
        done.submitted.warning =
            gm_message_text("this resumes your job that lacked its files: nothing is booked, and "
                            "the job keeps its budget, --workers and --second");
        return gm_broker_out_reply(broker->out, handle, &done);
    }
    if (gm_broker_recheck_knows(broker, &move))
        return gm_broker_refuse(
            broker, GM_UNTRUSTED,
            "the weights are doubtful: they depend on unverified results of a key that cheated; "
            "recheck the job, or move it from a clean checkpoint");
    bool brought;
    GM_TRY(recipe_look(broker, &move.recipe, &brought));
    if (!brought)
        return gm_broker_out_error(broker->out, handle, GM_NOT_FOUND, 0,
                                   "the recipe, or what it names, was not uploaded by this key: "
                                   "upload it first");
    bool refused;
    GM_TRY(means_check(broker, submit, &refused));
    return refused ? GM_OK : job_admit(broker, &id, &move, submit);
}

enum gm_status gm_broker_cancel(struct gm_broker *broker, const struct gm_msg_cancel *cancel)
{
    struct gm_broker_id id = gm_broker_id_of(cancel->job);
    struct gm_broker_job *job = gm_broker_job_find(broker, &id);
    if (job == NULL || !gm_broker_job_visible(broker, job, &broker->event->peer))
        return gm_broker_no_job(broker);
    if (job->state == GM_JOB_RUNNING) {
        GM_TRY(gm_broker_job_cancel(broker, job));
        GM_TRY(gm_broker_job_record(broker, job));
        gm_broker_stages_release(broker);
        /* The budget is back in the account, and must not count twice. */
        GM_TRY(gm_broker_buyers_refresh(broker, broker->event->now.unix_ms));
    }
    return gm_broker_ok(broker);
}

enum gm_status gm_broker_job_forget(struct gm_broker *broker, struct gm_broker_job *job)
{
    GM_TRY(gm_broker_unanswered_drop(broker, &job->id, NULL));
    GM_TRY(gm_broker_job_record_drop(broker, &job->id));
    return gm_broker_job_remove(broker, job);
}
