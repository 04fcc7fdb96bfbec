/* A step's manifest: the roots of its input state, and of every task's trace and outputs. The
   step's commit follows from it, and so does each of its tasks. All evidence begins with it. Pure.

   Under DiLoCo the round's weights stand behind the input state, and a state root covers them, too.
   There are three exceptions. Before a replica's first step the root is that of the weights alone,
   from which the state follows. After its last step it is that of PACK's outputs. And an evaluation
   has the weights alone, before and after.

   Behind the outputs of a rollout task stands the root of the answers that it has read. */
#ifndef GM_SEGMENT_MANIFEST_H
#define GM_SEGMENT_MANIFEST_H

#include "segment/evidence.h"

/* Nothing is owned. */
struct gm_manifest {
    const struct gm_recipe *recipe;
    const struct gm_recipe_programs *programs;
    uint32_t step;
    /* The input state; then for each task its trace root and the roots of its outputs. */
    const struct gm_hash *roots;
    /* Bits of the outputs that the commit's losses are made from. */
    uint32_t loss;
    /* The results of the evaluations before and after the step, as evidence has them: each task's
       outputs are two little-endian words, and zeros where the step has no such evaluation. */
    const uint8_t *evaluations;
};

size_t gm_manifest_evaluations_bytes(const struct gm_recipe *recipe);
/* Where an output of an evaluation's task stands among those bytes. */
size_t gm_manifest_evaluation_at(const struct gm_manifest *manifest, struct gm_task_id id,
                                 uint32_t output);

/* The roots that stand before those of the tasks. */
uint32_t gm_manifest_input_count(const struct gm_recipe *recipe, uint32_t step);
/* Where a task's roots begin; for the count of tasks, the count of all roots. */
size_t gm_manifest_at(const struct gm_recipe *recipe, uint32_t step, uint32_t task);
const struct gm_hash *gm_manifest_trace(const struct gm_manifest *manifest, uint32_t task);
/* The update's outputs, of a step that has one. */
const struct gm_hash *gm_manifest_state_after(const struct gm_manifest *manifest);

/* Writes the roots whose gm_state_root the commit names, and returns their count, which is never
   more than gm_manifest_input_count. */
uint32_t gm_manifest_roots_after(const struct gm_manifest *manifest, struct gm_hash *out);

const struct gm_program *gm_manifest_program(const struct gm_manifest *manifest, uint32_t task);
/* On success gm_task_fini. */
enum gm_status gm_manifest_task(const struct gm_manifest *manifest, uint32_t task,
                                struct gm_task *out, struct gm_error *err) GM_MUST_USE;
/* What the task's attestation must say. */
enum gm_status gm_manifest_outputs_root(const struct gm_manifest *manifest, uint32_t task,
                                        struct gm_hash *out, struct gm_error *err) GM_MUST_USE;

/* Whether the blob has the committed answers of a step, and the rollouts have chosen just those. */
bool gm_manifest_answers_fit(const struct gm_recipe *recipe, const struct gm_step_fed *fed,
                             struct gm_bytes blob);

/* Without the attestations. */
struct gm_step_commit gm_manifest_commit(const struct gm_manifest *manifest);

/* Begins evidence, of which `part_count` items follow. */
void gm_manifest_encode(const struct gm_manifest *manifest, uint32_t part_count,
                        struct gm_buf *out);
/* Reads that beginning, and points into the reader's bytes. GM_INVALID: it is malformed.
   GM_UNTRUSTED: it is not the manifest of the case's commit. */
enum gm_status gm_manifest_read(struct gm_cbor_reader *r, const struct gm_evidence_case *evidence,
                                struct gm_manifest *out) GM_MUST_USE;

#endif
