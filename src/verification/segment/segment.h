/* A segment is a run of consecutive steps of a job, which one worker computes and commits to one by
   one. This file has what broker and worker must agree on: the tasks of a step, the hash chain, the
   nonces, and the random choice of steps to audit. docs/internals/segments.md has the reasons. The
   functions are pure.

   For a DiLoCo job, everything in this folder takes the inner recipe and its programs. A segment
   then begins with the first step of a replica or of an evaluation (job/diloco.h). For a fed job,
   whose buyer supplies each step's data, functions about the tasks of one step take that step's
   recipe (job/feed.h). */
#ifndef GM_SEGMENT_SEGMENT_H
#define GM_SEGMENT_SEGMENT_H

#include "foundations/trust/token/attestation.h"
#include "training/job/diloco.h"
#include "training/job/evaluation.h"
#include "training/job/feed.h"

enum {
    GM_SEGMENT_STEPS_MAX = 1 << 14,
    GM_SEGMENT_SHARDS_MAX = 1024, /* A job with more shards cannot run in segments. */
    /* With this many unanswered queries, a broker accepts no more commits. */
    GM_SEGMENT_QUERIES_MAX = 64,
    GM_SEGMENT_CHALLENGES_MAX = 3, /* the most challenges in one query */
    GM_SEGMENT_EVIDENCE_MAX = 1 << 30,
};

/* These say why a segment is run. Their numbers must not change. */
enum gm_segment_purpose {
    GM_SEGMENT_TRAIN = 1,  /* The segment trains the job, and its last state is uploaded. */
    GM_SEGMENT_REPLAY = 2, /* The segment is only compared with another worker's run. */
    /* The segment is rerun so that its last step can be queried, in rounds. */
    GM_SEGMENT_DISPUTE = 3,
};

/* Describes the steps that a worker is to run. A lease carries this, encoded, instead of a task. */
struct gm_segment {
    struct gm_hash recipe;
    enum gm_segment_purpose purpose;
    uint32_t first, count; /* the range of steps; the worker may stop earlier */
    uint32_t audit_ppm;    /* the minimum probability that a step is audited, or 0 for no audits */
    uint32_t state_count;
    const struct gm_hash *state; /* roots of the start state, or DiLoCo's weights; not owned */
    /* In DiLoCo, these are the updates that led to the round's weights, newest first. They are not
       owned. */
    uint32_t update_count;
    const struct gm_hash *updates;
    /* No step is audited, and none has its tensors hashed except the last step of a dispute. */
    bool untraced;
};

void gm_segment_encode(const struct gm_segment *segment, struct gm_buf *out);
/* Decodes a segment strictly. `out->state` points into the bytes. */
enum gm_status gm_segment_decode(struct gm_bytes bytes, struct gm_segment *out,
                                 struct gm_error *err) GM_MUST_USE;

/* Returns whether `step` is the one that this segment's dispute is about. */
bool gm_segment_step_is_disputed(const struct gm_segment *segment, uint32_t step);
bool gm_segment_step_is_traced(const struct gm_segment *segment, uint32_t step);

/* A state's root is a hash over the roots of its tensors, with this context string. */
#define GM_STATE_ROOT_CONTEXT "gradmill 2026-12-26 state root 1"
struct gm_hash gm_state_root(const struct gm_hash *roots, size_t count);

/* ---- the tasks of a step ----
   The tasks have this order, in which each reads only from earlier ones: in step 0, the evaluation
   of the initial state; the gradients; the reductions, level by level; the update; and the
   evaluation of the new state. The last step of a DiLoCo replica ends with PACK instead, and a
   DiLoCo evaluation has no other task. The tasks of one evaluation keep their own order. A fed step
   has rollouts in place of the last evaluation, and may have nothing else. */

/* Returns whether the job can run in segments. Its steps must give the same bits on every worker,
   and have no private data and not too many shards. */
bool gm_segment_suits(const struct gm_recipe *recipe);
uint32_t gm_segment_task_count(const struct gm_recipe *recipe, uint32_t step);
struct gm_task_id gm_segment_task(const struct gm_recipe *recipe, uint32_t step, uint32_t index);
uint32_t gm_segment_task_index(const struct gm_recipe *recipe, uint32_t step, struct gm_task_id id);
/* Returns the index of the step's first gradient task, if it has any. */
uint32_t gm_segment_first_gradient(const struct gm_recipe *recipe, uint32_t step);

/* These return whether the step has gradients and an update, and whether it ends with the PACK task
   of a DiLoCo replica. */
bool gm_segment_step_trains(const struct gm_recipe *recipe, uint32_t step);
bool gm_segment_step_ends_replica(const struct gm_recipe *recipe, uint32_t step);

/* Returns whether the worker uploads a result after `count` steps of a segment that was leased for
   training. That result is the last state, or the result of a whole DiLoCo replica. */
bool gm_segment_result_is_uploaded(const struct gm_segment *segment, const struct gm_recipe *recipe,
                                   uint32_t count);

/* Counts the floating-point operations of a job's steps. */
struct gm_segment_cost {
    uint64_t step_flops;     /* one step, without evaluations */
    uint64_t evaluate_flops; /* all tasks of one evaluation */
    /* This is set for a job that the buyer feeds with data. Its `step_flops` are then those of the
       largest step, including rollouts. */
    struct gm_feed_cost fed;
};
struct gm_segment_cost gm_segment_cost(const struct gm_recipe *recipe,
                                       const struct gm_recipe_programs *programs);
/* Returns the operations of steps [first, first + count) with their evaluations, saturating on
   overflow. */
uint64_t gm_segment_flops(const struct gm_recipe *recipe, struct gm_segment_cost cost,
                          uint32_t first, uint32_t count);

/* ---- commits ---- */

#define GM_STEP_NO_LOSS UINT32_MAX

/* The input and the results of one step of a fed job, whose buyer supplies each step's data. */
struct gm_step_fed {
    struct gm_feed feed;
    /* a hash over the roots of the rollout tasks' first inputs, which are the sampled answers */
    struct gm_hash answers;
    struct gm_hash results; /* a hash over the roots of the rollout tasks' outputs that are shown */
};
enum { GM_STEP_FED_BYTES = GM_FEED_ENCODED_BYTES + 2 * GM_HASH_SIZE };
void gm_step_feed_record_encode(const struct gm_step_fed *fed,
                                uint8_t out[static GM_STEP_FED_BYTES]);
struct gm_step_fed gm_step_feed_record_decode(const uint8_t bytes[static GM_STEP_FED_BYTES]);
/* Returns the part of `fed` that a broker stores. It lacks the answers' lengths, but its hash
   `answers` covers them, so two runs have the same input only if they claim the same lengths. */
struct gm_step_fed gm_step_fed_stored_form(const struct gm_step_fed *fed);

/* Holds what a worker needs for the next step of a job that the buyer feeds with data. */
struct gm_step_input {
    struct gm_feed feed;
    /* the answers of the run that this worker checks, or zeros if it samples its own */
    struct gm_hash answers_blob;
};

/* A commit is a worker's binding claim about the results of one step. Only the attestations depend
   on which worker it is. */
struct gm_step_commit {
    struct gm_hash trace; /* a hash over the trace root and the output roots of every task */
    struct gm_hash state; /* gm_state_root after the step (segment/manifest.h) */
    uint32_t loss;        /* the update's mean loss, as the bits of an f32 */
    /* These are the validation losses of the states before and after the step, as f32 bits, or
       GM_STEP_NO_LOSS. A fed step instead has 64 bits of a hash here, which only a worker that has
       run its rollouts knows. */
    uint32_t validation[2];
    struct gm_step_fed fed; /* zeros unless the buyer feeds the job with data */
    uint32_t task_count;
    const struct gm_hash *attestations; /* the hash of each task's signed attestation; not owned */
};

enum {
    GM_STEP_COMMIT_HEAD_BYTES = 2 * GM_HASH_SIZE + 12
}; /* followed by `fed`, its lengths, and the attestations */
void gm_step_commit_encode(const struct gm_step_commit *commit, struct gm_buf *out);
/* Decodes the commit of this step from the front of `bytes`, and advances them. `out` points into
   the bytes. */
enum gm_status gm_step_commit_decode_next(const struct gm_recipe *recipe, uint32_t step,
                                          struct gm_bytes *bytes, struct gm_step_commit *out,
                                          struct gm_error *err) GM_MUST_USE;

/* These return the hash chain's value before a segment's first step, and after one more commit. */
struct gm_hash gm_segment_chain_begin(const struct gm_segment *segment);
struct gm_hash gm_segment_chain_add(const struct gm_hash *chain,
                                    const struct gm_step_commit *commit);

/* A head records how far a segment has come. */
struct gm_segment_head {
    uint32_t count;       /* the number of committed steps */
    struct gm_hash chain; /* the hash chain after those steps */
    struct gm_hash state;
    uint64_t fed_flops;  /* the operations of those steps, if the buyer feeds the job */
    uint64_t last_flops; /* the operations of the last of those steps */
};
struct gm_segment_head gm_segment_head_after_step(const struct gm_segment *segment,
                                                  const struct gm_segment_cost *cost,
                                                  const struct gm_segment_head *head,
                                                  const struct gm_step_commit *commit);
/* Returns the operations that the steps up to `head` are paid for. */
uint64_t gm_segment_head_flops(const struct gm_segment *segment, const struct gm_recipe *recipe,
                               struct gm_segment_cost cost, const struct gm_segment_head *head);
/* Returns the work that a worker's attestation of `head` states. Its task is `name`, the hash of
   the segment's encoding. Its program is the recipe, its inputs and outputs are state roots, and
   its trace is the hash chain, with one record per step. */
struct gm_work gm_segment_attested_work(const struct gm_segment *segment,
                                        const struct gm_recipe *recipe, struct gm_segment_cost cost,
                                        const struct gm_segment_head *head,
                                        const struct gm_hash *name,
                                        const uint8_t lease[static GM_TOKEN_ID_BYTES]);

/* ---- choosing the steps to audit ---- */

/* Moves `steps` steps back in the hash chain of audit nonces. The nonce before the first step's is
   the lease's `audit`, and the broker's secret (gm_audit_nonce) is the nonce of the last step that
   the lease allows. */
void gm_segment_nonce_back(uint8_t nonce[static GM_TOKEN_NONCE_BYTES], uint32_t steps);

enum {
    /* A step's audit probability is 1.5 times its share of the segment's work so far. */
    GM_SEGMENT_STAKE_PPM = 1500000,
    /* Only one audit in this many checks the outputs too, which makes an answer nine times as large
       for an 8B model. */
    GM_SEGMENT_OUTPUTS_EVERY = 4,
};

/* Returns the probability that the step is audited, in parts per million. */
uint32_t gm_segment_audit_ppm(const struct gm_segment *segment, const struct gm_recipe *recipe,
                              struct gm_segment_cost cost, uint32_t step);
/* Returns the probability of an audit for the last step of `head`. It works for any kind of job. */
uint32_t gm_segment_head_audit_ppm(const struct gm_segment *segment, const struct gm_recipe *recipe,
                                   struct gm_segment_cost cost, const struct gm_segment_head *head);
/* Returns n, where one audit in n also challenges the update and a reduction. */
uint32_t gm_segment_update_audit_interval(const struct gm_recipe *recipe);

struct gm_segment_draw {
    uint32_t count; /* the number of challenged tasks, or 0 if the step is not audited */
    uint32_t tasks[GM_SEGMENT_CHALLENGES_MAX]; /* the indices of those tasks, in ascending order */
    bool outputs; /* The audit also samples tiles of the gradient's or the evaluation's outputs. */
};
/* Decides whether the last step of `head` is audited, and which of its tasks. It takes the job's
   recipe, and that step's feed and nonce. */
struct gm_segment_draw gm_segment_audited_tasks_draw(
    const struct gm_segment *segment, const struct gm_recipe *recipe, struct gm_segment_cost cost,
    const struct gm_feed *feed, const struct gm_segment_head *head,
    const uint8_t nonce[static GM_TOKEN_NONCE_BYTES]);

#endif
