/* Packs the answers of a GRPO step into tasks that share prefixes (tensors/packed/packed.h), so
   that a task computes each prompt only once, and likewise a prefix common to different prompts.

   A program has one fixed shape, and nobody knows beforehand how long the answers will be. So a job
   has shapes for several lengths, and each step takes the cheapest. The shapes and the packing are
   part of the hash of a job of version 3. They use only integers, and the code is pure. */
#ifndef GM_ROLLOUT_GRPO_TASKS_H
#define GM_ROLLOUT_GRPO_TASKS_H

#include "foundations/tensors/packed/packed.h"
#include "training/rollout/grpo.h"

/* These sizes of a GRPO job are known before it has sampled anything. */
struct gm_grpo_sizes {
    uint32_t seq, batch, shards, group, answer_max;
    /* These are prompt lengths in tokens, and `prompt_usual` is their 95th percentile. */
    uint32_t prompt_mean, prompt_usual, prompt_max;
    uint32_t prompt_common; /* the length of the prefix that all prompts share */
    /* A task computes about `task_tokens` tokens, or up to `task_tokens_max` to hold all answers to
       one prompt. */
    uint32_t task_tokens, task_tokens_max;
};

enum { GM_GRPO_SHAPES = 8 };

struct gm_grpo_shape {
    struct gm_packed_shape packed;
    /* The shape is designed for answers with this many tokens in total, counting each one's
       prompt. */
    uint64_t tokens;
};

/* Returns a shape by its number, which is below GM_GRPO_SHAPES. */
struct gm_grpo_shape gm_grpo_shape_make(const struct gm_grpo_sizes *sizes, uint32_t number);

/* Returns the length of the common prefix of two prompts. */
uint32_t gm_grpo_common_prefix_length(const uint32_t *a, uint32_t a_count, const uint32_t *b,
                                      uint32_t b_count);

/* Packs the answers into one or more tasks, or sets `task_count` to 0 if an answer is too long for
   the shape. Unless `out` is NULL, it appends the input tokens "x" of all tasks, then their targets
   "y", and then the targets' weights. */
enum gm_status gm_grpo_tasks_make(const struct gm_rollouts *rollouts,
                                  const struct gm_packed_shape *shape, uint32_t *task_count,
                                  struct gm_buf *out, struct gm_error *err) GM_MUST_USE;

#endif
