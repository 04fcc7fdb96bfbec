#include "training/model/job/job_traits.h"

/* The row of a released version must never change, because the hashes of its jobs depend on it. */
#define SINCE_2 .packs_steps = true, .reads_prompts_as_records = true, .skips_long_prompts = true
#define SINCE_3                                                                                    \
    SINCE_2, .splits_pairs = true, .seeks_cheapest_shape = true, .shares_prefixes = true,          \
             .keeps_repeats_together = true, .caps_validation = true, .evaluates_in_tasks = true,  \
             .spaces_evaluations_by_cost = true, .has_length_classes = true,                       \
             .pays_by_answers = true, .records_prompting = true, .passes_prompt_rules_on = true,   \
             .keeps_adapter_unmerged = true
#define SINCE_4 SINCE_3, .keeps_types_under_fast = true

static const struct gm_job_traits versions[] = {
    [1] = {0}, [2] = {SINCE_2}, [3] = {SINCE_3}, [4] = {SINCE_4}};

const uint64_t gm_job_version_latest = sizeof versions / sizeof *versions - 1;

const struct gm_job_traits *gm_job_traits_get(uint64_t version)
{
    if (version > gm_job_version_latest)
        return &versions[gm_job_version_latest];
    return &versions[version > 0 ? version : 1];
}
