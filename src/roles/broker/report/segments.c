#include "roles/broker/report/segments.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "networking/message/assurance.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/report/rounds.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "training/job/best.h"

static const char *stage_of(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_segment *segment, uint64_t mono_ms)
{
    const enum gm_broker_run_phase phase = gm_broker_run_phase(job, segment);
    if (phase == GM_BROKER_RUN_COMPUTING &&
        gm_broker_lease_halt(broker, segment->lease, mono_ms) != NULL)
        return "standing still";
    if (phase == GM_BROKER_RUN_COMPUTING)
        return segment->finish                        ? "told to finish"
               : gm_broker_segment_done(segment) == 0 ? "fetching its inputs, or in its first step"
                                                      : "computing";
    if (phase == GM_BROKER_RUN_UPLOADING)
        return "uploading";
    if (segment->plan.purpose == GM_SEGMENT_DISPUTE)
        return "waiting for the end of its dispute";
    if (phase == GM_BROKER_RUN_AUDITING)
        return "in audit";
    if (phase == GM_BROKER_RUN_DISPUTED)
        return "in dispute";
    if (segment->plan.purpose == GM_SEGMENT_REPLAY)
        return "waiting for the steps that it is compared with";
    if (phase == GM_BROKER_RUN_DELIVERED)
        return gm_broker_unit(job)->chained ? "waiting for the segment before it"
                                            : "waiting for its verdict";
    if (gm_broker_second_run_wanted(broker, job, segment))
        return "waiting for a replay by another key";
    return gm_broker_state_doubtful(job, gm_broker_segment_step(segment))
               ? "waiting for the recheck of earlier steps"
               : "being replayed";
}

enum { NAME_SIZE = 2 * GM_BROKER_SEGMENT_NAME_SIZE };

static const char *name_of(const struct gm_broker_job *job, const struct gm_broker_segment *segment,
                           char out[static NAME_SIZE])
{
    static const char *const names[] = {[GM_SEGMENT_TRAIN] = "segment",
                                        [GM_SEGMENT_REPLAY] = "replay",
                                        [GM_SEGMENT_DISPUTE] = "dispute"};
    const struct gm_segment *plan = &segment->plan;
    char task[GM_BROKER_SEGMENT_NAME_SIZE];
    if (gm_broker_is_diloco(job))
        (void)snprintf(out, NAME_SIZE, "%s%s",
                       plan->purpose == GM_SEGMENT_DISPUTE  ? "dispute about "
                       : plan->purpose == GM_SEGMENT_REPLAY ? "replay of "
                                                            : "",
                       gm_broker_unit(job)->segment_name(segment->lease->task, task));
    else
        (void)snprintf(out, NAME_SIZE, "%s from step %u",
                       gm_broker_is_parallel_replay(job, segment) ? "twin" : names[plan->purpose],
                       plan->first);
    return out;
}

static void device_group_use_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    const struct gm_broker_segment *run,
                                    char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_broker_lease *lease = run->lease;
    const uint32_t offered =
        gm_broker_group_count(broker, gm_broker_peer_find(broker, &lease->key), lease->slot);
    if (offered < 2 || run->device_count == 0 || lease->state != GM_BROKER_LEASE_LIVE ||
        run->plan.purpose == GM_SEGMENT_DISPUTE)
        return;
    const struct gm_group_use use = gm_broker_run_group_use(broker, job, run, offered);
    gm_text_append(out, GM_WIRE_TEXT_MAX, "; it uses %u of its worker's %u equal devices",
                   run->device_count, offered);
    gm_group_advice_append(&use, out);
}

void gm_broker_segment_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_segment *segment, uint64_t mono_ms,
                            char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_segment *plan = &segment->plan;
    char name[NAME_SIZE];
    (void)snprintf(
        out, GM_WIRE_TEXT_MAX, "%s: %u of %u step%s committed, %llu audit%s passed, %zu open; %s",
        name_of(job, segment, name), gm_broker_segment_done(segment), plan->count,
        gm_text_s(plan->count), (unsigned long long)segment->audits, gm_text_s(segment->audits),
        segment->query_count, stage_of(broker, job, segment, mono_ms));
    device_group_use_append(broker, job, segment, out);
}

bool gm_broker_segments_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                             uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_broker_segment *tip = gm_broker_segment_tip(job);
    const size_t count = job->segments.count;
    unsigned waiting = 0, checked = 0;
    char state[GM_WIRE_TEXT_MAX / 4] = "all steps are computed";
    if (job->state != GM_JOB_RUNNING || (count == 0 && !gm_broker_in_segments(job)) ||
        (tip == NULL && job->task_count > 0 && !gm_broker_in_segments(job)) ||
        (count == 0 && gm_broker_job_at_end(job)))
        return false;
    for (size_t i = 0; i < count; i++) {
        waiting += job->segments.at[i]->adopted &&
                   gm_broker_second_run_wanted(broker, job, job->segments.at[i]);
        checked +=
            job->segments.at[i]->adopted && job->segments.at[i]->second != GM_BROKER_SECOND_NONE;
    }
    if (tip != NULL && job->recipe.fed == GM_FED_PROMPTS)
        (void)snprintf(state, sizeof state, "%s; the answers of %u step%s are stored",
                       stage_of(broker, job, tip, mono_ms), job->step, gm_text_s(job->step));
    else if (tip != NULL)
        (void)snprintf(state, sizeof state, "%s; the %sweights of step %u are stored",
                       stage_of(broker, job, tip, mono_ms),
                       gm_broker_job_repeats(job) ? "recheck's " : "", job->step);
    else if (!gm_broker_job_stops(job))
        (void)snprintf(state, sizeof state, "waits for a worker%s to go on from step %u",
                       gm_broker_twin_at(job, job->step) != NULL ? " other than the twin" : "",
                       job->step);
    (void)snprintf(out, GM_WIRE_TEXT_MAX, "in segments: %s", state);
    if (tip == NULL && !gm_broker_job_stops(job) &&
        job->segments.supply.capacity.segment_devices == 0)
        gm_broker_device_needs_append(broker, job, mono_ms, out);
    if (checked > 0)
        gm_text_append(out, GM_WIRE_TEXT_MAX,
                       "; %u segment%s being replayed, %u waiting for another key",
                       checked - waiting, gm_text_s(checked - waiting), waiting);
    if (job->failure[0] != '\0' && tip == NULL)
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; last failure: %.250s", job->failure);
    return true;
}

bool gm_broker_second_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                             char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_broker_second_key *second = &job->segments.second;
    const struct gm_broker_job_supply *supply = &job->segments.supply;
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &second->key);
    const bool named = second->choice == GM_SECOND_NAMED;
    const size_t length = strlen(out), room = GM_WIRE_TEXT_MAX - length;
    char hex[GM_KEY_HEX_SIZE], away[GM_TEXT_SIZE_CHARS];
    if (named && worker != NULL && worker->banned)
        (void)snprintf(out + length, room,
                       "; the key of --second is banned, so only a trusted worker could finish the "
                       "job: otherwise cancel it, and submit it again");
    else if (!supply->lacks_second && (gm_broker_is_nobody(&supply->lone) ||
                                       !job->segments.chosen || gm_broker_segment_tip(job) != NULL))
        return false;
    else if (gm_broker_is_nobody(&supply->awaited))
        (void)snprintf(out + length, room, "; no other owner is connected that could repeat it%s",
                       job->twins ? ": " GM_TWIN_WAYS_OUT : "");
    else
        (void)snprintf(
            out + length, room, "; its second key %.16s is not connected, or cannot run it%s%s",
            gm_key_public_hex(hex, &supply->awaited), named ? "" : ", and is replaced after ",
            named ? ""
                  : gm_text_from_seconds(
                        away, (double)gm_broker_checker_absence_max_ms(broker, job) / 1000));
    return gm_broker_segment_tip(job) == NULL;
}
