/* Logs, the model card and early stopping need the mean rewards of a GRPO run, and these must be
   the same after resuming and through a broker.

   The history is therefore computed from the run's record, rollouts.jsonl, which has a line for
   each answer. It sums the lines into one point for each training step and each evaluation. Lines
   must be added in the record's order, so points ascend by step, and an evaluation follows its
   step. An answer without a reward counts in no mean reward. */
#ifndef GM_ROLLOUT_REWARD_HISTORY_H
#define GM_ROLLOUT_REWARD_HISTORY_H

#include <jansson.h>

#include "foundations/base/bytes.h"
#include "training/model/job/job_source.h"

enum {
    /* Lines without a "version" read their prompts by the rules GM_PROMPTS_UNCORRECTED. */
    GM_RECORD_VERSION = 2,
    /* Reward functions beyond this many count only in the total reward. */
    GM_REWARD_NAMES_MAX = 16,
    GM_REWARD_NAME_CHARS = 64,
};

/* Returns whether the first line of this rollouts.jsonl has no "version", as in earlier
   releases. */
bool gm_reward_file_is_old_format(const char *path);
/* Returns whether this rollouts.jsonl has answers, and the first lacks the field. */
bool gm_reward_file_lacks(const char *path, const char *field);
/* Returns the rules of the run that wrote this rollouts.jsonl, or zeros if it has no answers. */
struct gm_job_rules gm_reward_file_job_rules(const char *path);

struct gm_mean {
    double sum;
    uint32_t count;
};
float gm_mean_value(struct gm_mean mean); /* The mean of no values is NaN. */

struct gm_reward_point {
    uint32_t step;
    bool validation;
    struct gm_mean reward, answer_tokens, truncated;
    /* These are the tool calls per answer, the fraction of calls that failed, and the fraction of
       answers whose last calls got no results. They stay empty in a job without tools. */
    struct gm_mean tool_calls, tool_failures, unanswered;
    /* the unweighted reward from each reward function */
    struct gm_mean functions[GM_REWARD_NAMES_MAX];
};

/* A zeroed history is empty. */
struct gm_reward_history {
    struct gm_reward_point *points;
    size_t count, capacity;
    uint64_t trained_count; /* the number of training answers, without those of evaluations */
    /* This is the best step according to an earlier process. It is used only if rollouts.jsonl has
       lost that step's lines. */
    uint32_t saved_step;
    float saved_reward;
    uint32_t name_count;
    /* The reward functions' names have no characters that would need escaping in our output
       files. */
    char names[GM_REWARD_NAMES_MAX][GM_REWARD_NAME_CHARS];
};

enum gm_status gm_reward_history_add(struct gm_reward_history *history, const json_t *line,
                                     struct gm_error *err) GM_MUST_USE;
void gm_reward_history_fini(struct gm_reward_history *history);

/* Returns the point of a training step or an evaluation, or NULL if there is none or `history` is
   NULL. */
const struct gm_reward_point *gm_reward_history_find(const struct gm_reward_history *history,
                                                     uint64_t step, bool validation);
/* Returns the mean reward of a training step or an evaluation, or NaN if there is none. */
float gm_reward_history_mean_at(const struct gm_reward_history *history, uint64_t step,
                                bool validation);

/* Returns whether the mean reward in the last quarter of `steps` steps is more than three standard
   errors below that in the first quarter. `means` gets the means of both quarters. */
bool gm_reward_history_is_declining(const struct gm_reward_history *history, uint64_t steps,
                                    double means[2]);

#endif
