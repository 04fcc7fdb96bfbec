/* The hashes that a simulation uses in place of computed results. A result is right exactly when
   all before it are, and it is the same in shards and in segments. */
#ifndef GM_SIMULATE_FAKE_RESULTS_H
#define GM_SIMULATE_FAKE_RESULTS_H

#include "broker/broker.h"
#include "job/graph.h"

/* `liar` other than 0 gives a name that is wrong, and each liar's is another one. */
struct gm_hash gm_fake_output(const struct gm_hash *task, uint32_t index, uint32_t liar);
/* The root of the task's trace, and how many records that has. */
struct gm_hash gm_fake_trace(const struct gm_hash *task, uint32_t liar);
uint64_t gm_fake_records(const struct gm_program *program);
/* Roots that say whether they follow from a lie, so that a step's state can be named without its
   tasks. A taint is 0 if all that went before is right, and every lie adds to it. */
void gm_fake_roots(const struct gm_hash *seed, uint64_t taint, struct gm_hash *roots, size_t count);
#define GM_FAKE_TOKEN_LIE (UINT64_C(1) << 31) /* the taint of a trace with false tokens alone */
uint64_t gm_fake_taint(const struct gm_hash *root);      /* 0 of any other hash */
uint64_t gm_fake_task_taint(const struct gm_task *task); /* the greatest of its inputs' */
/* The seed of the state that a step leaves, and that of the evaluation of the state before it. */
struct gm_hash gm_fake_state_seed(const struct gm_hash *origin, uint32_t step);
/* Which of its evaluation's tasks this is, by the samples that it reads. */
uint32_t gm_fake_evaluation_index(const struct gm_task *task);
/* The outputs of a task of the job whose recipe has the hash `origin`. `seed` is the task's hash,
   if equal tasks give equal results. */
void gm_fake_results(const struct gm_recipe *recipe, const struct gm_hash *origin,
                     const struct gm_task *task, const struct gm_hash *seed, uint64_t lie,
                     struct gm_hash *roots, size_t count);

/* The first word of a result, and the validation loss that such words give. */
uint32_t gm_fake_word(const struct gm_hash *root);
float gm_fake_loss(const struct gm_recipe *recipe, const struct gm_hash *origin, uint32_t step,
                   uint64_t taint);
/* The root of an answer to a challenge, which tells what a check of it finds. */
struct gm_hash gm_fake_answer(const uint8_t lease[static GM_ID_BYTES],
                              enum gm_broker_outcome found);

#endif
