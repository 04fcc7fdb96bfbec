/* Data parallelism inside one machine, for `train` and for a worker's segments. Each device that
   takes part is called a member.

   The main device keeps the state, adds all results by the job's fixed tree and runs the update, so
   the bits do not depend on which device computed a shard. Every other member has the frozen
   weights and a copy of the parameters. Parameters and results travel through host memory, of which
   each member has one block, however many shards there are.

   The shards of a DiLoCo job's outer recipe are its replicas, so there each device runs whole
   replicas.

   There is one calling thread, which drives the main device. Each other member has a thread while
   shards, evaluations or completions are computed. At all other times no member is in use. */
#ifndef GM_TRAINER_PARALLEL_DATA_PARALLEL_H
#define GM_TRAINER_PARALLEL_DATA_PARALLEL_H

#include "foundations/base/guest.h"
#include "training/executor/tensor_block.h"
#include "training/rollout/decode.h"
#include "training/trainer/job_memory.h"
#include "training/trainer/step.h"

/* One device's role in a data-parallel job. The caller sets the first four fields, and zeroes the
   rest. */
struct gm_parallel_member {
    const char *name;             /* a prefix for its error messages; may be NULL */
    struct gm_executor *executor; /* must have the budget from `memory` */
    const struct gm_local_memory *memory;
    const struct gm_guest *guest; /* its thread's priority and pausing; may be NULL */

    struct gm_error failure; /* the first error since the caller last cleared it */
    uint64_t shard_count;    /* how many shards it has computed */

    struct gm_task_result params; /* the device's copy of the parameters */
    struct gm_tensor_block block; /* host memory for sending its results */
    struct gm_decode_device decoder;
};

/* Frees the member's memory on its device and on the host, but not its executor. */
void gm_parallel_member_fini(struct gm_parallel_member *member);

struct gm_data_parallel;

/* `now_ns` is a thread-safe monotonic clock, with which the devices' speeds are measured. */
enum gm_status gm_data_parallel_new(uint64_t (*now_ns)(void), struct gm_data_parallel **out,
                                    struct gm_error *err) GM_MUST_USE;
/* Must be called before the main device is closed. NULL is allowed. */
void gm_data_parallel_free(struct gm_data_parallel *all);

/* Sets the devices for the following steps. The first is the main device, and must never change. */
void gm_data_parallel_members_set(struct gm_data_parallel *all,
                                  struct gm_parallel_member *const *members, uint32_t count);
/* Returns whether the job runs on more than one device. `all` may be NULL. */
bool gm_data_parallel_is_multi_device(const struct gm_data_parallel *all);
/* Returns how many shards the device with index `member` has computed so far. */
uint64_t gm_data_parallel_shard_count(const struct gm_data_parallel *all, uint32_t member);

struct gm_parallel_shards {
    /* Computes one shard. It runs in a device's own thread, and gets a `step` with that device's
       executor and without the `ran` callback. */
    enum gm_status (*compute)(const struct gm_step *step, uint32_t shard,
                              struct gm_task_result *out, struct gm_error *err);
    /* This optional callback runs in the caller's thread, in the order of the shards, once a result
       is on the main device. It may replace the result. */
    enum gm_status (*arrived)(const struct gm_step *step, uint32_t shard,
                              struct gm_task_result *result, struct gm_error *err);
};

/* Like gm_step_reduce, but computes the shards on all devices. The step's executor is the main
   device's. If several shards fail, it returns the first one's error, as a single device would. */
enum gm_status gm_data_parallel_reduce(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_parallel_shards shards,
                                       struct gm_step_results *out,
                                       struct gm_error *err) GM_MUST_USE;

struct gm_parallel_tasks {
    uint32_t count;
    /* Runs one task. It is called in any device's thread, with that device's executor in `step`. */
    enum gm_status (*run)(void *ctx, const struct gm_step *step, uint32_t task,
                          struct gm_error *err);
    void *ctx;
};

/* Runs each task of an evaluation once, on any device, after giving it the step's parameters. If
   several fail, it returns the first one's error. If `all` is NULL, the main device runs them
   alone. */
enum gm_status gm_data_parallel_evaluate(struct gm_data_parallel *all, const struct gm_step *step,
                                         struct gm_parallel_tasks tasks,
                                         struct gm_error *err) GM_MUST_USE;

/* Like gm_step_decode, but divides the completions among the devices that can generate text.
   `answered` is called from their threads, one call at a time. If `all` is NULL, the main device
   works alone. */
enum gm_status gm_data_parallel_decode(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_decoding decoding,
                                       const struct gm_decode_request *requests, size_t count,
                                       struct gm_error *err) GM_MUST_USE;

#endif
