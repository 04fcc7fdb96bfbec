#include "verification/rules/mode.h"

#include <math.h>

#include "training/job/diloco.h"

enum {
    /* Shards are checked more closely, so a job changes to segments only if they are this many
       times as fast. */
    GAIN_TIMES = 2,
    GAIN_MS = 30000,  /* The change must also save this much of the job's time. */
    RETURN_TIMES = 3, /* A job goes back to shards only if they are this many times as fast. */
    WARN_TIMES = 3,
};

void gm_mode_capacity_add(struct gm_mode_capacity *capacity, const struct gm_job_sizes *sizes,
                          const struct gm_mode_device *device)
{
    const double rate = device->flops_per_s;
    const double compute_ms = rate == 0 ? 0 : (double)sizes->flops[GM_TASK_GRADIENT] * 1000 / rate;
    capacity->has_trusted |= device->trusted;
    if (device->fits_segments) {
        capacity->segment_devices++;
        capacity->segment_flops_per_s = fmax(capacity->segment_flops_per_s, rate);
        capacity->group_flops_per_s =
            fmax(capacity->group_flops_per_s, rate * fmax(1, device->gain));
    }
    if (!device->fits_shards)
        return;
    if (device->trusted && device->fits_the_rest &&
        (!capacity->trusted_fits || compute_ms < capacity->trusted_ms)) {
        capacity->trusted_fits = true;
        capacity->trusted_ms = compute_ms;
    }
    capacity->shard_flops_per_s = fmax(capacity->shard_flops_per_s, rate);
    if (rate == 0 || device->uploads_slowly)
        return;
    capacity->shard_devices++;
    capacity->sum_ms += compute_ms + device->upload_ms;
    capacity->per_ms += 1 / (compute_ms + device->upload_ms);
}

/* A step waits for its slowest shard, and the job also waits for the trusted worker that replays a
   share of the shards. */
double gm_mode_sharded_step_ms(const struct gm_mode_capacity *capacity,
                               const struct gm_recipe *recipe)
{
    const double shards = recipe->shard_count;
    if (capacity->shard_devices == 0)
        return 0;
    return fmax(fmax(capacity->sum_ms / capacity->shard_devices, shards / capacity->per_ms),
                shards * capacity->trusted_ms * recipe->replay_ppm / GM_PPM);
}

bool gm_mode_is_replayable(const struct gm_mode_capacity *capacity, uint64_t lease_ms)
{
    return capacity->trusted_fits && capacity->trusted_ms <= (double)lease_ms;
}

bool gm_mode_is_clearly_faster(double fast_ms, double slow_ms, uint32_t steps)
{
    return fast_ms > 0 && slow_ms >= GAIN_TIMES * fast_ms && (slow_ms - fast_ms) * steps >= GAIN_MS;
}

static bool segments_are_faster(const struct gm_mode_facts *facts)
{
    const double rate = facts->capacity->group_flops_per_s;
    const double alone_ms = rate == 0 ? 0 : (double)facts->sizes->cost.step_flops * 1000 / rate;
    const double shards_ms = gm_mode_sharded_step_ms(facts->capacity, facts->recipe);
    if (facts->in_segments)
        return shards_ms == 0 || shards_ms * RETURN_TIMES >= alone_ms;
    return gm_mode_is_clearly_faster(alone_ms, shards_ms, facts->recipe->step_count - facts->step);
}

/* A job that runs in segments keeps doing so until shards are known to be faster, or until it has
   waited too long for a device that can run them. */
enum gm_mode gm_mode_choose(const struct gm_mode_facts *facts)
{
    const struct gm_mode_capacity *capacity = facts->capacity;
    const bool replayable = gm_mode_is_replayable(capacity, facts->lease_ms);
    const bool forced = facts->policy == GM_SEGMENTS_ALWAYS;
    if (gm_diloco_is_outer(facts->recipe))
        return GM_MODE_SEGMENTS_DILOCO;
    if (facts->recipe->fed)
        return GM_MODE_SEGMENTS_FED;
    if (!gm_segment_suits(facts->recipe))
        return GM_MODE_SHARDS_UNSUITED;
    if (facts->policy == GM_SEGMENTS_NEVER)
        return GM_MODE_SHARDS_FORCED;
    if (facts->diverging && replayable)
        return GM_MODE_SHARDS_DIVERGING;
    if (capacity->segment_devices == 0 &&
        (facts->waited ? replayable || !facts->in_segments : !forced && !facts->in_segments))
        return GM_MODE_SHARDS_NO_DEVICE;
    if (forced)
        return GM_MODE_SEGMENTS_FORCED;
    if (facts->lacks_twin && replayable && (facts->waited || !facts->in_segments))
        return GM_MODE_SHARDS_NO_TWIN;
    if (!replayable && (capacity->has_trusted || facts->in_segments))
        return GM_MODE_SEGMENTS_NO_REPLAYS;
    return segments_are_faster(facts) ? GM_MODE_SEGMENTS_FASTER : GM_MODE_SHARDS_FAST_ENOUGH;
}

bool gm_mode_is_wasteful(double shards_ms, double alone_ms, uint32_t steps)
{
    return shards_ms >= WARN_TIMES * alone_ms && (shards_ms - alone_ms) * steps >= GAIN_MS;
}

const char *gm_mode_reason(enum gm_mode mode)
{
    static const char *const reasons[] = {
        [GM_MODE_SHARDS_UNSUITED] =
            "segments need an exact profile, no private data and at most 1024 shards",
        [GM_MODE_SHARDS_FORCED] = "the operator has turned segments off",
        [GM_MODE_SHARDS_NO_DEVICE] =
            "no connected worker can run its segments (too small or too slow)",
        [GM_MODE_SHARDS_FAST_ENOUGH] =
            "segments would not save both 30 s and half of the remaining time",
        [GM_MODE_SHARDS_DIVERGING] = "a trusted worker is to confirm that this step diverges",
        [GM_MODE_SHARDS_NO_TWIN] = "no second owner could repeat its segments",
        [GM_MODE_SEGMENTS_FORCED] = "the operator prefers them",
        [GM_MODE_SEGMENTS_FED] = "a fed job samples from weights that stay on one device",
        [GM_MODE_SEGMENTS_DILOCO] = "each replica of a DiLoCo job is one",
        [GM_MODE_SEGMENTS_FASTER] = "shards would be slower",
        [GM_MODE_SEGMENTS_NO_REPLAYS] =
            "no trusted worker has the memory and speed for its shards and evaluations",
    };
    return reasons[mode];
}
