/* A step's manifest lists the Merkle roots of its input state, and of every task's trace and
   outputs. The step's commit can be derived from it, and so can each of its tasks. All evidence
   begins with the manifest. The functions are pure.

   Under DiLoCo, the roots of the round's weights follow those of the input state, and a state root
   covers them too. There are three exceptions. Before a replica's first step, the root covers only
   the weights, from which the state is derived. After its last step, the root covers the outputs of
   the PACK task. An evaluation has only the weights, both before and after.

   The output roots of a rollout task are followed by the root of the answers that it has read. */
#ifndef GM_SEGMENT_MANIFEST_H
#define GM_SEGMENT_MANIFEST_H

#include "verification/segment/evidence.h"

/* All pointers in a manifest are borrowed. */
struct gm_manifest {
    const struct gm_recipe *recipe;
    const struct gm_recipe_programs *programs;
    uint32_t step;
    /* The roots of the input state come first, and then each task's trace root and output roots. */
    const struct gm_hash *roots;
    /* the bits of the f32 training loss; the commit's losses are made from this and
       `evaluations` */
    uint32_t loss;
    /* These are the results of the evaluations before and after the step, as evidence encodes them.
       Each task's outputs are two little-endian words, which are zero if the step has no such
       evaluation. */
    const uint8_t *evaluations;
};

size_t gm_manifest_evaluations_bytes(const struct gm_recipe *recipe);
/* Returns the byte offset in `evaluations` of one output of an evaluation task. */
size_t gm_manifest_evaluation_offset(const struct gm_manifest *manifest, struct gm_task_id id,
                                     uint32_t output);

/* Returns the number of input roots, which come before those of the tasks. */
uint32_t gm_manifest_input_count(const struct gm_recipe *recipe, uint32_t step);
/* Returns the index of a task's first root. If `task` is the number of tasks, that is the number of
   all roots. */
size_t gm_manifest_task_root_index(const struct gm_recipe *recipe, uint32_t step, uint32_t task);
const struct gm_hash *gm_manifest_task_trace_root(const struct gm_manifest *manifest,
                                                  uint32_t task);
/* Returns the roots of the update task's outputs. The step must have an update. */
const struct gm_hash *gm_manifest_state_after(const struct gm_manifest *manifest);

/* Writes the roots of the state after the step, from which the commit's gm_state_root is made.
   Returns their count, which is at most gm_manifest_input_count. */
uint32_t gm_manifest_end_state_roots_copy(const struct gm_manifest *manifest, struct gm_hash *out);

const struct gm_program *gm_manifest_program(const struct gm_manifest *manifest, uint32_t task);
/* Rebuilds one task of the step. On success, the caller frees it with gm_task_fini. */
enum gm_status gm_manifest_task(const struct gm_manifest *manifest, uint32_t task,
                                struct gm_task *out, struct gm_error *err) GM_MUST_USE;
/* Computes the root of a task's outputs, which the task's attestation must match. */
enum gm_status gm_manifest_outputs_root(const struct gm_manifest *manifest, uint32_t task,
                                        struct gm_hash *out, struct gm_error *err) GM_MUST_USE;

/* Returns whether the blob holds the sampled answers that a step has committed to, and whether the
   rollout tasks chose exactly those. */
bool gm_manifest_answers_match(const struct gm_recipe *recipe, const struct gm_step_fed *fed,
                               struct gm_bytes blob);

/* Returns the step's commit as derived from the manifest, without the attestations. */
struct gm_step_commit gm_manifest_commitment_make(const struct gm_manifest *manifest);

/* Encodes the manifest as the start of the evidence, in which `part_count` more items follow. */
void gm_manifest_encode(const struct gm_manifest *manifest, uint32_t part_count,
                        struct gm_buf *out);
/* Reads the manifest at the start of evidence. `out` points into the reader's bytes. Returns
   GM_INVALID if it is malformed, and GM_UNTRUSTED if it does not match `evidence->commit`. */
enum gm_status gm_manifest_read(struct gm_cbor_reader *r, const struct gm_evidence_case *evidence,
                                struct gm_manifest *out) GM_MUST_USE;

#endif
