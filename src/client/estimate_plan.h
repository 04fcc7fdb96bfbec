/* What the ways to run a job have in common. Internal to estimate.c and estimate_rounds.c. */
#ifndef GM_CLIENT_ESTIMATE_PLAN_H
#define GM_CLIENT_ESTIMATE_PLAN_H

#include "client/estimate.h"
#include "message/features.h"

enum {
    HOME_BYTES_PER_S = 2500000,
    DOWN_TIMES = 5, /* a home connection's downlink against its uplink */
};
static const double MEDIAN_OFFSET = 0.307; /* 1 - ln 2: a Poisson count's median from its mean */

/* The market under one assumption. */
struct view {
    const struct gm_estimate_job *job;
    const struct gm_estimate_market *market;
    bool slow_links;        /* those that are not measured are home connections */
    double newcomers_flops; /* of replays for new keys, after which these get half the price */
};

/* As for the broker, a device of unknown speed is never too slow. */
static inline double compute_s(const struct gm_estimate_device *device, double flops)
{
    return device->flops_per_s == 0 ? 0 : flops / (double)device->flops_per_s;
}

static inline double upload_s(const struct view *view, const struct gm_estimate_device *device,
                              uint64_t bytes)
{
    if (device->up_bytes_per_s == 0)
        return view->slow_links ? (double)bytes / HOME_BYTES_PER_S : 0;
    return (double)bytes / (double)device->up_bytes_per_s;
}

/* Of the base model, which a worker may have already. */
static inline double fetch_s(const struct view *view, const struct gm_estimate_device *device)
{
    return upload_s(view, device, view->job->frozen_bytes) / DOWN_TIMES;
}

static inline bool holds(const struct gm_estimate_device *device,
                         const struct gm_task_memory *memory, uint64_t beside_bytes)
{
    const struct gm_task_room room = {(device->features & GM_FEATURE_RECOMPUTE) != 0,
                                      device->host_bytes};
    return gm_task_memory_needed(memory, room) + beside_bytes <= device->memory_bytes;
}

/* Work is in operations at the full price. */
struct plan {
    double flops, checks_flops; /* the first includes the second */
    double spread_flops;        /* that bad luck may add */
    double reserve_flops;       /* that the budget must hold beside what it pays */
    double seconds;
    uint32_t device_count;
    uint32_t slow_count; /* more devices, which could run a replica and would not get one */
    double audits;       /* of one replica */
    bool in_segments;
    bool lacks_house; /* for the outer step */
};

bool gm_estimate_takes_segments(const struct view *view, const struct gm_estimate_device *device);
const struct gm_estimate_device *gm_estimate_replayer_find(const struct view *view,
                                                           const struct gm_estimate_device *taker,
                                                           double flops);
/* Of a DiLoCo job. Without a device that takes its replicas, it has only the cost. */
struct plan gm_estimate_rounds_plan(const struct view *view);

#endif
