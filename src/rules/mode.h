/* When a job runs in segments, and when in shards. gm_mode_choose has the whole rule. */
#ifndef GM_RULES_MODE_H
#define GM_RULES_MODE_H

#include "rules/sizes.h"

/* The operator's --segments. Numbers are stable. */
enum gm_segments_policy { GM_SEGMENTS_AUTO, GM_SEGMENTS_ALWAYS, GM_SEGMENTS_NEVER };

enum { GM_MODE_LEASE_MS_DEFAULT = 120000 }; /* of the shortest lease */

/* The mode, with its reason. */
enum gm_mode {
    GM_MODE_SHARDS_UNSUITED,
    GM_MODE_SHARDS_FORCED,
    GM_MODE_SHARDS_NO_DEVICE,
    GM_MODE_SHARDS_FAST_ENOUGH,
    GM_MODE_SHARDS_DIVERGING,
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

/* A clause that can follow "because". */
const char *gm_mode_reason(enum gm_mode mode);

/* A connected device, as the choice sees it. */
struct gm_mode_device {
    bool trusted;
    bool fits_shards; /* apart from its bandwidth */
    bool
        fits_the_rest; /* reductions, updates and evaluations, which shards leave to trusted ones */
    bool uploads_slowly; /* and so gets no shards */
    bool fits_segments;
    double flops_per_s, upload_ms; /* the latter of a gradient; 0: unknown */
    double gain;                   /* of its group in segments (group.h); 0: it has none */
};

/* What all of them can do for one job. It begins as zeros. */
struct gm_mode_capacity {
    uint32_t shard_devices, segment_devices;
    double sum_ms, per_ms; /* of the time that each takes for a shard, and of its reciprocal */
    double shard_flops_per_s, segment_flops_per_s; /* of the fastest device for each */
    double group_flops_per_s;                      /* of the fastest device or group, in segments */
    bool has_trusted;
    bool trusted_fits;
    double trusted_ms; /* for a shard, of the fastest trusted device that fits */
};

void gm_mode_capacity_add(struct gm_mode_capacity *capacity, const struct gm_job_sizes *sizes,
                          const struct gm_mode_device *device);
/* The expected time of a step in shards; 0: unknown. */
double gm_mode_shards_ms(const struct gm_mode_capacity *capacity, const struct gm_recipe *recipe);
/* Whether a trusted worker could replay a shard within the shortest lease. */
bool gm_mode_is_replayable(const struct gm_mode_capacity *capacity, uint64_t lease_ms);

struct gm_mode_facts {
    const struct gm_recipe *recipe;
    const struct gm_job_sizes *sizes;
    const struct gm_mode_capacity *capacity;
    enum gm_segments_policy policy;
    uint64_t lease_ms; /* the shortest lease */
    uint32_t step;     /* the next one */
    bool in_segments;  /* so far */
    bool diverging;    /* a key says that the next step gives NaN */
    bool waited;       /* for longer than `lease_ms`, no device could run its segments */
};

enum gm_mode gm_mode_choose(const struct gm_mode_facts *facts);
/* Whether a job in shards is so much slower than on one device that its buyer should be told. */
bool gm_mode_is_wasteful(double shards_ms, double alone_ms, uint32_t steps);

#endif
