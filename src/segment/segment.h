/* A segment: consecutive steps of a job that one worker runs and commits to one by one. This is
   what broker and worker must agree on: the tasks of a step, the hash chain, the nonces and the
   draw. docs/internals/segments.md has the reasons. Pure.

   Of a DiLoCo job, everything in this folder takes the inner recipe and its programs. A segment
   then begins with the first step of a replica or of an evaluation (job/diloco.h). Of a fed job,
   what is about the tasks of one step takes that step's recipe (job/feed.h). */
#ifndef GM_SEGMENT_SEGMENT_H
#define GM_SEGMENT_SEGMENT_H

#include "job/diloco.h"
#include "job/evaluation.h"
#include "job/feed.h"
#include "trust/token/attestation.h"

enum {
    GM_SEGMENT_STEPS_MAX = 1 << 14,
    GM_SEGMENT_SHARDS_MAX = 1024,  /* of a job that runs in segments */
    GM_SEGMENT_QUERIES_MAX = 64,   /* without evidence: with so many, a broker takes no commit */
    GM_SEGMENT_CHALLENGES_MAX = 3, /* of one query */
    GM_SEGMENT_EVIDENCE_MAX = 1 << 30,
};

/* Numbers are stable. */
enum gm_segment_purpose {
    GM_SEGMENT_TRAIN = 1,   /* its last state is uploaded */
    GM_SEGMENT_REPLAY = 2,  /* it is only compared */
    GM_SEGMENT_DISPUTE = 3, /* its last step is queried, in rounds */
};

/* A lease carries its encoding in place of a task. */
struct gm_segment {
    struct gm_hash recipe;
    enum gm_segment_purpose purpose;
    uint32_t first, count; /* steps; the worker may stop earlier */
    uint32_t audit_ppm;    /* the least chance that a step is audited; 0: none is */
    uint32_t state_count;
    const struct gm_hash
        *state; /* before step `first`; of DiLoCo, the round's weights; not owned */
    /* Of DiLoCo: the updates that led to those weights, the newest first; not owned. */
    uint32_t update_count;
    const struct gm_hash *updates;
    bool untraced; /* no step is traced, except the last one of a dispute; none is audited */
};

void gm_segment_encode(const struct gm_segment *segment, struct gm_buf *out);
/* Strict. `out->state` points into the bytes. */
enum gm_status gm_segment_decode(struct gm_bytes bytes, struct gm_segment *out,
                                 struct gm_error *err) GM_MUST_USE;

/* Whether this step of it is the one that a dispute is about. */
bool gm_segment_disputes(const struct gm_segment *segment, uint32_t step);
bool gm_segment_traces(const struct gm_segment *segment, uint32_t step);

/* The root of a state, from those of its tensors. */
#define GM_STATE_ROOT_CONTEXT "gradmill 2026-12-26 state root 1"
struct gm_hash gm_state_root(const struct gm_hash *roots, size_t count);

/* ---- the tasks of a step ----
   In this order, in which each reads only earlier ones: in step 0 the evaluation of the initial
   state; the gradients; the reductions, level by level; the update; the evaluation of its state.
   The last step of a replica ends with PACK instead, and an evaluation of DiLoCo has no other task.
   An evaluation's own tasks stand in their order. A fed step has rollouts in place of the last
   evaluation, and may have nothing else. */

/* Whether the job's steps give the same bits on every worker, and all of them may be seen. */
bool gm_segment_suits(const struct gm_recipe *recipe);
uint32_t gm_segment_task_count(const struct gm_recipe *recipe, uint32_t step);
struct gm_task_id gm_segment_task(const struct gm_recipe *recipe, uint32_t step, uint32_t index);
uint32_t gm_segment_task_index(const struct gm_recipe *recipe, uint32_t step, struct gm_task_id id);
/* The index of the step's first gradient, if it has any. */
uint32_t gm_segment_first_gradient(const struct gm_recipe *recipe, uint32_t step);

/* Whether the step has gradients and an update, and whether PACK follows these. */
bool gm_segment_trains(const struct gm_recipe *recipe, uint32_t step);
bool gm_segment_packs(const struct gm_recipe *recipe, uint32_t step);

/* Whether its worker uploads what a segment that was leased for TRAIN has left after so many steps:
   the last state, or the result of a whole replica. */
bool gm_segment_uploads(const struct gm_segment *segment, const struct gm_recipe *recipe,
                        uint32_t count);

/* The operations of a job's steps. */
struct gm_segment_cost {
    uint64_t step_flops;     /* without evaluations */
    uint64_t evaluate_flops; /* of all tasks of one evaluation */
    /* Of a fed job, whose `step_flops` are those of the largest step with its rollouts. */
    struct gm_feed_cost fed;
};
struct gm_segment_cost gm_segment_cost(const struct gm_recipe *recipe,
                                       const struct gm_recipe_programs *programs);
/* Of steps [first, first + count), with their evaluations; saturates. */
uint64_t gm_segment_flops(const struct gm_recipe *recipe, struct gm_segment_cost cost,
                          uint32_t first, uint32_t count);

/* ---- commits ---- */

#define GM_STEP_NO_LOSS UINT32_MAX

/* What a step of a fed job took and gave. */
struct gm_step_fed {
    struct gm_feed feed;
    struct gm_hash answers; /* over the roots of the rollouts' first inputs */
    struct gm_hash results; /* over those of their outputs that are shown */
};
enum { GM_STEP_FED_BYTES = GM_FEED_ENCODED_BYTES + 2 * GM_HASH_SIZE };
void gm_step_fed_store(const struct gm_step_fed *fed, uint8_t out[static GM_STEP_FED_BYTES]);
struct gm_step_fed gm_step_fed_load(const uint8_t bytes[static GM_STEP_FED_BYTES]);
/* Returns what a broker keeps of it. That has no lengths, but its `answers` cover them, so two runs
   have the same input only if they claim the same lengths. */
struct gm_step_fed gm_step_fed_kept(const struct gm_step_fed *fed);

/* What a worker needs for the next step of a fed job. */
struct gm_step_input {
    struct gm_feed feed;
    struct gm_hash answers_blob; /* of the run that it checks; zeros: it decodes */
};

/* What a worker says of a step. Only the attestations depend on who it is. */
struct gm_step_commit {
    struct gm_hash trace; /* over the trace root and the output roots of every task */
    struct gm_hash state; /* gm_state_root after the step (segment/manifest.h) */
    uint32_t loss;        /* bits of an f32: the update's mean loss */
    /* The same on the validation data, of the state before and after; or GM_STEP_NO_LOSS. A fed
       step has 64 bits of a hash here, which only who has run its rollouts knows. */
    uint32_t validation[2];
    struct gm_step_fed fed; /* zeros unless the job is fed */
    uint32_t task_count;
    const struct gm_hash *attestations; /* the hash of each task's token; not owned */
};

enum {
    GM_STEP_COMMIT_HEAD_BYTES = 2 * GM_HASH_SIZE + 12
}; /* then `fed`, its lengths, and the attestations */
void gm_step_commit_encode(const struct gm_step_commit *commit, struct gm_buf *out);
/* Takes the commit of this step from the front of `bytes`, and points into them. */
enum gm_status gm_step_commit_take(const struct gm_recipe *recipe, uint32_t step,
                                   struct gm_bytes *bytes, struct gm_step_commit *out,
                                   struct gm_error *err) GM_MUST_USE;

/* The chain before a segment's first step, and after one more. */
struct gm_hash gm_segment_chain_begin(const struct gm_segment *segment);
struct gm_hash gm_segment_chain_add(const struct gm_hash *chain,
                                    const struct gm_step_commit *commit);

/* How far a segment has come. */
struct gm_segment_head {
    uint32_t count;       /* of steps */
    struct gm_hash chain; /* after them */
    struct gm_hash state;
    uint64_t fed_flops;  /* of these steps, if the job is fed */
    uint64_t last_flops; /* of the last of them */
};
struct gm_segment_head gm_segment_head_add(const struct gm_segment *segment,
                                           const struct gm_segment_cost *cost,
                                           const struct gm_segment_head *head,
                                           const struct gm_step_commit *commit);
/* What its steps are paid. */
uint64_t gm_segment_head_flops(const struct gm_segment *segment, const struct gm_recipe *recipe,
                               struct gm_segment_cost cost, const struct gm_segment_head *head);
/* What the attestation of a head says: `name`, the hash of the segment's encoding, as its task, the
   recipe as its program, state roots as inputs and outputs, and the chain as a trace with a record
   for each step. */
struct gm_work gm_segment_work(const struct gm_segment *segment, const struct gm_recipe *recipe,
                               struct gm_segment_cost cost, const struct gm_segment_head *head,
                               const struct gm_hash *name,
                               const uint8_t lease[static GM_TOKEN_ID_BYTES]);

/* ---- the draw ---- */

/* Goes so many steps back in the chain of nonces. One before the first step's is the lease's
   `audit`; the broker's secret (gm_audit_nonce) is that of the last step that the lease allows. */
void gm_segment_nonce_back(uint8_t nonce[static GM_TOKEN_NONCE_BYTES], uint32_t steps);

enum {
    GM_SEGMENT_STAKE_PPM = 1500000, /* a step's chance of an audit, times its share of the work */
    GM_SEGMENT_OUTPUTS_EVERY = 4, /* audits: at 8B the outputs make an answer nine times as large */
};

/* The chance that the step is audited, in parts of a million. */
uint32_t gm_segment_audit_ppm(const struct gm_segment *segment, const struct gm_recipe *recipe,
                              struct gm_segment_cost cost, uint32_t step);
/* Returns that chance for the step that has led to `head`, in a job of any kind. */
uint32_t gm_segment_head_audit_ppm(const struct gm_segment *segment, const struct gm_recipe *recipe,
                                   struct gm_segment_cost cost, const struct gm_segment_head *head);
/* One audit in so many challenges the update and a reduction. */
uint32_t gm_segment_sums_every(const struct gm_recipe *recipe);

struct gm_segment_draw {
    uint32_t count;                            /* 0: the step is not audited */
    uint32_t tasks[GM_SEGMENT_CHALLENGES_MAX]; /* ascending */
    bool outputs; /* tiles of the outputs are drawn from the gradient or evaluation, too */
};
/* Of the step with this feed that has led to `head`. It takes the job's recipe and the step's
   nonce. */
struct gm_segment_draw gm_segment_draw(const struct gm_segment *segment,
                                       const struct gm_recipe *recipe, struct gm_segment_cost cost,
                                       const struct gm_feed *feed,
                                       const struct gm_segment_head *head,
                                       const uint8_t nonce[static GM_TOKEN_NONCE_BYTES]);

#endif
