/* The engine runs the steps of a segment on one device or a group of devices, with the same bits as
   `train`. It also builds the evidence for the broker's queries about those steps, but knows
   nothing of the broker or the network.

   An engine belongs to its executor's thread. State copies and held steps are immutable, and any
   thread may read and free them, even after the engine is gone. */
#ifndef GM_SEGMENT_ENGINE_ENGINE_H
#define GM_SEGMENT_ENGINE_ENGINE_H

#include <stdatomic.h>

#include "training/trainer/parallel/data_parallel.h"
#include "verification/drill/lie.h"
#include "verification/segment/engine/kept_weights.h"
#include "verification/segment/query.h"

/* Everything that the config points to must outlive the engine. */
struct gm_engine_config {
    /* The executor must trace its tasks, and nobody else may use it meanwhile. */
    struct gm_executor *executor;
    /* For DiLoCo, this is the inner recipe, and `programs` are the inner programs. */
    const struct gm_recipe *recipe;
    const struct gm_recipe_programs *programs;
    const struct gm_local_memory *memory; /* the memory plan, made with GM_MEMORY_SEGMENTS */
    const struct gm_segment *segment;
    /* DiLoCo needs this cache, and the engine leaves the round's weights in it. */
    struct gm_kept_weights *weights;
    /* needed for decoding, in a job that the buyer feeds with prompts */
    const struct gm_model *model;
    /* These devices share the shards and the decoding, with the executor's as the main one. The
       group may be NULL, and its members may change between calls. */
    struct gm_data_parallel *group;

    const struct gm_key *key;
    struct gm_hash audience; /* the thumbprint of the broker's key */
    uint8_t lease[GM_TOKEN_ID_BYTES];
    uint8_t nonce[GM_TOKEN_NONCE_BYTES]; /* the lease's nonce, which every attestation repeats */
    const char *software, *version;

    const atomic_bool *stop; /* an optional stop flag, read between tasks and during checks */
    /* steps between copies of the state to the host; 0 chooses by measured times */
    uint32_t copy_every;
    enum gm_lie lie; /* the injected fault that was given to gm_lie_set, if any */
};

/* Sets an executor's memory budget and tracing for a segment. The engine does this for its own
   executor, and the caller must for the group's other members. */
void gm_engine_executor_prepare(struct gm_executor *executor, const struct gm_local_memory *memory,
                                const struct gm_segment *segment);
/* Undoes gm_engine_executor_prepare, so that the executor can run single tasks again. */
void gm_engine_executor_restore(struct gm_executor *executor);

struct gm_engine;

/* Creates an engine and puts the segment's first state on the device, which may block. Tensors that
   are not there already come from `start` if it is that state, and otherwise from the executor's
   source. `start` may be NULL, and DiLoCo does not use it. Returns GM_INVALID if the segment does
   not fit the recipe. */
enum gm_status gm_engine_new(const struct gm_engine_config *config, struct gm_state_copy *start,
                             struct gm_engine **out, struct gm_error *err) GM_MUST_USE;
void gm_engine_free(struct gm_engine *engine); /* NULL is allowed */

/* Moves the state to host memory and lets go of the executor and the group, so that the device can
   be closed. Steps and evidence need gm_engine_attach first. */
enum gm_status gm_engine_detach(struct gm_engine *engine, struct gm_error *err) GM_MUST_USE;
void gm_engine_attach(struct gm_engine *engine, struct gm_executor *executor,
                      struct gm_data_parallel *group);

/* Returns the count, the hash chain and the state root of the steps run so far. */
const struct gm_segment_head *gm_engine_segment_head(const struct gm_engine *engine);
/* These give the tensor roots that the current state root is made from. They are valid until the
   next step. */
uint32_t gm_engine_root_count(const struct gm_engine *engine);
const struct gm_hash *gm_engine_state_roots(const struct gm_engine *engine);

/* A held step is a finished step that is kept for audits. It has its commit and its attestations.
   If it can be queried, it also has its input state, or the state from a few steps earlier. */
struct gm_held_step;

/* Supplies the buyer's data for the next step of a fed job. Returns GM_INVALID if the job allows no
   such step. */
enum gm_status gm_engine_step_input_set(struct gm_engine *engine, const struct gm_step_input *input,
                                        struct gm_error *err) GM_MUST_USE;
/* Runs the next step. Returns GM_DIVERGED if a gradient, a reduction or the update holds NaN or
   infinity. In an evaluation, such a value is only reported as the loss, and a disputed step is
   traced whatever it holds. After any failure the head and the state are as before, unless the
   device was lost (GM_UNAVAILABLE). */
enum gm_status gm_engine_step(struct gm_engine *engine, struct gm_held_step **out,
                              struct gm_error *err) GM_MUST_USE;

uint32_t gm_held_step_number(const struct gm_held_step *step);
const struct gm_step_commit *gm_held_step_commitment(const struct gm_held_step *step);
/* Returns the signed attestation of a task, given its index as in gm_segment_task. */
struct gm_bytes gm_held_step_attestation(const struct gm_held_step *step, uint32_t task);
uint64_t gm_held_step_size_bytes(const struct gm_held_step *step); /* in host memory */
/* NULL is allowed. Free steps early, since later steps reuse their memory. */
void gm_held_step_free(struct gm_held_step *step);

/* Reruns the step, and appends the evidence for the query to `out`, which should allow
   GM_SEGMENT_EVIDENCE_MAX bytes. The current training state waits in host memory until the next
   step. The caller has checked that the broker signed the challenges and was entitled to them.

   Sets `*faulty` and returns GM_UNTRUSTED if the device gave other bits than before, or the
   evidence proves it wrong; `*faulty` is never set under fault injection. Returns GM_INVALID if the
   query does not fit the step. */
enum gm_status gm_engine_evidence(struct gm_engine *engine, const struct gm_held_step *step,
                                  const struct gm_query *query, struct gm_buf *out, bool *faulty,
                                  struct gm_error *err) GM_MUST_USE;

/* Gets a host copy of the state after the last step, for the upload and for the next segment. After
   a whole DiLoCo replica, it gets the replica's result instead. The caller frees the copy. */
enum gm_status gm_engine_state_copy(struct gm_engine *engine, struct gm_state_copy **out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
