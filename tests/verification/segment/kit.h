/* Fixtures for testing segments, the runs of consecutive steps that one worker computes: small real
   jobs, workers, and the broker's side of an audit. Unexpected failures abort, so programs without
   a test framework can use this too. */
#ifndef GM_TESTS_SEGMENT_KIT_H
#define GM_TESTS_SEGMENT_KIT_H

#include "../../gm_folder.h"
#include "training/trainer/compose/compose.h"
#include "verification/proof/fraud/fraud.h"
#include "verification/segment/engine/engine.h"
#include "verification/segment/evidence.h"

enum { KIT_STEPS = 6, KIT_HELD = 64, KIT_SAMPLES = 4 };

extern thread_local struct gm_error kit_err;
void kit_must(enum gm_status status, const char *text);
#define MUST(call) kit_must(call, #call)

/* ---- a job of KIT_STEPS steps, with its reference results from local training ---- */

struct kit_shape {
    int shards;
    int eval_every; /* The steps between evaluations, or 0 for a job without validation data. */
    bool adapter;   /* Train an adapter on a Llama, instead of a whole GPT-2. */
    int width, layers, seq; /* The model's sizes. 0 selects a tiny default. */
    int window;     /* The sliding window of an adapter's base model, or 0 for full attention. */
    bool version_3; /* Use job version 3, in which an evaluation has two tasks per shard here. */
    /* If not 0, the job uses DiLoCo with two replicas, and KIT_STEPS counts rounds. */
    int inner_steps;
};

struct kit_job {
    struct gm_folder folder;
    struct gm_blob_store *store; /* The job's blobs, including every step's state. */
    struct gm_composed composed;
    const struct gm_recipe *recipe; /* The recipe that segments run. It points to `inner`. */
    struct gm_recipe inner;
    struct gm_recipe_programs programs; /* The programs of `inner`, which segments run. */
    struct gm_hash *states[KIT_STEPS + 1];
    /* The losses as f32 bit patterns, as in a commit. */
    uint32_t losses[KIT_STEPS], validations[KIT_STEPS + 1];
};

void kit_job_open(struct kit_job *job, struct kit_shape shape);
void kit_job_close(struct kit_job *job);
/* Replaces a tensor of the state before `step` with one whose elements all have the bit pattern
   `bits`. */
void kit_state_tensor_fill(struct kit_job *job, uint32_t step, uint32_t tensor, uint32_t bits);

/* ---- a worker ---- */

struct kit_worker {
    struct kit_job *job;
    struct gm_key key;
    struct gm_device *device;
    struct gm_executor *executor;
    atomic_bool stop;
    uint64_t fetched; /* The number of tensors that the worker has fetched. */
    uint64_t fetched_bytes;
    struct gm_kept_weights weights;
    enum gm_lie lie;
    uint32_t copy_every; /* The steps between copies of the state for audits. 0 means every step. */
    struct gm_segment segment;
    struct gm_local_memory memory;
    /* The worker's group of devices, or NULL if it has one device. */
    struct gm_data_parallel *group;
    struct gm_engine *engine;
    /* What the worker keeps of each step for audits, indexed by step. */
    struct gm_held_step *held[KIT_HELD];
    struct gm_hash before[KIT_HELD];
};

void kit_worker_open(struct kit_worker *worker, struct kit_job *job, uint8_t name, enum gm_lie lie);
void kit_worker_close(struct kit_worker *worker);
/* Ends the worker's previous segment, if any, and begins this one. A purpose of 0 means
   training. */
void kit_segment_begin(struct kit_worker *worker, struct gm_segment segment,
                       struct gm_state_copy *start);
enum gm_status kit_segment_try_begin(struct kit_worker *worker, struct gm_segment segment,
                                     struct gm_state_copy *start) GM_MUST_USE;
/* Ends the segment, and leaves nothing on the device. */
void kit_device_clear(struct kit_worker *worker);
enum gm_status kit_step(struct kit_worker *worker) GM_MUST_USE;
/* Runs a segment of `count` steps from `first`, in which every step can be audited. */
void kit_segment_run(struct kit_worker *worker, uint32_t first, uint32_t count);

/* Describes one bit that a cheating worker flips in every run of one task. */
struct kit_flip {
    struct gm_task_id
        task; /* The step's tasks of this kind all flip it, but in an evaluation only this one. */
    uint32_t output;
    uint64_t element;
};
/* Makes the worker flip this bit, which only one worker can do at a time. Open the worker with
   KIT_LIE, so that it does not report itself as faulty. */
void kit_bit_flip_set(struct kit_worker *worker, struct kit_flip flip);
#define KIT_LIE GM_LIE_STATE

/* ---- the broker's side of an audit ---- */

struct kit_query {
    struct kit_worker *worker;
    struct gm_evidence_case asked;
    struct gm_buf tokens[GM_SEGMENT_CHALLENGES_MAX], evidence, proof;
    struct gm_evidence_result result;
    bool faulty;
};

void kit_query_init(struct kit_query *q, struct kit_worker *worker, uint32_t step,
                    enum gm_query_kind kind);
void kit_query_fini(struct kit_query *q);
/* Adds a challenge of this task to the query. The caller sets only what it asks for, and its
   nonce. */
void kit_challenge(struct kit_query *q, uint32_t task, struct gm_challenge_token challenge);
/* Sets up the audit of a step as the broker would, with a nonce made from `seed`. */
void kit_audit_init(struct kit_query *q, struct kit_worker *worker, uint32_t step, uint32_t seed);
enum gm_status kit_evidence_make(struct kit_query *q) GM_MUST_USE;
/* Checks the worker's evidence. Aborts unless there is a valid fraud proof against the worker
   exactly if the outcome is GM_AUDIT_WRONG. */
enum gm_status kit_evidence_check(struct kit_query *q, struct gm_bytes evidence) GM_MUST_USE;
/* Runs a whole audit of the step: kit_audit_init(), kit_evidence_make() and kit_evidence_check().
 */
struct gm_evidence_result kit_audit(struct kit_worker *worker, uint32_t step, uint32_t seed);

#endif
