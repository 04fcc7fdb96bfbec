#include "roles/client/assurance.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"

const char *gm_assurance_text(const struct gm_job_view *view, char out[static GM_ASSURANCE_CHARS])
{
    out[0] = '\0';
    if (view->shortfall[0] != '\0')
        gm_text_append(out, GM_ASSURANCE_CHARS, "Not all sites took part: %s.\n", view->shortfall);
    if (gm_job_view_has(view, GM_REASON_WEIGHTS_WRONG))
        gm_text_append(out, GM_ASSURANCE_CHARS, "A recheck has proved the latest weights wrong.\n");
    if (strcmp(view->profile, gm_profile_name(GM_PROFILE_FAST)) == 0 ||
        strcmp(view->profile, gm_profile_name(GM_PROFILE_PRIVATE)) == 0)
        return out;
    gm_assurance_text_append(&(struct gm_assurance){.stored = view->stored_steps,
                                                    .ahead = view->step - view->stored_steps,
                                                    .trusted = view->trusted_steps,
                                                    .confirmed = view->confirmed_steps,
                                                    .unrecorded = view->unrecorded_steps,
                                                    .single = view->single_steps,
                                                    .vouched = view->vouched_steps,
                                                    .withheld = view->withheld_steps,
                                                    .twins = view->twins,
                                                    .moved = view->moved_steps,
                                                    .doubtful = view->doubtful_steps,
                                                    .disputed = view->disputed_steps,
                                                    .disputes = view->disputes,
                                                    .second = view->second,
                                                    .rounds = view->replicas != 0,
                                                    .fed = view->fed != 0,
                                                    .unreached = view->unreached},
                             out);
    return out;
}

const char *gm_assurance_replica_choice_name(const struct gm_job_view *view)
{
    static const char *const names[] = {
        [GM_SECOND_WEIGHTED] = "weighted", [GM_SECOND_EVEN] = "even", [GM_SECOND_NAMED] = "named"};
    return names[view->second];
}

void gm_assurance_print(FILE *stream, const char *label, const char *lines)
{
    for (const char *at = lines; *at != '\0'; at += strcspn(at, "\n") + 1)
        (void)fprintf(stream, "%-*s%.*s\n", (int)strlen(label), at == lines ? label : "",
                      (int)strcspn(at, "\n"), at);
}
