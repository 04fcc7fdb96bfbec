/* How many equal devices of one worker a job's steps can use, and how much faster they get
   (docs/internals/segments.md#groups). */
#ifndef GM_RULES_GROUP_H
#define GM_RULES_GROUP_H

#include "message/limits.h"
#include "rules/sizes.h"

/* A step on one device. */
struct gm_group_step {
    uint32_t shard_count;
    double shard_ms;
    double rest_ms; /* of what only the main device computes */
    double copy_ms; /* of one gradient, between a device and its host */
};

/* `recipe` may be the outer one of DiLoCo. At an unknown rate of 0, copies count for nothing. */
struct gm_group_step gm_group_step_make(const struct gm_recipe *recipe,
                                        const struct gm_job_sizes *sizes, double flops_per_s);

/* Returns the fewest devices that need as few rounds for the shards as `devices` do. */
uint32_t gm_group_trim(uint32_t shard_count, uint32_t devices);
/* Returns how many times as fast as one device so many are: at least 1, also for 0 devices. */
double gm_group_gain(const struct gm_group_step *step, uint32_t devices);
/* Returns the fewest of `devices` that reach their best gain up to `gain_max`. */
uint32_t gm_group_size(const struct gm_group_step *step, uint32_t devices, double gain_max);
/* Returns the most that a first worker should gain beside a twin, whose rate includes its own gain.
   The job waits for both, so more would only keep devices busy. Either rate may be an unknown 0. */
double gm_group_gain_beside(double flops_per_s, double twin_flops_per_s);

/* What a job makes of a worker's group. */
struct gm_group_use {
    uint32_t offered;
    uint32_t useful;                      /* of those, to its steps */
    uint32_t used;                        /* of these, beside its twin */
    uint32_t shard_count, shards_for_all; /* of a step or an inner step; for the job file */
    bool batch_suffices;                  /* for so many shards */
};
struct gm_group_use gm_group_use_make(const struct gm_recipe *recipe,
                                      const struct gm_group_step *step, uint32_t offered,
                                      double gain_max);
/* Appends "; " and what would let the job use more of the devices, unless it uses all. */
void gm_group_advice_append(const struct gm_group_use *use, char out[static GM_WIRE_TEXT_MAX]);

#endif
