/* Helpers that are shared by the estimates for shards, segments and DiLoCo. Internal to this
   folder. */
#ifndef GM_CLIENT_ESTIMATE_PLAN_H
#define GM_CLIENT_ESTIMATE_PLAN_H

#include "roles/client/estimate.h"
#include "verification/rules/audit.h"
#include "verification/rules/fit.h"
#include "verification/rules/speed.h"

enum { DOWN_TIMES = 5 }; /* A home connection downloads this many times faster than it uploads. */
/* This is 1 - ln 2. A Poisson count's median is about floor(mean + MEDIAN_OFFSET). */
static const double MEDIAN_OFFSET = 0.307;

/* A job and a market, with the assumptions under which one estimate is made. */
struct view {
    const struct gm_estimate_job *job;
    const struct gm_estimate_market *market;
    bool slow_links; /* Assume that unmeasured links are as slow as home connections. */
    /* Once replays of new workers' results have cost this many FLOPs, those workers get half the
       price. */
    double newcomers_flops;
};

static inline double steps_remaining(const struct gm_estimate_job *job)
{
    return job->recipe.step_count - job->first_step;
}

static inline double evaluations_remaining(const struct gm_estimate_job *job)
{
    return (double)gm_segment_flops(&job->recipe, (struct gm_segment_cost){.evaluate_flops = 1},
                                    job->first_step, job->recipe.step_count - job->first_step);
}

/* Whether no second run checks the device's work. */
static inline bool is_vouched(const struct gm_estimate_device *device)
{
    return device->trusted || device->vouched;
}

/* Returns the seconds to compute `flops`. A device of unknown speed takes 0, so that it never
   counts as too slow, just as at the broker. */
static inline double compute_s(const struct gm_estimate_device *device, double flops)
{
    return device->flops_per_s == 0 ? 0 : flops / (double)device->flops_per_s;
}

/* Returns the seconds for training steps of `flops`, including their gathers and the hashing of
   `traced_bytes`, both of which the broker's rules leave out. */
static inline double steps_s(const struct view *view, const struct gm_estimate_device *device,
                             double flops, double traced_bytes)
{
    const double rate = (double)device->flops_per_s;
    if (device->flops_per_s == 0)
        return 0;
    return (gm_speed_task_ms(rate, flops, traced_bytes) +
            gm_speed_gather_ms(rate, flops * view->job->gathered_bytes_per_flop)) /
           1000;
}

static inline double unhashed_steps_s(const struct view *view,
                                      const struct gm_estimate_device *device, double flops)
{
    return steps_s(view, device, flops, 0);
}

static inline double hashed_steps_s(const struct view *view,
                                    const struct gm_estimate_device *device, double flops)
{
    return steps_s(view, device, flops, flops * view->job->traced_bytes_per_flop);
}

static inline double upload_s(const struct view *view, const struct gm_estimate_device *device,
                              uint64_t bytes)
{
    if (device->up_bytes_per_s == 0)
        return view->slow_links ? (double)bytes / GM_SPEED_HOME_UP_BYTES_PER_MS / 1000 : 0;
    return (double)bytes / (double)device->up_bytes_per_s;
}

/* Returns the seconds to download the base model, although a worker may have it cached. */
static inline double base_download_s(const struct view *view,
                                     const struct gm_estimate_device *device)
{
    return upload_s(view, device, view->job->sizes.frozen_bytes) / DOWN_TIMES;
}

static inline struct gm_fit_offer device_fit_offer(const struct gm_estimate_device *device)
{
    return (struct gm_fit_offer){.memory_bytes = device->memory_bytes,
                                 .host_bytes = device->host_bytes,
                                 .segment_bytes = device->segment_bytes,
                                 .flops_per_s = (double)device->flops_per_s};
}

static inline bool task_fits_device(const struct view *view,
                                    const struct gm_estimate_device *device, enum gm_task_kind kind)
{
    const struct gm_fit_offer offer = device_fit_offer(device);
    return gm_fit_offer_can_run_task(&view->job->sizes, kind, &offer);
}

/* The estimate for one way to run a job. Costs are in FLOPs at the full price. */
struct plan {
    double flops, checks_flops; /* the total cost, and the part of it that goes to verification */
    double spread_flops;        /* the extra cost that bad luck may add */
    double reserve_flops; /* The budget must hold this much in reserve, on top of what is spent. */
    double seconds;
    uint32_t device_count;
    /* Further devices that could run a DiLoCo replica, but are too slow to get one. */
    uint32_t slow_count;
    double audits; /* the expected audits of one DiLoCo replica in a round */
    bool in_segments;
    struct gm_group_use group;
    bool lacks_trusted; /* No trusted worker can run DiLoCo's outer step. */
    bool lacks_second;
};

enum gm_status gm_estimate_audit_costs(const struct gm_recipe *recipe,
                                       const struct gm_recipe_programs *programs, uint64_t samples,
                                       struct gm_estimate_audit *out,
                                       struct gm_error *err) GM_MUST_USE;
/* Returns whether the job's segments must wait for another worker to replay them, however slow that
   worker is, because audits cannot check enough of the work. */
static inline bool has_mandatory_replays(const struct view *view)
{
    return view->job->owed_ppm > 0 && (view->market->price != 0 || view->job->audit.limited);
}
/* The time for which an audit stops the device. */
double gm_estimate_audit_s(const struct view *view, const struct gm_estimate_device *device);
/* Returns the seconds that the device needs for a segment of `steps` steps, of which `audits` are
   audited. */
double gm_estimate_segment_s(const struct view *view, const struct gm_estimate_device *device,
                             double steps, double audits);
/* Returns the minimum probability, in parts per million, that a provider's step is audited. */
uint32_t gm_estimate_audit_ppm(const struct view *view, const struct gm_estimate_device *device);
bool gm_estimate_can_run_shards(const struct view *view, const struct gm_estimate_device *device);
/* Returns whether the device is trusted and can run the reductions, updates and evaluations, which
   only trusted workers get when a job runs in shards. */
bool gm_estimate_takes_trusted_tasks(const struct view *view,
                                     const struct gm_estimate_device *device);
bool gm_estimate_can_run_segments(const struct view *view, const struct gm_estimate_device *device);
const struct gm_estimate_device *gm_estimate_replayer_find(const struct view *view,
                                                           const struct gm_estimate_device *trainer,
                                                           double flops);
struct plan gm_estimate_shards_plan(const struct view *view);
/* Estimates a federated job. The plan has no time, since the speed of the sites is unknown. */
struct plan gm_estimate_sites_plan(const struct view *view);
/* Estimates a DiLoCo job. If no device can run its replicas, the plan has a cost but no time. */
struct plan gm_estimate_rounds_plan(const struct view *view);

#endif
