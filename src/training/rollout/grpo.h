/* Group Relative Policy Optimization (GRPO) learns from rewards without a value model. It samples a
   group of answers to each prompt, and makes those likelier that beat their group's mean. This
   module turns rewarded answers into packed training rows with a weight for each token:

     advantage = (reward - mean of its group) / (standard deviation of its group + 1e-4)
     loss = sum of advantage * token's loss over all answers' tokens / number of those tokens

   The variance divides by n - 1, and the gradient equals that of TRL's default loss. Only sampled
   tokens are in the loss and in that number, and never a prompt's or those that a tool inserted.
   The code is pure, so the same rewards give the same rows anywhere. */
#ifndef GM_ROLLOUT_GRPO_H
#define GM_ROLLOUT_GRPO_H

#include "foundations/base/status.h"
#include "training/rollout/decode.h"

struct gm_rollout {
    uint64_t index; /* the index of the prompt */
    const uint32_t *prompt;
    uint32_t prompt_count;
    struct gm_answer answer; /* The answer's log-probabilities are not kept. */
    /* An answer whose reward is NaN has no advantage, and is no part of its group's mean. */
    float reward;
    bool masked; /* A masked answer is left out of the loss, but its reward counts in its group. */
};

/* The `group` answers to one prompt are adjacent in the list. */
struct gm_rollouts {
    uint32_t count, group;
    struct gm_rollout *list;
};

struct gm_rollout_metrics {
    float reward;        /* the mean reward, or NaN if no answer has one */
    float reward_std;    /* the mean of the groups' standard deviations */
    float answer_tokens; /* the mean number of sampled tokens per answer */
    float truncated;     /* the fraction of answers that have no end token */
};

/* A sample is an answer that the update trains on. An answer whose advantage is 0 has no gradient
   and is left out. The update then divides by fewer target tokens, so `weight` is scaled to make up
   for that. */
struct gm_grpo_sample {
    const struct gm_rollout *rollout;
    uint32_t length; /* the tokens of the prompt and the answer, without the last one */
    float weight;    /* The loss of each target token is multiplied by this weight. */
};

/* Lists the answers that the update trains on, in their order. `out` has room for all answers. */
uint32_t gm_grpo_samples_list(const struct gm_rollouts *rollouts, struct gm_grpo_sample *out);
/* Writes the sample's `length` tokens and targets. */
void gm_grpo_sample_write(const struct gm_grpo_sample *sample, uint32_t *x, uint32_t *y);

/* These training rows are packed as in data/packing.h. For rows that share prompts, see
   rollout/grpo_tasks.h. */
struct gm_grpo_rows {
    uint32_t count;
    uint32_t *x, *y;
    float *weights;
};

double gm_grpo_advantage(const struct gm_rollouts *rollouts, uint32_t number);
struct gm_rollout_metrics gm_rollouts_metrics(const struct gm_rollouts *rollouts);

/* Packs the answers into rows of `seq` tokens, whose number is a positive multiple of `multiple`.
   Every prompt with its answer, less the last token, must fit one row. Call gm_grpo_rows_fini even
   after a failure. */
enum gm_status gm_grpo_rows_make(const struct gm_rollouts *rollouts, uint32_t seq,
                                 uint32_t multiple, struct gm_grpo_rows *out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_grpo_rows_fini(struct gm_grpo_rows *rows);

#endif
