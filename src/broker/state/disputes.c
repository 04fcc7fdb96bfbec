#include "broker/state/disputes.h"

#include "broker/state/unit.h"

struct gm_broker_segment *gm_broker_undecided_replay(const struct gm_broker_job *job,
                                                     const struct gm_broker_segment *segment)
{
    struct gm_broker_segment *replay;
    for (size_t at = 0; (replay = gm_broker_segment_next(job, segment, GM_SEGMENT_REPLAY, &at));) {
        if (replay->dispute > GM_BROKER_DISPUTE_OPEN)
            return replay;
    }
    return NULL;
}

bool gm_broker_replay_wanted(const struct gm_broker_job *job,
                             const struct gm_broker_segment *segment)
{
    const struct gm_broker_segment *replay;
    if (!segment->adopted || segment->second == GM_BROKER_SECOND_NONE)
        return false;
    for (size_t at = 0; (replay = gm_broker_segment_next(job, segment, GM_SEGMENT_REPLAY, &at));) {
        if (replay->dispute <= GM_BROKER_DISPUTE_OPEN)
            return false;
    }
    return true;
}

static bool agree_after(const struct gm_broker_segment *a, const struct gm_broker_segment *b,
                        uint32_t count)
{
    const struct gm_segment_head one = gm_broker_segment_head(a, count);
    const struct gm_segment_head other = gm_broker_segment_head(b, count);
    return gm_hash_equal(&one.chain, &other.chain);
}

/* Chains that differ once never agree again. */
uint32_t gm_broker_agreed(const struct gm_broker_segment *a, const struct gm_broker_segment *b)
{
    uint32_t low = 0, high = gm_broker_segment_done(a);
    high = gm_broker_segment_done(b) < high ? gm_broker_segment_done(b) : high;
    while (low < high) {
        const uint32_t middle = high - (high - low) / 2;
        if (agree_after(a, b, middle))
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

const struct gm_broker_segment *gm_broker_dispute_side_due(const struct gm_broker *broker,
                                                           const struct gm_broker_segment *replay,
                                                           const struct gm_key_public *key)
{
    if (replay->dispute != GM_BROKER_DISPUTE_OPEN)
        return NULL;
    const struct gm_broker_segment *sides[] = {gm_broker_segment_find(broker, &replay->other),
                                               replay};
    for (uint32_t i = 0; i < 2; i++) {
        if ((replay->sides_leased >> i & 1) == 0 && gm_key_public_equal(&sides[i]->lease->key, key))
            return sides[i];
    }
    return NULL;
}

struct gm_broker_segment *gm_broker_dispute_side(const struct gm_broker_job *job,
                                                 const struct gm_broker_segment *replay,
                                                 uint32_t side)
{
    struct gm_broker_segment *found;
    for (size_t at = 0; (found = gm_broker_segment_next(job, replay, GM_SEGMENT_DISPUTE, &at));) {
        if (found->side == side && !found->finish)
            return found;
    }
    return NULL;
}

uint32_t gm_broker_differing_step(const struct gm_broker_job *job,
                                  const struct gm_broker_segment *run, uint32_t agreed)
{
    return gm_diloco_job_step(gm_broker_segment_recipe(job), run->plan.first + agreed);
}
