/* Packs the answers of a GRPO step into tasks that share prefixes (core/packed/packed.h), so that a
   task computes each prompt once, and also what different prompts begin with.

   A program has one shape, and nobody knows beforehand how long the answers will be. So a job has
   shapes for several lengths, and each step takes the cheapest. The shapes and the packing enter
   the hash of a job of version 3. They use integers alone, and the code is pure. */
#ifndef GM_ROLLOUT_GRPO_TASKS_H
#define GM_ROLLOUT_GRPO_TASKS_H

#include "core/packed/packed.h"
#include "rollout/grpo.h"

/* What is known of a job before it has sampled anything. */
struct gm_grpo_sizes {
    uint32_t seq, batch, shards, group, answer_max;
    uint32_t prompt_mean, prompt_usual, prompt_max; /* Few prompts are longer than the second. */
    uint32_t prompt_common; /* All prompts begin with so many equal tokens. */
    /* A task computes about the first number of tokens, or up to the second to hold a group. */
    uint32_t task_tokens, task_tokens_max;
};

enum { GM_GRPO_SHAPES = 8 };

struct gm_grpo_shape {
    struct gm_packed_shape packed;
    uint64_t tokens; /* The answers for which it is made have so many, each with its prompt. */
};

/* Returns a shape by its number, which is below GM_GRPO_SHAPES. */
struct gm_grpo_shape gm_grpo_shape_make(const struct gm_grpo_sizes *sizes, uint32_t number);

/* Returns how many tokens two prompts begin with. */
uint32_t gm_grpo_common_count(const uint32_t *a, uint32_t a_count, const uint32_t *b,
                              uint32_t b_count);

/* Packs the answers into at least one task, or counts none if an answer is too long for the shape.
   Unless `out` is NULL, it appends the "x" of all tasks, then their "y", and then the weights of
   their targets. */
enum gm_status gm_grpo_tasks_make(const struct gm_rollouts *rollouts,
                                  const struct gm_packed_shape *shape, uint32_t *task_count,
                                  struct gm_buf *out, struct gm_error *err) GM_MUST_USE;

#endif
