/* Data parallelism inside one machine, for `train` and for a worker's segments.

   The main device keeps the state, adds all results by the job's fixed tree and runs the update, so
   the bits do not depend on which device computed a shard. Every other member has the frozen
   weights and a copy of the parameters. These and the results travel through host memory, of which
   each member has one block, however many shards there are.

   The shards of a DiLoCo job's outer recipe are its replicas, so there each device runs whole
   replicas.

   Threads: one caller, which drives the main device. Each other member has a thread while shards,
   evaluations or answers are computed. At all other times no member is in use. */
#ifndef GM_TRAIN_DATA_PARALLEL_H
#define GM_TRAIN_DATA_PARALLEL_H

#include "base/guest.h"
#include "executor/tensor_block.h"
#include "rollout/decode.h"
#include "train/job_memory.h"
#include "train/step.h"

/* One device's part in one job. Its owner sets the first four fields, and zeroes the rest. */
struct gm_parallel_member {
    const char *name;             /* begins the text of its failures; may be NULL */
    struct gm_executor *executor; /* has the budget of `memory` */
    const struct gm_local_memory *memory;
    const struct gm_guest *guest; /* of its thread; may be NULL */

    struct gm_error failure; /* its first one since the caller last cleared this */
    uint64_t shard_count;    /* that it has computed */

    struct gm_task_result params; /* the copy that it holds */
    struct gm_tensor_block block; /* for its results */
    struct gm_decode_device decoder;
};

/* Frees what it holds on its device and in host memory, but not the executor. */
void gm_parallel_member_fini(struct gm_parallel_member *member);

struct gm_data_parallel;

/* `now_ns` is a monotonic clock for any thread, by which the devices' speeds are measured. */
enum gm_status gm_data_parallel_new(uint64_t (*now_ns)(void), struct gm_data_parallel **out,
                                    struct gm_error *err) GM_MUST_USE;
/* Must be called before the main device is closed. NULL is allowed. */
void gm_data_parallel_free(struct gm_data_parallel *all);

/* Sets the members for the steps that follow. The first is the main device, and never changes. */
void gm_data_parallel_set(struct gm_data_parallel *all, struct gm_parallel_member *const *members,
                          uint32_t count);
/* Whether there is more than one member. NULL is allowed. */
bool gm_data_parallel_is_spread(const struct gm_data_parallel *all);
/* How many shards a member has computed so far. */
uint64_t gm_data_parallel_shard_count(const struct gm_data_parallel *all, uint32_t member);

struct gm_parallel_shards {
    /* Runs in each member's thread, with that member's executor in `step`, and without `ran`. */
    enum gm_status (*compute)(const struct gm_step *step, uint32_t shard,
                              struct gm_task_result *out, struct gm_error *err);
    /* Runs in the caller's thread, in the order of the shards, once the result is on the main
       device. It may replace the result. NULL: nothing is called. */
    enum gm_status (*arrived)(const struct gm_step *step, uint32_t shard,
                              struct gm_task_result *result, struct gm_error *err);
};

/* gm_step_reduce over all members; the step's executor is the main device's. If several shards
   fail, the failure is that of the first, as it is on one device. */
enum gm_status gm_data_parallel_reduce(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_parallel_shards shards,
                                       struct gm_step_results *out,
                                       struct gm_error *err) GM_MUST_USE;

struct gm_parallel_tasks {
    uint32_t count;
    /* Runs in any member's thread, with that member's executor in `step`. */
    enum gm_status (*run)(void *ctx, const struct gm_step *step, uint32_t task,
                          struct gm_error *err);
    void *ctx;
};

/* Runs each task of an evaluation once, on a member that has the step's parameters. If several
   fail, the failure is that of the first. If `all` is NULL, the main device runs them alone. */
enum gm_status gm_data_parallel_evaluate(struct gm_data_parallel *all, const struct gm_step *step,
                                         struct gm_parallel_tasks tasks,
                                         struct gm_error *err) GM_MUST_USE;

/* gm_step_decode, with the answers divided among the members that can sample. `answered` is called
   from their threads, one call at a time. If `all` is NULL, the main device samples alone. */
enum gm_status gm_data_parallel_decode(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_decoding decoding,
                                       const struct gm_decode_request *requests, size_t count,
                                       struct gm_error *err) GM_MUST_USE;

#endif
