/* A GRPO job needs held-out prompts to measure its progress, and its longest prompt sets the row
   length, and so the price, of every step.

   This module sorts each prompt into training, validation or skipped. It first chooses the held-out
   prompts among all of them, and then skips those above a length limit. Another limit therefore
   never moves a prompt between training and validation. Both sets keep the order of the files. */
#ifndef GM_ROLLOUT_PROMPT_SPLIT_H
#define GM_ROLLOUT_PROMPT_SPLIT_H

#include "rollout/prompts.h"

struct gm_prompt_split_rules {
    size_t training_end; /* The prompts from this index on come from validation files. */
    double share;        /* This share of the earlier prompts is held out. */
    bool shuffles;       /* The share is drawn at random instead of taken from the end. */
    /* Prompts of over four times the median length are skipped if they are at most 1 %. */
    bool skips_outliers;
    uint64_t seed;
};

struct gm_prompt_split {
    size_t *indices; /* The training prompts come first, and then the held-out ones. */
    size_t training_count, validation_count;
    size_t skipped_count, skipped_validation_count; /* The first includes the second. */
    uint32_t limit;                                 /* Longer prompts are skipped. */
    /* The limit comes from the median, not from the positions. */
    bool has_outliers;
    /* These are the maximum and the 95th percentile of the lengths that are kept. */
    uint32_t longest, usual;
};

/* Splits the prompts. The caller frees `indices` with gm_mem_free even after a failure. */
enum gm_status gm_prompt_split_make(const struct gm_prompts *prompts,
                                    const struct gm_prompt_split_rules *rules,
                                    struct gm_prompt_split *out, struct gm_error *err) GM_MUST_USE;

#endif
