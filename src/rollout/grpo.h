/* From a step's answers and their rewards to the rows that GRPO trains on. Pure.

     advantage = (reward - mean of its group) / (standard deviation of its group + 1e-4)
     loss = sum of advantage * token's loss over all answers' tokens / number of those tokens

   The deviation is that of a sample, by n - 1. This is the gradient of TRL's default loss. */
#ifndef GM_ROLLOUT_GRPO_H
#define GM_ROLLOUT_GRPO_H

#include "base/status.h"
#include "rollout/decode.h"

struct gm_rollout {
    uint64_t index; /* of its prompt */
    const uint32_t *prompt;
    uint32_t prompt_count;
    struct gm_answer answer; /* without log-probabilities */
    float reward; /* NaN: it has none, so it has no advantage and is no part of its group's mean */
    bool masked;  /* its tokens are no part of the loss, though its reward counts in its group */
};

/* Answers to one prompt are `group` neighbours. */
struct gm_rollouts {
    uint32_t count, group;
    struct gm_rollout *list;
};

struct gm_rollout_metrics {
    float reward;        /* the mean; NaN: no answer has one */
    float reward_std;    /* the mean of the groups' standard deviations */
    float answer_tokens; /* the mean length */
    float truncated;     /* the share of the answers that have no end token */
};

/* Packed rows (data/packing.h). An answer whose advantage is 0 has no gradient and is left out. The
   update divides by the targets that are left, so the weights make up for the others. */
struct gm_grpo_rows {
    uint32_t count;
    uint32_t *x, *y;
    float *weights;
};

double gm_grpo_advantage(const struct gm_rollouts *rollouts, uint32_t number);
struct gm_rollout_metrics gm_rollouts_metrics(const struct gm_rollouts *rollouts);

/* The count is a multiple of `multiple`, and at least that. Every prompt and its answer, without
   the last token, must fit `seq`. gm_grpo_rows_fini follows in any case. */
enum gm_status gm_grpo_rows_make(const struct gm_rollouts *rollouts, uint32_t seq,
                                 uint32_t multiple, struct gm_grpo_rows *out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_grpo_rows_fini(struct gm_grpo_rows *rows);

#endif
