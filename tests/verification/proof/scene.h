/* Both sides of an audit on one stage: a task, a worker that ran it and may lie about it, a broker
   that leases and challenges. What fails that should not ends the test. */
#ifndef GM_TESTS_PROOF_SCENE_H
#define GM_TESTS_PROOF_SCENE_H

#include "backends/common/exec.h"
#include "foundations/trust/token/token_lease.h"
#include "training/conformance/draw.h"
#include "training/conformance/training.h"
#include "verification/proof/audit/audit.h"
#include "verification/proof/fraud/fraud.h"

struct scene_blob {
    struct gm_hash root;
    uint8_t *bytes;
    uint64_t size_bytes;
};

enum { SCENE_BLOBS_MAX = 256 };

struct scene {
    struct gm_key worker, broker;
    const struct gm_program *program; /* what the task names; not owned */
    struct gm_task task;
    uint32_t blob_count;
    struct scene_blob blobs[SCENE_BLOBS_MAX];
    /* What the worker takes for the blob of this root when it runs and when it answers. */
    struct scene_blob fake;
    bool by_worker; /* running or answering */
    /* What the worker holds: every committed value of every iteration, row-major. */
    uint32_t record_count; /* of one iteration */
    gm_value *records;
    void **values; /* iterations * record_count */
    struct gm_record *trace;
    void **passed; /* by output: an input that is handed through, as it came out */
    /* What was signed. */
    struct gm_attestation attestation;
    enum gm_challenge_draw draw; /* of the challenges to come; 0: BY_COST */
    struct gm_challenge_token challenge;
    struct gm_buf attestation_token, challenge_token, lease_token;
    uint64_t lease_number;
};

/* `inputs`: host tensors for every TENSOR input, and those of DATA, whose contents are not looked
   at: data sets are made up, token ids and classes below `vocab`. */
void scene_init(struct scene *scene, const struct gm_program *program,
                const struct gm_tensor *inputs, uint64_t vocab, uint32_t iterations, uint64_t seed);
void scene_fini(struct scene *scene);

/* Replaces the made-up data set of a DATA input by exactly these rows, which are copied. */
void scene_rows_set(struct scene *scene, uint32_t input, const struct gm_tensor *rows);

/* From now on the worker takes something else for the blob of an input, a tensor or a data set: a
   copy to be changed. */
struct scene_blob *scene_fake(struct scene *scene, uint32_t input);

/* Computes `program` (the task's, or one of the same values) on the task's inputs, as the honest
   worker does; whatever the worker held is replaced. */
void scene_run(struct scene *scene, struct gm_device *device, const struct gm_program *program);
/* A committed value that the worker holds, to be lied about. */
void *scene_value(const struct scene *scene, uint64_t iteration, gm_value value);

/* Roots of what the worker holds, the attestation of them, and the lease before. */
void scene_attest(struct scene *scene);
/* The same with something else in it. */
void scene_attest_as(struct scene *scene, const struct gm_work *work);
struct gm_work scene_work(struct scene *scene);
/* The broker's challenge to the last attestation. `draw` chooses the nonce. */
void scene_challenge(struct scene *scene, enum gm_challenge_kind kind, uint64_t samples,
                     uint64_t draw);
/* The lease's nonce for that draw: the lease commits to it when scene_challenge signs it. */
struct gm_audit_case scene_case(const struct scene *scene);
struct gm_audit_known scene_known(const struct scene *scene);
struct gm_audit_values scene_values(const struct scene *scene);

/* The worker's answer out of what it holds. */
void scene_answer(struct scene *scene, struct gm_buf *answer);
void scene_answer_token(const struct scene *scene, struct gm_bytes answer, struct gm_buf *token);
struct gm_audit_result scene_check(const struct scene *scene, struct gm_bytes answer);
/* Attest, challenge, answer, check. */
struct gm_audit_result scene_audit(struct scene *scene, enum gm_challenge_kind kind,
                                   uint64_t samples, uint64_t draw);
/* Which tiles of what the worker holds an audit finds wrong. One iteration, no products of more
   than 1024 terms. */
struct scene_truth *scene_truth_new(const struct scene *scene);
void scene_truth_free(struct scene_truth *truth);
bool scene_is_wrong(struct scene_truth *truth, const struct gm_audit_tile *tile);
/* The share of the work whose tiles are: a sample by cost hits one with just this probability. */
double scene_wrong_share(struct scene_truth *truth);
/* The proof of what the last answer got wrong; it verifies, or the test ends. */
void scene_prove(const struct scene *scene, struct gm_bytes answer,
                 const struct gm_audit_result *result, struct gm_buf *proof,
                 struct gm_fraud_report *report);

/* From now on the gradient program is that of a LoRA adapter on every linear layer. The other
   programs stay the base's. */
void scene_adapt(struct gm_training *training, uint64_t rank, enum gm_profile profile);

/* A training task of a small model of this family (conformance/training.h), run honestly. With
   "+lora" behind the family, the gradient task of an adapter that has learned something. */
struct scene_training {
    struct gm_training training;
    struct gm_training_state state;
    struct gm_tensor *inputs;
    struct scene scene;
};
void scene_training_init(struct scene_training *t, struct gm_device *device, const char *family,
                         enum gm_training_program program, uint64_t seed);
void scene_training_init_under(struct scene_training *t, struct gm_device *device,
                               const char *family, enum gm_training_program program, uint64_t seed,
                               enum gm_profile profile);
void scene_training_fini(struct scene_training *t);

#endif
