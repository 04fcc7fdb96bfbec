/* The hashes that a simulation uses in place of computed results. A fake result is correct exactly
   when all the results before it are, and it is the same whether a job runs as shards (one task per
   lease) or as segments (several steps per lease). */
#ifndef GM_SIMULATE_FAKE_RESULTS_H
#define GM_SIMULATE_FAKE_RESULTS_H

#include "roles/broker/broker.h"
#include "training/job/graph.h"

/* Returns the fake hash of a task's output. A nonzero `liar` gives a wrong hash, which differs for
   each cheating worker. */
struct gm_hash gm_fake_output(const struct gm_hash *task, uint32_t index, uint32_t liar);
/* These return the fake Merkle root of a task's trace, and the number of records in the trace. */
struct gm_hash gm_fake_trace(const struct gm_hash *task, uint32_t liar);
uint64_t gm_fake_records(const struct gm_program *program);
/* Makes `count` fake Merkle roots with an embedded `taint`, which is 0 if all earlier results were
   correct and grows with each falsified one. A step's state can thus be derived without running its
   tasks. */
void gm_fake_roots_make(const struct gm_hash *seed, uint64_t taint, struct gm_hash *roots,
                        size_t count);
/* The taint of a trace in which only the generated tokens are falsified. */
#define GM_FAKE_TOKEN_LIE (UINT64_C(1) << 31)
/* Returns the taint embedded in a fake root, or 0 for any other hash. */
uint64_t gm_fake_root_taint_read(const struct gm_hash *root);
/* Returns the highest taint among the task's inputs. */
uint64_t gm_fake_task_inputs_taint_max(const struct gm_task *task);
/* Returns the seed for the fake roots of the training state after `step`. */
struct gm_hash gm_fake_state_seed(const struct gm_hash *origin, uint32_t step);
/* Returns the task's index among the tasks of its evaluation, derived from the samples it reads. */
uint32_t gm_fake_evaluation_index(const struct gm_task *task);
/* Makes the fake output roots of a task, in the job whose recipe has the hash `origin`. Pass the
   task's hash as `seed` if equal tasks should give equal results. */
void gm_fake_result_roots_make(const struct gm_recipe *recipe, const struct gm_hash *origin,
                               const struct gm_task *task, const struct gm_hash *seed, uint64_t lie,
                               struct gm_hash *roots, size_t count);

/* These return the first 32-bit word of a fake result, and the validation loss computed from such
   words. */
uint32_t gm_fake_result_first_word(const struct gm_hash *root);
float gm_fake_loss(const struct gm_recipe *recipe, const struct gm_hash *origin, uint32_t step,
                   uint64_t taint);
/* Returns the fake root of a worker's answer to an audit challenge. The root encodes `found`, the
   outcome that checking the answer will have. */
struct gm_hash gm_fake_audit_answer_hash(const uint8_t lease[static GM_ID_BYTES],
                                         enum gm_broker_outcome found);

#endif
