/* Decides whether a device has the memory, the speed and the bandwidth for a job. */
#ifndef GM_RULES_FIT_H
#define GM_RULES_FIT_H

#include "verification/rules/sizes.h"

enum {
    /* For a DiLoCo job, a worker keeps the weights of this many rounds: the newest, and older ones
       for replays and evaluations, which lag behind. */
    GM_FIT_ROUNDS_HELD = 2,
    /* A device without memory of its own, such as a CPU, offers a quarter of --memory for copies of
       the training state. */
    GM_FIT_SHARED_PART = 4,
};

/* The memory and the speed that a device offers to the broker. */
struct gm_fit_offer {
    uint64_t memory_bytes;
    uint64_t host_bytes;
    /* host memory for copies of the training state; 0 if the device takes no segments */
    uint64_t segment_bytes;
    double flops_per_s; /* 0 if the speed is unknown, which never counts as too slow */
};

/* ---- shards: single tasks that each compute a part of a batch ---- */

bool gm_fit_offer_can_run_task(const struct gm_job_sizes *sizes, enum gm_task_kind kind,
                               const struct gm_fit_offer *offer);
/* Returns whether uploading a task's result would hold up every step, so that the provider should
   not get the task. */
bool gm_fit_upload_is_too_long(double upload_ms, double compute_ms);
/* Returns the time after which a trusted worker also computes a provider's late shard, as a backup.
   `usual_ms` is what the job's shards normally take, and `lease_ms` the shortest lease. */
double gm_fit_backup_after_ms(double usual_ms, uint64_t lease_ms);
/* Returns whether a much slower device would still be computing its shards well after a fast one
   has finished its own. The times are for one shard, and are 0 if unknown. */
bool gm_fit_is_straggler(double slow_ms, double slow_shards, double fast_ms, double fast_shards);

/* Names the cards whose tensor cores compute this tensor profile. */
const char *gm_fit_native_cards(enum gm_profile profile);

/* ---- segments: consecutive steps that one worker runs ---- */

bool gm_fit_offer_can_run_segment(const struct gm_job_sizes *sizes,
                                  const struct gm_fit_offer *offer);
/* Whether the worker of a segment runs tasks of this kind. */
bool gm_fit_segment_has_task_kind(const struct gm_job_sizes *sizes, enum gm_task_kind kind);
/* Returns the host memory for a segment's copies of the training state, and for the weights of
   DiLoCo's rounds. */
uint64_t gm_fit_segment_host_bytes(uint64_t state_bytes, uint64_t weights_bytes);
/* Returns the device memory that a segment needs if the base model stays on the device. */
uint64_t gm_fit_device_bytes(const struct gm_job_sizes *sizes);

/* Returns whether a device is fast enough to take the other's place. A slow trusted worker, such as
   a small CPU beside the broker, must not displace a GPU. */
bool gm_fit_is_fast_enough(double flops_per_s, double other_flops_per_s);
/* Returns whether a device is worth a DiLoCo replica. It is not if it takes longer for one replica
   than the other device for all of them. */
bool gm_fit_is_worth_a_replica(double flops_per_s, double other_flops_per_s, uint32_t replicas);
/* Returns whether a device would replay a segment of `flops` operations soon enough. */
bool gm_fit_replay_is_timely(double flops_per_s, double first_flops_per_s, double flops,
                             uint64_t segment_ms);
/* Returns the longest time that the replay of a segment may take. */
uint64_t gm_fit_replay_time_max_ms(uint64_t segment_ms);

#endif
