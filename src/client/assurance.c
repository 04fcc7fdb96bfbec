#include "client/assurance.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

static void singles_add(const struct gm_job_view *view, char *out)
{
    const char *unit = gm_job_view_unit(view);
    if (view->single_steps == UINT64_MAX)
        gm_text_append(
            out, GM_ASSURANCE_CHARS,
            "The broker is too old to say how many %ss only one untrusted key computed.\n", unit);
    else
        gm_text_append(
            out, GM_ASSURANCE_CHARS, "%llu of %llu %s%s %s computed by only one untrusted key%s.\n",
            (unsigned long long)view->single_steps, (unsigned long long)view->step, unit,
            gm_text_s(view->step), view->single_steps == 1 ? "was" : "were",
            view->replicas != 0 && view->single_steps != 0 ? ", in at least one replica" : "");
    if (view->single_steps == 0)
        return;
    if (view->fed)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "The tokens of those steps were not checked: only a second key finds tokens "
                       "from another model.\n");
    if (view->moved_steps > 0)
        gm_text_append(
            out, GM_ASSURANCE_CHARS,
            "That counts the first %llu, which came with a moved state, whoever computed them.\n",
            (unsigned long long)view->moved_steps);
    gm_text_append(out, GM_ASSURANCE_CHARS, "%s, and an audit would rarely find that.\n",
                   view->replicas != 0 ? "Such a key can steer the weights with a forged update"
                                       : "One such step can install any weights");
    if (view->second == GM_SECOND_NONE)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "With \"verify\": {\"replicate\": 1}, a second key computes every step.\n");
}

static void second_add(const struct gm_job_view *view, char *out)
{
    if (view->second == GM_SECOND_NAMED)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "Second runs go to a key that the buyer named, or to a trusted worker.\n");
    else if (view->second != GM_SECOND_NONE && view->step > 0 && view->single_steps == view->step)
        gm_text_append(out, GM_ASSURANCE_CHARS, "No second key has confirmed any result.\n");
    else if (view->second == GM_SECOND_WEIGHTED)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "The second key was drawn by verified work; only its owner could forge what "
                       "it confirmed.\n"
                       "A trusted worker may stand in for it, and such runs count as replays.\n");
    else if (view->second == GM_SECOND_EVEN)
        gm_text_append(
            out, GM_ASSURANCE_CHARS,
            "The second key was drawn evenly, because no connected key had verified work.\n"
            "Whoever had many keys probably won that draw, and could forge any step.\n");
}

const char *gm_assurance_text(const struct gm_job_view *view, char out[static GM_ASSURANCE_CHARS])
{
    out[0] = '\0';
    if (view->shortfall[0] != '\0')
        gm_text_append(out, GM_ASSURANCE_CHARS, "Not all sites took part: %s.\n", view->shortfall);
    if (strcmp(view->profile, gm_profile_name(GM_PROFILE_FAST)) == 0 ||
        strcmp(view->profile, gm_profile_name(GM_PROFILE_PRIVATE)) == 0)
        return out;
    singles_add(view, out);
    second_add(view, out);
    if (view->disputes > 0)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "%llu dispute%s open, and the weights depend on %llu disputed %s%s.\n",
                       (unsigned long long)view->disputes, view->disputes == 1 ? " is" : "s are",
                       (unsigned long long)view->disputed_steps, gm_job_view_unit(view),
                       gm_text_s(view->disputed_steps));
    return out;
}

const char *gm_assurance_second_name(const struct gm_job_view *view)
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
