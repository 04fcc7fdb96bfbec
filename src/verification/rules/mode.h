/* Decides whether a job runs in segments (one worker runs many consecutive steps) or in shards
   (each step is split among workers). gm_mode_choose has the whole rule. */
#ifndef GM_RULES_MODE_H
#define GM_RULES_MODE_H

#include "verification/rules/sizes.h"

/* The values of the broker's --segments. Their numbers must not change. */
enum gm_segments_policy { GM_SEGMENTS_AUTO, GM_SEGMENTS_ALWAYS, GM_SEGMENTS_NEVER };

enum { GM_MODE_LEASE_MS_DEFAULT = 120000 }; /* the default duration of the shortest lease */

/* Each value gives the mode, shards or segments, and the reason for it. */
enum gm_mode {
    GM_MODE_SHARDS_UNSUITED,
    GM_MODE_SHARDS_FORCED,
    GM_MODE_SHARDS_NO_DEVICE,
    GM_MODE_SHARDS_FAST_ENOUGH,
    GM_MODE_SHARDS_DIVERGING,
    GM_MODE_SHARDS_NO_TWIN,
    GM_MODE_SEGMENTS_FORCED,
    GM_MODE_SEGMENTS_DILOCO,
    GM_MODE_SEGMENTS_FED,
    GM_MODE_SEGMENTS_FASTER,
    GM_MODE_SEGMENTS_NO_REPLAYS,
};

static inline bool gm_mode_is_segments(enum gm_mode mode)
{
    return mode >= GM_MODE_SEGMENTS_FORCED;
}

/* Returns the reason for the mode, as a clause that can follow "because". */
const char *gm_mode_reason(enum gm_mode mode);

/* The facts about a connected device that matter for the choice of mode. */
struct gm_mode_device {
    bool trusted;
    bool fits_shards;   /* The device can run shards, if its bandwidth is ignored. */
    bool fits_the_rest; /* The reductions, updates and evaluations fit too (for trusted workers). */
    bool uploads_slowly; /* The device uploads too slowly to be given shards. */
    bool fits_segments;
    /* `upload_ms` is the time to upload one gradient. Either field is 0 if it is unknown. */
    double flops_per_s, upload_ms;
    /* the speedup from its group of devices in segments (group.h), or 0 without a group */
    double gain;
};

/* Sums up what all connected devices can do for one job. Zero it before adding devices. */
struct gm_mode_capacity {
    uint32_t shard_devices, segment_devices;
    /* the sums over the devices of their time per shard, and of its reciprocal */
    double sum_ms, per_ms;
    /* the speed of the fastest device for shards, and of the fastest for segments */
    double shard_flops_per_s, segment_flops_per_s;
    double group_flops_per_s; /* the speed of the fastest device or group of devices in segments */
    bool has_trusted;
    bool trusted_fits;
    double trusted_ms; /* the time per shard on the fastest trusted device that fits the job */
};

void gm_mode_capacity_add(struct gm_mode_capacity *capacity, const struct gm_job_sizes *sizes,
                          const struct gm_mode_device *device);
/* Returns the expected time of a step in shards, or 0 if it is unknown. */
double gm_mode_sharded_step_ms(const struct gm_mode_capacity *capacity,
                               const struct gm_recipe *recipe);
/* Whether a trusted worker could replay a shard within the shortest lease. */
bool gm_mode_is_replayable(const struct gm_mode_capacity *capacity, uint64_t lease_ms);

struct gm_mode_facts {
    const struct gm_recipe *recipe;
    const struct gm_job_sizes *sizes;
    const struct gm_mode_capacity *capacity;
    enum gm_segments_policy policy;
    uint64_t lease_ms; /* the duration of the shortest lease */
    uint32_t step;     /* the job's next step */
    bool in_segments;  /* The job currently runs in segments. */
    bool diverging;    /* A worker claims that the next step gives NaN. */
    bool waited;       /* No device could run the job's segments for longer than `lease_ms`. */
    bool
        lacks_twin; /* Nobody could repeat the segments of the only provider, as the job demands. */
};

enum gm_mode gm_mode_choose(const struct gm_mode_facts *facts);
/* Whether steps of `fast_ms` in the place of `slow_ms` save both half of the time and 30 s. A time
   of 0 is unknown. */
bool gm_mode_is_clearly_faster(double fast_ms, double slow_ms, uint32_t steps);
/* Whether a job in shards is so much slower than on one device that its buyer should be told. */
bool gm_mode_is_wasteful(double shards_ms, double alone_ms, uint32_t steps);

#endif
