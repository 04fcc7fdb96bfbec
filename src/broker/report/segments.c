#include "broker/report/segments.h"

#include <stdio.h>

#include "base/text.h"
#include "broker/devices/choice.h"
#include "broker/jobs/job.h"
#include "broker/state/disputes.h"
#include "broker/state/doubt.h"
#include "broker/state/unit.h"
#include "job/best.h"

static const char *stage_of(const struct gm_broker_job *job,
                            const struct gm_broker_segment *segment)
{
    if (segment->lease->state == GM_BROKER_LEASE_LIVE)
        return segment->finish                        ? "told to finish"
               : gm_broker_segment_done(segment) == 0 ? "fetching its inputs, or in its first step"
                                                      : "computing";
    if (segment->lease->state == GM_BROKER_LEASE_COMMITTED)
        return "uploading";
    if (segment->query_count > 0)
        return "in audit";
    if (segment->dispute != GM_BROKER_DISPUTE_NONE)
        return segment->dispute == GM_BROKER_DISPUTE_OPEN ? "in dispute"
                                                          : "waiting for a third key";
    if (!segment->adopted)
        return gm_broker_unit(job)->chained ? "waiting for the segment before it"
                                            : "waiting for its verdict";
    return gm_broker_replay_wanted(job, segment) ? "waiting for a replay by another key"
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
        (void)snprintf(out, NAME_SIZE, "%s from step %u", names[plan->purpose], plan->first);
    return out;
}

void gm_broker_segment_text(const struct gm_broker_job *job,
                            const struct gm_broker_segment *segment,
                            char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_segment *plan = &segment->plan;
    char name[NAME_SIZE];
    (void)snprintf(out, GM_WIRE_TEXT_MAX,
                   "%s: %u of %u step%s committed, %llu audit%s passed, %zu open; %s",
                   name_of(job, segment, name), gm_broker_segment_done(segment), plan->count,
                   gm_text_s(plan->count), (unsigned long long)segment->audits,
                   gm_text_s(segment->audits), segment->query_count, stage_of(job, segment));
}

bool gm_broker_segments_text(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX])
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
        waiting += gm_broker_replay_wanted(job, job->segments.at[i]);
        checked += job->segments.at[i]->adopted != 0;
    }
    if (tip != NULL)
        (void)snprintf(state, sizeof state, "%s; the %sweights of step %u are stored",
                       stage_of(job, tip), gm_broker_job_repeats(job) ? "recheck's " : "",
                       job->step);
    else if (!gm_broker_job_stops(job))
        (void)snprintf(state, sizeof state, "waits for a worker to go on from step %u", job->step);
    int length = snprintf(out, GM_WIRE_TEXT_MAX, "in segments: %s", state);
    if (checked > 0)
        length += snprintf(out + length, GM_WIRE_TEXT_MAX - (size_t)length,
                           "; %u segment%s being replayed, %u waiting for another key",
                           checked - waiting, gm_text_s(checked - waiting), waiting);
    if (gm_recipe_saves(&job->recipe) && (tip == NULL || waiting > 0))
        length += snprintf(out + length, GM_WIRE_TEXT_MAX - (size_t)length,
                           "; workers that predate checkpoints cannot run its segments");
    if (job->failure[0] != '\0' && tip == NULL)
        (void)snprintf(out + length, GM_WIRE_TEXT_MAX - (size_t)length, "; last failure: %.250s",
                       job->failure);
    return true;
}
