/* Whether a device has the features, the memory, the speed and the bandwidth for a job. */
#ifndef GM_RULES_FIT_H
#define GM_RULES_FIT_H

#include "rules/sizes.h"

enum {
    /* Of a DiLoCo job a worker keeps the newest weights, and older ones for replays and
       evaluations, which lag. */
    GM_FIT_ROUNDS_HELD = 2,
    /* A device without memory of its own offers a quarter of --memory for held states. */
    GM_FIT_SHARED_PART = 4,
};

/* What a device offers. */
struct gm_fit_offer {
    uint64_t memory_bytes;
    struct gm_task_room room;
    uint64_t segment_bytes; /* of host memory for held states; 0: it takes no segments */
    double flops_per_s;     /* 0: unknown, and so never too slow */
};

/* What a worker must know to run the program: bits of message/features.h. */
uint64_t gm_fit_features(const struct gm_program *program);
/* What it must know to read the recipe, which only the worker of a segment does. */
uint64_t gm_fit_recipe_features(const struct gm_recipe *recipe);

/* ---- shards ---- */

bool gm_fit_task(const struct gm_job_sizes *sizes, enum gm_task_kind kind,
                 const struct gm_fit_offer *offer);
/* A provider is not given tasks whose upload would hold up every step. */
bool gm_fit_upload_is_too_long(double upload_ms, double compute_ms);
/* After this time a trusted worker computes a provider's shard too. `usual_ms` is what the job's
   shards take, and `lease_ms` the shortest lease. */
double gm_fit_backup_after_ms(double usual_ms, uint64_t lease_ms);
/* Whether a much slower device would still be computing its shards well after a fast one has done
   its own. The times are for one shard; 0: unknown. */
bool gm_fit_holds_up(double slow_ms, double slow_shards, double fast_ms, double fast_shards);

/* ---- segments ---- */

bool gm_fit_segment(const struct gm_job_sizes *sizes, const struct gm_fit_offer *offer);
/* Whether the worker of a segment runs tasks of this kind. */
bool gm_fit_segment_runs(const struct gm_job_sizes *sizes, enum gm_task_kind kind);
/* The host memory for a segment's held states, and for the weights of DiLoCo's rounds. */
uint64_t gm_fit_held_bytes(uint64_t state_bytes, uint64_t weights_bytes);
/* The device memory for a segment, with the base model on the device. */
uint64_t gm_fit_device_bytes(const struct gm_job_sizes *sizes);

/* A slow trusted worker, such as a small CPU beside the broker, must not take a GPU's place. */
bool gm_fit_keeps_up(double flops_per_s, double other_flops_per_s);
/* A device gains nothing if it takes longer for one replica than another for all of them. */
bool gm_fit_replica(double flops_per_s, double other_flops_per_s, uint32_t replicas);
/* Whether it would replay a segment of so many operations soon enough. */
bool gm_fit_replay(double flops_per_s, double first_flops_per_s, double flops, uint64_t segment_ms);
/* The time that such a replay may take. */
uint64_t gm_fit_replay_ms(uint64_t segment_ms);

#endif
