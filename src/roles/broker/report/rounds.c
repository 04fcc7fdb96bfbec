#include "roles/broker/report/rounds.h"

#include <stdio.h>

#include "foundations/base/text.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/devices/failures.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "verification/rules/fit.h"

const char *gm_broker_round_task_text(const struct gm_broker_job *job, struct gm_task_id task,
                                      char out[static GM_BROKER_SEGMENT_NAME_SIZE])
{
    if (task.kind == GM_TASK_INIT)
        return "the initial state";
    if (task.kind != GM_TASK_UPDATE)
        return gm_broker_unit(job)->segment_name(task, out);
    (void)snprintf(out, GM_BROKER_SEGMENT_NAME_SIZE, "the outer step of round %u", task.step + 1);
    return out;
}

/* ---- the replicas ---- */

/* A replica's stage is that of its most advanced run. */
enum stage { WAITING, RUNNING, UPLOADING, IN_AUDIT, STAGES };

struct round {
    unsigned at[STAGES];
    /* `open` replicas are not delivered yet, and `twice` of them are leased to two workers. */
    unsigned open, twice;
    /* The slowest running replica has done `slowest` of its `length` inner steps. */
    unsigned slowest, length;
    unsigned evaluations, evaluations_waiting;
};

static enum stage stage_of(const struct gm_broker_segment *segment)
{
    return segment->lease->state == GM_BROKER_LEASE_LIVE        ? RUNNING
           : segment->lease->state == GM_BROKER_LEASE_COMMITTED ? UPLOADING
                                                                : IN_AUDIT;
}

static void round_task_add(const struct gm_broker_job *job, struct gm_task_id task,
                           struct round *round)
{
    enum stage stage = WAITING;
    unsigned runs = 0, done = 0;
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (run->plan.purpose != GM_SEGMENT_TRAIN || run->adopted ||
            !gm_task_id_equal(run->lease->task, task))
            continue;
        runs++;
        stage = stage_of(run) > stage ? stage_of(run) : stage;
        done = gm_broker_segment_done(run) > done ? gm_broker_segment_done(run) : done;
    }
    if (task.kind == GM_TASK_EVALUATE) {
        round->evaluations++;
        round->evaluations_waiting += stage == WAITING;
        return;
    }
    if (stage == RUNNING && (round->at[RUNNING] == 0 || done < round->slowest))
        round->slowest = done;
    round->length = gm_diloco_run_of(&job->recipe.diloco, task).count;
    round->at[stage]++;
    round->open++;
    round->twice += runs > 1;
}

static struct round round_progress_of(const struct gm_broker_job *job)
{
    struct round round = {.open = 0};
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_task_id id = job->tasks[i]->id;
        if (job->tasks[i]->state != GM_BROKER_ACCEPTED &&
            (id.kind == GM_TASK_EVALUATE || (id.kind == GM_TASK_GRADIENT && id.step == job->step)))
            round_task_add(job, id, &round);
    }
    return round;
}

static void replica_progress_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    const struct round *round, char out[static GM_WIRE_TEXT_MAX])
{
    const uint32_t replicas = job->recipe.diloco.replicas;
    gm_text_append(out, GM_WIRE_TEXT_MAX, "%sround %u of %u: %u of %u replicas delivered",
                   gm_broker_job_repeats(job) ? "rechecking " : "", job->step + 1,
                   job->recipe.step_count, replicas - round->open, replicas);
    if (round->at[RUNNING] > 0)
        gm_text_append(out, GM_WIRE_TEXT_MAX, ", %u running (%s%u of %u inner steps)",
                       round->at[RUNNING], round->at[RUNNING] > 1 ? "the slowest has " : "",
                       round->slowest, round->length);
    if (round->at[UPLOADING] > 0)
        gm_text_append(out, GM_WIRE_TEXT_MAX, ", %u uploading", round->at[UPLOADING]);
    if (round->at[IN_AUDIT] > 0)
        gm_text_append(out, GM_WIRE_TEXT_MAX, ", %u in audit", round->at[IN_AUDIT]);
    if (round->at[WAITING] > 0)
        gm_text_append(out, GM_WIRE_TEXT_MAX, ", %u waiting for %s", round->at[WAITING],
                       gm_broker_spare_nano(broker, job) <
                               gm_broker_need_nano(broker, job, GM_TASK_GRADIENT)
                           ? "room in the budget"
                           : "a worker");
    if (round->twice > 0)
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; %u late and leased again", round->twice);
}

/* Returns the job's pending task for a trusted worker (initialization or outer step), or NULL. */
static const struct gm_broker_task *trusted_task(const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->state != GM_BROKER_ACCEPTED &&
            (task->id.kind == GM_TASK_INIT || task->id.kind == GM_TASK_UPDATE))
            return task;
    }
    return NULL;
}

/* ---- the workers ---- */

struct devices {
    unsigned all, unwilling, resting;
};

static struct devices device_counts_of(const struct gm_broker *broker,
                                       const struct gm_broker_job *job, uint64_t mono_ms)
{
    struct devices devices = {.all = 0};
    for (size_t i = 0; i < broker->peer_count; i++) {
        for (uint32_t number = 0; number < GM_SLOTS_MAX; number++) {
            const struct gm_broker_slot *slot = &broker->peers[i]->slots[number];
            if (!gm_broker_device_is_offered(broker, broker->peers[i], number, mono_ms) ||
                !slot->asked)
                continue;
            devices.all++;
            devices.unwilling += slot->segment_bytes == 0;
            devices.resting +=
                slot->segment_bytes != 0 && gm_broker_slot_backs_off(slot, job, mono_ms);
        }
    }
    return devices;
}

static unsigned long long mib(uint64_t bytes)
{
    return (unsigned long long)(bytes >> 20) + 1;
}

void gm_broker_device_needs_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX])
{
    const struct devices devices = device_counts_of(broker, job, mono_ms);
    const unsigned others = devices.all - devices.unwilling - devices.resting;
    const uint64_t device_bytes = gm_fit_device_bytes(&job->sizes),
                   held_bytes =
                       gm_fit_segment_host_bytes(job->sizes.state_bytes, job->sizes.weights_bytes);
    const uint64_t shared_bytes = GM_FIT_SHARED_PART * held_bytes;
    gm_text_append(out, GM_WIRE_TEXT_MAX,
                   ", with at least %llu MiB on a GPU and %llu MiB on its host, or with "
                   "--memory %lluMiB on a CPU",
                   mib(device_bytes), mib(held_bytes),
                   mib(shared_bytes > device_bytes ? shared_bytes : device_bytes));
    if (devices.unwilling > 0)
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; %u connected device%s no segments",
                       devices.unwilling, devices.unwilling == 1 ? " offers" : "s offer");
    if (devices.resting > 0)
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; %u connected device%s after repeated failures",
                       devices.resting, devices.resting == 1 ? " rests" : "s rest");
    /* The remaining devices are called unfit only if none has connected since the job's supply was
       counted, as a new one may well fit. */
    if (others > 0 && job->segments.supply.serial == broker->offers_serial)
        gm_text_append(out, GM_WIRE_TEXT_MAX,
                       "; %u connected device%s too small, too slow, too expensive or not admitted",
                       others, others == 1 ? " is" : "s are");
}

static void replay_counts_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 char out[static GM_WIRE_TEXT_MAX])
{
    unsigned waiting = 0, checked = 0;
    for (size_t i = 0; i < job->segments.count; i++) {
        waiting += gm_broker_second_run_wanted(broker, job, job->segments.at[i]);
        checked +=
            job->segments.at[i]->adopted && job->segments.at[i]->second != GM_BROKER_SECOND_NONE;
    }
    if (checked > waiting)
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; %u being replayed", checked - waiting);
    if (waiting > 0)
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; %u waiting for a replay by another key", waiting);
}

bool gm_broker_round_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                          uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX])
{
    const struct round round = round_progress_of(job);
    const struct gm_broker_task *trusted = trusted_task(job);
    const bool wants = round.at[WAITING] + round.evaluations_waiting > 0;
    const bool no_device = wants && job->segments.supply.capacity.segment_devices == 0;
    char name[GM_BROKER_SEGMENT_NAME_SIZE];
    out[0] = '\0';
    if (no_device) {
        gm_text_append(out, GM_WIRE_TEXT_MAX, "waits for a worker that can run a replica");
        gm_broker_device_needs_append(broker, job, mono_ms, out);
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; ");
    }
    if (round.open > 0)
        replica_progress_append(broker, job, &round, out);
    else if (trusted != NULL)
        gm_text_append(out, GM_WIRE_TEXT_MAX, "%s is %s a trusted worker",
                       gm_broker_round_task_text(job, trusted->id, name),
                       trusted->state == GM_BROKER_READY ? "ready for" : "running on");
    else
        gm_text_append(out, GM_WIRE_TEXT_MAX, "%u of %u rounds are computed", job->step,
                       job->recipe.step_count);
    if (round.evaluations > 0)
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; %u evaluation%s to come", round.evaluations,
                       gm_text_s(round.evaluations));
    replay_counts_append(broker, job, out);
    if (wants && job->failure[0] != '\0')
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; last failure: %.200s", job->failure);
    return no_device;
}
