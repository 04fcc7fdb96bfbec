/* Runs the steps of a segment on one device or a group, with the same bits as `train`, and makes
   the evidence for queries about them. It knows nothing of the broker or the network.

   Threads: an engine belongs to its executor's thread. State copies and held steps are immutable;
   any thread may read and free them, also after the engine is gone. */
#ifndef GM_SEGMENT_ENGINE_ENGINE_H
#define GM_SEGMENT_ENGINE_ENGINE_H

#include <stdatomic.h>

#include "drill/lie.h"
#include "segment/engine/kept_weights.h"
#include "segment/query.h"
#include "train/parallel/data_parallel.h"

/* What it points to must outlive the engine. */
struct gm_engine_config {
    struct gm_executor *executor;   /* traced; nobody else runs tasks on it meanwhile */
    const struct gm_recipe *recipe; /* of DiLoCo the inner one, and its programs */
    const struct gm_recipe_programs *programs;
    const struct gm_local_memory *memory; /* planned for GM_MEMORY_SEGMENTS */
    const struct gm_segment *segment;
    struct gm_kept_weights *weights; /* needed for DiLoCo; the round's weights are left there */
    const struct gm_model *model;    /* needed for decoding, in a fed job */
    /* Devices that compute shards and answers, with the executor's as the main one; may be NULL.
       Members may come and go between calls. */
    struct gm_data_parallel *group;

    const struct gm_key *key;
    struct gm_hash audience; /* thumbprint of the broker */
    uint8_t lease[GM_TOKEN_ID_BYTES];
    uint8_t nonce[GM_TOKEN_NONCE_BYTES]; /* the lease's, as in any attestation */
    const char *software, *version;

    const atomic_bool *stop; /* read between tasks and during checks; may be NULL */
    uint32_t copy_every;     /* steps between copies of the state; 0: by their measured times */
    enum gm_lie lie;         /* the same as was given to gm_lie_set, if any */
};

/* Sets an executor's budget and tracing for a segment. The engine does so for its own, and the
   caller for the group's other members. */
void gm_engine_executor_prepare(struct gm_executor *executor, const struct gm_local_memory *memory,
                                const struct gm_segment *segment);
/* Undoes that, for single tasks. */
void gm_engine_executor_restore(struct gm_executor *executor);

struct gm_engine;

/* Puts the segment's first state on the device, which may block. What is not there already comes
   from `start` if that is this state, and otherwise from the executor's source. `start` may be
   NULL, and DiLoCo does not use it. GM_INVALID: the segment does not fit the recipe. */
enum gm_status gm_engine_new(const struct gm_engine_config *config, struct gm_state_copy *start,
                             struct gm_engine **out, struct gm_error *err) GM_MUST_USE;
void gm_engine_free(struct gm_engine *engine); /* NULL is allowed */

/* The steps so far. */
const struct gm_segment_head *gm_engine_head(const struct gm_engine *engine);
/* The roots that the head's state is made from, valid until the next step. */
uint32_t gm_engine_root_count(const struct gm_engine *engine);
const struct gm_hash *gm_engine_state(const struct gm_engine *engine);

/* A finished step: its commit, its attestations and, if it can be queried, its input state or one
   of a few steps earlier. */
struct gm_held_step;

/* Gives the next step of a fed job what it needs. GM_INVALID: the job has no such step. */
enum gm_status gm_engine_feed(struct gm_engine *engine, const struct gm_step_input *input,
                              struct gm_error *err) GM_MUST_USE;
/* Runs the next step. GM_DIVERGED: a gradient, a reduction or the update holds NaN or infinity; in
   an evaluation that is only a loss, and a disputed step is traced whatever it holds. After any
   failure the head and the state are as before, unless the device was lost (GM_UNAVAILABLE). */
enum gm_status gm_engine_step(struct gm_engine *engine, struct gm_held_step **out,
                              struct gm_error *err) GM_MUST_USE;

uint32_t gm_held_step_number(const struct gm_held_step *step);
const struct gm_step_commit *gm_held_step_commit(const struct gm_held_step *step);
/* The token of a task, by its index in gm_segment_task. */
struct gm_bytes gm_held_step_attestation(const struct gm_held_step *step, uint32_t task);
uint64_t gm_held_step_size_bytes(const struct gm_held_step *step); /* of host memory */
/* NULL is allowed. Its memory serves a later step, so free steps early. */
void gm_held_step_free(struct gm_held_step *step);

/* Runs the step again, appends the evidence for the query to `out`, and keeps the running
   state on the host until the next step. `out` should allow GM_SEGMENT_EVIDENCE_MAX bytes. The
   caller has checked that the broker signed the challenges and was entitled to them. `*faulty` is
   set, with GM_UNTRUSTED, if the device gave other bits than before or the evidence proves it
   wrong; never under fault injection. GM_INVALID: the query does not fit the step. */
enum gm_status gm_engine_evidence(struct gm_engine *engine, const struct gm_held_step *step,
                                  const struct gm_query *query, struct gm_buf *out, bool *faulty,
                                  struct gm_error *err) GM_MUST_USE;

/* The state after the last step, for the upload and for the next segment, or the result of a whole
   replica; the caller frees it. */
enum gm_status gm_engine_state_copy(struct gm_engine *engine, struct gm_state_copy **out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
