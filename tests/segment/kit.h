/* Small real jobs, workers that run segments of them, and the broker's side of a query. What must
   not fail aborts, so programs without a test framework can use it too. */
#ifndef GM_TESTS_SEGMENT_KIT_H
#define GM_TESTS_SEGMENT_KIT_H

#include "../gm_folder.h"
#include "proof/fraud/fraud.h"
#include "segment/engine/engine.h"
#include "segment/evidence.h"
#include "train/compose/compose.h"

enum { KIT_STEPS = 6, KIT_HELD = 64, KIT_SAMPLES = 4 };

extern _Thread_local struct gm_error kit_err;
void kit_must(enum gm_status status, const char *text);
#define MUST(call) kit_must(call, #call)

/* ---- a job of KIT_STEPS steps, and what `train` makes of it ---- */

struct kit_shape {
    int shards;
    int eval_every;         /* 0: there is no validation data */
    bool adapter;           /* on a Llama; otherwise all of a GPT-2 is trained */
    int width, layers, seq; /* 0: tiny */
    int window;             /* of an adapter's base: keys that a query sees; 0: all */
    bool version_3;         /* an evaluation has two tasks for each shard */
    int inner_steps;        /* not 0: DiLoCo with two replicas, and KIT_STEPS counts rounds */
};

struct kit_job {
    struct gm_folder folder;
    struct gm_blob_store *store; /* has every state, too */
    struct gm_composed composed;
    const struct gm_recipe *recipe; /* what segments run: `inner` */
    struct gm_recipe inner;
    struct gm_recipe_programs programs; /* likewise */
    struct gm_hash *states[KIT_STEPS + 1];
    uint32_t losses[KIT_STEPS], validations[KIT_STEPS + 1]; /* bits, as in a commit */
};

void kit_job_open(struct kit_job *job, struct kit_shape shape);
void kit_job_close(struct kit_job *job);
/* Replaces a tensor of the state before `step` by one whose elements all have these bits. */
void kit_job_fill(struct kit_job *job, uint32_t step, uint32_t tensor, uint32_t bits);

/* ---- a worker ---- */

struct kit_worker {
    struct kit_job *job;
    struct gm_key key;
    struct gm_device *device;
    struct gm_executor *executor;
    atomic_bool stop;
    uint64_t fetched; /* tensors read from the source */
    uint64_t fetched_bytes;
    struct gm_kept_weights weights;
    enum gm_lie lie;
    uint32_t copy_every; /* 0: every step */
    struct gm_segment segment;
    struct gm_local_memory memory;
    struct gm_data_parallel *group; /* NULL: none */
    struct gm_engine *engine;
    struct gm_held_step *held[KIT_HELD]; /* by step */
    struct gm_hash before[KIT_HELD];
};

void kit_worker_open(struct kit_worker *worker, struct kit_job *job, uint8_t name, enum gm_lie lie);
void kit_worker_close(struct kit_worker *worker);
/* Ends the segment before, if any, and begins this one; a purpose of 0 is training. */
void kit_begin(struct kit_worker *worker, struct gm_segment segment, struct gm_state_copy *start);
enum gm_status kit_try(struct kit_worker *worker, struct gm_segment segment,
                       struct gm_state_copy *start) GM_MUST_USE;
/* Ends the segment, and leaves nothing on the device. */
void kit_device_clear(struct kit_worker *worker);
enum gm_status kit_step(struct kit_worker *worker) GM_MUST_USE;
/* Runs a segment in which every step can be audited. */
void kit_run(struct kit_worker *worker, uint32_t first, uint32_t count);

/* A bit that a worker gets wrong, in every run of one task. */
struct kit_flip {
    struct gm_task_id
        task; /* of several such tasks in the step, all; but of an evaluation this one */
    uint32_t output;
    uint64_t element;
};
/* One worker at a time can do so. Open it with KIT_LIE, so that it does not give itself up. */
void kit_flip(struct kit_worker *worker, struct kit_flip flip);
#define KIT_LIE GM_LIE_STATE

/* ---- the broker ---- */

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
/* Adds a challenge, of which the caller has set what it asks for, and the nonce. */
void kit_challenge(struct kit_query *q, uint32_t task, struct gm_challenge_token challenge);
/* The audit of a step that a nonce draws, as the broker makes it. */
void kit_audit_init(struct kit_query *q, struct kit_worker *worker, uint32_t step, uint32_t seed);
enum gm_status kit_answer(struct kit_query *q) GM_MUST_USE;
/* Aborts unless WRONG, and nothing else, comes with a valid proof against the worker. */
enum gm_status kit_check(struct kit_query *q, struct gm_bytes evidence) GM_MUST_USE;
/* All three. */
struct gm_evidence_result kit_audit(struct kit_worker *worker, uint32_t step, uint32_t seed);

#endif
