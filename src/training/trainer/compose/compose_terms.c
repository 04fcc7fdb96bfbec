/* The terms of a job that are not part of its recipe. */
#include "training/trainer/compose/compose.h"

#include "foundations/base/input/checks.h"

/* No card has an older version of a profile, or both profiles of a divided job, so whoever names
   those asks for emulation. */
bool gm_composed_is_native_only(const struct gm_composed *composed)
{
    static const double SMALL_FLOPS = 1e12; /* A GPU emulates such a step in about a second. */
    const struct gm_recipe *recipe = &composed->recipe;
    return composed->job != NULL && (composed->job->allowed & GM_CHECK_EMULATION) == 0 &&
           gm_profile_is_tensor(recipe->profile) &&
           gm_profile_latest(recipe->profile) == recipe->profile && recipe->second_first == 0 &&
           (double)gm_program_flops(composed->programs.gradient) * recipe->shard_count >
               SMALL_FLOPS;
}

bool gm_composed_has_twins(const struct gm_composed *composed)
{
    if (composed->job != NULL)
        return gm_job_has_twins(composed->job);
    return gm_profile_is_exact(composed->recipe.profile) &&
           (composed->had_twins || gm_recipe_has_twins(&composed->recipe));
}
