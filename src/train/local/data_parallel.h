/* Data parallelism inside one machine: further devices compute shards of a local job's steps.

   The job's own device, the main one, keeps the state, adds all results by the job's fixed tree and
   runs the update, so the bits do not depend on who computed which shard. Every other device has a
   thread, the frozen weights and a copy of the parameters. Parameters and results travel through
   host memory, of which there is one buffer for the parameters and one for each device's result,
   however many shards there are.

   The shards of a DiLoCo job are its replicas, so each device runs whole replicas.

   Threads: one caller. Between two calls no device is in use. */
#ifndef GM_TRAIN_DATA_PARALLEL_H
#define GM_TRAIN_DATA_PARALLEL_H

#include "train/local/placement.h"
#include "train/step.h"

struct gm_data_parallel;

/* The placement has at least two devices in use. It and `composed` must outlive the result.
   `now_ns` is a monotonic clock for any thread, by which the devices' speeds are measured. */
enum gm_status gm_data_parallel_new(const struct gm_composed *composed,
                                    const struct gm_placement *placement, uint64_t (*now_ns)(void),
                                    struct gm_data_parallel **out,
                                    struct gm_error *err) GM_MUST_USE;
void gm_data_parallel_free(struct gm_data_parallel *all); /* NULL is allowed */

/* gm_step_reduce over all devices; the step's executor is the main device's. If several shards
   fail, the failure is that of the first, as it is on one device. */
enum gm_status gm_data_parallel_reduce(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_step_results *out,
                                       struct gm_error *err) GM_MUST_USE;

/* How many shards a device of the placement has computed so far. */
uint64_t gm_data_parallel_shard_count(struct gm_data_parallel *all, uint32_t device);

#endif
