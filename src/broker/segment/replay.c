#include "broker/segment/replay.h"

#include <assert.h>

#include "broker/jobs/ban.h"
#include "broker/jobs/segment_end.h"
#include "broker/segment/plan.h"
#include "broker/segment/query.h"
#include "broker/state/disputes.h"
#include "broker/state/doubt.h"
#include "broker/state/provenance.h"
#include "broker/state/table.h"
#include "broker/state/trust.h"
#include "broker/state/unit.h"

/* A key that was drawn may have to finish a segment of its own first. */
enum { WAIT_SEGMENTS = 6 };

/* ---- disputes ---- */

static enum gm_status replayer_loses(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *replay, const char *why)
{
    gm_broker_trust_reset(gm_broker_worker_find(broker, &replay->lease->key));
    return gm_broker_segment_void(broker, job, replay, why);
}

static enum gm_status third_key_call(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *replay, enum gm_broker_dispute why)
{
    struct gm_broker_segment *segment = gm_broker_segment_find(broker, &replay->other);
    assert(replay->dispute <= GM_BROKER_DISPUTE_OPEN && segment != NULL);
    gm_broker_dispute_end(broker, job, replay, -1);
    replay->dispute = why;
    if (segment->second == GM_BROKER_SECOND_NONE) /* the replay was a run that came second */
        segment->second = GM_BROKER_SECOND_DRAWN;
    gm_broker_segment_touch(job, segment);
    segment->waits_mono_ms = broker->event->now.mono_ms;
    return gm_broker_out_line(
        broker->out, GM_LOG_WARN,
        "job %s: the dispute about step %u is left to a third key, because %s", job->recipe.name,
        gm_broker_differing_step(job, replay, gm_broker_agreed(segment, replay)),
        why == GM_BROKER_DISPUTE_SILENT ? "the first worker did not answer"
                                        : "no tile could decide it");
}

enum gm_status gm_broker_round_checked(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *side,
                                       const struct gm_broker_checked *checked)
{
    const struct gm_evidence_difference *difference = &checked->difference;
    const enum gm_query_kind kind = gm_broker_query_kind(side->queries);
    struct gm_broker_segment *replay = gm_broker_segment_find(broker, &side->other);
    struct gm_broker_segment *sides[] = {gm_broker_dispute_side(job, replay, 0),
                                         gm_broker_dispute_side(job, replay, 1)};
    if (checked->outcome == GM_BROKER_OUTCOME_UNANSWERED)
        return gm_broker_segment_lose(broker, side, checked->text);
    if (kind == GM_QUERY_TILE) {
        side->queries->state = GM_BROKER_QUERY_PASSED;
        return GM_OK;
    }
    if (sides[1] == NULL)
        return GM_OK;
    const bool compared = checked->outcome == GM_BROKER_OUTCOME_RIGHT;
    for (int i = 1; compared && i >= 0; i--) {
        if (!difference->valid[i])
            return gm_broker_segment_lose(broker, sides[i], "its evidence does not fit its commit");
    }
    if (!compared || !difference->found)
        return third_key_call(broker, job, replay, GM_BROKER_DISPUTE_UNDECIDED);
    const enum gm_query_kind next = kind == GM_QUERY_TRACE ? GM_QUERY_CHUNKS : GM_QUERY_TILE;
    GM_TRY(gm_broker_round_query(broker, job, sides[0], next, difference->place));
    return gm_broker_round_query(broker, job, sides[1], next, difference->place);
}

static bool has_passed(const struct gm_broker_segment *side)
{
    return side != NULL && side->query_count > 0 && side->queries->state == GM_BROKER_QUERY_PASSED;
}

static enum gm_status dispute_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *replay, bool *changed)
{
    const bool late = broker->event->now.mono_ms - replay->waits_mono_ms > broker->config.upload_ms;
    const struct gm_broker_segment *sides[2];
    bool silent[2];
    for (uint32_t i = 0; i < 2; i++) {
        sides[i] = gm_broker_dispute_side(job, replay, i);
        silent[i] = sides[i] == NULL ? late || (replay->sides_leased >> i & 1) != 0
                                     : sides[i]->lease->state != GM_BROKER_LEASE_LIVE;
    }
    job->tally.silent += silent[0] || silent[1];
    if (silent[1])
        return replayer_loses(broker, job, replay, "its worker did not answer in a dispute");
    if (silent[0])
        return third_key_call(broker, job, replay, GM_BROKER_DISPUTE_SILENT);
    if (has_passed(sides[0]) && has_passed(sides[1]))
        return third_key_call(broker, job, replay, GM_BROKER_DISPUTE_UNDECIDED);
    *changed = false;
    return GM_OK;
}

/* ---- verdicts ---- */

static enum gm_status agreement(struct gm_broker *broker, struct gm_broker_job *job,
                                struct gm_broker_segment *segment, struct gm_broker_segment *replay)
{
    struct gm_broker_segment *undecided = gm_broker_undecided_replay(job, segment);
    const uint32_t done = gm_broker_segment_done(replay);
    /* Nobody has drawn the run that came second, so it cannot stand in for a replay. */
    if (replay->side != 0 && done > 0)
        return gm_broker_replay_close(broker, job, replay);
    if (done < gm_broker_segment_done(segment) &&
        (undecided != NULL || segment->second != GM_BROKER_SECOND_DRAWN || done == 0))
        return gm_broker_segment_void(broker, job, replay, "it ended before the segment's end");
    if (undecided != NULL)
        GM_TRY(replayer_loses(broker, job, undecided, "a third key agrees with the first"));
    /* A round stays unverified, as the key may have run other replicas of it. */
    const bool verified =
        gm_broker_is_house(broker, &replay->lease->key) && gm_broker_unit(job)->chained;
    for (uint32_t i = 0; verified && i < done; i++)
        GM_TRY(gm_broker_provenance_author(broker, job, segment->plan.first + i,
                                           &segment->lease->key, true));
    assert(segment->adopted && done <= gm_broker_segment_done(segment));
    assert(!gm_key_public_equal(&segment->lease->key, &replay->lease->key));
    job->segments.replayed += segment->lease->task.kind == GM_TASK_EVALUATE ? 0 : done;
    job->segments.unreplayed += gm_broker_segment_done(segment) - done;
    GM_TRY(gm_broker_segment_pay(broker, job, replay));
    return gm_broker_segment_pay(broker, job, segment);
}

/* A replay of zeros agrees also if they come from a state that an earlier segment has forged. So
   the unverified steps before them are rechecked, each of them once. */
static enum gm_status zeros_doubt(struct gm_broker *broker, struct gm_broker_job *job,
                                  const struct gm_broker_segment *segment)
{
    const uint32_t first = segment->plan.first, end = gm_broker_segment_end(segment);
    if (job->segments.zeros_step >= end)
        return GM_OK;
    uint32_t step = (uint32_t)job->segments.zeros_step, count = 0;
    for (; (step = gm_broker_provenance_find(job, GM_BROKER_STEPS_UNVERIFIED, step, first)) < first;
         step++, count++)
        GM_TRY(gm_broker_provenance_doubt(job, step, false));
    job->segments.zeros_step = end;
    job->dirty = true;
    if (count == 0)
        return GM_OK;
    job->segments.suspect = segment->lease->key;
    job->step_mono_ms = broker->event->now.mono_ms;
    broker->out->sweep = true;
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: an audit found mostly zeros after step %u, so the "
                              "unverified steps before it are rechecked",
                              job->recipe.name, first);
}

static enum gm_status zeros_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_segment *segment,
                                   struct gm_broker_segment *replay, bool *changed)
{
    static const char why[] = "an audit found mostly zeros, and its first state was not confirmed";
    const uint32_t first = segment->plan.first;
    if (!job->recheck.closing)
        GM_TRY(zeros_doubt(broker, job, segment));
    const bool doubtful = gm_broker_state_doubtful(job, first);
    *changed = !doubtful || job->recheck.closing;
    segment->awaits_recheck = replay->awaits_recheck = !*changed;
    if (!*changed)
        return GM_OK;
    if (!doubtful &&
        (first == 0 || gm_broker_provenance_gave(job, first - 1, &segment->lease->inputs_root)))
        return agreement(broker, job, segment, replay);
    GM_TRY(gm_broker_segment_void(broker, job, replay, why));
    return gm_broker_segment_void(broker, job, segment, why);
}

/* Both replays contradict the segment's step. */
static enum gm_status outvote(struct gm_broker *broker, struct gm_broker_job *job,
                              struct gm_broker_segment *segment, struct gm_broker_segment *first,
                              struct gm_broker_segment *second)
{
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &segment->lease->key);
    const uint32_t agreed = gm_broker_agreed(segment, second);
    const bool unanimous = gm_broker_agreed(first, second) > agreed;
    GM_TRY(gm_broker_segment_doubt(broker, job, segment, agreed));
    GM_TRY(gm_broker_segment_void(broker, job, segment, "two replays differ from it"));
    gm_broker_trust_reset(worker);
    job->tally.wrong += unanimous;
    return unanimous ? gm_broker_distrust(broker, worker) : GM_OK;
}

enum gm_status gm_broker_replay_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *replay, bool *changed)
{
    struct gm_broker_segment *segment = gm_broker_segment_find(broker, &replay->other);
    *changed = segment == NULL || replay->dispute <= GM_BROKER_DISPUTE_OPEN;
    if (segment == NULL)
        return gm_broker_replay_close(broker, job, replay);
    if (replay->dispute != GM_BROKER_DISPUTE_NONE)
        return *changed ? dispute_settle(broker, job, replay, changed) : GM_OK;
    const uint32_t agreed = gm_broker_agreed(segment, replay);
    struct gm_broker_segment *undecided = gm_broker_undecided_replay(job, segment);
    /* A round's weights come from a trusted worker, and cannot be forged. */
    if (agreed == gm_broker_segment_done(segment) && segment->second == GM_BROKER_SECOND_SUSPECT &&
        gm_broker_unit(job)->chained)
        return zeros_settle(broker, job, segment, replay, changed);
    if (agreed == gm_broker_segment_done(replay) && !replay->diverged)
        return agreement(broker, job, segment, replay);
    if (undecided != NULL && agreed == gm_broker_agreed(segment, undecided))
        return outvote(broker, job, segment, undecided, replay);
    /* One of the two replayers has erred before the other found a difference. */
    if (undecided != NULL && agreed < gm_broker_agreed(segment, undecided))
        return replayer_loses(broker, job, replay,
                              "two other keys agree on a step that it differs in");
    if (undecided != NULL)
        GM_TRY(replayer_loses(broker, job, undecided, "a third key agrees with the first"));
    if (agreed == gm_broker_segment_done(replay)) /* a diverged step has no trace to compare */
        return third_key_call(broker, job, replay, GM_BROKER_DISPUTE_UNDECIDED);
    replay->dispute = GM_BROKER_DISPUTE_OPEN;
    replay->waits_mono_ms = broker->event->now.mono_ms;
    gm_broker_segment_touch(job, replay);
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: a replay differs in step %u; both workers run it again",
                              job->recipe.name, gm_broker_differing_step(job, replay, agreed));
}

enum gm_status gm_broker_unreplayed_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                           struct gm_broker_segment *segment, bool *changed)
{
    const struct gm_broker_config *config = &broker->config;
    const uint64_t now = broker->event->now.mono_ms;
    *changed = false;
    if (!gm_broker_replay_wanted(job, segment))
        return GM_OK;
    const struct gm_broker_segment *undecided = gm_broker_undecided_replay(job, segment);
    gm_broker_replayers_count(broker, job, segment);
    /* A broker that has just started does not know yet who is here. */
    const bool hope = segment->replayers > 0
                          ? now - segment->waits_mono_ms <
                                WAIT_SEGMENTS * config->segment_ms + config->lease_ms_min
                          : now - broker->loaded_mono_ms < config->lease_ms_min &&
                                segment->waits_mono_ms == broker->loaded_mono_ms;
    const bool required = segment->second == GM_BROKER_SECOND_REQUIRED && undecided == NULL;
    if ((hope || required) && !job->recheck.closing)
        return GM_OK;
    *changed = true;
    return gm_broker_segment_unreplayed(broker, job, segment);
}
