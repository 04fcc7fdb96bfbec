/* Declares the internals that the files of the segment engine share. */
#ifndef GM_SEGMENT_ENGINE_STATE_H
#define GM_SEGMENT_ENGINE_STATE_H

#include "training/trainer/step.h"
#include "verification/segment/engine/engine.h"
#include "verification/segment/manifest.h"

/* ---- state_copy.c ---- */

/* A pool makes host copies of one job's state and reuses their memory, since fresh pages cost more
   than the copying itself. It lives until its owner has freed it and all of its copies are
   freed. */
struct gm_state_pool;

enum gm_status gm_state_pool_new(const struct gm_program *update, uint32_t count,
                                 struct gm_state_pool **out, struct gm_error *err) GM_MUST_USE;
void gm_state_pool_free(struct gm_state_pool *pool); /* NULL is allowed */
/* Copies the state with these roots, which must be pinned on the device, to host memory. */
enum gm_status gm_state_pool_copy(struct gm_state_pool *pool, struct gm_executor *executor,
                                  const struct gm_hash *roots, struct gm_state_copy **out,
                                  struct gm_error *err) GM_MUST_USE;
/* Copies the first `count` outputs of any program to host memory, without an existing pool. */
enum gm_status gm_state_copy_new(const struct gm_program *program, uint32_t count,
                                 struct gm_executor *executor, const struct gm_hash *roots,
                                 struct gm_state_copy **out, struct gm_error *err) GM_MUST_USE;
/* Returns one tensor of the copy, in row-major order. */
struct gm_tensor gm_state_copy_tensor(const struct gm_state_copy *copy, uint32_t tensor);

/* ---- engine.c ---- */

struct gm_engine {
    struct gm_engine_config config;
    struct gm_state_pool *pool;
    struct gm_segment_head head;
    struct gm_hash *state; /* the input roots of the next step's manifest */
    uint32_t count;        /* how many of those roots are the training state's own tensors */
    uint32_t root_count;   /* the value that gm_engine_root_count returns */
    struct gm_state_copy *weights; /* the weights of the current DiLoCo round */
    bool on_device; /* The state is pinned on the device. Otherwise it is in `copy`. */
    /* a host copy of the current state, or NULL if none has been needed yet */
    struct gm_state_copy *copy;
    /* the latest copy made for audits, from after `newest_count` steps */
    struct gm_state_copy *newest;
    uint32_t newest_count;
    double step_ms, copy_ms; /* the durations of the last step and the last copy, or 0 if unknown */
    struct gm_step_input input; /* the buyer's data for the next step of a fed job */
    struct gm_decode_device decoder;
    struct gm_segment_cost cost;
    /* the next attestation, with the fields that all of them share filled in */
    struct gm_attestation next;
};

struct gm_held_step {
    /* the step's recipe, which points into that of the engine that ran it */
    struct gm_recipe recipe;
    /* points to this struct's recipe and arrays, and to that engine's programs */
    struct gm_manifest manifest;
    /* In a step with rollouts, `answers` is the blob of their outputs. `given` has the same layout,
       and holds the tokens that the rollout tasks read. */
    uint8_t *answers, *given;
    /* the answers' lengths once they are counted, which `recipe.feed` points to */
    uint8_t *lengths;
    struct gm_step_commit commit;
    /* the state to rerun the step from, or NULL if the step cannot be queried */
    struct gm_state_copy *input;
    uint32_t input_age;  /* the number of steps from `input` to this step's own input */
    bool skipped;        /* Fault injection made the step up instead of running it. */
    uint64_t size_bytes; /* the step's host memory, without `input` */
    struct gm_hash *roots, *attestations;
    uint8_t *evaluations; /* the storage for `manifest.evaluations` */
    struct gm_buf tokens; /* the signed attestations, in the order in which the tasks ran */
    struct gm_held_token {
        size_t at, size_bytes;
    } * places; /* where each task's attestation is in `tokens` */
};

/* Pins the first `count` tensors of a state on the device, all or none. Missing ones come from
   `copy`, or from the executor's source if that is NULL. Returns GM_UNTRUSTED if the copy's bytes
   no longer match their hashes. */
enum gm_status gm_engine_state_pin(struct gm_engine *engine, const struct gm_hash *roots,
                                   uint32_t count, const struct gm_state_copy *copy,
                                   struct gm_error *err) GM_MUST_USE;
void gm_engine_state_unpin(struct gm_engine *engine, const struct gm_hash *roots, uint32_t count);
/* Drops a task's result, except for its first `count` outputs, which stay pinned on the device and
   have their roots written to `roots`. */
void gm_engine_outputs_keep(struct gm_engine *engine, struct gm_task_result *result, uint32_t count,
                            struct gm_hash *roots);
/* Moves the current training state to the host. The next step brings it back. */
enum gm_status gm_engine_evict(struct gm_engine *engine, struct gm_error *err) GM_MUST_USE;
/* Returns GM_CANCELLED once the engine has been told to stop. */
enum gm_status gm_engine_stop_check(const struct gm_engine *engine,
                                    struct gm_error *err) GM_MUST_USE;

/* ---- round.c ---- */

/* Sets up the first state of a DiLoCo replica or evaluation. `engine->state` must begin with the
   roots of the round's weights. */
enum gm_status gm_engine_round_begin(struct gm_engine *engine, struct gm_error *err) GM_MUST_USE;

/* ---- rollouts.c ---- */

struct gm_engine_pass;

/* Allocates the buffers for a new step's sampled answers, and fetches the first run's answers if
   this run checks them. */
enum gm_status gm_engine_answer_buffers_init(struct gm_engine *engine, struct gm_held_step *step,
                                             struct gm_error *err) GM_MUST_USE;
/* Runs the rollout tasks of a pass, with the parameters in `step`. A new step decodes the answers
   first. */
enum gm_status gm_engine_rollouts_run(const struct gm_engine_pass *pass, const struct gm_step *step,
                                      struct gm_error *err) GM_MUST_USE;

/* ---- step.c ---- */

/* Switches fault injection before (`begins`) and after an INIT, APPLY or PACK task, so that only
   faults meant for that task affect it. */
void gm_engine_faults_switch(const struct gm_engine *engine, enum gm_task_kind kind, bool begins);

/* Describes one run through the tasks of a step, whose input state is pinned on the device. */
struct gm_engine_pass {
    struct gm_engine *engine;
    const struct gm_recipe *recipe; /* the recipe of this step */
    uint32_t step;
    const struct gm_hash *state;
    /* the step's record, which has the answers if the step has rollouts */
    const struct gm_held_step *held;
    /* the query that the step is rerun for, or NULL on its first run */
    const struct gm_query *query;
    /* If set, evaluation tasks run too: all of them, or those that the query asks about. */
    bool evaluates;
    bool packs;
    /* a single gradient task to run instead of the whole step, or NULL */
    const struct gm_task_id *alone;
    /* This is called after each task, while the executor still has that task's tensors as its last
       run. */
    enum gm_status (*visit)(void *ctx, uint32_t index, const struct gm_task *task,
                            const struct gm_task_result *result, struct gm_error *err);
    void *ctx;
};
/* Returns whether the evidence for the query needs this task to be rerun. */
bool gm_query_asks_about_task(const struct gm_query *query, uint32_t task);
/* Runs the pass. On success the caller drops `update`, which is the result of the update, of PACK
   or of the task `alone`, or is empty. */
enum gm_status gm_engine_step_tasks_run(const struct gm_engine_pass *pass,
                                        struct gm_task_result *update,
                                        struct gm_error *err) GM_MUST_USE;
/* Fills in a new step by running it, or under fault injection by making it up. */
enum gm_status gm_engine_step_run_and_record(struct gm_engine *engine, struct gm_held_step *step,
                                             struct gm_task_result *update,
                                             struct gm_error *err) GM_MUST_USE;

#endif
