/* Which prompts a GRPO job trains on, which it holds out, and which it skips as too long. */
#ifndef GM_ROLLOUT_PROMPT_SPLIT_H
#define GM_ROLLOUT_PROMPT_SPLIT_H

#include "rollout/prompts.h"

struct gm_prompt_split_rules {
    size_t training_end; /* the prompts from here on are of validation files */
    double share;        /* of the others that is held out */
    bool shuffles;       /* it is drawn, and not taken from the end */
    bool skips_outliers; /* of over four times the median length, if they are at most 1 % */
    uint64_t seed;
};

struct gm_prompt_split {
    size_t *indices; /* of the training prompts in their order, and then of the held-out ones */
    size_t training_count, validation_count;
    size_t skipped_count;
    uint32_t limit;          /* longer prompts are skipped */
    bool has_outliers;       /* that is not for lack of positions */
    uint32_t longest, usual; /* of the others: the length of all, and of all but 5 % of them */
};

/* gm_mem_free ends `indices` in any case. */
enum gm_status gm_prompt_split_make(const struct gm_prompts *prompts,
                                    const struct gm_prompt_split_rules *rules,
                                    struct gm_prompt_split *out, struct gm_error *err) GM_MUST_USE;

#endif
