/* Pins the behaviour ("traits") of each version of the job file, since the hashes of jobs depend on
   it. */
#include "gm_test.h"

#include <stddef.h>

#include "training/model/job/job_traits.h"

#define SINCE(version, trait)                                                                      \
    {                                                                                              \
#trait, offsetof(struct gm_job_traits, trait), version                                     \
    }

static const struct {
    const char *name;
    size_t offset;
    uint64_t first_version;
} traits[] = {
    SINCE(2, packs_steps),
    SINCE(3, splits_pairs),
    SINCE(3, seeks_cheapest_shape),
    SINCE(3, shares_prefixes),
    SINCE(3, keeps_repeats_together),
    SINCE(3, caps_validation),
    SINCE(3, evaluates_in_tasks),
    SINCE(3, spaces_evaluations_by_cost),
    SINCE(2, reads_prompts_as_records),
    SINCE(2, skips_long_prompts),
    SINCE(3, has_length_classes),
    SINCE(3, pays_by_answers),
    SINCE(3, records_prompting),
    SINCE(3, passes_prompt_rules_on),
    SINCE(3, keeps_adapter_unmerged),
    SINCE(4, keeps_types_under_fast),
};

Test(job_traits, each_version_has_the_traits_that_it_was_released_with)
{
    const size_t count = sizeof traits / sizeof *traits;
    cr_assert_eq(count * sizeof(bool), sizeof(struct gm_job_traits), "a trait is not listed here");
    cr_assert_geq(gm_job_version_latest, 3);
    for (uint64_t version = 1; version <= gm_job_version_latest; version++) {
        const char *row = (const char *)gm_job_traits_get(version);
        for (size_t i = 0; i < count; i++)
            cr_assert_eq(*(const bool *)(row + traits[i].offset),
                         version >= traits[i].first_version, "%s in version %u", traits[i].name,
                         (unsigned)version);
    }
}

Test(job_traits, a_number_outside_the_table_counts_as_the_nearest_version)
{
    const struct gm_job_traits *latest = gm_job_traits_get(gm_job_version_latest);
    cr_assert_eq(gm_job_traits_get(0), gm_job_traits_get(1));
    cr_assert_eq(gm_job_traits_get(gm_job_version_latest + 1), latest);
    cr_assert_eq(gm_job_traits_get(UINT64_MAX), latest);
}
