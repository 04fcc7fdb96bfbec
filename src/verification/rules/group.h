/* Estimates how many identical devices of one worker (a group) a job's steps can use, and the
   speedup that they give (docs/internals/segments.md#groups). */
#ifndef GM_RULES_GROUP_H
#define GM_RULES_GROUP_H

#include "networking/message/limits.h"
#include "verification/rules/sizes.h"

/* The times of one training step on a single device. */
struct gm_group_step {
    uint32_t shard_count;
    double shard_ms;
    double rest_ms; /* the time of the work that only the main device does */
    double copy_ms; /* the time to copy one gradient between a device and its host */
};

/* `recipe` may be DiLoCo's outer recipe. If `flops_per_s` is 0 (unknown), copies are taken to be
   free. */
struct gm_group_step gm_group_step_make(const struct gm_recipe *recipe,
                                        const struct gm_job_sizes *sizes, double flops_per_s);

/* Returns the fewest devices that get through the shards in as few rounds as `devices` would. */
uint32_t gm_group_devices_needed(uint32_t shard_count, uint32_t devices);
/* Returns the speedup of `devices` devices over one. It is at least 1, even for 0 devices. */
double gm_group_speedup(const struct gm_group_step *step, uint32_t devices);
/* Returns how many of `devices` to use: the fewest that reach the best speedup not above
   `gain_max`. */
uint32_t gm_group_size(const struct gm_group_step *step, uint32_t devices, double gain_max);
/* Returns the highest useful speedup for a worker whose steps a second worker (the twin) repeats at
   the same time. The job waits for both, so more would only keep devices busy. The twin's rate
   includes its own speedup, and either rate may be 0 if it is unknown. */
double gm_group_speedup_max_with_twin(double flops_per_s, double twin_flops_per_s);

/* Describes how many of a worker's devices a job uses, and why. */
struct gm_group_use {
    uint32_t offered;
    uint32_t useful; /* how many of the offered devices speed up the job's steps */
    /* how many of the useful ones are used, given the speed of the worker that repeats the steps */
    uint32_t used;
    /* These are the shards of a step (an inner step in DiLoCo), and the job file's "shards" that
       would use all devices. */
    uint32_t shard_count, shards_for_all;
    bool batch_suffices; /* The batch divides evenly into `shards_for_all` shards. */
};
struct gm_group_use gm_group_device_usage_estimate(const struct gm_recipe *recipe,
                                                   const struct gm_group_step *step,
                                                   uint32_t offered, double gain_max);
/* Unless the job uses all of the devices, this appends "; " and advice on how it could use more. */
void gm_group_advice_append(const struct gm_group_use *use, char out[static GM_WIRE_TEXT_MAX]);

#endif
