/* A GRPO job needs held-out prompts to measure its progress, and its longest prompt sets the row
   length, and so the price, of every step.

   This module sorts each prompt into training, validation or skipped. The held-out prompts are
   chosen among all of them, before those above a length limit are skipped. Another limit therefore
   never moves a prompt between training and validation. Both sets keep the order of the files. */
#ifndef GM_ROLLOUT_PROMPT_SPLIT_H
#define GM_ROLLOUT_PROMPT_SPLIT_H

#include "training/rollout/prompts.h"

struct gm_prompt_split_rules {
    const bool *held;    /* For each prompt, this says whether it is held out for validation. */
    size_t training_end; /* The prompts from this one on are never trained on. */
    /* If set, prompts of over four times the median length are skipped, provided that they are at
       most 1 % of all. */
    bool skips_outliers;
};

struct gm_prompt_split {
    size_t *indices; /* The training prompts come first, and then the held-out ones. */
    size_t training_count, validation_count;
    /* `skipped_count` includes the skipped validation prompts. */
    size_t skipped_count, skipped_validation_count;
    uint32_t limit; /* Longer prompts are skipped. */
    /* `limit` was derived from the median length, rather than from the context length. */
    bool has_outliers;
    /* These are the maximum and the 95th percentile of the lengths that are kept. */
    uint32_t longest, usual;
};

/* Splits the prompts. The caller frees `indices` with gm_mem_free even after a failure. */
enum gm_status gm_prompt_split_make(const struct gm_prompts *prompts,
                                    const struct gm_prompt_split_rules *rules,
                                    struct gm_prompt_split *out, struct gm_error *err) GM_MUST_USE;

#endif
