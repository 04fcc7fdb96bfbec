/* What a buyer is told about the second key of a job with twins. */
#include "gm_test.h"

#include <string.h>

#include "client/assurance.h"

static bool says(struct gm_job_view view, const char *words)
{
    char text[GM_ASSURANCE_CHARS];
    return strstr(gm_assurance_text(&view, text), words) != NULL;
}

Test(assurance, a_second_key_that_never_ran_protects_nothing)
{
    struct gm_job_view view = {.step = 24, .single_steps = 24, .second = GM_SECOND_WEIGHTED};
    cr_assert(says(view, "No second key has confirmed") && !says(view, "was drawn"));
    view.second = GM_SECOND_EVEN;
    cr_assert(says(view, "No second key has confirmed") && !says(view, "was drawn"));
}

Test(assurance, a_second_key_protects_only_what_it_confirmed)
{
    struct gm_job_view view = {.step = 24, .single_steps = 1, .second = GM_SECOND_WEIGHTED};
    cr_assert(says(view, "can install any weights") && says(view, "forge what it confirmed"));
    view.second = GM_SECOND_EVEN;
    cr_assert(says(view, "could forge any step"));
}
