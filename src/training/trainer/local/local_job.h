/* A whole job in one process: runs the job's graph of tasks by the executor that workers use, on
   one device or with its shards spread over several. The market must end in the same state, to the
   hash. */
#ifndef GM_TRAINER_LOCAL_LOCAL_JOB_H
#define GM_TRAINER_LOCAL_LOCAL_JOB_H

#include <stdatomic.h>

#include "training/executor/executor.h"
#include "training/job/best.h"
#include "training/trainer/local/placement.h"
#include "training/trainer/parallel/data_parallel.h"

/* Of DPO: means over the validation pairs, and the share of them whose chosen answer has the higher
   reward. NaN: not known. */
struct gm_rewards {
    float chosen, rejected, accuracy;
};

/* What a caller learns and decides in the middle of a DiLoCo round. */
struct gm_round_watch {
    const atomic_bool *cancelled; /* ends the round after an inner step; NULL: nothing does */
    /* After each inner step on the main device, in the caller's thread; may be NULL. */
    void (*stepped)(void *ctx, uint32_t replica, uint32_t job_step, float loss);
    void *ctx;
};

/* For a DiLoCo job, steps are rounds. */
struct gm_local {
    const struct gm_composed *composed; /* not owned */
    const struct gm_recipe *recipe;     /* of the running step; else the job's */
    struct gm_blob_store *store;        /* not owned: programs, data, given weights, checkpoints */
    struct gm_device *device;           /* not owned */
    struct gm_executor *executor;
    struct gm_data_parallel *parallel;  /* NULL: there is one device */
    struct gm_parallel_member *members; /* of `parallel`, and then one without an executor */
    struct gm_local_memory memory;
    struct gm_decode_device decoder; /* of GRPO */
    uint32_t step;                   /* the state is the one before this step */
    struct gm_hash *state;           /* state_count roots; every tensor is held in the executor */
    bool state_held;
    float loss_first; /* mean loss of step 0; NaN: not known yet */
    float loss_last;
    float loss_validation; /* of the newest evaluation */
    float grad_norm;       /* of the newest step, before clipping */
    struct gm_best best;
    struct gm_rewards rewards;
    /* Of DPO: the recipe's evaluation with the rewards as a third output, and its blob, held. */
    struct gm_program *rewards_program;
    struct gm_hash rewards_name;
    struct gm_round_watch watch;
    atomic_uint inner_steps; /* of all replicas, since the job was started or resumed */
};

/* The state is empty until _start or _resume. */
enum gm_status gm_local_new(const struct gm_composed *composed, struct gm_device *device,
                            struct gm_local **out, struct gm_error *err) GM_MUST_USE;
/* Lets the placement's other devices compute shards, evaluations and answers too, before the job
   has a state. Its main device is the job's own. The placement must outlive the job. `now_ns` is a
   monotonic clock. */
enum gm_status gm_local_spread(struct gm_local *local, const struct gm_placement *placement,
                               uint64_t (*now_ns)(void), struct gm_error *err) GM_MUST_USE;
void gm_local_free(struct gm_local *local); /* NULL is allowed */

/* The job's first state. */
enum gm_status gm_local_start(struct gm_local *local, struct gm_error *err) GM_MUST_USE;
/* What the step's batch gives at the present state, of a job composed for GM_COMPOSE_GRADIENTS:
   outputs "loss" and "count", then the gradients of all parameters, all as sums over the batch.
   gm_task_result_drop on success. */
enum gm_status gm_local_gradients(struct gm_local *local, struct gm_task_result *out,
                                  struct gm_error *err) GM_MUST_USE;
/* One step: gradients of all shards, their reductions, the update, which is written over the state:
   when it fails, GM_DIVERGED included, there is none any more, but for what was saved. A round that
   is cancelled, with GM_CANCELLED, leaves the state as it was. */
enum gm_status gm_local_step(struct gm_local *local, struct gm_error *err) GM_MUST_USE;
/* The same with a recipe that differs from the job's in its data, and may have fewer shards. */
enum gm_status gm_local_step_of(struct gm_local *local, const struct gm_recipe *recipe,
                                struct gm_error *err) GM_MUST_USE;
/* Mean loss of the state on the validation part, into loss_validation, `best` and `rewards`. */
enum gm_status gm_local_evaluate(struct gm_local *local, struct gm_error *err) GM_MUST_USE;

/* Writes the state's tensors as blobs and then, under `path`, which of them belong to which step of
   which recipe. A crash in between leaves the checkpoint before. */
enum gm_status gm_local_save(struct gm_local *local, const char *path,
                             struct gm_error *err) GM_MUST_USE;
/* Returns whether the checkpoint is of this recipe, and not later than `step`. */
bool gm_local_state_is_behind(const char *path, const struct gm_hash *recipe, uint32_t step);
/* GM_NOT_FOUND: there is none; GM_STALE: it is of another recipe. */
enum gm_status gm_local_resume(struct gm_local *local, const char *path,
                               struct gm_error *err) GM_MUST_USE;

/* The parameters as a canonical safetensors file, and its BLAKE3. */
enum gm_status gm_local_write_model(struct gm_local *local, const char *path, struct gm_hash *name,
                                    struct gm_error *err) GM_MUST_USE;

/* Inside this folder: undoes gm_local_spread, also one that failed. */
void gm_local_spread_free(struct gm_local *local);

/* Inside this folder: puts what _start and _resume need besides a state on the device. */
enum gm_status gm_local_frozen_load(struct gm_local *local, struct gm_error *err) GM_MUST_USE;

/* Inside this folder: writes a tensor of the state as a blob, which is held once more whether it
   was there or not. What was computed here gets its name from its bytes only now. */
enum gm_status gm_local_tensor_save(struct gm_local *local, uint32_t index, struct gm_hash *name,
                                    struct gm_error *err) GM_MUST_USE;

/* The shape of a tensor of the state. */
const struct gm_tensor_desc *gm_local_state_desc(const struct gm_local *local, uint32_t index);

#endif
