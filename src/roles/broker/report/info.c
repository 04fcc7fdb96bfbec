#include "roles/broker/report/info.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/jobs/checkpoints.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/recheck.h"
#include "roles/broker/report/operator.h"
#include "roles/broker/report/standing.h"
#include "roles/broker/report/tables.h"
#include "roles/broker/schedule/retention.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "training/job/evaluation.h"

enum { BANNED_SHOWN_MAX = 256 };

static enum gm_status text_copy(struct gm_broker *broker, const char *text, struct gm_bytes *out)
{
    struct gm_bytes bytes = {(const uint8_t *)text, strlen(text)};
    return gm_broker_out_copy(broker->out, bytes, out);
}

/* As the calendar has it now; a broker that is started anew begins to count again. */
static uint64_t kept_unix_ms(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_broker_time now = broker->event->now;
    const uint64_t kept_ms = gm_broker_job_kept_ms(broker, job);
    const uint64_t passed_ms = job->state == GM_JOB_RUNNING ? 0 : now.mono_ms - job->ended_mono_ms;
    if (gm_broker_job_shown_state(job) == GM_JOB_RUNNING || kept_ms == 0 ||
        kept_ms > UINT64_MAX - now.unix_ms)
        return 0;
    return now.unix_ms + (kept_ms > passed_ms ? kept_ms - passed_ms : 0);
}

static enum gm_status owner_name_copy(struct gm_broker *broker, const struct gm_broker_job *job,
                                      struct gm_bytes *out)
{
    enum { SHOWN_BYTES = 8 };
    const char *name = gm_broker_key_name(broker, &job->owner);
    char digits[2 * SHOWN_BYTES + 1];
    gm_hex_encode(digits, job->owner.bytes, SHOWN_BYTES);
    return text_copy(broker, name[0] != '\0' ? name : digits, out);
}

enum gm_status gm_broker_job_ask(struct gm_broker *broker, const struct gm_msg_job_ask *ask)
{
    const struct gm_broker_job *job = gm_broker_job_seen(broker, ask->job);
    uint64_t now = broker->event->now.mono_ms;
    if (job == NULL)
        return gm_broker_no_job(broker);
    char text[GM_WIRE_TEXT_MAX];
    const uint64_t reasons = gm_broker_job_text(broker, job, now, text);
    struct gm_message reply = {.type = GM_MESSAGE_JOB_INFO};
    const struct gm_assurance known = gm_broker_assurance(broker, job);
    const struct gm_broker_suspicion suspicion = gm_broker_recheck_suspicion(broker, job);
    reply.job_info = (struct gm_msg_job_info){
        .state = gm_broker_job_shown_state(job),
        .step = gm_broker_job_progress(job),
        .step_count = job->loaded ? job->recipe.step_count : 0,
        .loss_first = job->losses.first,
        .loss_last = gm_broker_loss_newest(job),
        .loss_validation = gm_broker_loss_curve_validation(job),
        .tokens_per_s = gm_broker_job_over(job) || gm_broker_job_is_unfunded(broker, job)
                            ? 0
                            : job->timing.tokens_per_s,
        .real_ppm = job->real_ppm,
        .unreached = known.unreached,
        .workers = gm_broker_workers_heard(broker, now),
        .reissued = job->reissued,
        .rejected = job->rejected,
        .rewinds = job->rewinds,
        .kept_unix_ms = kept_unix_ms(broker, job),
        .given_nano = job->budget.given_nano,
        .left_nano = gm_broker_balance(broker, gm_account_make(GM_ACCOUNT_JOB, job->id.bytes)),
        .cost_nano = gm_broker_job_cost_nano(job),
        .doubtful_steps = known.doubtful,
        .rechecking = gm_broker_job_rechecking(job),
        .clean_step = gm_broker_recheck_first(job),
        .replicas = job->recipe.diloco.replicas,
        .inner_steps = job->recipe.diloco.inner_steps,
        .inner_step_count = job->recipe.diloco.step_count,
        .fed = job->recipe.fed,
        .reasons = reasons,
        .contestable = gm_broker_ended_by_claim(job),
        .single_steps = known.single,
        .twins = known.twins,
        .vouched_steps = known.vouched,
        .withheld_steps = known.withheld,
        .moved_steps = known.moved,
        .stored_steps = known.stored,
        .trusted_steps = known.trusted,
        .confirmed_steps = known.confirmed,
        .unrecorded_steps = known.unrecorded,
        .disputes = known.disputes,
        .disputed_steps = known.disputed,
        .second = job->segments.second.choice,
        .sound_steps = suspicion.sound_steps,
        .doubt_kept = gm_broker_recheck_is_kept(job, suspicion),
        .lost_rounds = gm_broker_loss_curve_empty_rounds(job, &(uint32_t){0}),
    };
    for (size_t i = 0; !gm_broker_job_over(job) && i < broker->peer_count; i++)
        reply.job_info.working += gm_broker_key_has_lease(broker, &broker->peers[i]->key, &job->id);
    memcpy(reply.job_info.job, job->id.bytes, GM_ID_BYTES);
    GM_TRY(text_copy(broker, job->loaded ? job->recipe.name : "", &reply.job_info.name));
    GM_TRY(text_copy(broker, job->loaded ? gm_profile_name(job->recipe.profile) : "",
                     &reply.job_info.profile));
    GM_TRY(text_copy(broker, text, &reply.job_info.text));
    GM_TRY(text_copy(broker, gm_broker_setback_why(job), &reply.job_info.setback));
    if (!gm_key_public_equal(&job->owner, &broker->event->peer))
        GM_TRY(owner_name_copy(broker, job, &reply.job_info.owner));
    gm_broker_shortfall_text(job, text);
    GM_TRY(text_copy(broker, text, &reply.job_info.shortfall));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

static bool job_listed(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_msg_job_list *filter = &broker->event->message->job_list;
    const struct gm_key_public *key = &broker->event->peer;
    return (filter->own != 0 ? gm_key_public_equal(&job->owner, key)
                             : gm_broker_job_visible(broker, job, key)) &&
           (filter->running == 0 || !gm_broker_job_over(job)) &&
           (filter->match.size_bytes == 0 ||
            gm_job_matches(filter->match, job->id.bytes, job->loaded ? job->recipe.name : ""));
}

enum gm_status gm_broker_job_list(struct gm_broker *broker)
{
    struct gm_message reply = {.type = GM_MESSAGE_JOB_LISTED};
    const size_t room_bytes = (size_t)GM_JOBS_LISTED_MAX * GM_ID_BYTES;
    uint8_t *ids = gm_broker_out_room(broker->out, room_bytes);
    size_t at = room_bytes;
    if (ids == NULL)
        return GM_NO_MEMORY;
    for (size_t i = broker->job_count; i-- > 0 && at > 0;) {
        if (!job_listed(broker, broker->jobs[i]))
            continue;
        at -= GM_ID_BYTES;
        memcpy(ids + at, broker->jobs[i]->id.bytes, GM_ID_BYTES);
    }
    reply.job_listed.jobs = (struct gm_bytes){ids + at, room_bytes - at};
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

static enum gm_status state_refuse(struct gm_broker *broker, const struct gm_broker_job *job)
{
    char steps[GM_WIRE_TEXT_MAX / 2] = "";
    size_t length = 0;
    const uint32_t delivered = gm_broker_delivered_step(broker, job);
    for (size_t i = 0;
         i < job->kept_count && job->kept[i]->step <= delivered && length < sizeof steps; i++)
        length += (size_t)snprintf(steps + length, sizeof steps - length, "%s%u", i > 0 ? ", " : "",
                                   job->kept[i]->step);
    if (job->kept_count == 0)
        return gm_broker_refuse(broker, GM_NOT_FOUND, "the job has no checkpoint yet");
    return gm_broker_out_error(broker->out, broker->event->handle, GM_NOT_FOUND, 0,
                               "the job keeps no such checkpoint, only those of %s%s %s",
                               gm_broker_unit(job)->word, gm_text_s(job->kept_count), steps);
}

static enum gm_status withheld_refuse(struct gm_broker *broker, const struct gm_broker_job *job,
                                      uint32_t delivered)
{
    const char *remedy =
        gm_broker_job_over(job)
            ? "gradmill recheck has the rest confirmed, and recheck --keep accepts it as it is"
            : "ask again later";
    if (delivered == 0)
        return gm_broker_out_error(broker->out, broker->event->handle, GM_NOT_FOUND, 0,
                                   "the job has no weights that a second key has confirmed; %s",
                                   remedy);
    return gm_broker_out_error(broker->out, broker->event->handle, GM_NOT_FOUND, 0,
                               "no second key has confirmed these weights; the last confirmed ones "
                               "are those after %s %u; %s",
                               gm_broker_unit(job)->word, delivered, remedy);
}

enum gm_status gm_broker_state_ask(struct gm_broker *broker, const struct gm_msg_state_ask *ask)
{
    const struct gm_broker_job *job = gm_broker_job_seen(broker, ask->job);
    if (job == NULL)
        return gm_broker_no_job(broker);
    const uint32_t head = gm_broker_job_head(job),
                   delivered = gm_broker_delivered_step(broker, job);
    uint64_t step = ask->step == UINT64_MAX ? delivered : ask->step;
    if (delivered < head &&
        (ask->step >= GM_STATE_BEST ? delivered == 0 : delivered < step && step <= head))
        return withheld_refuse(broker, job, delivered);
    if (ask->step == GM_STATE_BEST && (step = gm_broker_checkpoints_best(job, delivered)) == 0)
        return gm_broker_refuse(broker, GM_NOT_FOUND,
                                "none of the job's checkpoints has a validation loss");
    const struct gm_broker_task *behind = gm_broker_job_behind(job);
    if (ask->step == UINT64_MAX && step == head && behind != NULL &&
        behind->state < GM_BROKER_COMMITTED)
        step = behind->id.step; /* the rest of the newest state has to be computed again */
    const struct gm_broker_kept *kept =
        step > UINT32_MAX ? NULL : gm_broker_kept_find(job, (uint32_t)step);
    if (kept == NULL)
        return state_refuse(broker, job);
    struct gm_message reply = {.type = GM_MESSAGE_STATE_INFO};
    reply.state_info.step = step;
    memcpy(reply.state_info.recipe, job->recipe_root.bytes, GM_ROOT_BYTES);
    memcpy(reply.state_info.manifest, job->base.manifest.bytes, GM_ROOT_BYTES);
    struct gm_bytes roots = {(const uint8_t *)kept->roots, kept->root_count * sizeof *kept->roots};
    GM_TRY(gm_broker_out_copy(broker->out, roots, &reply.state_info.roots));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

/* The banned keys, newest last. */
static size_t banned_list(const struct gm_broker *broker, uint8_t *out)
{
    uint64_t after = 0;
    const struct gm_broker_worker *previous = NULL;
    size_t count = 0;
    while (count < BANNED_SHOWN_MAX) {
        const struct gm_broker_worker *next = NULL;
        bool passed = previous == NULL;
        for (size_t i = 0; i < broker->worker_count; i++) {
            const struct gm_broker_worker *worker = broker->workers[i];
            if (worker == previous) {
                passed = true;
                continue;
            }
            /* Of one time, those behind the previous one in the list are still to come. */
            bool later =
                worker->banned_unix_ms > after || (worker->banned_unix_ms == after && passed);
            if (worker->banned && later &&
                (next == NULL || worker->banned_unix_ms < next->banned_unix_ms))
                next = worker;
        }
        if (next == NULL)
            break;
        memcpy(out + count * GM_KEY_SIZE, next->key.bytes, GM_KEY_SIZE);
        after = next->banned_unix_ms;
        previous = next;
        count++;
    }
    return count;
}

enum gm_status gm_broker_info_ask(struct gm_broker *broker)
{
    struct gm_message reply = {.type = GM_MESSAGE_BROKER_INFO};
    uint8_t *banned = gm_broker_out_room(broker->out, (size_t)BANNED_SHOWN_MAX * GM_KEY_SIZE);
    if (banned == NULL)
        return GM_NO_MEMORY;
    reply.broker_info.workers = gm_broker_workers_heard(broker, broker->event->now.mono_ms);
    for (size_t i = 0; i < broker->job_count; i++)
        reply.broker_info.jobs_running += !gm_broker_job_over(broker->jobs[i]);
    reply.broker_info.known = gm_broker_workers_known(broker);
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    blobs->usage(blobs->ctx, &reply.broker_info.blob_bytes, &reply.broker_info.blob_bytes_max);
    reply.broker_info.banned = (struct gm_bytes){banned, banned_list(broker, banned) * GM_KEY_SIZE};
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
