/* How a running job stands: who is there, what it waits for. */
#include "roles/broker/report/standing.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/money.h"
#include "foundations/base/text.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/cores.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/recheck.h"
#include "roles/broker/report/rounds.h"
#include "roles/broker/report/segments.h"
#include "roles/broker/schedule/missing.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "training/job/best.h"

/* How many workers of the key are there: each has a first slot of its own. */
static uint64_t peer_heard(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                           uint64_t mono_ms)
{
    bool known[GM_SLOTS_MAX] = {false};
    uint64_t count = 0;
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++) {
        const uint64_t first = peer->slots[i].slot_first;
        if (known[first] || !gm_broker_device_is_offered(broker, peer, i, mono_ms))
            continue;
        known[first] = true;
        count++;
    }
    return count;
}

uint64_t gm_broker_workers_heard(const struct gm_broker *broker, uint64_t mono_ms)
{
    uint64_t heard = 0;
    for (size_t i = 0; i < broker->peer_count; i++)
        heard += peer_heard(broker, broker->peers[i], mono_ms);
    return heard;
}

static bool house_heard(const struct gm_broker *broker, uint64_t mono_ms)
{
    for (size_t i = 0; i < broker->peer_count; i++) {
        if (broker->peers[i]->house && peer_heard(broker, broker->peers[i], mono_ms) > 0)
            return true;
    }
    return false;
}

/* How many tasks of a job stand where. */
struct tally {
    unsigned ready, ready_house, leased, uploading, audits, replays, replicas;
    uint64_t memory_bytes; /* the most that a ready task needs */
};

static bool replay_waits(const struct gm_broker_task *task)
{
    return task->state > GM_BROKER_COMMITTED &&
           (task->replay == GM_BROKER_FORCED || task->replay == GM_BROKER_DRAWN);
}

static struct tally tally_of(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    struct tally tally = {0};
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (gm_broker_only_segments_run(job, task->id.kind))
            continue;
        if (task->state == GM_BROKER_READY) {
            tally.ready++;
            tally.ready_house += task->id.kind != GM_TASK_GRADIENT;
            if (job->sizes.memory[task->id.kind].least_bytes > tally.memory_bytes)
                tally.memory_bytes = job->sizes.memory[task->id.kind].least_bytes;
        }
        tally.leased += task->state == GM_BROKER_LEASED;
        tally.uploading += task->state == GM_BROKER_COMMITTED;
        tally.replays += replay_waits(task);
        tally.replicas +=
            task->replica == GM_BROKER_REPLICA_DUE || task->replica == GM_BROKER_REPLICA_RUNNING;
        const struct gm_broker_lease *lease = gm_broker_lease_find(broker, &task->lease);
        tally.audits += task->state == GM_BROKER_UPLOADED && lease != NULL &&
                        lease->audit == GM_BROKER_AUDIT_ANSWERED;
    }
    return tally;
}

/* Of one slot, for one kind of task. */
struct room {
    uint64_t needed_bytes, offered_bytes;
};

static uint64_t lacking_bytes(struct room room)
{
    return room.needed_bytes > room.offered_bytes ? room.needed_bytes - room.offered_bytes : 0;
}

/* What is offered by anybody [0], by house workers [1]. */
struct offers {
    bool there[2][GM_PROFILE_COUNT];
    struct room rooms[2][GM_TASK_EVALUATE + 1]; /* of the slot that lacks the least memory */
    bool known[2][GM_TASK_EVALUATE + 1];        /* the operations of the job's tasks, by kind */
};

static void slot_offers(const struct gm_broker_slot *slot, const struct gm_broker_job *job,
                        int house, struct offers *out)
{
    for (enum gm_task_kind kind = GM_TASK_INIT; kind <= GM_TASK_EVALUATE; kind++) {
        const enum gm_profile profile = gm_graph_profile(&job->recipe, kind);
        const struct room room = {
            gm_task_memory_needed(&job->sizes.memory[kind], slot->host_memory_bytes),
            slot->memory_bytes};
        struct room *best = &out->rooms[house][kind];
        /* A worker names its operations only when it asks for a lease. */
        out->known[house][kind] |= !slot->asked || gm_broker_knows(&slot->operations, job, kind);
        if (profile != GM_PROFILE_PRIVATE &&
            (slot->profiles >> gm_profile_offer(profile) & 1) != 0 &&
            (best->needed_bytes == 0 || lacking_bytes(room) < lacking_bytes(*best)))
            *best = room;
    }
    for (int profile = 0; profile < GM_PROFILE_COUNT; profile++)
        out->there[house][profile] |= (slot->profiles >> profile & 1) != 0;
}

static struct offers offers_of(const struct gm_broker *broker, const struct gm_broker_job *job,
                               uint64_t mono_ms)
{
    struct offers offers = {0};
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
            if (!gm_broker_device_is_offered(broker, peer, slot, mono_ms))
                continue;
            for (int house = 0; house <= peer->house; house++)
                slot_offers(&peer->slots[slot], job, house, &offers);
        }
    }
    return offers;
}

/* A task, or a replay, that nobody who is there offers the profile or the memory for. */
struct shortage {
    bool house;
    enum gm_profile profile;
    bool offered; /* the profile is; the operations, or the memory, are not */
    bool known;   /* the operations are */
    struct room room;
    const struct gm_task_memory *memory;
};

static bool shortage_find(const struct gm_broker *broker, const struct gm_broker_job *job,
                          uint64_t mono_ms, struct shortage *out)
{
    const struct offers offers = offers_of(broker, job, mono_ms);
    bool found = false;
    *out = (struct shortage){.offered = false};
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        bool replay = replay_waits(task) && !task->replaying;
        if (gm_graph_profile(&job->recipe, task->id.kind) == GM_PROFILE_PRIVATE ||
            gm_broker_only_segments_run(job, task->id.kind))
            continue;
        struct shortage next = {
            .house = replay || task->id.kind != GM_TASK_GRADIENT,
            .profile = gm_graph_profile(&job->recipe, task->id.kind),
            .memory = &job->sizes.memory[task->id.kind],
        };
        const enum gm_profile offer = gm_profile_offer(next.profile);
        next.offered = offers.there[next.house][offer];
        next.room = offers.rooms[next.house][task->id.kind];
        next.known = offers.known[next.house][task->id.kind];
        bool due = replay || task->state == GM_BROKER_READY;
        bool lacks = !next.offered || !next.known || lacking_bytes(next.room) > 0;
        if (!due || !lacks || (found && next.memory->least_bytes <= out->memory->least_bytes))
            continue;
        *out = next;
        found = true;
    }
    return found;
}

static unsigned long long mib(uint64_t bytes)
{
    return (unsigned long long)((bytes >> 20) + 1);
}

/* "1 task is ready", "2 tasks are ready" */
static const char *are_ready(const struct tally *tally)
{
    return tally->ready == 1 ? " is ready" : "s are ready";
}

enum { WHY_SIZE = 256 };

static void shortage_why(const struct shortage *shortage, char why[static WHY_SIZE])
{
    char hint[GM_BROKER_MEMORY_HINT_SIZE];
    if (!shortage->offered)
        snprintf(why, WHY_SIZE, "that offers %s: no connected worker does",
                 gm_profile_name(shortage->profile));
    else if (!shortage->known)
        snprintf(why, WHY_SIZE,
                 "with a newer gradmill: the connected ones lack operations that the job needs");
    else
        snprintf(
            why, WHY_SIZE,
            "with %llu MiB of memory for tensors: the connected ones offer less than %llu MiB%s",
            mib(shortage->room.needed_bytes), mib(shortage->room.offered_bytes),
            gm_broker_memory_hint(shortage->memory, shortage->room.needed_bytes, hint));
}

static void shortage_text(const struct shortage *shortage, const struct tally *tally,
                          char out[static GM_WIRE_TEXT_MAX])
{
    const char *house = shortage->house ? "trusted " : "";
    char why[WHY_SIZE];
    shortage_why(shortage, why);
    snprintf(out, GM_WIRE_TEXT_MAX, "waits for a %sworker %s; %u task%s, %u to be replayed", house,
             why, tally->ready, are_ready(tally), tally->replays);
}

/* Returns whether the job waits for workers, and so does the next function. */
static bool diloco_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                        uint64_t mono_ms, uint64_t silent_s, char out[static GM_WIRE_TEXT_MAX])
{
    const struct tally tally = tally_of(broker, job);
    struct shortage shortage;
    char round[GM_WIRE_TEXT_MAX], why[WHY_SIZE] = "";
    const bool waits = gm_broker_round_text(broker, job, mono_ms, round);
    if (tally.ready_house > 0 && !house_heard(broker, mono_ms))
        snprintf(why, sizeof why, "since %llu s", (unsigned long long)silent_s);
    else if (shortage_find(broker, job, mono_ms, &shortage))
        shortage_why(&shortage, why);
    if (why[0] == '\0')
        snprintf(out, GM_WIRE_TEXT_MAX, "%s", round);
    else
        snprintf(out, GM_WIRE_TEXT_MAX, "waits for a trusted worker %s; %.200s", why, round);
    return waits || why[0] != '\0';
}

static bool shortage_tell(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct tally tally, uint64_t mono_ms, uint64_t silent_s,
                          char out[static GM_WIRE_TEXT_MAX])
{
    struct shortage shortage;
    const size_t size = GM_WIRE_TEXT_MAX;
    if ((tally.ready_house > 0 || tally.replays > 0) && !house_heard(broker, mono_ms))
        snprintf(out, size,
                 "waits for a trusted worker since %llu s: %u task%s and %u replay%s need one",
                 (unsigned long long)silent_s, tally.ready_house, gm_text_s(tally.ready_house),
                 tally.replays, gm_text_s(tally.replays));
    else if (tally.ready > 0 && gm_broker_workers_heard(broker, mono_ms) == 0)
        snprintf(out, size, "waits for a worker with %llu MiB: %u task%s", mib(tally.memory_bytes),
                 tally.ready, are_ready(&tally));
    else if (shortage_find(broker, job, mono_ms, &shortage))
        shortage_text(&shortage, &tally, out);
    else
        return false;
    return true;
}

static void tasks_tell(const struct gm_broker_job *job, const struct tally tally,
                       char out[static GM_WIRE_TEXT_MAX])
{
    const size_t size = GM_WIRE_TEXT_MAX;
    if (job->loaded && job->recipe.site_count > 0 && tally.ready > 0)
        snprintf(out, size, "%u task%s for the sites that have the data%s%.300s", tally.ready,
                 tally.ready == 1 ? " waits" : "s wait",
                 job->failure[0] == '\0' ? "" : "; last failure: ", job->failure);
    else
        snprintf(out, size,
                 "%u task%s ready, %u running, %u uploading, %u in audit, %u to be replayed, "
                 "%u waiting for a second key%s%.300s",
                 tally.ready, gm_text_s(tally.ready), tally.leased, tally.uploading, tally.audits,
                 tally.replays, tally.replicas,
                 job->failure[0] == '\0' ? "" : "; last failure: ", job->failure);
}

/* Of a job that nothing stops but a lack of workers; returns whether that does. */
static bool work_tell(const struct gm_broker *broker, const struct gm_broker_job *job,
                      uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX])
{
    const struct tally tally = tally_of(broker, job);
    const uint64_t since_ms = gm_u64_max(broker->house_mono_ms, job->step_mono_ms);
    const uint64_t silent_s = mono_ms > since_ms ? (mono_ms - since_ms) / 1000 : 0;
    if (gm_broker_is_diloco(job))
        return diloco_text(broker, job, mono_ms, silent_s, out);
    if (gm_broker_segments_text(broker, job, mono_ms, out))
        return gm_broker_segment_tip(job) == NULL && !gm_broker_job_stops(job);
    if (gm_broker_sites_awaited(job, mono_ms, out) ||
        shortage_tell(broker, job, tally, mono_ms, silent_s, out))
        return true;
    tasks_tell(job, tally, out);
    return job->loaded && job->recipe.site_count > 0 && tally.ready > 0;
}

/* The reason is left out, since it may tell a buyer when somebody is at home. */
static void halt_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                        uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX])
{
    const char *halt = NULL;
    for (size_t i = 0; i < broker->lease_count && halt == NULL; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        if (lease->state == GM_BROKER_LEASE_LIVE && gm_broker_id_equal(&lease->job, &job->id))
            halt = gm_broker_lease_halt(broker, lease, mono_ms);
    }
    if (halt != NULL)
        gm_text_append(out, GM_WIRE_TEXT_MAX,
                       "; a device that holds its work is %s, and gives it back after a minute",
                       halt);
}

/* Returns the set of reasons. */
static uint64_t standing_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                              uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX])
{
    const uint64_t waits = gm_reason_bit(GM_REASON_WAITS);
    if (job->broken) {
        gm_broker_missing_text(broker, job, out);
        return gm_reason_bit(GM_REASON_BLOBS_MISSING) | (job->state == GM_JOB_RUNNING ? waits : 0);
    }
    if (gm_broker_job_shown_state(job) != GM_JOB_RUNNING && !gm_broker_job_rechecking(job)) {
        snprintf(out, GM_WIRE_TEXT_MAX, "%s", job->text);
        return 0;
    }
    const enum gm_reason stop =
        job->loaded ? gm_broker_budget_stops(broker, job, out) : GM_REASON_NONE;
    if (stop != GM_REASON_NONE || gm_broker_sites_left_out(broker, job, out))
        return waits | gm_reason_bit(stop);
    if (gm_broker_claim_pauses(broker, job, mono_ms)) {
        snprintf(
            out, GM_WIRE_TEXT_MAX,
            "paused: a worker says that %s %u gives NaN or infinity, and no worker is connected "
            "that could confirm it; the job resumes when another worker connects, and "
            "gradmill cancel ends it",
            gm_broker_unit(job)->word, job->step + gm_broker_unit(job)->first_number);
        return waits | gm_reason_bit(GM_REASON_NAN_CLAIMED);
    }
    if (gm_broker_feed_awaited(job) && gm_broker_segment_tip(job) == NULL) {
        snprintf(out, GM_WIRE_TEXT_MAX,
                 "waits for the feed of step %u; the submit that began the job goes on with it "
                 "when it is run again",
                 job->step + 1);
        return waits;
    }
    if (broker->paused[0] == '\0' && gm_broker_segment_tip(job) == NULL &&
        gm_broker_cores_text(job, out))
        return waits;
    if (broker->paused[0] == '\0') {
        const bool lacks_workers = work_tell(broker, job, mono_ms, out);
        halt_append(broker, job, mono_ms, out);
        return gm_broker_second_append(broker, job, out) || lacks_workers ? waits : 0;
    }
    snprintf(out, GM_WIRE_TEXT_MAX, "paused: %.400s", broker->paused);
    return waits;
}

void gm_broker_shortfall_text(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX])
{
    uint32_t last = 0;
    const uint32_t count = gm_broker_loss_curve_empty_rounds(job, &last);
    out[0] = '\0';
    if (count > 0)
        snprintf(out, GM_WIRE_TEXT_MAX,
                 "%u of %u rounds lost, because too few sites took part (last: round %u)", count,
                 job->step, last + 1);
    gm_broker_sites_missed(job, out);
}

static void shortfall_append(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX])
{
    char shortfall[GM_WIRE_TEXT_MAX];
    const size_t length = strlen(out);
    gm_broker_shortfall_text(job, shortfall);
    if (shortfall[0] != '\0')
        snprintf(out + length, GM_WIRE_TEXT_MAX - length, "; %.300s", shortfall);
}

static void disks_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                         uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX])
{
    const size_t length = strlen(out);
    unsigned count = 0;
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++)
            count += !gm_broker_disk_holds(peer->slots[slot].disk_bytes, job->sizes.data_bytes) &&
                     gm_broker_device_is_offered(broker, peer, slot, mono_ms);
    }
    if (count > 0)
        snprintf(out + length, GM_WIRE_TEXT_MAX - length,
                 "; %u device%s the %llu MiB of disk that its data needs (--disk)", count,
                 count == 1 ? " lacks" : "s lack", mib(job->sizes.data_bytes));
}

/* An evaluation does not end a job, and clients show NaN as they show no loss at all. */
static void evaluation_append(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX])
{
    const size_t length = strlen(out);
    if (gm_best_loss_diverged(gm_broker_loss_curve_validation(job)))
        snprintf(out + length, GM_WIRE_TEXT_MAX - length,
                 "; WARNING: the last validation loss is NaN or infinite, so the weights may be "
                 "unusable");
}

static void disputes_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                            char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_broker_disputed disputed = gm_broker_disputed(broker, job);
    const size_t length = strlen(out);
    if (disputed.disputes == 1)
        snprintf(out + length, GM_WIRE_TEXT_MAX - length, "; step %u is in dispute",
                 disputed.first_step);
    else if (disputed.disputes > 1)
        snprintf(out + length, GM_WIRE_TEXT_MAX - length,
                 "; %u disputes are open, one about step %u", disputed.disputes,
                 disputed.first_step);
}

static void setback_append(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX])
{
    const size_t length = strlen(out);
    const bool restore_told = job->setback.step == 0 && job->restore.lost_nano != 0;
    if (!restore_told && strstr(out, gm_broker_setback_why(job)) == NULL)
        snprintf(out + length, GM_WIRE_TEXT_MAX - length, "; %s", gm_broker_setback_why(job));
}

/* Appends to a job's status what a restore has cost it, if anything. */
static void restore_tell(const struct gm_broker_job *job, const char *currency,
                         char text[static GM_WIRE_TEXT_MAX])
{
    const char *amount = GM_MONEY(job->restore.lost_nano, currency);
    size_t length = strlen(text);
    if (job->restore.lost_nano == 0)
        return;
    const bool ended = gm_broker_job_shown_state(job) != GM_JOB_RUNNING;
    if (ended && job->restore.step >= job->recipe.step_count)
        (void)snprintf(text + length, GM_WIRE_TEXT_MAX - length,
                       "; the broker was restored from a backup: work on the finished job, worth "
                       "%s, was lost and is refunded from forfeits or by the operator",
                       amount);
    else
        (void)snprintf(text + length, GM_WIRE_TEXT_MAX - length,
                       "; the broker was restored from a backup: work after %s %llu, worth %s"
                       ", is %s by the operator",
                       gm_broker_unit(job)->word, (unsigned long long)job->restore.step, amount,
                       job->state == GM_JOB_CANCELLED ? "refunded from forfeits or"
                                                      : "recomputed and paid");
    length = strlen(text);
    if (job->restore.owed_nano != 0)
        (void)snprintf(text + length, GM_WIRE_TEXT_MAX - length, ", who still owes %s",
                       GM_MONEY(job->restore.owed_nano, currency));
    length = strlen(text);
    if (ended && gm_broker_job_doubtful(job) && !gm_broker_job_rechecking(job))
        (void)snprintf(text + length, GM_WIRE_TEXT_MAX - length,
                       "; any recheck since that backup has to be run again");
}

uint64_t gm_broker_job_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                            uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX])
{
    uint64_t reasons = standing_text(broker, job, mono_ms, out);
    reasons |= gm_reason_bit(gm_broker_recheck_tell(broker, job, out));
    disputes_append(broker, job, out);
    evaluation_append(job, out);
    shortfall_append(job, out);
    if ((reasons & gm_reason_bit(GM_REASON_WAITS)) != 0 || job->step == 0)
        disks_append(broker, job, mono_ms, out);
    restore_tell(job, broker->config.currency, out);
    setback_append(job, out);
    const char *more = "";
    if (job->loaded && job->recipe.profile == GM_PROFILE_PRIVATE)
        more = "; private/1: gradients unchecked";
    else if (job->loaded && !gm_profile_is_exact(job->recipe.profile))
        more = "; fast/1: gradients unchecked";
    const size_t room = GM_WIRE_TEXT_MAX - strlen(more) - 1;
    size_t length = strlen(out);
    length = length < room ? length : room;
    memcpy(out + length, more, strlen(more) + 1);
    return reasons;
}
