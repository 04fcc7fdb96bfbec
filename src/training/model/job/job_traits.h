/* The "version" of a job file selects a set of rules, so that a job keeps its hash. This
   module names those rules. Other code asks for a trait and never compares the number, so a new
   version is a new row of the table in job_traits.c. */
#ifndef GM_MODEL_JOB_TRAITS_H
#define GM_MODEL_JOB_TRAITS_H

#include <stdint.h>

/* Every trait is false in version 1. */
struct gm_job_traits {
    /* The samples of each step are packed into rows, the data decides the default "seq", and a
       validation share is drawn at random. */
    bool packs_steps;
    /* When samples are packed into rows, the two sides of a preference pair may go into different
       rows. */
    bool splits_pairs;
    /* Packing picks the cheapest row shape, even if that has more padding or slightly larger steps.
       Otherwise it prefers any shape with little padding. */
    bool seeks_cheapest_shape;
    /* A packed task computes a prefix that its samples share only once, where that saves work. */
    bool shares_prefixes;

    /* A random validation split keeps duplicate samples on the same side, and both sides stay in
       the order of the files. */
    bool keeps_repeats_together;
    /* The default validation share and the default evaluation have at most 512 samples. */
    bool caps_validation;
    /* An evaluation reads whole batches, in tasks that are no larger than those of training.
       Otherwise it is a single task, whose memory grows with "eval_batches". */
    bool evaluates_in_tasks;
    /* The default "eval_every" follows from what an evaluation costs. */
    bool spaces_evaluations_by_cost;

    /* GRPO and generation read their prompts in the way that supervised records are read. */
    bool reads_prompts_as_records;
    /* GRPO skips prompts that are too long, instead of refusing the job. */
    bool skips_long_prompts;
    /* GRPO and generation get extra, shorter programs for answers that end before the token
       limit. */
    bool has_length_classes;
    /* The buyer pays for the generated answers' actual lengths, instead of for the token limit. */
    bool pays_by_answers;

    /* The trained model's record says how the job prompted it, and its chat template includes the
       job's defaults. */
    bool records_prompting;
    /* In a file of the trained model's answers that states no version, the prompts were read by the
       rules of its job's version, instead of those of version 1. */
    bool passes_prompt_rules_on;
    /* By default, `generate` keeps the resulting adapter beside its base instead of merging it. */
    bool keeps_adapter_unmerged;

    /* Under fast/1, a frozen base stays in its published or quantized type, instead of f32. */
    bool keeps_types_under_fast;
};

/* This is the highest version that a job file may name, and the version of one that names none. */
extern const uint64_t gm_job_version_latest;

/* Returns the traits of a version, as a static object. A trained model's record may hold any
   version number, so 0 (no record) counts as version 1, and a version from a later release counts
   as the latest known. */
const struct gm_job_traits *gm_job_traits_get(uint64_t version);

#endif
